//! Finds where a follower's log begins if its leader has the next records only in remote storage. It begins where the
//! leader's records in an object end, with the producers and the open transactions that the objects show at that offset.
//! A follower that truncates among its remote records gets them in the same way.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use super::leaders::{check, describe, is_worth_a_warning, requested};
use crate::claim::id_of;
use crate::producers::{ProducerReader, ProducerSources, Unreadable};
use ottla_log::{ProducerSnapshot, RemoteStart};
use ottla_node::connections::BrokerConnections;
use ottla_protocol::own::describe_remote_logs::{
    DescribedRemoteLog, DescribedRemoteSegment, EpochStart, RequestedRemoteLog,
};
use ottla_remote_store::Bucket;
use ottla_replication::{Partition, Restore};
use ottla_storage::Offload;
use ottla_types::{LeaderEpoch, NodeId, Offset};

/// The number of objects that are tried in one attempt.
const CANDIDATES: i32 = 16;

/// Why a restore has to be tried again.
type Delay = String;

const START_HAS_MOVED: &str = "the leader's log start has moved";

/// A replica, and the leader that it follows.
struct Follower {
    partition: Arc<Partition>,
    leader: NodeId,
    leader_epoch: LeaderEpoch,
}

pub(super) struct Restorer<'a> {
    connections: &'a BrokerConnections,
    bucket: &'a Bucket,
    offload: &'a dyn Offload,
    /// The attempts since one has succeeded, of all partitions.
    failures: AtomicU32,
}

impl<'a> Restorer<'a> {
    pub(super) fn new(
        connections: &'a BrokerConnections,
        bucket: &'a Bucket,
        offload: &'a dyn Offload,
    ) -> Self {
        Self { connections, bucket, offload, failures: AtomicU32::new(0) }
    }

    /// With `starts_at_last` the follower copies only what is not in remote storage yet (KIP-1023).
    pub(super) async fn serve(&self, restore: Restore, starts_at_last: bool) {
        let Restore { leader, leader_epoch, truncation, .. } = restore;
        let follower = Follower { partition: Arc::clone(&restore.partition), leader, leader_epoch };
        let partition = follower.partition.topic_partition();
        let goal = match truncation {
            Some(_) => "truncate among its remote records",
            None => "begin behind remote storage",
        };
        let finding = async {
            let found = match truncation {
                Some(offset) => self.find_state_at(&follower, offset).await,
                None => self.find_start(&follower, starts_at_last).await,
            };
            match &found {
                Ok(_) => self.failures.store(0, Ordering::Relaxed),
                Err(reason)
                    if is_worth_a_warning(self.failures.fetch_add(1, Ordering::Relaxed)) =>
                {
                    tracing::warn!(%partition, "the follower cannot {goal}: {reason}");
                }
                Err(reason) => tracing::debug!(%partition, reason, "the restore is delayed"),
            }
            found.ok()
        };
        restore.begin_at(finding).await;
    }

    async fn find_start(
        &self,
        follower: &Follower,
        starts_at_last: bool,
    ) -> Result<RemoteStart, Delay> {
        let bounds = self.describe_remote(follower, Offset::ZERO, 0).await?;
        if starts_at_last {
            let last = Offset(bounds.tiered_end_offset - 1);
            let described = self.describe_remote(follower, last, CANDIDATES).await?;
            if let Ok(start) = self.behind_an_object(follower, &described).await? {
                return Ok(start);
            }
        }
        let last_remote = Offset(bounds.local_start_offset - 1);
        let described = self.describe_remote(follower, last_remote, CANDIDATES).await?;
        let lost_until = match self.behind_an_object(follower, &described).await? {
            Ok(start) => return Ok(start),
            Err(lost_until) => lost_until,
        };
        if described.local_start_offset != bounds.local_start_offset {
            return Err("the leader's local start has moved".to_owned());
        }
        // To begin anew would delete records of which its store has shown no other copy. And as a leader it would
        // write retries twice, and serve the records of open transactions.
        if let Some(end) = lost_until {
            ottla_types::reached!("tiering: a follower waits for objects that its store lacks");
            return Err(format!(
                "{} lacks the leader's objects, or they are damaged. All brokers need the same store. If the \
                 objects are lost, `ottla delete-records` up to offset {end} gives their records up",
                self.bucket.url(),
            ));
        }
        let local_start = Offset(described.local_start_offset);
        tracing::warn!(
            partition = %follower.partition.topic_partition(),
            "no object in {} has the state at offset {local_start} or later: the follower begins there without \
             knowing the earlier producers and their open transactions",
            self.bucket.url()
        );
        Ok(start_at(&described, local_start, None))
    }

