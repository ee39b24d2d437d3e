//! Says what a share partition does now, and why it stands still.

use std::sync::Arc;

use super::partition::{State, rules};
use super::partitions::SharePartitions;
use crate::metadata::share_settings::ShareSettings;
use crate::protocol::own::describe_share_partitions::{
    DescribedSharePartition, SharePartitionHolder,
};
use crate::replication::Partition;
use crate::types::share::SharePartitionKey;
use crate::types::{ErrorCode, Offset, TopicPartition};

/// The most holders that are named for one partition.
const MAX_HOLDERS: usize = 100;

/// The offsets of a log that bound what a group gets.
#[derive(Debug, Clone, Copy)]
struct Ends {
    high_watermark: Offset,
    /// The last stable offset, for a group that reads what is committed.
    readable: Offset,
}

impl SharePartitions {
    /// Describes a partition that this broker leads. `stored_start` counts only if it is not loaded.
    ///
    /// # Errors
    /// This broker does not lead it.
    pub async fn describe(
        &self,
        group: &Arc<str>,
        name: &TopicPartition,
        stored_start: Option<Offset>,
        settings: &ShareSettings,
    ) -> Result<DescribedSharePartition, ErrorCode> {
        let replica = self.context.replicas.partition(name)?;
        replica.leading_epoch()?;
        let (high_watermark, stable) =
            (replica.log().high_watermark(), replica.log().last_stable_offset());
        let readable = if settings.read_committed { stable } else { high_watermark };
        let ends = Ends { high_watermark, readable };
        let (group, topic_id) = (Arc::clone(group), replica.topic_id());
        let loaded = self.find(&SharePartitionKey { group, topic_id, partition: name.partition });
        let mut described = match loaded {
            Some(partition) => {
                self.describe_state(&partition.state(), stored_start, ends, settings)
            }
            None => self.describe_state(&State::default(), stored_start, ends, settings),
        };
        let start = Offset(described.start_offset);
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
        let start = state.window.as_ref().map(|window| window.start_offset()).or(stored_start);
        let mut described = DescribedSharePartition {
            sessions: i32::try_from(state.sessions).unwrap_or(i32::MAX),
            start_offset: start.unwrap_or(Offset::UNKNOWN).0,
            high_watermark: ends.high_watermark.0,
            standstill: standstill(state, start, ends, settings).map(|it| it.as_str().into()),
            ..Default::default()
        };
        let Some(window) = &state.window else { return described };
        let (counts, now) = (window.counts(), self.context.clock.monotonic());
        described.waiting = window.waiting(ends.high_watermark);
        (described.in_flight, described.retrying) = (counts.in_flight, counts.retrying);
        described.dead = i64::try_from(window.totals().dead).unwrap_or(i64::MAX);
        let holders = window.holders().into_iter().take(MAX_HOLDERS).map(|holder| {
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

    /// The timestamp of the first batch with records from `start` on, among the next few.
    async fn timestamp_at(
        &self,
        replica: &Arc<Partition>,
        start: Offset,
        end: Offset,
    ) -> Option<i64> {
        let offsets = start.max(replica.log().log_start_offset())..end;
        if offsets.is_empty() {
            return None;
        }
        let headers =
            self.context.replicas.batch_headers(replica, offsets, 8, usize::MAX).await.ok()?;
        let first =
            headers.iter().find(|header| header.record_count > 0 && !header.is_control())?;
        Some(first.max_timestamp.0)
    }
}

/// Why records that wait are not delivered, or not finished.
fn standstill(
    state: &State,
    start: Option<Offset>,
    ends: Ends,
    settings: &ShareSettings,
) -> Option<String> {
    if let Some(error) = state.coordinator_error {
        return Some(format!(
            "The share coordinator does not store the group's progress ({}). See whether \
             __share_group_state has its leaders and enough replicas in sync.",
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
    let waiting = match &state.window {
        Some(window) => window.waiting(ends.high_watermark),
        None => ends.high_watermark.since(start),
    };
    if waiting == 0 {
        return None;
    }
    if state.sessions == 0 {
        return Some("No member fetches from this partition. Start a worker.".to_owned());
    }
    let window = state.window.as_ref()?;
    match window.fetch_offset(rules(settings)) {
        Some(offset) if offset >= ends.readable => Some(format!(
            "A transaction that begins at offset {} is still open, and the group reads only what is \
             committed. `ottla transactions` shows whose it is.",
            ends.readable
        )),
        Some(_) => None,
        None => {
            let holder = window.holders().into_iter().find(|it| it.first_offset == start)?;
            Some(format!(
                "Member {} holds offset {start}, and no record is delivered more than {} offsets behind \
                 it. Let the member finish it sooner, or raise share.partition.max.record.locks.",
                holder.member, settings.max_record_locks
            ))
        }
    }
}
