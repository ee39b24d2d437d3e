//! `--alter --replication-factor`: gives the partitions of topics more replicas, or fewer. Kafka's tool can only
//! say it when it creates a topic.

use crate::known_cluster::KnownCluster;
use crate::reassign_partitions::execute;
use ottla_client::Cluster;
use ottla_metadata::plan::resized;
use ottla_types::TopicName;

/// Begins the change, and returns the number of partitions that it concerns.
pub(super) async fn change(
    cluster: &Cluster,
    topics: &[TopicName],
    factor: usize,
) -> anyhow::Result<usize> {
    let KnownCluster { layout, .. } = KnownCluster::describe(cluster).await?;
    let new = resized(&layout, &topics.iter().cloned().collect(), factor)?;
    if !new.is_empty() {
        execute::start(cluster, &layout, &new, None, true).await?;
    }
    Ok(new.len())
}
