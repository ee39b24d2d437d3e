//! Finds out up to which offset remote storage has a follower's records, so that local retention may delete them. The
//! leader's word is not enough: the follower's log may have diverged, and its store may not be the leader's.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use futures::stream::{FuturesUnordered, StreamExt};

use super::leaders::{check, describe, is_worth_a_warning, requested};
use crate::claim::id_of;
use crate::inventory::Readable;
use crate::seen::Lookout;
use ottla_node::connections::BrokerConnections;
use ottla_protocol::own::describe_remote_logs::{DescribedRemoteLog, RequestedRemoteLog};
use ottla_remote_store::Bucket;
use ottla_replication::{FollowedLog, Partition, Replicas};
use ottla_types::remote::{RemoteSegment, RemoteSegmentId};
use ottla_types::{LeaderEpoch, NodeId, Offset, TopicIdPartition};

/// The partitions in one request, and the objects of each.
const PARTITIONS_PER_REQUEST: usize = 200;
const SEGMENTS_PER_PARTITION: i32 = 32;
/// The number of a leader's partitions whose objects are looked for at a time.
const PARTITIONS_AT_A_TIME: usize = 4;

/// What earlier rounds have found out about a partition.
#[derive(Debug, Default)]
struct Known {
    /// The objects with the local records, up to the tiered end. Each request to the store costs, so they are
    /// looked for again only when those records are to be deleted.
    objects: Vec<Readable>,
    /// The reason why the last round has not found an object. The leader shows it to operators.
    notice: Option<String>,
    /// The rounds in a row in which the leader has not said what it has.
    failures: u32,
}

impl Known {
    /// The tiered end, and the object that reaches it.
    fn last(&self) -> Option<(Offset, RemoteSegmentId)> {
        self.objects.last().map(|it| (it.until, it.segment.id))
    }
}

/// A partition in one round.
struct Followed {
    broker: NodeId,
    partition: Arc<Partition>,
    followed: FollowedLog,
    known: Known,
}

/// The tiered ends of a broker's followers.
pub(super) struct TieredEnds<'a> {
    connections: &'a BrokerConnections,
    bucket: &'a Bucket,
    known: BTreeMap<TopicIdPartition, Known>,
}

impl<'a> TieredEnds<'a> {
    pub(super) fn new(connections: &'a BrokerConnections, bucket: &'a Bucket) -> Self {
        Self { connections, bucket, known: BTreeMap::new() }
    }

    /// Asks all leaders, and brings each follower's tiered end up to date.
    pub(super) async fn update(&mut self, replicas: &Replicas) {
        let mut by_leader: BTreeMap<NodeId, Vec<Followed>> = BTreeMap::new();
        let tiered = replicas.online().into_iter().filter(|it| it.log().config().remote.is_enabled);
        for partition in tiered {
            let Some(followed) = partition.followed_log() else { continue };
            let known = self.known.remove(&id_of(&partition)).unwrap_or_default();
            by_leader.entry(followed.leader).or_default().push(Followed {
                broker: replicas.node_id(),
                partition,
                followed,
                known,
            });
        }
        join_all(by_leader.iter_mut().map(|(leader, all)| self.update_from(*leader, all))).await;
        let all = by_leader.into_values().flatten();
        self.known = all.map(|it| (id_of(&it.partition), it.known)).collect();
    }

    async fn update_from(&self, leader: NodeId, all: &mut [Followed]) {
        let mut open: Vec<&mut Followed> = all.iter_mut().collect();
        while !open.is_empty() {
            let mut some = open.split_off(open.len().saturating_sub(PARTITIONS_PER_REQUEST));
            let requests = some.iter_mut().map(|it| {
                let from = it.listed_from();
                RequestedRemoteLog {
                    follower_id: it.broker.0,
                    follower_notice: it.known.notice.as_deref().map(Into::into),
                    ..requested(
                        &it.partition,
                        it.followed.leader_epoch,
                        from,
                        SEGMENTS_PER_PARTITION,
                    )
                }
            });
            let described = match describe(self.connections, leader, requests.collect()).await {
                Ok(described) => described,
                Err(reason) => {
                    // One warning stands for all of the leader's partitions.
                    let most = some.into_iter().chain(open).map(Followed::fail).max();
                    if most.is_some_and(is_worth_a_warning) {
                        tracing::warn!(%leader, "followers keep their records, as their leader cannot be asked what remote storage has: {reason}");
                    }
                    return;
                }
            };
            let (mut waiting, mut under_way) =
                (some.into_iter().zip(described), FuturesUnordered::new());
            loop {
                while under_way.len() < PARTITIONS_AT_A_TIME
                    && let Some((followed, described)) = waiting.next()
                {
                    under_way.push(async move {
                        followed.update(self.bucket, &described).await.then_some(followed)
                    });
                }
                let Some(unfinished) = under_way.next().await else { break };
                open.extend(unfinished);
            }
        }
    }
}

impl Followed {
    /// The offset from which the leader shall list objects. What is known counts only while the log still has that end.
    fn listed_from(&mut self) -> Offset {
        let (local_start, end) =
            (self.followed.log.local_log_start_offset(), self.followed.log.tiered_end());
        let is_valid = self.known.last().map(|(known, _)| known) == end;
        self.known.objects.retain(|it| is_valid && it.until > local_start);
        self.known.last().map_or(local_start, |(end, _)| end.plus(-1))
    }

