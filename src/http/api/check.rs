//! Checks the cluster for problems that the metadata does not show, in the background, so that no page
//! waits for a node that is gone.

use std::sync::Arc;

use crate::http::node::Node;
use crate::protocol::messages::describe_quorum::ReplicaState;

/// Starts a check if one is due.
pub(super) fn begin(node: &Arc<Node>) {
    if !node.vitals.begin(node.clock.monotonic()) {
        return;
    }
    let node = Arc::clone(node);
    // Not joined: the task ends by itself, because every request has a timeout.
    tokio::spawn(async move {
        let (voters, sizes) = tokio::join!(voters(&node), node.log_sizes());
        let image = node.image();
        let fenced = image.brokers.values().filter(|it| it.fenced).map(|it| it.node_id);
        node.vitals.take(&voters, &fenced.collect(), &sizes);
    });
}

async fn voters(node: &Node) -> Vec<ReplicaState> {
    let Ok(cluster) = node.cluster() else { return Vec::new() };
    // Without an active controller, nothing is known about the voters. `cluster` reports that
    // problem.
    let topics =
        cluster.describe_quorum().await.map(|response| response.topics).unwrap_or_default();
    topics.into_iter().flat_map(|topic| topic.partitions).flat_map(|it| it.current_voters).collect()
}
