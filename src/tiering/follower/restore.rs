//! Finds where a follower's log begins if its leader has the next records only in remote storage. It begins at the end of an
//! object, whose footer has the producers and the open transactions at that offset.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use super::leaders::{check, describe, is_worth_a_warning, requested};
use crate::reader::{ObjectError, read_producers};
use ottla_log::{ProducerSnapshot, RemoteStart};
use ottla_node::connections::BrokerConnections;
use ottla_protocol::own::describe_remote_logs::{
    DescribedRemoteLog, DescribedRemoteSegment, EpochStart, RequestedRemoteLog,
};
use ottla_remote_store::{Bucket, StoreError};
use ottla_replication::{Partition, Restore};
use ottla_types::{LeaderEpoch, NodeId, Offset, TopicIdPartition};

/// The number of objects that are tried in one attempt.
const CANDIDATES: i32 = 16;

/// Why a restore has to be tried again.
type Delay = String;

pub(super) struct Restorer<'a> {
    connections: &'a BrokerConnections,
    bucket: &'a Bucket,
    /// The attempts since one has succeeded, of all partitions.
    failures: AtomicU32,
}

impl<'a> Restorer<'a> {
    pub(super) fn new(connections: &'a BrokerConnections, bucket: &'a Bucket) -> Self {
        Self { connections, bucket, failures: AtomicU32::new(0) }
    }

    /// With `starts_at_last` the follower copies only what is not in remote storage yet (KIP-1023).
    pub(super) async fn serve(&self, restore: Restore, starts_at_last: bool) {
        let (replica, leader) =
            (Arc::clone(&restore.partition), (restore.leader, restore.leader_epoch));
        let partition = replica.topic_partition();
        let finding = async {
            let found = self.find_start(&replica, leader, starts_at_last).await;
            match &found {
                Ok(_) => self.failures.store(0, Ordering::Relaxed),
                Err(reason)
                    if is_worth_a_warning(self.failures.fetch_add(1, Ordering::Relaxed)) =>
                {
                    tracing::warn!(%partition, "the follower cannot begin behind remote storage: {reason}");
                }
                Err(reason) => tracing::debug!(%partition, reason, "the restore is delayed"),
            }
            found.ok()
        };
        restore.begin_at(finding).await;
    }

    async fn find_start(
        &self,
        partition: &Partition,
        leader: (NodeId, LeaderEpoch),
        starts_at_last: bool,
    ) -> Result<RemoteStart, Delay> {
        let bounds = self.describe(partition, leader, Offset::ZERO, 0).await?;
        if starts_at_last {
            let last = Offset(bounds.tiered_end_offset - 1);
            let described = self.describe(partition, leader, last, CANDIDATES).await?;
            if let Some(start) = self.behind_an_object(partition, &described).await? {
                return Ok(start);
            }
        }
        let last_remote = Offset(bounds.local_start_offset - 1);
        let described = self.describe(partition, leader, last_remote, CANDIDATES).await?;
        if let Some(start) = self.behind_an_object(partition, &described).await? {
            return Ok(start);
        }
        if described.local_start_offset != bounds.local_start_offset {
            return Err("the leader's local start has moved".to_owned());
        }
        // To begin anew would delete records of which its store has shown no other copy. And as a leader it would
        // write retries twice, and serve the records of open transactions.
        if let Some(last) = candidates(&described).last() {
            ottla_types::reached!("tiering: a follower waits for objects that its store lacks");
            return Err(format!(
                "{} lacks the leader's objects, or they are damaged. All brokers need the same store. If the \
                 objects are lost, `ottla delete-records` up to offset {} gives their records up",
                self.bucket.url(),
                last.until
            ));
        }
        let local_start = Offset(described.local_start_offset);
        tracing::warn!(
            partition = %partition.topic_partition(),
            "no object in {} has the state at offset {local_start} or later: the follower begins there without \
             knowing the earlier producers and their open transactions",
            self.bucket.url()
        );
        Ok(start_at(&described, local_start, None))
    }

    async fn describe(
        &self,
        partition: &Partition,
        (leader, leader_epoch): (NodeId, LeaderEpoch),
        from: Offset,
        max_segments: i32,
    ) -> Result<DescribedRemoteLog, Delay> {
        let request = requested(partition, leader_epoch, from, max_segments);
        let request = RequestedRemoteLog { with_epochs: max_segments > 0, ..request };
        let mut all = describe(self.connections, leader, vec![request]).await?;
        let described = all.pop().unwrap_or_default();
        check(&described, partition)?;
        let reason = if !described.is_claimed {
            "the leader does not know its objects yet"
        } else if described.local_start_offset <= described.log_start_offset {
            "the leader has all its records on its disk again"
        } else {
            return Ok(described);
        };
        Err(reason.to_owned())
    }

    /// Returns none if all objects that would do are missing or damaged.
    async fn behind_an_object(
        &self,
        partition: &Partition,
        described: &DescribedRemoteLog,
    ) -> Result<Option<RemoteStart>, Delay> {
        let name = partition.topic_partition();
        let id = TopicIdPartition { topic_id: partition.topic_id(), partition: name.partition };
        for segment in candidates(described).map(DescribedRemoteSegment::to_segment) {
            let reason = match read_producers(self.bucket, id, &segment).await {
                Ok(producers) => {
                    return Ok(Some(start_at(described, segment.next_offset, Some(producers))));
                }
                Err(ObjectError::Damaged(reason)) => reason,
                Err(ObjectError::Store(error @ StoreError::NotFound)) => error.to_string(),
                Err(ObjectError::Store(error)) => return Err(error.to_string()),
            };
            let key = segment.key(id);
            tracing::debug!(partition = %name, "the follower cannot begin behind the object {key}: {reason}");
        }
        Ok(None)
    }
}

/// The objects whose end the leader has on its disk. The footer of one that has diverged describes another log.
fn candidates(described: &DescribedRemoteLog) -> impl Iterator<Item = &DescribedRemoteSegment> {
    let local = described.local_start_offset..=described.log_end_offset;
    described
        .segments
        .iter()
        .filter(move |it| it.until == it.next_offset && local.contains(&it.until))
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
    fn rule_tiering_follower_begins_behind_a_whole_object_with_the_leaders_start_and_earlier_epochs()
     {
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
        assert_eq!(candidates(&described).map(|it| it.until).collect::<Vec<_>>(), [30, 40]);
        let start = start_at(&described, Offset(30), None);
        assert_eq!((start.log_start, start.epochs), (Offset(3), epochs(&[(1, 3), (2, 25)])));
    }
}
