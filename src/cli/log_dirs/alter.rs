//! `--alter`: moves one replica to another directory of its broker. The move continues in the
//! background; `--describe` shows it as a future log until it is done.

use std::collections::BTreeMap;
use std::process::ExitCode;

use anyhow::{Context, anyhow, bail};

use ottla_client::{ClientFailure, Cluster};
use ottla_types::{ErrorCode, NodeId, TopicPartition};

/// Asks `broker` to move its replica of `topic_partition` to the directory `to`.
pub(super) async fn run(
    cluster: &Cluster,
    broker: NodeId,
    topic_partition: &str,
    to: &str,
) -> anyhow::Result<ExitCode> {
    let (topic, partition) = parse(topic_partition)?;
    let brokers = cluster.live_brokers().await?;
    if !brokers.contains_key(&broker) {
        bail!("broker {broker} is not there; those in service are {}", ids(brokers.keys()));
    }
    let moves = BTreeMap::from([(TopicPartition::new(topic, partition), to.to_owned())]);
    let (_, begun) = cluster
        .move_replicas(broker, &moves)
        .await?
        .pop_last()
        .ok_or_else(|| anyhow!("the broker answered nothing"))?;
    // The answer has no room for a message.
    let why = match begun.as_ref().err().and_then(ClientFailure::code) {
        Some(ErrorCode::InvalidReplicaAssignment) => ", as that directory is cordoned",
        _ => "",
    };
    begun.with_context(|| {
        format!("{topic_partition} cannot be moved to {to} on broker {broker}{why}")
    })?;
    println!("Successfully started moving {topic_partition} to {to} on broker {broker}");
    Ok(ExitCode::SUCCESS)
}

/// Parses `orders-3`. The partition follows the last dash, as in the names of logs.
fn parse(topic_partition: &str) -> anyhow::Result<(&str, i32)> {
    let parsed = topic_partition.rsplit_once('-').and_then(|(topic, partition)| {
        let partition = partition.parse().ok().filter(|partition| *partition >= 0)?;
        (!topic.is_empty()).then_some((topic, partition))
    });
    parsed.ok_or_else(|| anyhow!("'{topic_partition}' is no TOPIC-PARTITION, as in orders-3"))
}

fn ids<'a>(nodes: impl Iterator<Item = &'a NodeId>) -> String {
    nodes.map(ToString::to_string).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn topic_partition_is_split_at_the_last_dash() {
        assert_eq!(parse("orders-3").unwrap(), ("orders", 3));
        assert_eq!(parse("a-b-12").unwrap(), ("a-b", 12));
        for wrong in ["orders", "orders-", "-3", "orders-x", "orders--", ""] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
