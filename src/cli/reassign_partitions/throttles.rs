//! Sets the limits of copying during a reassignment and takes them away, and says so.

use std::collections::{BTreeMap, BTreeSet};

use crate::reassign_partitions::{joined, plural, print_line};
use ottla_client::Cluster;
use ottla_client::throttles::MOVING_RATE;
use ottla_types::{NodeId, TopicPartition};

/// Limits the copying between brokers, for these new replicas and for those on the way.
pub(super) async fn limit(
    cluster: &Cluster,
    new: &BTreeMap<TopicPartition, Vec<NodeId>>,
    rate: i64,
) -> anyhow::Result<()> {
    warn_of_away(&cluster.limit_copying(new, rate).await?);
    print_line(&format!("The inter-broker throttle limit was set to {rate} B/s"))?;
    Ok(())
}

/// Limits the copying between the directories of brokers.
pub(super) async fn limit_moves(
    cluster: &Cluster,
    brokers: BTreeSet<NodeId>,
    rate: i64,
) -> anyhow::Result<()> {
    warn_of_away(&cluster.limit_brokers(brokers, &[MOVING_RATE], rate).await?);
    print_line(&format!("The replica-alter-dir throttle limit was set to {rate} B/s"))?;
    Ok(())
}

fn warn_of_away(brokers: &BTreeSet<NodeId>) {
    for broker in brokers {
        eprintln!("WARN broker {broker} is away, and gets no throttle");
    }
}

/// Takes the limits away from all brokers and from the topics of these partitions.
pub(super) async fn clear<'a>(
    cluster: &Cluster,
    partitions: impl Iterator<Item = &'a TopicPartition>,
) -> anyhow::Result<()> {
    let brokers = cluster.nodes().await?;
    let ending = plural(brokers.len());
    print_line(&format!(
        "Clearing broker-level throttles on broker{ending} {}",
        joined(brokers.keys())
    ))?;
    cluster.free_brokers(brokers.into_keys()).await?;
    let topics: BTreeSet<&str> = partitions.map(|partition| partition.topic.as_str()).collect();
    let ending = plural(topics.len());
    print_line(&format!("Clearing topic-level throttles on topic{ending} {}", joined(&topics)))?;
    cluster.free_topics(topics).await?;
    Ok(())
}

/// Takes the limits for these partitions away, unless other reassignments still need them.
pub(crate) async fn clear_if_done(
    cluster: &Cluster,
    partitions: &[TopicPartition],
) -> anyhow::Result<()> {
    if partitions.is_empty() {
        return Ok(());
    }
    if cluster.reassignments(None).await?.is_empty() {
        return clear(cluster, partitions.iter()).await;
    }
    eprintln!(
        "WARN the throttle stays, as other reassignments are unfinished; 'ottla reassign-partitions \
         --verify' takes it away"
    );
    Ok(())
}
