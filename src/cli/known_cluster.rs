//! Where the replicas of all partitions lie, as tools learn it from the brokers.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;

use ottla_client::options::Endpoints;
use ottla_client::{ClientFailure, Cluster};
use ottla_metadata::layout::{Held, Layout, Member};
use ottla_protocol::messages::describe_cluster::DescribeClusterBroker;
use ottla_types::NodeId;
use ottla_types::text::printable;

/// What the cluster has, with the brokers' addresses.
pub(super) struct KnownCluster {
    pub(super) layout: Layout,
    pub(super) addresses: BTreeMap<NodeId, String>,
}

impl KnownCluster {
    pub(super) async fn describe(cluster: &Cluster) -> Result<Self, ClientFailure> {
        let metadata = cluster.retry("the partitions", || cluster.refresh(None, false)).await?;
        let brokers = cluster.describe_cluster(Endpoints::Brokers, true).await?.brokers;
        let mut reassignments = cluster.reassignments(None).await?;
        let partitions = metadata.partitions().map(|(name, partition)| {
            let moving = reassignments.remove(&name).unwrap_or_default();
            let held = Held {
                replicas: partition.replicas.clone(),
                isr: partition.isr.clone(),
                leader: partition.leader,
                adding: moving.adding,
                removing: moving.removing,
            };
            (name, held)
        });
        let partitions = partitions.collect();
        let live = brokers.iter().filter(|broker| !broker.is_fenced).map(|it| NodeId(it.broker_id));
        let requests = live.map(|node| async move {
            // If a broker does not say, the controller still refuses to place anything there.
            cluster.is_cordoned(node).await.unwrap_or_default().then_some(node)
        });
        let cordoned: BTreeSet<NodeId> = join_all(requests).await.into_iter().flatten().collect();
        let address = |broker: &DescribeClusterBroker| {
            (NodeId(broker.broker_id), format!("{}:{}", printable(&broker.host), broker.port))
        };
        let addresses = brokers.iter().map(address).collect();
        let brokers = brokers.iter().map(|broker| {
            let rack = broker.rack.as_deref().map(str::to_owned);
            let node = NodeId(broker.broker_id);
            let is_cordoned = cordoned.contains(&node);
            (node, Member { rack, is_live: !broker.is_fenced, is_cordoned })
        });
        Ok(Self { layout: Layout { brokers: brokers.collect(), partitions }, addresses })
    }
}
