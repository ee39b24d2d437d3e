//! `storage`: changes the data directories of a stopped node.

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};

use crate::cli::broker::load;
use crate::log::{NewCluster, found_new_cluster};
use crate::storage::FileDisk;
use crate::types::Random;
use crate::types::ids::{uuid_from_base64, uuid_to_base64};
use crate::types::random::SystemRandom;

/// Make a copied or restored cluster one of its own
#[derive(Debug, Clone, Args)]
pub struct StorageArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Clone, Subcommand)]
enum Action {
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
