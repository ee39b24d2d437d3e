//! `storage`: works on a node's data directories, on its own machine.
//!
//! - `backup`: one node's part of a cluster's backup, and why it takes a pause
//! - `listing`: the files that belong into it; `file_copy`: copies what is new of one
//! - `lock_holder`: whether the node is paused

mod backup;
mod file_copy;
mod listing;
mod lock_holder;
#[cfg(test)]
mod tests;

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};

use crate::broker::BrokerConfig;
use crate::cli::broker::load;
use crate::cli::storage::backup::{Backup, Source};
use crate::log::{NewCluster, found_new_cluster};
use crate::storage::FileDisk;
use crate::types::Random;
use crate::types::ids::{uuid_from_base64, uuid_to_base64};
use crate::types::random::SystemRandom;

/// Back up a node's data, or make a copied or restored cluster one of its own
#[derive(Debug, Clone, Args)]
pub struct StorageArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Clone, Subcommand)]
enum Action {
    /// Copy this node's data into a folder; run it on every node, then again with --paused while all are paused
    ///
    /// A backup has to show all nodes at the same moment. Run this on every node while the cluster runs: that
    /// copies the records. Then pause all nodes (kill -STOP), run it on each with --paused, which copies only the
    /// rest, and let them go on (kill -CONT). docs/operations.md has a script, and the steps to restore.
    Backup {
        /// The node's server.properties
        #[arg(long, short = 'c', value_name = "FILE")]
        config: PathBuf,
        /// Replaces one key of that file; may be given several times
        #[arg(long = "override", value_name = "KEY=VALUE")]
        overrides: Vec<String>,
        /// The folder of the backup; this node's part goes into node-ID there
        #[arg(long, value_name = "DIR")]
        to: PathBuf,
        /// Finish the backup: all nodes of the cluster are paused or stopped
        #[arg(long)]
        paused: bool,
    },
    /// Give this stopped node's directories another cluster id; run it on every node of the copy before any starts
    NewCluster {
        /// The node's server.properties, with the addresses that the copy is to have
        #[arg(long, short = 'c', value_name = "FILE")]
        config: PathBuf,
        /// Replaces one key of that file; may be given several times
        #[arg(long = "override", value_name = "KEY=VALUE")]
        overrides: Vec<String>,
        /// The new id, the same on all nodes; otherwise it follows from the old one
        #[arg(long, short = 't', value_name = "ID")]
        cluster_id: Option<String>,
    },
    /// Print a random id for a cluster
    RandomUuid,
}

pub(super) async fn run(args: StorageArgs) -> anyhow::Result<ExitCode> {
    let mut out = std::io::stdout();
    match args.action {
        Action::Backup { config, overrides, to, paused } => {
            writeln!(out, "{}", back_up(&load(&config, &overrides)?, &to, paused)?)?;
        }
        Action::RandomUuid => {
            let random: &dyn Random = &SystemRandom;
            writeln!(out, "{}", uuid_to_base64(random.uuid()))?;
        }
        Action::NewCluster { config, overrides, cluster_id } => {
            if let Some(id) = &cluster_id
                && let Err(error) = uuid_from_base64(id)
            {
                bail!(
                    "--cluster-id {id}: {error}; `ottla storage random-uuid` prints one that fits"
                );
            }
            let config = load(&config, &overrides)?;
            let mut paths = config.log_dirs.clone();
            if !paths.contains(&config.metadata_log_dir) {
                paths.push(config.metadata_log_dir.clone());
            }
            let NewCluster { from, to } =
                found_new_cluster(&FileDisk, &paths, cluster_id.as_deref())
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

/// Returns what to tell the user.
fn back_up(config: &BrokerConfig, to: &Path, is_paused: bool) -> anyhow::Result<String> {
    let source = |path: &PathBuf, name: String| Source { path: path.clone(), name };
    let numbered = config.log_dirs.iter().zip(1..);
    let mut sources: Vec<Source> =
        numbered.map(|(path, number)| source(path, format!("log-dir-{number}"))).collect();
    if !config.log_dirs.contains(&config.metadata_log_dir) {
        sources.push(source(&config.metadata_log_dir, "metadata-log-dir".to_owned()));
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
