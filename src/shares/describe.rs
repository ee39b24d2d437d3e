//! Says what a share partition does now, and why it stands still.

use std::sync::Arc;

use bytes::Bytes;

use super::leases::member_of;
use super::partition::{State, readable_end, rules};
use super::partitions::SharePartitions;
use crate::in_flight::{Crowding, MAX_HOLDING_KEYS, ShareQueue};
use ottla_metadata::share_settings::ShareSettings;
use ottla_protocol::own::describe_share_partitions::{
    DescribedSharePartition, HotKey, SharePartitionHolder,
};
use ottla_record::{Batch, HEADER_BYTES, raw_records};
use ottla_replication::Partition;
use ottla_types::share::SharePartitionKey;
use ottla_types::{ErrorCode, Offset, TimestampMs, TopicPartition};

/// The most holders that are named for one partition.
const MAX_HOLDERS: usize = 100;
/// The most hot keys that are named, and the most bytes of each.
const MAX_HOT_KEYS: usize = 5;
const MAX_KEY_BYTES: usize = 256;
/// The key of a larger record is not named.
const MAX_RECORD_BYTES: usize = 2 << 20;

/// The offsets of a log that bound what a group gets.
#[derive(Debug, Clone, Copy)]
struct Ends {
    high_watermark: Offset,
    /// The last stable offset, for a group that reads what is committed.
    readable: Offset,
    /// For a share partition that is not loaded. It has the sleepers that are due, too.
    stored_lag: i64,
}

impl SharePartitions {
    /// Describes a partition that this broker leads. The stored start offset and lag count only
    /// if it is not loaded.
    ///
    /// # Errors
    /// This broker does not lead it.
    pub async fn describe(
        &self,
        group: &Arc<str>,
        name: &TopicPartition,
        (stored_start, stored_lag): (Option<Offset>, i64),
        settings: &ShareSettings,
    ) -> Result<DescribedSharePartition, ErrorCode> {
        let replica = self.context.replicas.partition(name)?;
        replica.leading_epoch()?;
        let log = replica.log();
        let (high_watermark, readable) = (log.high_watermark(), readable_end(&log, settings));
        let ends = Ends { high_watermark, readable, stored_lag };
        let (group, topic_id) = (Arc::clone(group), replica.topic_id());
        let loaded = self.find(&SharePartitionKey { group, topic_id, partition: name.partition });
        let mut start = stored_start.unwrap_or(Offset::UNKNOWN);
        let mut described = match loaded {
            Some(partition) => {
                let state = partition.state();
                let mut described = self.describe_state(&state, stored_start, ends, settings);
                if let Some(queue) = &state.queue {
                    start = queue.first_unfinished();
                    let (config, now) = (replica.log().config(), self.context.clock.wall());
                    described.notices = state.notices.sentences(queue, &config, now);
                }
                described
            }
            None => self.describe_state(&State::default(), stored_start, ends, settings),
        };
        for hot in &mut described.hot_keys {
            hot.key = self.key_at(&replica, Offset(hot.first_offset)).await;
        }
        if start != Offset::UNKNOWN {
            let oldest = self.timestamp_at(&replica, start, high_watermark).await;
            described.oldest_timestamp = oldest.unwrap_or(-1);
        }
        Ok(described)
    }

    fn describe_state(
        &self,
        state: &State,
        stored_start: Option<Offset>,
        ends: Ends,
        settings: &ShareSettings,
    ) -> DescribedSharePartition {
        let start = state.queue.as_ref().map(|it| it.window.start_offset()).or(stored_start);
        let wall = self.context.clock.wall();
        let mut described = DescribedSharePartition {
            sessions: i32::try_from(state.sessions).unwrap_or(i32::MAX),
            start_offset: start.unwrap_or(Offset::UNKNOWN).0,
            high_watermark: ends.high_watermark.0,
            standstill: standstill(state, start, ends, settings, wall).map(|it| it.as_str().into()),
            ..Default::default()
        };
        let Some(queue) = &state.queue else { return described };
        let (counts, now) = (queue.counts(wall), self.context.clock.monotonic());
        (described.waiting, described.sleeping) =
            (queue.waiting(ends.high_watermark, wall), counts.sleeping);
        (described.in_flight, described.retrying) = (counts.in_flight, counts.retrying);
        described.dead = i64::try_from(queue.totals().dead).unwrap_or(i64::MAX);
        let hot_keys = queue.busy_keys(MAX_HOT_KEYS).into_iter().map(|busy| HotKey {
            key: None,
            records: busy.records,
            first_offset: busy.first_offset.0,
            due_ms: busy.due.unwrap_or(TimestampMs::NONE).0,
        });
        described.hot_keys = hot_keys.collect();
        let holders = queue.holders_by(member_of).into_iter().take(MAX_HOLDERS).map(|holder| {
            let left = holder.expires_at.since(now).as_millis();
            SharePartitionHolder {
                member_id: (&*holder.member).into(),
                records: holder.records,
                first_offset: holder.first_offset.0,
                delivery_count: holder.delivery_count,
                lock_expires_in_ms: i64::try_from(left).unwrap_or(i64::MAX),
            }
        });
        described.holders = holders.collect();
        described
    }

