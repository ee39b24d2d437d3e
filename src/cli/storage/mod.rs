//! `storage`: works on a node's data directories, on its own machine.
//!
//! - `node`: the flags that name the node
//! - `format`: what a new cluster begins with; `info`: whose the directories are
//! - `backup`: one node's part of a cluster's backup, and why it takes a pause
//! - `listing`: the files that belong into it; `file_copy`: copies what is new of one
//! - `lock_holder`: whether the node is paused
//! - `to_kafka`: makes the directories Kafka's
//!
//! A backup is a moment at which all nodes are paused: a cluster recovers from it as from a crash of all its processes.
//! The nodes take no part in it. The head of `backup` says how the pause is kept short.

mod backup;
mod file_copy;
mod format;
#[cfg(test)]
mod format_tests;
mod info;
mod listing;
mod lock_holder;
pub(super) mod node;
#[cfg(test)]
mod tests;
mod to_kafka;

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};

use crate::output::{self, json_text};
use crate::storage::backup::{Backup, Source};
use crate::storage::format::{FormatArgs, Formatted};
use crate::storage::info::Info;
use crate::storage::node::{NodeArgs, directories};
use crate::storage::to_kafka::ToKafkaArgs;
use crate::{features, kafka_name, one_line};
use ottla_config::BrokerConfig;
use ottla_log::{NewCluster, found_new_cluster};
use ottla_storage::FileDisk;
use ottla_takeover::own_root;
use ottla_types::Random;
use ottla_types::ids::{uuid_from_base64, uuid_to_base64};
use ottla_types::random::SystemRandom;

/// Format a node's directories, back them up, roll them back to Kafka, or give a copied cluster a new id
#[derive(Debug, Clone, Args)]
pub struct StorageArgs {
    #[command(subcommand)]
    action: Action,
    /// Take the node's settings from the variables of Kafka's images; --config may be missing then
    #[arg(long, global = true)]
    kafka_environment: bool,
}

