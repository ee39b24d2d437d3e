//! Checks the cluster for problems that the metadata does not show, in the background, so that no page
//! waits for a node that is gone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;

use crate::api::attention::{Attention, Severity};
use crate::api::mirrors::view::{MirrorProblemKind, MirrorsView};
use crate::api::topic::topic_partitions;
use crate::node::Node;
use ottla_client::Cluster;
use ottla_protocol::messages::describe_quorum::ReplicaState;
use ottla_protocol::own::describe_activity::DescribeActivityRequest;
use ottla_types::NodeId;

/// The longest wait for a broker to tell its time.
const CLOCK_PATIENCE: Duration = Duration::from_secs(2);
/// The most problems of mirrors in the overview.
const MAX_MIRROR_PROBLEMS: usize = 3;
/// The most topics whose problems with remote storage are in the overview.
const MAX_REMOTE_PROBLEMS: usize = 3;
/// The longest wait for a broker to tell those.
const REMOTE_PATIENCE: Duration = Duration::from_secs(2);

/// Starts a check if one is due.
pub(super) fn begin(node: &Arc<Node>) {
    if !node.vitals.begin(node.clock.monotonic()) {
        return;
    }
    let node = Arc::clone(node);
    // Not joined: the task ends by itself, because every request has a timeout.
    tokio::spawn(async move {
        let (voters, sizes, clocks) = tokio::join!(voters(&node), node.log_sizes(), clocks(&node));
        let image = node.image();
        let fenced = image.brokers.values().filter(|it| it.fenced).map(|it| it.node_id);
        node.vitals.take(&voters, &fenced.collect(), &sizes, &clocks);
        let (mirrors, remote) = tokio::join!(mirrors(&node), remote_storage(&node));
        node.vitals.take_transfers([mirrors, remote].concat());
    });
}

/// The first problems of mirrors. Their page has all. Brokers that are away are reported as such.
async fn mirrors(node: &Node) -> Vec<Attention> {
    if node.image().mirrors.sources.is_empty() {
        return Vec::new();
    }
    let Ok(cluster) = node.own_client() else { return Vec::new() };
    let Ok(status) = cluster.mirror_status().await else { return Vec::new() };
    let problems = MirrorsView::of(&status, false).problems.into_iter().filter_map(|problem| {
        let severity = match problem.kind {
            MirrorProblemKind::Halted => Severity::Error,
            MirrorProblemKind::Source | MirrorProblemKind::Partition | MirrorProblemKind::Group => {
                Severity::Warning
            }
            MirrorProblemKind::Broker => return None,
        };
        Some(Attention::new(severity, format!("Mirror: {}", problem.sentence)))
    });
    problems.take(MAX_MIRROR_PROBLEMS).collect()
}

/// The first notice of some tiered topics. Their pages have all.
async fn remote_storage(node: &Node) -> Vec<Attention> {
    let image = node.image();
    let partitions: BTreeSet<_> = image.tiered_topics().flat_map(topic_partitions).collect();
    if partitions.is_empty() {
        return Vec::new();
    }
    let Ok(cluster) = node.own_client() else { return Vec::new() };
    let logs = cluster.remote_logs(&partitions, REMOTE_PATIENCE).await.unwrap_or_default();
    let mut seen = BTreeSet::new();
    let firsts = logs.notices().filter(|(partition, _)| seen.insert(partition.topic.clone()));
    let problems = firsts.map(|(partition, notice)| Attention {
        topic: Some(partition.topic.to_string()),
        ..Attention::new(Severity::Warning, format!("Remote storage: {notice}"))
    });
    problems.take(MAX_REMOTE_PROBLEMS).collect()
}

async fn voters(node: &Node) -> Vec<ReplicaState> {
    let Ok(cluster) = node.own_client() else { return Vec::new() };
    // Without an active controller, nothing is known about the voters. `cluster` reports that
    // problem.
    let topics =
        cluster.describe_quorum().await.map(|response| response.topics).unwrap_or_default();
    topics.into_iter().flat_map(|topic| topic.partitions).flat_map(|it| it.current_voters).collect()
}

/// Returns the time by the clock of each broker that tells it, to within a few seconds.
async fn clocks(node: &Node) -> BTreeMap<NodeId, i64> {
    let Ok(cluster) = node.own_client() else { return BTreeMap::new() };
    let brokers = tokio::time::timeout(CLOCK_PATIENCE, cluster.live_brokers()).await;
    let brokers = brokers.ok().and_then(Result::ok).unwrap_or_default();
    let requests = brokers.into_keys().map(|broker| time_of(&cluster, broker));
    join_all(requests).await.into_iter().flatten().collect()
}

/// Brokers of every release stamp a sample of their traffic every five seconds.
async fn time_of(cluster: &Cluster, broker: NodeId) -> Option<(NodeId, i64)> {
    let newest = async {
        let request = DescribeActivityRequest::default();
        let response = cluster.broker(broker).await.ok()?.call_at(0, &request).await.ok()?;
        response.samples.last().map(|sample| (broker, sample.at_ms))
    };
    tokio::time::timeout(CLOCK_PATIENCE, newest).await.ok()?
}
