//! `find-hanging`: transactions that are open in a partition, but unknown to their coordinator.

use std::collections::BTreeSet;

use anyhow::bail;
use clap::Args;
use serde_json::json;

use crate::transactions::table::table_or_json;
use ottla_client::Cluster;
use ottla_types::{NodeId, PartitionId, ProducerId, TimestampMs, TopicName, TopicPartition};

const MS_PER_MINUTE: i64 = 60_000;

#[derive(Debug, Clone, Args)]
pub struct FindHangingArgs {
    /// Only partitions with a replica on this broker
    #[arg(long, value_name = "ID", required_unless_present = "topic")]
    broker_id: Option<i32>,
    /// The longest time-out of transactions, in minutes: younger ones are not looked at
    #[arg(long, value_name = "MINUTES", default_value_t = 15)]
    max_transaction_timeout: i64,
    /// Only this topic
    #[arg(long)]
    topic: Option<String>,
    /// Only this partition of the topic
    #[arg(long, value_name = "NUMBER", requires = "topic")]
    partition: Option<i32>,
}

pub(super) async fn find(
    cluster: &Cluster,
    args: &FindHangingArgs,
    now: TimestampMs,
    as_json: bool,
) -> anyhow::Result<String> {
    let partitions = partitions(cluster, args).await?;
    let limit_ms = args.max_transaction_timeout.saturating_mul(MS_PER_MINUTE);
    let node = args.broker_id.map(NodeId);
    let mut old = Vec::new();
    for (topic_partition, producers) in cluster.describe_producers(&partitions, node).await? {
        let open = producers?.into_iter().filter(|it| it.current_txn_start_offset >= 0);
        let of_age = open.filter(|it| now.0 - it.last_timestamp > limit_ms);
        old.extend(of_age.map(|producer| (topic_partition.clone(), producer)));
    }
    let ids: BTreeSet<ProducerId> =
        old.iter().map(|(_, producer)| ProducerId(producer.producer_id)).collect();
    let mut expected: BTreeSet<(i64, TopicPartition)> = BTreeSet::new();
    for listed in cluster.transactions_of(&ids).await? {
        let described = cluster.describe_transaction(&listed.id).await?;
        let partitions = described.partitions.into_iter();
        expected.extend(partitions.map(|topic_partition| (listed.producer_id.0, topic_partition)));
    }
    let hanging = old.into_iter().filter(|(topic_partition, producer)| {
        !expected.contains(&(producer.producer_id, topic_partition.clone()))
    });
    let rows = hanging.map(|(topic_partition, producer)| {
        json!([
            topic_partition.topic,
            topic_partition.partition,
            producer.producer_id,
            producer.producer_epoch,
            producer.coordinator_epoch,
            producer.current_txn_start_offset,
            producer.last_timestamp,
            (now.0 - producer.last_timestamp) / MS_PER_MINUTE,
        ])
    });
    let header = [
        "Topic",
        "Partition",
        "ProducerId",
        "ProducerEpoch",
        "CoordinatorEpoch",
        "StartOffset",
        "LastTimestamp",
        "Duration(min)",
    ];
    let rows: Vec<_> = rows.collect();
    if !rows.is_empty() {
        eprintln!("WARN a running transaction is listed too if an ACL hides its transactional id");
    }
    Ok(table_or_json(&header, rows, as_json))
}

async fn partitions(
    cluster: &Cluster,
    args: &FindHangingArgs,
) -> anyhow::Result<BTreeSet<TopicPartition>> {
    let topics: Vec<TopicName> = match &args.topic {
        Some(topic) => vec![TopicName::new(topic)],
        None => cluster.list_topics().await?.into_keys().collect(),
    };
    let wanted = args.partition.map(PartitionId);
    let node = args.broker_id.map(NodeId);
    let mut partitions = BTreeSet::new();
    for topic in topics {
        let known = cluster.topic(&topic, false).await?;
        let of_interest = known.partitions.iter().filter(|(id, partition)| {
            wanted.is_none_or(|wanted| wanted == **id)
                && node.is_none_or(|node| partition.replicas.contains(&node))
        });
        partitions.extend(
            of_interest.map(|(&id, _)| TopicPartition { topic: topic.clone(), partition: id }),
        );
    }
    if let (Some(topic), Some(wanted), true) = (&args.topic, wanted, partitions.is_empty()) {
        bail!("topic {topic} has no partition {wanted} there");
    }
    Ok(partitions)
}
