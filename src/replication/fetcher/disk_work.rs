//! A follower's work that waits for the disk. It runs beside the fetches, so that the other partitions of the same leader
//! do not wait with it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt};

use super::Peers;
use super::request::PartitionFetch;
use crate::follower::Cut;
use crate::partition::{CopySource, FirstRecords, Followed, FollowedRecords, Partition};
use ottla_storage::{offload, offload_bulk};
use ottla_types::{Monotonic, NodeId, Offset, TopicPartition};

/// Replicas that catch up fetch nothing while so many responses wait to be appended.
const CATCH_UP_APPENDS: usize = 2;
/// No replica does while so many wait.
const MAX_APPENDS: usize = 8;
/// The pause after a sync has failed, or a copy could not begin.
const FAILURE_PAUSE: Duration = Duration::from_secs(1);

/// Work that has ended.
pub(super) enum Ended {
    /// The records of one response were appended: each partition with its next step.
    Appended(Vec<(PartitionFetch, Followed)>),
    /// The log was synced, truncated or begun anew.
    Changed(TopicPartition),
    StartMoved {
        partition: TopicPartition,
        has_failed: bool,
    },
}

/// The work under way for the followers of one leader node.
#[derive(Default)]
pub(super) struct DiskWork {
    jobs: FuturesUnordered<BoxFuture<'static, Ended>>,
    /// These fetch nothing until their work has ended.
    waiting: BTreeSet<TopicPartition>,
    /// These go on fetching while their logs' starts move, each not before its time.
    moving_start: BTreeMap<TopicPartition, Monotonic>,
    appends: usize,
}

impl DiskWork {
    pub(super) fn holds(&self, partition: &TopicPartition) -> bool {
        self.waiting.contains(partition)
    }

    /// The earliest time of the partition's next fetch, if its log's start is moving.
    pub(super) fn moves_start_of(&self, partition: &TopicPartition) -> Option<Monotonic> {
        self.moving_start.get(partition).copied()
    }

    pub(super) fn has_room(&self) -> bool {
        self.appends < MAX_APPENDS
    }

    pub(super) fn has_room_to_catch_up(&self) -> bool {
        self.appends < CATCH_UP_APPENDS
    }

    /// Appends the records of one response. No acknowledgement waits for those that `catch_up`.
    pub(super) fn append(
        &mut self,
        peers: &Arc<Peers>,
        responses: Vec<(PartitionFetch, FollowedRecords)>,
        catch_up: bool,
    ) {
        if responses.is_empty() {
            return;
        }
        self.appends += 1;
        let fetches: Vec<PartitionFetch> =
            responses.iter().map(|(fetch, _)| fetch.clone()).collect();
        self.waiting.extend(fetches.iter().map(|fetch| fetch.partition.topic_partition().clone()));
        let job = move || {
            let append = |(fetch, followed_records): (PartitionFetch, _)| {
                let next = fetch.partition.followed_blocking(&fetch.params, followed_records);
                (fetch, next)
            };
            responses.into_iter().map(append).collect()
        };
        let peers = Arc::clone(peers);
        self.jobs.push(Box::pin(async move {
            let appended = match catch_up {
                true => offload_bulk(&*peers.offload, job).await,
                false => offload(&*peers.offload, job).await,
            };
            let lost = |fetch: PartitionFetch| {
                fetch.partition.fetch_lost(&fetch.params, true);
                (fetch, Followed::Done { appended: false })
            };
            Ended::Appended(appended.unwrap_or_else(|_| fetches.into_iter().map(lost).collect()))
        }));
    }

    /// Syncs a log, so that its end may be reported.
    pub(super) fn sync(&mut self, partition: Arc<Partition>) {
        self.hold(partition.topic_partition().clone(), async move {
            if partition.sync().await.is_err() {
                ottla_types::reached!("replication: a follower's sync fails");
                tokio::time::sleep(FAILURE_PAUSE).await;
            }
        });
    }

    pub(super) fn cut(&mut self, peers: &Arc<Peers>, partition: &Arc<Partition>, cut: Cut) {
        let (peers, partition) = (Arc::clone(peers), Arc::clone(partition));
        self.hold(partition.topic_partition().clone(), async move {
            let mut state = None;
            if let Some((offset, followed)) =
                partition.among_remote(cut).zip(partition.followed_log())
            {
                let (leader, epoch) = (followed.leader, followed.leader_epoch);
                state = peers.restores.find_start(&partition, leader, epoch, Some(offset)).await;
            }
            let _turn = peers.trims.acquire().await;
            partition.cut(cut, state).await;
        });
    }

    /// Begins a log anew behind remote storage.
    pub(super) fn restore(&mut self, peers: &Arc<Peers>, leader: NodeId, fetch: &PartitionFetch) {
        let (peers, partition) = (Arc::clone(peers), Arc::clone(&fetch.partition));
        let leader_epoch = fetch.params.leader_epoch;
        self.hold(partition.topic_partition().clone(), async move {
            let start = peers.restores.find_start(&partition, leader, leader_epoch, None).await;
            let _turn = peers.trims.acquire().await;
            partition.restore(leader_epoch, start).await;
        });
    }

    /// See [`Partition::begin_with`].
    pub(super) fn begin_with(&mut self, partition: &Arc<Partition>, first: FirstRecords) {
        ottla_types::reached!("replication: a follower's first batch spans its log start");
        let partition = Arc::clone(partition);
        self.hold(partition.topic_partition().clone(), async move {
            partition.begin_with(first).await;
        });
    }

    /// See [`Partition::prepare_to_copy`].
    pub(super) fn prepare_to_copy(
        &mut self,
        peers: &Arc<Peers>,
        partition: &Arc<Partition>,
        source: CopySource,
    ) {
        let (peers, partition) = (Arc::clone(peers), Arc::clone(partition));
        self.hold(partition.topic_partition().clone(), async move {
            let turn = peers.trims.acquire().await;
            if !partition.prepare_to_copy(source).await {
                drop(turn);
                tokio::time::sleep(FAILURE_PAUSE).await;
            }
        });
    }

    fn hold(&mut self, name: TopicPartition, work: impl Future<Output = ()> + Send + 'static) {
        self.waiting.insert(name.clone());
        self.jobs.push(Box::pin(async move {
            work.await;
            Ended::Changed(name)
        }));
    }

    /// Moves a log's start, unless it is moving already. The partition fetches again from `not_before` on.
    pub(super) fn move_start(
        &mut self,
        peers: &Arc<Peers>,
        partition: &Arc<Partition>,
        log_start: Offset,
        not_before: Monotonic,
    ) {
        let name = partition.topic_partition().clone();
        if self.moving_start.insert(name.clone(), not_before).is_some() {
            return;
        }
        let (peers, partition) = (Arc::clone(peers), Arc::clone(partition));
        self.jobs.push(Box::pin(async move {
            let _turn = peers.trims.acquire().await;
            Ended::StartMoved {
                partition: name,
                has_failed: !partition.follow_log_start(log_start).await,
            }
        }));
    }

    /// Waits until some work has ended, or for ever if there is none. The future may be dropped.
    pub(super) async fn ended(&mut self) -> Ended {
        let Some(ended) = self.jobs.next().await else { return futures::future::pending().await };
        match &ended {
            Ended::Appended(appended) => {
                self.appends -= 1;
                for (fetch, _) in appended {
                    self.waiting.remove(fetch.partition.topic_partition());
                }
            }
            Ended::Changed(partition) => _ = self.waiting.remove(partition),
            Ended::StartMoved { partition, .. } => _ = self.moving_start.remove(partition),
        }
        ended
    }
}
