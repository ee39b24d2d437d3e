//! `--alter --replication-factor`: gives the partitions of topics more replicas, or fewer. Kafka's tool can only
//! say it when it creates a topic.

use crate::cli::known_cluster::KnownCluster;
use crate::cli::reassign_partitions::execute;
use crate::client::Cluster;
use crate::metadata::plan::resized;
use crate::types::TopicName;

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
