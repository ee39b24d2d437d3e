//! `reassign-partitions`: `kafka-reassign-partitions.sh` by its flags, its files and its output.
//!
//! - [`file`]: the files, as JSON
//! - [`generate`]: proposes new replicas
//! - [`execute`]: begins and cancels reassignments; [`verify`]: says how far they are
//! - [`moves`]: replicas that get another directory of their broker
//! - [`throttles`]: limits the copying, and takes the limits away

pub(super) mod execute;
mod file;
mod generate;
mod moves;
pub(super) mod throttles;
mod verify;

use std::fmt::Display;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;
use clap::{ArgGroup, Args};
use serde_json::json;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::output::{self, print_json};
use ottla_client::ClusterOptions;
use ottla_client::options::Endpoints;
use ottla_client::reassignments::Reassignment;
use ottla_types::TopicPartition;

/// Move partitions to other brokers, or change how many replicas they have
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("action").required(true).args(["generate", "execute", "verify", "cancel", "list"]))]
#[command(group = ArgGroup::new("by_file").args(["execute", "verify", "cancel"]).requires("reassignment_json_file"))]
#[command(group = ArgGroup::new("ending").args(["verify", "cancel"]))]
pub struct ReassignPartitionsArgs {
    /// The brokers to ask first: HOST:PORT,HOST:PORT (default: $OTTLA_BOOTSTRAP_SERVER or localhost:9092)
    #[arg(long, value_name = "SERVERS")]
    bootstrap_server: Option<String>,
    /// The controllers to ask, instead of brokers, with --cancel and --list: HOST:PORT,HOST:PORT
    #[arg(long, value_name = "SERVERS", conflicts_with_all = ["bootstrap_server", "generate", "execute", "verify"])]
    bootstrap_controller: Option<String>,
    /// Only to say what to use instead
    #[arg(long, value_name = "URL", hide = true, num_args = 0..=1, default_missing_value = "")]
    zookeeper: Option<String>,
    #[command(flatten)]
    config_file: CommandConfigArgs,

    /// Propose replicas for topics, spread over brokers and racks; changes nothing
    #[arg(long, requires_all = ["topics_to_move_json_file", "broker_list"])]
    generate: bool,
    /// Begin the reassignment of a file
    #[arg(long)]
    execute: bool,
    /// Say how far the reassignment of a file is, and take its throttles away once all are completed
    #[arg(long)]
    verify: bool,
    /// Return to the replicas before the unfinished reassignment of a file
    #[arg(long)]
    cancel: bool,
    /// List the unfinished reassignments
    #[arg(long)]
    list: bool,
    /// Print JSON, with --list
    #[arg(long, conflicts_with_all = ["generate", "execute", "verify", "cancel"])]
    json: bool,

    /// The topics, with --generate: {"version": 1, "topics": [{"topic": "orders"}]}
    #[arg(long, value_name = "FILE", requires = "generate")]
    topics_to_move_json_file: Option<PathBuf>,
    /// The brokers that get the topics, with --generate: ID,ID
    #[arg(long, value_name = "IDS", requires = "generate")]
    broker_list: Option<String>,
    /// Place replicas as if there were no racks
    #[arg(long, requires = "generate")]
    disable_rack_aware: bool,

    /// The reassignment: {"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2, 3]}]}
    #[arg(long, value_name = "FILE", requires = "by_file")]
    reassignment_json_file: Option<PathBuf>,
    /// Begin although others are unfinished; also changes the throttle of one that is repeated
    #[arg(long, requires = "execute")]
    additional: bool,
    /// How many bytes per second each broker may copy to others
    #[arg(long, value_name = "BYTES", requires = "execute", allow_negative_numbers = true)]
    throttle: Option<i64>,
    /// How many bytes per second each broker may copy from one of its directories to another
    #[arg(long, value_name = "BYTES", requires = "execute", allow_negative_numbers = true)]
    replica_alter_log_dirs_throttle: Option<i64>,
    /// How long to wait until the moves between directories have begun
    #[arg(long, value_name = "MS", requires = "execute", default_value_t = 10_000)]
    timeout: u64,
    /// Refuse what would change the number of replicas
    #[arg(long, requires = "execute")]
    disallow_replication_factor_change: bool,
    /// Leave the throttles as they are
    #[arg(long, requires = "ending")]
    preserve_throttles: bool,
}

