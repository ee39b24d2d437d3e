//! The lag of groups in time, for the metrics: the age of the first record that each has not read.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;

use ottla_client::Cluster;
use ottla_client::offset_lookups::Unread;
use ottla_coordinator::group::ids::GroupId;
use ottla_coordinator::group_coordinator::CommittedOffset;
use ottla_types::{Offset, TimestampMs, TopicPartition};

/// The most committed offsets that are followed. Each that lags costs its leader a read.
pub const MAX_OFFSETS: usize = 10_000;
/// A record's timestamp is looked up again after this time, as retention may have deleted it.
const MAX_AGE_MS: i64 = 3_600_000;

/// What was last found out about the committed offsets of the groups that this broker coordinates.
#[derive(Debug, Default)]
pub struct LagTimes(Mutex<BTreeMap<(GroupId, TopicPartition), Seen>>);

#[derive(Debug, Clone, Copy)]
struct Seen {
    offset: Offset,
    unread: Unread,
    at: TimestampMs,
}

impl LagTimes {
    /// None until the partition's leader has told it.
    pub fn lag_ms(&self, committed: &CommittedOffset, now: TimestampMs) -> Option<i64> {
        if committed.lag? == 0 {
            return Some(0);
        }
        let seen = *self.0.lock().get(&key(committed))?;
        // For a group that has moved on since, the lag of then is the best guess.
        Some(seen.unread.lag_ms(if seen.offset == committed.offset { now } else { seen.at }))
    }

    /// Asks the leaders about the offsets that have moved, and forgets those that are gone.
    pub(super) async fn refresh(
        &self,
        cluster: &Cluster,
        all: Vec<CommittedOffset>,
        patience: Duration,
    ) {
        let (now, before) = (cluster.clock().wall(), self.0.lock().clone());
        let is_known = |it: &CommittedOffset| {
            before.get(&key(it)).is_some_and(|seen| {
                seen.offset == it.offset
                    && seen.unread != Unread::Nothing
                    && now.0 - seen.at.0 < MAX_AGE_MS
            })
        };
        let position = |it: &CommittedOffset| (it.partition.clone(), it.offset);
        let moved = all.iter().filter(|it| it.lag.is_some_and(|lag| lag > 0) && !is_known(it));
        let found = cluster.unread(moved.map(position).collect::<Vec<_>>(), patience).await;
        let seen = all.iter().filter_map(|it| {
            let unread = if it.lag? == 0 {
                Some(Unread::Nothing)
            } else {
                found.get(&position(it)).copied()
            };
            let seen = unread.map(|unread| Seen { offset: it.offset, unread, at: now });
            // Of another offset, an old answer would hide a lag that grows.
            let kept = || {
                before
                    .get(&key(it))
                    .filter(|seen| seen.offset == it.offset && seen.unread != Unread::Nothing)
            };
            Some((key(it), seen.or_else(|| kept().copied())?))
        });
        *self.0.lock() = seen.collect();
    }
}

fn key(committed: &CommittedOffset) -> (GroupId, TopicPartition) {
    (committed.group.clone(), committed.partition.clone())
}