    /// The state of the follower's log after a truncation to `offset`, among its remote records.
    async fn find_state_at(
        &self,
        follower: &Follower,
        offset: Offset,
    ) -> Result<RemoteStart, Delay> {
        let producers = self.find_producers_at(follower, offset).await?;
        let log = follower.partition.log();
        let (log_start, epochs) = (log.log_start_offset(), log.epoch_starts());
        Ok(RemoteStart { log_start, next_offset: offset, epochs, producers })
    }

    /// Returns none if the leader's objects do not show them: the log keeps those that it remembers then.
    async fn find_producers_at(
        &self,
        follower: &Follower,
        offset: Offset,
    ) -> Result<Option<ProducerSnapshot>, Delay> {
        let last = offset.plus(-1);
        let epochs = EpochStart::to_pairs(&self.describe(follower, last, 1).await?.epochs);
        let leaders_epoch = epochs.iter().rfind(|(_, start)| *start <= last).map(|it| it.0);
        // The logs part even earlier, and the next fetch finds out where.
        if leaders_epoch != follower.partition.log().epoch_at(last) {
            return Ok(None);
        }
        let mut sources = ProducerSources::at(offset);
        self.collect(follower, &mut sources).await?;
        if sources.is_empty() {
            return Ok(None);
        }
        let unreadable = match self.read(follower, &sources, true).await? {
            Ok(producers) => return Ok(Some(producers)),
            Err(unreadable) => unreadable,
        };
        if Offset(self.describe(follower, last, 0).await?.log_start_offset) >= unreadable.until {
            return Err(START_HAS_MOVED.to_owned());
        }
        tracing::warn!(
            partition = %follower.partition.topic_partition(),
            "the follower truncates to offset {offset} without knowing the open transactions there: {unreadable}"
        );
        Ok(None)
    }

    async fn describe(
        &self,
        follower: &Follower,
        from: Offset,
        max_segments: i32,
    ) -> Result<DescribedRemoteLog, Delay> {
        let request = requested(&follower.partition, follower.leader_epoch, from, max_segments);
        let request = RequestedRemoteLog { with_epochs: max_segments > 0, ..request };
        let mut all = describe(self.connections, follower.leader, vec![request]).await?;
        let described = all.pop().unwrap_or_default();
        check(&described, &follower.partition)?;
        match described.is_claimed {
            true => Ok(described),
            false => Err("the leader does not know its objects yet".to_owned()),
        }
    }

    /// Does the same, but fails unless the leader has records only in remote storage.
    async fn describe_remote(
        &self,
        follower: &Follower,
        from: Offset,
        max_segments: i32,
    ) -> Result<DescribedRemoteLog, Delay> {
        let described = self.describe(follower, from, max_segments).await?;
        match described.log_start_offset < described.local_start_offset {
            true => Ok(described),
            false => Err("the leader has all its records on its disk again".to_owned()),
        }
    }

