//! `transactions`: `kafka-transactions.sh` by its flags and its output, and `waiting` and `timeline`,
//! which Kafka does not have.
//!
//! - [`hanging`]: `find-hanging`, the open transactions that their coordinator does not know
//! - [`waiting`]: which transaction holds back the readers of committed records
//! - [`table`](table::table): padded columns, as Kafka's tool prints them

mod hanging;
pub(crate) mod table;
mod waiting;

use std::io::Write;
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};
use serde_json::json;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::output::{self, json_text};
use crate::timeline::line;
use ottla_client::{Cluster, ClusterOptions};
use ottla_types::clock::SystemClock;
use ottla_types::{Clock, NodeId, ProducerIdAndEpoch, TimestampMs, TopicPartition};

use hanging::FindHangingArgs;
use table::table_or_json;
use waiting::WaitingArgs;

/// List and describe transactions, and abort hanging ones
#[derive(Debug, Clone, Args)]
pub struct TransactionsArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// Print JSON
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Clone, Subcommand)]
enum Action {
    /// List transactional ids
    List(ListArgs),
    /// Describe a transactional id
    Describe(DescribeArgs),
    /// Show the producers that a partition remembers
    DescribeProducers(DescribeProducersArgs),
    /// Find hanging transactions, which no coordinator will end
    FindHanging(FindHangingArgs),
    /// Abort a transaction in one partition, past its coordinator
    Abort(AbortArgs),
    /// Abort the open transaction of a transactional id, and fence its producer
    #[command(name = "forceTerminateTransaction")]
    ForceTerminate(ForceTerminateArgs),
    /// Show which transactions read_committed consumers wait for
    Waiting(WaitingArgs),
    /// Show the last aborted transactions and fenced producers, and why
    Timeline(TimelineArgs),
}

#[derive(Debug, Clone, Args)]
struct TimelineArgs {
    /// Only this transactional id
    #[arg(long, value_name = "ID")]
    transactional_id: Option<String>,
}

#[derive(Debug, Clone, Args)]
struct ListArgs {
    /// Only transactions that have been open for longer than so many milliseconds
    #[arg(long, value_name = "MS", allow_negative_numbers = true)]
    duration_filter: Option<i64>,
    /// Only ids that match this regular expression
    #[arg(long, value_name = "REGEX")]
    transactional_id_pattern: Option<String>,
}

#[derive(Debug, Clone, Args)]
struct DescribeArgs {
    /// The transactional id
    #[arg(long, value_name = "ID")]
    transactional_id: String,
}

#[derive(Debug, Clone, Args)]
struct PartitionArgs {
    /// The partition's topic
    #[arg(long)]
    topic: String,
    /// The partition's number
    #[arg(long, value_name = "NUMBER")]
    partition: i32,
}

impl PartitionArgs {
    fn topic_partition(&self) -> TopicPartition {
        TopicPartition::new(self.topic.as_str(), self.partition)
    }
}

#[derive(Debug, Clone, Args)]
struct DescribeProducersArgs {
    #[command(flatten)]
    partition: PartitionArgs,
    /// Ask this broker instead of the leader
    #[arg(long, value_name = "ID")]
    broker_id: Option<i32>,
}

#[derive(Debug, Clone, Args)]
struct AbortArgs {
    #[command(flatten)]
    partition: PartitionArgs,
    /// The transaction's first offset there, as `describe-producers` shows it
    #[arg(long, value_name = "OFFSET", required_unless_present = "producer_id")]
    start_offset: Option<i64>,
    /// Instead of the offset: the producer's id
    #[arg(long, value_name = "ID", requires_all = ["producer_epoch", "coordinator_epoch"])]
    producer_id: Option<i64>,
    /// The producer's epoch
    #[arg(long, value_name = "EPOCH")]
    producer_epoch: Option<i16>,
    /// The epoch of the coordinator that wrote the producer's last marker
    #[arg(long, value_name = "EPOCH", allow_negative_numbers = true)]
    coordinator_epoch: Option<i32>,
}

#[derive(Debug, Clone, Args)]
struct ForceTerminateArgs {
    /// The transactional id
    #[arg(long = "transactionalId", alias = "transactional-id", value_name = "ID")]
    transactional_id: String,
}