    /// The beginning of a record's key. The window keeps only its hash.
    async fn key_at(&self, replica: &Arc<Partition>, offset: Offset) -> Option<Bytes> {
        let read = self.context.replicas.single_records(replica, vec![offset], MAX_RECORD_BYTES);
        let batch = Batch::split_from(&mut read.await.ok()?.records).ok()?;
        let key = raw_records(batch.bytes.get(HEADER_BYTES..)?).next()?.ok()?.key?;
        Some(Bytes::copy_from_slice(key.get(..MAX_KEY_BYTES).unwrap_or(key)))
    }

    /// The timestamp of the first batch with records from `start` on, among the next few.
    async fn timestamp_at(
        &self,
        replica: &Arc<Partition>,
        start: Offset,
        end: Offset,
    ) -> Option<i64> {
        let mut from = start.max(replica.log().log_start_offset());
        // Compaction leaves an empty batch of each leader epoch, which may span many offsets.
        for _ in 0..8 {
            let offsets = (from < end).then_some(from..end)?;
            let headers =
                self.context.replicas.batch_headers(replica, offsets, 8, usize::MAX).await.ok()?;
            if let Some(first) = headers.iter().find(|it| it.record_count > 0 && !it.is_control()) {
                return Some(first.max_timestamp.0);
            }
            from = headers.last()?.next_offset();
        }
        None
    }
}

/// Why records that wait are not delivered, or not finished.
fn standstill(
    state: &State,
    start: Option<Offset>,
    ends: Ends,
    settings: &ShareSettings,
    now: TimestampMs,
) -> Option<String> {
    if let Some(error) = state.coordinator_error {
        return Some(format!(
            "The share coordinator does not store the group's progress ({}). See whether \
             __share_group_state has its leaders and enough replicas in sync.",
            error.name()
        ));
    }
    if let Some(error) = state.paging_error {
        return Some(format!(
            "The share coordinator does not give out the next delayed records ({}). See whether \
             __share_group_state has its leaders, and what their logs say.",
            error.name()
        ));
    }
    if let Some(error) = state.scan_error {
        return Some(format!(
            "The next records cannot be read for their delays and keys ({}). The leader's log says why.",
            error.name()
        ));
    }
    if let Some(trouble) = &state.letter_trouble {
        return Some(format!("Records wait for their dead letters. {}", trouble.reason));
    }
    let start = start?;
    if start > ends.high_watermark {
        return Some(format!(
            "The group begins at offset {start}, but the log ends at {}. Reset the group's offsets.",
            ends.high_watermark
        ));
    }
    let waiting = match &state.queue {
        Some(queue) => queue.waiting(ends.high_watermark, now),
        None => ends.high_watermark.since(start).max(ends.stored_lag),
    };
    if waiting == 0 {
        return None;
    }
    if state.sessions == 0 {
        return Some("No member fetches from this partition. Start a worker.".to_owned());
    }
    let queue = state.queue.as_ref()?;
    if let Some(crowding) = queue.crowding(rules(settings)) {
        return crowded(queue, crowding, settings);
    }
    match queue.window.fetch_offset(rules(settings)) {
        Some(offset) if offset >= ends.readable && offset < ends.high_watermark => Some(format!(
            "A transaction that begins at offset {} is still open, and the group reads only what is \
             committed. `ottla transactions` shows whose it is.",
            ends.readable
        )),
        Some(_) => None,
        None => {
            let holder = member_of(queue.window.first_holder()?);
            Some(format!(
                "Member {holder} holds offset {start}, and no record is delivered more than {} offsets behind \
                 it. Let the member finish it sooner, or raise share.partition.max.record.locks.",
                settings.max_record_locks
            ))
        }
    }
}

fn crowded(queue: &ShareQueue, crowding: Crowding, settings: &ShareSettings) -> Option<String> {
    let hottest = queue.busy_keys(1).pop();
    Some(match crowding {
        Crowding::TooManyInBackoff => format!(
            "{MAX_HOLDING_KEYS} or more records are in back-off and hold their keys, so no further record is \
             taken up. Fix what makes them fail, and wake them; or cancel them."
        ),
        Crowding::WaitingForKeys => {
            let (records, first) = hottest.map(|it| (it.records, it.first_offset))?;
            format!(
                "Records that wait for others of their keys fill the {} places of the partition. The key of \
                 offset {first} has {records} of them. Finish its records sooner, spread them over more keys, or \
                 raise share.partition.max.record.locks.",
                settings.max_record_locks
            )
        }
    })
}