    /// If all objects that would do are missing or damaged, the inner error has the end of their records.
    async fn behind_an_object(
        &self,
        follower: &Follower,
        described: &DescribedRemoteLog,
    ) -> Result<Result<RemoteStart, Option<Offset>>, Delay> {
        let mut lost_until = None;
        for object in candidates(described) {
            let end = Offset(object.until);
            let mut sources = ProducerSources::at(end);
            sources.add(Arc::new(object.to_segment()));
            let log_start = self.collect(follower, &mut sources).await?;
            // Otherwise the follower would count records whose producers it does not know.
            if log_start.is_some_and(|it| it.0 > described.log_start_offset) {
                return Err(START_HAS_MOVED.to_owned());
            }
            match self.read(follower, &sources, false).await? {
                Ok(producers) => return Ok(Ok(start_at(described, end, Some(producers)))),
                Err(unreadable) => {
                    let partition = follower.partition.topic_partition();
                    tracing::debug!(%partition, "the follower cannot begin at offset {end}: {unreadable}");
                    lost_until = lost_until.max(Some(unreadable.until));
                }
            }
        }
        Ok(Err(lost_until))
    }

    /// Asks the leader for the objects that are still wanted. Returns its log start if it lacks one.
    async fn collect(
        &self,
        follower: &Follower,
        sources: &mut ProducerSources,
    ) -> Result<Option<Offset>, Delay> {
        while let Some(wanted) = sources.wanted() {
            let described = self.describe(follower, wanted, 1).await?;
            match described.segments.first().map(DescribedRemoteSegment::to_segment) {
                Some(segment) if segment.start_offset <= wanted => sources.add(Arc::new(segment)),
                Some(_) | None => return Ok(Some(Offset(described.log_start_offset))),
            }
        }
        Ok(None)
    }

    /// The inner error is an object that is missing or damaged.
    async fn read(
        &self,
        follower: &Follower,
        sources: &ProducerSources,
        is_same_log: bool,
    ) -> Result<Result<ProducerSnapshot, Unreadable>, Delay> {
        let (partition, log) = (id_of(&follower.partition), follower.partition.log());
        let reader = ProducerReader {
            bucket: self.bucket,
            offload: self.offload,
            partition,
            log: Some(log),
            is_same_log,
        };
        match reader.read(sources).await {
            Err(unreadable) if !unreadable.is_lost() => Err(unreadable.to_string()),
            read => Ok(read),
        }
    }
}

/// The objects behind whose records the leader has all on its disk. Those that have diverged come last: their
/// batches have to be read, and not only a footer.
fn candidates(described: &DescribedRemoteLog) -> impl Iterator<Item = &DescribedRemoteSegment> {
    let local = described.local_start_offset..=described.log_end_offset;
    let usable = described.segments.iter().filter(|it| local.contains(&it.until));
    let (whole, diverged): (Vec<_>, Vec<_>) = usable.partition(|it| it.until == it.next_offset);
    whole.into_iter().chain(diverged)
}

/// The log start is the leader's, however little of the log is copied: this replica may lead later.
fn start_at(
    described: &DescribedRemoteLog,
    next_offset: Offset,
    producers: Option<ProducerSnapshot>,
) -> RemoteStart {
    let mut epochs = EpochStart::to_pairs(&described.epochs);
    epochs.retain(|(_, start)| *start < next_offset);
    RemoteStart { log_start: Offset(described.log_start_offset), next_offset, epochs, producers }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::testing::{epochs, segment};

    #[test]
    fn rule_tiering_follower_begins_behind_an_object_with_the_leaders_start_and_earlier_epochs() {
        let object =
            |offsets, until| DescribedRemoteSegment::new(&segment(offsets, &[]), Offset(until));
        let described = DescribedRemoteLog {
            log_start_offset: 3,
            local_start_offset: 20,
            log_end_offset: 50,
            epochs: EpochStart::from_pairs(&epochs(&[(1, 3), (2, 25), (4, 30), (5, 45)])),
            segments: vec![
                object(0..10, 10),
                object(10..28, 25),
                object(25..30, 30),
                object(30..40, 40),
            ],
            ..DescribedRemoteLog::default()
        };
        assert_eq!(candidates(&described).map(|it| it.until).collect::<Vec<_>>(), [30, 40, 25]);
        let start = start_at(&described, Offset(30), None);
        assert_eq!((start.log_start, start.epochs), (Offset(3), epochs(&[(1, 3), (2, 25)])));
    }
}
