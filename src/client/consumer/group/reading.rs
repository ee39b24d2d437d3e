//! One generation of a member: it reads its partitions and tracks its progress.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Interval, MissedTickBehavior};

use crate::cluster::Cluster;
use crate::consumed::ConsumedRecord;
use crate::consumer::group::heartbeat::Ended;
use crate::consumer::seeking::{SeekingConsumer, position_after};
use crate::consumer::{EARLIEST, LATEST, list_offset};
use crate::error::ClientFailure;
use crate::groups::offsets::{Committed, Offsets};
use crate::log_offsets::LogPoint;
use crate::options::{ConsumerOptions, Reset};
use ottla_types::{ErrorCode, LeaderEpoch, TopicPartition};

/// An event while reading.
#[derive(Debug)]
pub(super) enum Event {
    /// Records arrived, or reading failed.
    Filled(Result<(), ClientFailure>),
    /// The heartbeats have ended.
    Ended(Ended),
    /// A commit is due.
    CommitDue,
    /// A check for new topics and partitions is due.
    CheckMetadata,
}

#[derive(Debug)]
pub(super) struct Reading {
    consumer: SeekingConsumer,
    beating: JoinSet<Ended>,
    progress: Progress,
    commits: Option<Interval>,
    looks: Interval,
}

impl Reading {
    /// Starts at the committed offsets, or at the position from the settings where there are none.
    pub(super) async fn start(
        cluster: Arc<Cluster>,
        options: ConsumerOptions,
        commit_interval: Option<Duration>,
        assignment: BTreeSet<TopicPartition>,
        committed: Offsets,
        beating: JoinSet<Ended>,
    ) -> Result<Self, ClientFailure> {
        let fresh = first_positions(&cluster, &options, assignment, &committed).await?;
        let positions = committed.into_iter().chain(fresh.clone()).collect();
        let looks = interval(cluster.options().metadata_max_age);
        Ok(Self {
            consumer: SeekingConsumer::start(cluster, options, positions).await?,
            beating,
            progress: Progress::new(fresh, commit_interval.is_some()),
            commits: commit_interval.map(interval),
            looks,
        })
    }

    pub(super) fn has_ready(&self) -> bool {
        self.consumer.peek().is_some()
    }

    /// Drops the records that were not taken yet. They are fetched again when they are wanted.
    pub(super) fn release_memory(&mut self) {
        self.consumer.release_memory();
    }

    /// The next record, if one is ready.
    pub(super) fn peek(&self) -> Option<&ConsumedRecord> {
        self.consumer.peek()
    }

    /// The next record to return from each partition.
    pub(super) fn positions(&self) -> &Offsets {
        self.consumer.positions()
    }

    /// Goes on at other positions.
    pub(super) async fn seek(&mut self, to: &Offsets) -> Result<(), ClientFailure> {
        // The others may have gone to another member, whose commits must stay.
        let mut own = to.clone();
        own.retain(|partition, _| self.positions().contains_key(partition));
        self.progress.moved(&own);
        self.consumer.seek(to).await
    }

    /// Waits for the first event. May be dropped and called again.
    pub(super) async fn event(&mut self) -> Event {
        let commits = async {
            match &mut self.commits {
                Some(commits) => drop(commits.tick().await),
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            ended = self.beating.join_next() => match ended {
                Some(Ok(ended)) => Event::Ended(ended),
                Some(Err(error)) => {
                    Event::Filled(Err(ClientFailure::Group(format!("heartbeats failed: {error}"))))
                }
                // Their end was noticed before, but the caller was dropped before it joined again.
                None => Event::Ended(Ended::Refused(ClientFailure::Refused {
                    code: ErrorCode::RebalanceInProgress,
                    message: None,
                })),
            },
            () = commits => Event::CommitDue,
            _ = self.looks.tick() => Event::CheckMetadata,
            resets = self.consumer.fill_or_reset() => {
                Event::Filled(resets.map(|resets| self.progress.moved(&resets)))
            }
        }
    }

    /// Takes the next record, if one is ready.
    pub(super) fn hand_out(&mut self) -> Option<ConsumedRecord> {
        let record = self.consumer.take()?;
        self.progress.handed_out(&record);
        Some(record)
    }

    /// Marks the returned records as handled.
    pub(super) fn settle(&mut self) {
        self.progress.settle();
    }

    /// The offsets that have yet to be committed.
    pub(super) fn to_commit(&self) -> Offsets {
        self.progress.uncommitted.clone()
    }

    /// Notes that these offsets were committed.
    pub(super) fn committed(&mut self, offsets: &Offsets) {
        self.progress.committed(offsets);
    }

    /// Schedules the next commit one interval from now.
    pub(super) fn commit_later(&mut self) {
        if let Some(commits) = &mut self.commits {
            commits.reset();
        }
    }
}

/// A timer whose first tick comes after one interval.
fn interval(every: Duration) -> Interval {
    let mut interval = tokio::time::interval(every.max(Duration::from_millis(1)));
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    interval.reset();
    interval
}

/// The first positions in those of `partitions` that have no committed offset.
pub(crate) async fn first_positions(
    cluster: &Cluster,
    options: &ConsumerOptions,
    mut partitions: BTreeSet<TopicPartition>,
    committed: &Offsets,
) -> Result<Offsets, ClientFailure> {
    partitions.retain(|partition| !committed.contains_key(partition));
    if partitions.is_empty() {
        return Ok(Offsets::new());
    }
    let (point, code) = match options.reset {
        Reset::Earliest => (LogPoint::Start, EARLIEST),
        Reset::Latest => (LogPoint::End, LATEST),
        Reset::None => {
            let all: Vec<String> = partitions.iter().map(ToString::to_string).collect();
            return Err(ClientFailure::Group(format!(
                "Undefined offset with no reset policy for partitions: [{}]",
                all.join(", ")
            )));
        }
    };
    let found = cluster.log_offsets(&partitions, point, options.is_read_committed).await?;
    let mut positions = Offsets::new();
    for partition in partitions {
        let offset = match found.get(&partition) {
            Some(&offset) => offset,
            // The partition has no leader at the moment.
            None => list_offset(cluster, &partition, code, options).await?,
        };
        positions.insert(partition, Committed { offset, leader_epoch: LeaderEpoch::NONE });
    }
    Ok(positions)
}

/// The progress of the member. A record counts once it was handled, not when it was returned.
#[derive(Debug)]
struct Progress {
    is_committing: bool,
    handed_out: Offsets,
    uncommitted: Offsets,
}

impl Progress {
    /// The `fresh` positions are committed too, so that the group knows where it started.
    fn new(fresh: Offsets, is_committing: bool) -> Self {
        let uncommitted = if is_committing { fresh } else { Offsets::new() };
        Self { is_committing, handed_out: Offsets::new(), uncommitted }
    }