/// Carries out the command.
pub(super) async fn run(args: TransactionsArgs) -> anyhow::Result<ExitCode> {
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-transactions", &properties)?;
    let cluster = connect(options).await?;
    let now = SystemClock::new().wall();
    let as_json = args.json;
    let text = match args.action {
        Action::List(args) => list(&cluster, &args, as_json).await?,
        Action::Describe(args) => describe(&cluster, &args.transactional_id, now, as_json).await?,
        Action::DescribeProducers(args) => describe_producers(&cluster, &args, as_json).await?,
        Action::FindHanging(args) => hanging::find(&cluster, &args, now, as_json).await?,
        Action::Abort(args) => {
            abort(&cluster, &args).await?;
            String::new()
        }
        Action::ForceTerminate(args) => {
            let id = &args.transactional_id;
            let ended = cluster.terminate_transaction(id).await;
            ended.with_context(|| format!("cannot end the transaction of `{id}`"))?;
            String::new()
        }
        Action::Waiting(args) => waiting::explain(&cluster, &args, now, as_json).await?,
        Action::Timeline(args) => {
            timeline(&cluster, args.transactional_id.as_deref(), as_json).await?
        }
    };
    output::stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

async fn list(cluster: &Cluster, args: &ListArgs, as_json: bool) -> anyhow::Result<String> {
    let longer_than = args.duration_filter.filter(|limit| *limit >= 0);
    let pattern = args.transactional_id_pattern.as_deref();
    let listed = cluster.list_transactions(&[], longer_than, pattern).await?;
    let rows =
        listed.into_iter().map(|it| json!([it.id, it.coordinator, it.producer_id, it.state]));
    let header = ["TransactionalId", "Coordinator", "ProducerId", "TransactionState"];
    Ok(table_or_json(&header, rows, as_json))
}

async fn timeline(cluster: &Cluster, id: Option<&str>, as_json: bool) -> anyhow::Result<String> {
    let interruptions = cluster.interruptions(id).await?;
    if as_json {
        let values = interruptions
            .iter()
            .map(|it| json!({"time_ms": it.at, "transactional_id": it.id, "text": it.sentence}));
        return Ok(json_text(&values.collect()));
    }
    if interruptions.is_empty() {
        return Ok("No aborted transaction and no fenced producer is remembered.\n".to_owned());
    }
    Ok(interruptions.iter().map(|it| line(it.at, &it.sentence) + "\n").collect())
}

async fn describe(
    cluster: &Cluster,
    id: &str,
    now: TimestampMs,
    as_json: bool,
) -> anyhow::Result<String> {
    let described = cluster.describe_transaction(id).await;
    let it = described.with_context(|| {
        format!("Failed to describe transaction state of transactional-id `{id}`")
    })?;
    let partitions: Vec<String> = it.partitions.iter().map(ToString::to_string).collect();
    let duration_ms = it.started_at.map(|at| now.0 - at.0);
    let row = json!([
        it.coordinator,
        id,
        it.producer.id,
        it.producer.epoch,
        it.state,
        it.timeout_ms,
        it.started_at,
        duration_ms,
        partitions
    ]);
    let header = [
        "CoordinatorId",
        "TransactionalId",
        "ProducerId",
        "ProducerEpoch",
        "TransactionState",
        "TransactionTimeoutMs",
        "CurrentTransactionStartTimeMs",
        "TransactionDurationMs",
        "TopicPartitions",
    ];
    Ok(table_or_json(&header, [row], as_json))
}

async fn describe_producers(
    cluster: &Cluster,
    args: &DescribeProducersArgs,
    as_json: bool,
) -> anyhow::Result<String> {
    let topic_partition = args.partition.topic_partition();
    let node = args.broker_id.map(NodeId);
    let producers = cluster.describe_producers(&[topic_partition.clone()].into(), node).await?;
    let producers = producers.into_values().next().unwrap_or(Ok(Vec::new()));
    let on = node.map_or("leader".to_owned(), |node| format!("broker {node}"));
    let producers = producers.with_context(|| {
        format!("Failed to describe producers for partition {topic_partition} on {on}")
    })?;
    let rows = producers.into_iter().map(|it| {
        let start = Some(it.current_txn_start_offset).filter(|offset| *offset != -1);
        json!([
            it.producer_id,
            it.producer_epoch,
            it.coordinator_epoch,
            it.last_sequence,
            it.last_timestamp,
            start
        ])
    });
    let header = [
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset",
    ];
    Ok(table_or_json(&header, rows, as_json))
}

async fn abort(cluster: &Cluster, args: &AbortArgs) -> anyhow::Result<()> {
    let topic_partition = args.partition.topic_partition();
    let (producer, coordinator_epoch) = match (
        args.producer_id,
        args.producer_epoch,
        args.coordinator_epoch,
        args.start_offset,
    ) {
        (Some(id), Some(epoch), Some(coordinator_epoch), None) => {
            (ProducerIdAndEpoch::new(id, epoch), coordinator_epoch)
        }
        (_, _, _, Some(start)) => {
            let producers =
                cluster.describe_producers(&[topic_partition.clone()].into(), None).await?;
            let producers = producers.into_values().next().unwrap_or(Ok(Vec::new()))?;
            let open = producers.iter().find(|it| it.current_txn_start_offset == start);
            let Some(open) = open else {
                bail!(
                    "Could not find any open transactions starting at offset {start} on partition {topic_partition}"
                );
            };
            let epoch = i16::try_from(open.producer_epoch)?;
            (ProducerIdAndEpoch::new(open.producer_id, epoch), open.coordinator_epoch)
        }
        _ => bail!("name the transaction by --start-offset"),
    };
    let aborted = cluster.abort_in_partition(&topic_partition, producer, coordinator_epoch).await;
    aborted.with_context(|| format!("cannot abort the transaction in {topic_partition}"))
}