#[derive(Debug, Clone, Subcommand)]
enum Action {
    /// Choose a new cluster's id and first users; a node starts without this too
    #[command(args_override_self = true)]
    Format(FormatArgs),
    /// Show which cluster and node the directories belong to
    Info {
        #[command(flatten)]
        node: NodeArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Copy this node's data into a folder; run it on every node, then again with --paused while all are paused
    ///
    /// A backup has to show all nodes at the same moment. Run this on every node while the cluster runs: that
    /// copies the records. Then pause all nodes (kill -STOP), run it on each with --paused, which copies only the
    /// rest, and let them go on (kill -CONT). docs/operations.md has a script, and the steps to restore.
    Backup {
        #[command(flatten)]
        node: NodeArgs,
        /// The folder of the backup; this node's part goes into node-ID there
        #[arg(long, value_name = "DIR")]
        to: PathBuf,
        /// Finish the backup: all nodes of the cluster are paused or stopped
        #[arg(long)]
        paused: bool,
    },
    /// Give this stopped node's directories another cluster id; run it on every node of the copy before any starts
    ///
    /// The node's server.properties must have the addresses that the copy is to have.
    NewCluster {
        #[command(flatten)]
        node: NodeArgs,
        /// The new id, the same on all nodes; otherwise it follows from the old one
        #[arg(long, short = 't', value_name = "ID")]
        cluster_id: Option<String>,
    },
    /// Roll back to Kafka: convert the directories of stopped nodes, with all their data
    ///
    /// Where one machine sees the disks of all nodes, give --config once for each. Otherwise run this on every node
    /// with --write-report, and then on every node with --report and the reports of all. If it is interrupted, run it
    /// again. docs/kafka-disks.md has the steps.
    ToKafka(ToKafkaArgs),
    /// Print a random id for a cluster
    RandomUuid,
    /// Show the features' levels that belong to a release of Kafka
    VersionMapping {
        /// The release, such as 4.4; otherwise the newest that is known
        #[arg(long, short = 'r', value_name = "RELEASE")]
        release_version: Option<String>,
    },
    /// Show which other features a level needs
    FeatureDependencies {
        /// A feature and its level, as metadata.version=33; may be given several times
        #[arg(long, short = 'f', value_name = "FEATURE=LEVEL", required = true)]
        feature: Vec<String>,
    },
}

pub(super) async fn run(args: StorageArgs) -> anyhow::Result<ExitCode> {
    let mut out = output::stdout();
    match args.action {
        Action::Format(format) => {
            let formatted =
                format_or_go_on(&format, args.kafka_environment, kafka_name::is_used())?;
            formatted.notes.iter().for_each(|note| eprintln!("Note: {}", one_line(note)));
            write!(out, "{}", formatted.output)?;
        }
        Action::Info { node, json } => {
            let info = Info::of(&node.load(args.kafka_environment)?);
            write!(out, "{}", if json { json_text(&info.to_json()) } else { info.text() })?;
            if !info.problems.is_empty() {
                return Ok(ExitCode::FAILURE);
            }
        }
        Action::VersionMapping { release_version } => {
            write!(out, "{}", features::mapping(release_version.as_deref())?)?;
        }
        Action::FeatureDependencies { feature } => {
            write!(out, "{}", features::dependencies(&feature)?)?;
        }
        Action::Backup { node, to, paused } => {
            writeln!(out, "{}", back_up(&node.load(args.kafka_environment)?, &to, paused)?)?;
        }
        Action::ToKafka(to_kafka) => {
            let text = to_kafka.run(args.kafka_environment).await?;
            write!(out, "{text}")?;
        }
        Action::RandomUuid => {
            let random: &dyn Random = &SystemRandom;
            writeln!(out, "{}", uuid_to_base64(random.uuid()))?;
        }
        Action::NewCluster { node, cluster_id } => {
            if let Some(id) = &cluster_id
                && let Err(error) = uuid_from_base64(id)
            {
                bail!(
                    "--cluster-id {id}: {error}; `ottla storage random-uuid` prints one that fits"
                );
            }
            let config = node.load(args.kafka_environment)?;
            let roots = directories(&config).into_iter().map(|path| own_root(&FileDisk, &path));
            let roots = roots.collect::<Result<Vec<_>, _>>()?;
            let NewCluster { from, to } =
                found_new_cluster(&FileDisk, &roots, cluster_id.as_deref())
                    .context("nothing was changed")?;
            writeln!(
                out,
                "Node {} belongs to cluster {to} now, and no more to {from}.\n\
                 Do the same on every other node of the copy, with the copy's addresses in \
                 controller.quorum.voters; then start them.",
                config.node_id
            )?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Formats. Under Kafka's name a failure is only a note, as release 0.2.0 had none and the node starts
/// all the same, unless users would be missing.
fn format_or_go_on(
    args: &FormatArgs,
    has_kafka_environment: bool,
    has_kafkas_name: bool,
) -> anyhow::Result<Formatted> {
    let config = args.node.load(has_kafka_environment);
    match config.and_then(|config| args.format(&config, &FileDisk)) {
        Err(error) if has_kafkas_name && !args.adds_users() => {
            let note = format!("nothing is formatted, and a node starts without that: {error:#}");
            Ok(Formatted { output: String::new(), notes: vec![note] })
        }
        formatted => formatted,
    }
}

/// Returns what to tell the user.
fn back_up(config: &BrokerConfig, to: &Path, is_paused: bool) -> anyhow::Result<String> {
    let source =
        |path: &PathBuf, name: String| own_root(&FileDisk, path).map(|path| Source { path, name });
    let numbered = config.log_dirs.iter().zip(1..);
    let sources = numbered.map(|(path, number)| source(path, format!("log-dir-{number}")));
    let mut sources = sources.collect::<Result<Vec<Source>, _>>()?;
    if !config.log_dirs.contains(&config.metadata_log_dir) {
        sources.push(source(&config.metadata_log_dir, "metadata-log-dir".to_owned())?);
    }
    let node = config.node_id;
    let folder = to.join(format!("node-{node}"));
    let (backup, shown) = (Backup::open(sources, &folder)?, folder.display());
    Ok(if is_paused {
        let copied_bytes = backup.finish().context("the backup is not finished")?;
        format!(
            "Node {node}: copied {copied_bytes} bytes; the backup in {shown} is finished. \
             Let the nodes go on once all have said so."
        )
    } else {
        let copied_bytes = backup.prepare()?;
        format!(
            "Node {node}: copied {copied_bytes} bytes to {shown}. That is no backup yet: \
             pause all nodes, and run this again on each with --paused."
        )
    })
}