    fn handed_out(&mut self, record: &ConsumedRecord) {
        let (partition, next) = position_after(record);
        self.handed_out.insert(partition, next);
    }

    fn settle(&mut self) {
        let settled = std::mem::take(&mut self.handed_out);
        if self.is_committing {
            self.uncommitted.extend(settled);
        }
    }

    /// Notes that the caller has chosen other positions, which replace those it had reached.
    fn moved(&mut self, to: &Offsets) {
        self.handed_out.retain(|partition, _| !to.contains_key(partition));
        if self.is_committing {
            self.uncommitted.extend(to.clone());
        }
    }

    fn committed(&mut self, offsets: &Offsets) {
        self.uncommitted.retain(|partition, at| offsets.get(partition) != Some(at));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::consumed::TimestampKind;
    use ottla_types::{Offset, TimestampMs};

    fn record(partition: i32, offset: i64) -> ConsumedRecord {
        let TopicPartition { topic, partition } = TopicPartition::new("t", partition);
        ConsumedRecord {
            topic,
            partition,
            offset: Offset(offset),
            leader_epoch: LeaderEpoch(1),
            timestamp: TimestampMs(0),
            timestamp_kind: TimestampKind::CreateTime,
            key: None,
            value: None,
            headers: Vec::new(),
        }
    }

    fn at(partition: i32, offset: i64, epoch: i32) -> (TopicPartition, Committed) {
        let committed = Committed { offset: Offset(offset), leader_epoch: LeaderEpoch(epoch) };
        (TopicPartition::new("t", partition), committed)
    }

    #[test]
    fn only_processed_records_are_committed() {
        let mut progress = Progress::new(Offsets::from([at(1, 7, -1)]), true);
        assert_eq!(progress.uncommitted, Offsets::from([at(1, 7, -1)]));
        progress.handed_out(&record(0, 4));
        progress.handed_out(&record(0, 5));
        assert_eq!(progress.uncommitted, Offsets::from([at(1, 7, -1)]));
        progress.settle();
        let first = Offsets::from([at(0, 6, 1), at(1, 7, -1)]);
        assert_eq!(progress.uncommitted, first);
        // More records are handled while that is being committed.
        progress.handed_out(&record(0, 6));
        progress.settle();
        progress.committed(&first);
        assert_eq!(progress.uncommitted, Offsets::from([at(0, 7, 1)]));
    }

    #[test]
    fn records_returned_before_a_seek_are_not_committed() {
        let mut progress = Progress::new(Offsets::new(), true);
        progress.handed_out(&record(0, 4));
        progress.handed_out(&record(1, 4));
        progress.moved(&Offsets::from([at(0, 2, -1)]));
        progress.settle();
        assert_eq!(progress.uncommitted, Offsets::from([at(0, 2, -1), at(1, 5, 1)]));
    }

    #[test]
    fn without_auto_commit_nothing_is_committed() {
        let mut progress = Progress::new(Offsets::from([at(1, 7, -1)]), false);
        progress.handed_out(&record(0, 4));
        progress.settle();
        assert!(progress.uncommitted.is_empty());
    }
}