/// Runs the one action that the flags ask for.
pub(super) async fn run(args: ReassignPartitionsArgs) -> anyhow::Result<ExitCode> {
    let connection = ConnectionArgs {
        bootstrap_server: args.bootstrap_server.clone(),
        broker_list: None,
        zookeeper: args.zookeeper.clone(),
    };
    connection.refuse_zookeeper()?;
    let topics = args.topics_to_move_json_file.as_deref().map(file::read_topics).transpose()?;
    let plan = args.reassignment_json_file.as_deref().map(file::read_plan).transpose()?;
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let (servers, endpoints) = match &args.bootstrap_controller {
        Some(controllers) => (controllers.clone(), Endpoints::Controllers),
        None => (connection.servers(&properties)?, Endpoints::Brokers),
    };
    let options =
        ClusterOptions::from_properties(&servers, "ottla-reassign-partitions", &properties)?;
    let cluster = connect(ClusterOptions { endpoints, ..options }).await?;
    match (topics, plan) {
        (Some(topics), _) => {
            let brokers = args.broker_list.as_deref().unwrap_or_default();
            let brokers = generate::broker_ids(brokers)?;
            generate::run(&cluster, &topics, &brokers, !args.disable_rack_aware).await?;
        }
        (None, Some(plan)) if args.execute => {
            let wanted = execute::Wanted {
                is_additional: args.additional,
                may_change_factor: !args.disallow_replication_factor_change,
                throttle: args.throttle.filter(|rate| *rate >= 0),
                moving_throttle: args.replica_alter_log_dirs_throttle.filter(|rate| *rate >= 0),
                moves_begin_within: Duration::from_millis(args.timeout),
            };
            execute::run(&cluster, &plan, &wanted).await?;
        }
        (None, Some(plan)) if args.verify => {
            verify::run(&cluster, &plan, args.preserve_throttles).await?;
        }
        (None, Some(plan)) => execute::cancel(&cluster, &plan, args.preserve_throttles).await?,
        (None, None) if args.list => {
            let found = cluster.reassignments(None).await?;
            let values = found.iter().map(|(name, it)| {
                json!({
                    "topic": name.topic, "partition": name.partition, "replicas": it.replicas,
                    "adding_replicas": it.adding, "removing_replicas": it.removing,
                })
            });
            match args.json {
                true => print_json(&values.collect())?,
                false => print_line(&listed(found.iter()))?,
            }
        }
        (None, None) => bail!("--reassignment-json-file is missing"),
    }
    Ok(ExitCode::SUCCESS)
}

/// Lists unfinished reassignments as Kafka does.
fn listed<'a>(found: impl Iterator<Item = (&'a TopicPartition, &'a Reassignment)>) -> String {
    let part = |name: &str, brokers: &[_]| match brokers {
        [] => String::new(),
        brokers => format!(" {name}: {}.", joined(brokers)),
    };
    let lines: Vec<String> = found
        .map(|(partition, Reassignment { replicas, adding, removing })| {
            let replicas = joined(replicas);
            let (adding, removing) = (part("adding", adding), part("removing", removing));
            format!("{partition}: replicas: {replicas}.{adding}{removing}")
        })
        .collect();
    match lines.is_empty() {
        true => "No partition reassignments found.".to_owned(),
        false => format!("Current partition reassignments:\n{}", lines.join("\n")),
    }
}

fn joined<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(",")
}

/// The ending of a noun for that many.
pub(super) fn plural(count: usize) -> &'static str {
    if count == 1 { "" } else { "s" }
}

/// Prints a line at once: what comes next may fail, and what was printed is needed then.
fn print_line(line: &str) -> std::io::Result<()> {
    let mut out = output::stdout();
    writeln!(out, "{line}")?;
    out.flush()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use ottla_types::NodeId;

    #[test]
    fn reassignment_list_matches_kafka() {
        let nodes = |ids: &[i32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
        let one = |replicas: &[i32], adding: &[i32], removing: &[i32]| Reassignment {
            replicas: nodes(replicas),
            adding: nodes(adding),
            removing: nodes(removing),
        };
        let found = BTreeMap::from([
            (TopicPartition::new("a", 1), one(&[3, 1, 2], &[3], &[1])),
            (TopicPartition::new("a", 0), one(&[1, 2], &[], &[2])),
        ]);
        assert_eq!(
            listed(found.iter()),
            "Current partition reassignments:\n\
             a-0: replicas: 1,2. removing: 2.\n\
             a-1: replicas: 3,1,2. adding: 3. removing: 1."
        );
        assert_eq!(listed(std::iter::empty()), "No partition reassignments found.");
    }
}