    /// Counts a round without an answer, and returns their number.
    fn fail(&mut self) -> u32 {
        self.known.failures = self.known.failures.saturating_add(1);
        self.known.failures
    }

    /// Takes the leader's answer. Returns true if it is worth asking again at once.
    async fn update(&mut self, bucket: &Bucket, described: &DescribedRemoteLog) -> bool {
        if let Err(reason) = check(described, &self.partition) {
            if is_worth_a_warning(self.fail()) {
                tracing::warn!(partition = %self.partition.topic_partition(), "the follower keeps its records: {reason}");
            }
            return false;
        }
        self.known.failures = 0;
        if described.is_tiered && !described.is_claimed {
            return false;
        }
        let leaders_end = Offset(described.tiered_end_offset);
        let still_stands = |(end, id): (Offset, RemoteSegmentId)| {
            end <= leaders_end && described.segments.iter().any(|it| it.id == id.0)
        };
        if !described.is_tiered || self.known.last().is_some_and(|last| !still_stands(last)) {
            // Tiering was switched off, maybe only for a moment that this broker has missed.
            self.partition.follow_tiered_end(&self.followed, None).await;
            self.known.notice = None;
            return !std::mem::take(&mut self.known.objects).is_empty() && described.is_tiered;
        }
        let log = Arc::clone(&self.followed.log);
        let lookout = Lookout { broker: self.broker, bucket, partition: id_of(&self.partition) };
        let limit = log.high_watermark().min(leaders_end);
        let before = self.known.last().map_or(log.local_log_start_offset(), |(end, _)| end);
        let listed = described.segments.iter().map(|it| (it.to_segment(), Offset(it.until)));
        let mut notice = None;
        for (segment, until) in steps(listed, &log.epoch_starts(), before..limit) {
            if self.known.last().is_some_and(|(_, id)| id == segment.id) {
                self.known.objects.pop();
            } else if let Err(sentence) = lookout.see(&segment).await {
                notice = Some(sentence);
                break;
            }
            self.known.objects.push(Readable { segment: Arc::new(segment), until });
        }
        let end = self.known.last().map(|(end, _)| end);
        self.partition.follow_tiered_ends(&self.followed, end, None).await;
        let has_risen = end > Some(before) && log.tiered_end() == end;
        let notice = self.delete_local_copies(lookout, end).await.or(notice);
        if let Some(sentence) = notice.as_ref().filter(|_| self.known.notice.is_none()) {
            tracing::warn!(partition = %self.partition.topic_partition(), "{sentence}");
        }
        self.known.notice = notice;
        described.has_more_segments && has_risen
    }

    /// Applies local retention as far as the store still has the records. Returns the reason if an object is not there.
    async fn delete_local_copies(
        &self,
        lookout: Lookout<'_>,
        end: Option<Offset>,
    ) -> Option<String> {
        let due = self.partition.past_local_retention();
        let (seen_end, notice) = lookout.seen_end(&self.known.objects, due).await;
        self.partition.follow_tiered_ends(&self.followed, end, Some(seen_end)).await;
        if let Err(error) = self.partition.apply_local_retention().await
            && !self.partition.log().is_closing()
        {
            tracing::warn!(partition = %self.partition.topic_partition(), %error, "local retention has failed");
        }
        notice
    }
}

/// The objects that have the first of `offsets` of a log with `epochs`, without a gap. Each comes with the end that it
/// reaches. `listed` are the leader's objects, each with the offset up to which it has the leader's records.
fn steps(
    listed: impl Iterator<Item = (RemoteSegment, Offset)>,
    epochs: &[(LeaderEpoch, Offset)],
    offsets: std::ops::Range<Offset>,
) -> Vec<(RemoteSegment, Offset)> {
    let (mut end, mut steps) = (offsets.start, Vec::new());
    for (segment, until) in listed {
        let reached = until.min(segment.matches_until(epochs)).min(offsets.end);
        if (segment.start_offset..reached).contains(&end) {
            end = reached;
            steps.push((segment, end));
        }
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::testing::{epochs, segment};

    #[test]
    fn rule_tiering_follower_counts_objects_without_a_gap_as_far_as_they_have_its_committed_records()
     {
        let objects = [
            (segment(0..10, &[(1, 0)]), Offset(10)),
            (segment(10..20, &[(1, 10)]), Offset(15)),
            (segment(15..30, &[(3, 15)]), Offset(30)),
            (segment(35..40, &[(3, 35)]), Offset(40)),
        ];
        let same = &[(1, 0), (3, 15)][..];
        for (history, offsets, ends) in [
            (same, 0..99, &[10, 15, 30][..]),
            (same, 12..99, &[15, 30]),
            (same, 0..22, &[10, 15, 22]),
            (same, 30..99, &[]),
            (&[(1, 0)], 0..99, &[10, 15]),
            (&[(1, 0), (2, 7)], 0..99, &[7]),
        ] {
            let wanted = Offset(offsets.start)..Offset(offsets.end);
            let found = steps(objects.iter().cloned(), &epochs(history), wanted);
            let found: Vec<i64> = found.iter().map(|(_, end)| end.0).collect();
            assert_eq!(found, ends, "{history:?} {offsets:?}");
        }
    }
}
