//! Finds the log ends of partitions of which a group's coordinator, or a share coordinator, has no
//! replica: without them it could not tell the group's lag there. It asks their leaders every few
//! seconds. It also keeps [`LagTimes`] up to date.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::lag_times::{LagTimes, MAX_OFFSETS};
use ottla_client::Cluster;
use ottla_client::log_offsets::LogPoint;
use ottla_client::options::{ClusterOptions, Endpoints};
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_coordinator::share_coordinator::ShareCoordinator;
use ottla_metadata::{Image, MetadataSource};
use ottla_net::secure::ClientSecurity;
use ottla_net::transport::{HostPort, Network};
use ottla_storage::{Offload, offload};
use ottla_types::sleepers::SleeperSummary;
use ottla_types::{Clock, NodeId, Offset, TopicPartition};

/// The pause between two requests to a leader. Metrics are read less often.
const INTERVAL: Duration = Duration::from_secs(5);
/// A leader's time to answer.
const PATIENCE: Duration = Duration::from_secs(3);

/// How far a share group is with a partition, by its durable state.
pub struct ShareProgress {
    pub group: Arc<str>,
    pub partition: TopicPartition,
    start_offset: Offset,
    /// The number of complete offsets from the start offset on; negative if it is not known.
    complete: i32,
    /// The window counts them as complete.
    pub sleepers: SleeperSummary,
}

impl ShareProgress {
    /// The offsets before `end` that are not complete (KIP-1226), and the sleepers that are due.
    /// The end may be some seconds old.
    pub fn lag(&self, end: Offset) -> i64 {
        let from_start = end.0.saturating_sub(self.start_offset.0);
        from_start
            .saturating_sub(self.complete.max(0).into())
            .max(0)
            .saturating_add(self.sleepers.due)
    }
}

/// Returns the share partitions whose state this broker keeps, but for those of deleted topics.
pub fn share_progress(shares: &ShareCoordinator, image: &Image) -> Vec<ShareProgress> {
    let begun = shares.start_offsets().into_iter().filter(|(_, start, _)| start.0 >= 0);
    let named = begun.filter_map(|(key, start_offset, summary)| {
        let (complete, sleepers) = (summary.delivery_complete_count.unwrap_or(0), summary.sleepers);
        let topic = image.topic_name(key.topic_id)?.clone();
        let partition = TopicPartition { topic, partition: key.partition };
        Some(ShareProgress { group: key.group, partition, start_offset, complete, sleepers })
    });
    named.collect()
}

/// Returns the partitions that groups of any kind read, and whose ends this broker does not know itself. Then
/// those of them that share groups read.
fn remote_partitions(
    groups: &GroupCoordinator,
    shares: &ShareCoordinator,
    image: &Image,
) -> (BTreeSet<TopicPartition>, BTreeSet<TopicPartition>) {
    let shared = share_progress(shares, image).into_iter().map(|progress| progress.partition);
    let shared = shared.filter(|partition| groups.local_end(partition).is_none()).collect();
    (&groups.remote_partitions() | &shared, shared)
}

/// Asks the leaders for log ends.
pub struct FarEnds {
    groups: Arc<GroupCoordinator>,
    shares: Arc<ShareCoordinator>,
    metadata: Arc<dyn MetadataSource>,
    cluster: Cluster,
    offload: Arc<dyn Offload>,
}

impl FarEnds {
    /// For the broker `node`, which other brokers reach at `itself`.
    pub fn new(
        (groups, shares): (Arc<GroupCoordinator>, Arc<ShareCoordinator>),
        metadata: Arc<dyn MetadataSource>,
        (node, itself): (NodeId, HostPort),
        network: Arc<dyn Network>,
        clock: Arc<dyn Clock>,
        offload: Arc<dyn Offload>,
    ) -> FarEnds {
        let options = ClusterOptions {
            bootstrap: vec![itself],
            endpoints: Endpoints::Brokers,
            security: ClientSecurity::default(),
            client_id: format!("ottla-group-lag-{node}"),
            request_timeout: PATIENCE,
            connect_timeout: PATIENCE,
            api_timeout: PATIENCE,
            retry_backoff: Duration::from_millis(100),
            metadata_max_age: INTERVAL,
        };
        FarEnds {
            groups,
            shares,
            metadata,
            cluster: Cluster::new(options, network, clock),
            offload,
        }
    }

    /// Runs until the node stops.
    pub async fn run(self, times: Arc<LagTimes>) {
        tokio::join!(self.follow_ends(), self.follow_times(&times));
    }

    async fn follow_times(&self, times: &LagTimes) {
        loop {
            // A lookup reads a batch, so it is rarer.
            tokio::time::sleep(2 * INTERVAL).await;
            let groups = Arc::clone(&self.groups);
            let job = move || {
                let mut committed = groups.overview().committed;
                committed.sort_by_key(|it| it.lag.is_none_or(|lag| lag == 0));
                committed.into_iter().take(MAX_OFFSETS).collect()
            };
            if let Ok(committed) = offload(&*self.offload, job).await {
                times.refresh(&self.cluster, committed, PATIENCE).await;
            }
        }
    }

    async fn follow_ends(&self) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            let (groups, shares) = (Arc::clone(&self.groups), Arc::clone(&self.shares));
            let image = self.metadata.image();
            let job = move || remote_partitions(&groups, &shares, &image);
            let read = offload(&*self.offload, job).await;
            let (places, shared) = match read {
                Ok(places) => places,
                Err(error) => {
                    tracing::warn!(%error, "nobody knows what groups read on other brokers");
                    continue;
                }
            };
            let list = async |partitions: &BTreeSet<_>, point| match partitions.is_empty() {
                true => BTreeMap::new(),
                false => self.cluster.log_offsets_now(partitions, point, PATIENCE).await,
            };
            self.groups.note_remote_ends(&places, list(&places, LogPoint::End).await);
            self.groups.note_remote_starts(list(&shared, LogPoint::Start).await);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn share_lag_leaves_out_complete_records_and_is_never_negative() {
        for (start, complete, due, end, expected) in [
            (10, 0, 0, 25, 15),
            (10, 4, 0, 25, 11),
            (10, -1, 0, 25, 15),
            (25, 0, 0, 25, 0),
            (30, 2, 0, 25, 0),
            (10, 4, 3, 25, 14),
            (30, 2, 3, 25, 3),
        ] {
            let (group, partition) = (Arc::from("g"), TopicPartition::new("t", 0));
            let sleepers = SleeperSummary { sleeping: 50, due, lost: 70, ..Default::default() };
            let progress =
                ShareProgress { group, partition, start_offset: Offset(start), complete, sleepers };
            assert_eq!(progress.lag(Offset(end)), expected, "{start}, {complete}, {end}");
        }
    }
}
