//! `metadata-quorum`: `kafka-metadata-quorum.sh` by its flags and its output.
//!
//! - [`voters`]: adds and removes controllers
//! - [`unsafe_recover`]: `--unsafe-recover`, which is Ottla's own

mod unsafe_recover;
mod voters;

use std::io::{BufWriter, Write};
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};

use crate::connection::NodesArgs;
use crate::output::{self, print_json};
use crate::quorum_table::{Member, Quorum};
use ottla_client::Cluster;
use ottla_client::options::Endpoints;
use ottla_protocol::messages::describe_quorum::{DescribeQuorumResponse, ReplicaState};
use ottla_types::text::printable;
use ottla_types::{DirectoryId, NodeId, Offset, TimestampMs};

/// The name under which the cluster knows this tool.
const CLIENT: &str = "ottla-metadata-quorum";

/// Describe the metadata quorum, change its voters, or recover a lost quorum
#[derive(Debug, Clone, Args)]
pub struct MetadataQuorumArgs {
    #[command(flatten)]
    nodes: NodesArgs,
    #[command(flatten)]
    recovery: unsafe_recover::RecoveryArgs,
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Debug, Clone, Subcommand)]
enum Action {
    /// Show the quorum's state
    Describe {
        /// Who leads, since when, and how far the others are
        #[arg(long)]
        status: bool,
        /// Every voter and observer with its log end
        #[arg(long)]
        replication: bool,
        /// Print times as how long ago they were, with --replication
        #[arg(long)]
        human_readable: bool,
        /// Print JSON, with what both --status and --replication show
        #[arg(long, conflicts_with = "human_readable")]
        json: bool,
    },
    /// Add a controller that has joined the cluster to the quorum's voters; --command-config may be its server.properties
    AddController {
        /// The controller, if no server.properties says it
        #[arg(long, short = 'i', value_name = "ID")]
        controller_id: Option<i32>,
        /// Only say what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Remove a controller from the quorum's voters
    RemoveController {
        /// The controller
        #[arg(long, short = 'i', value_name = "ID")]
        controller_id: i32,
        /// Its metadata directory (default: the one that votes)
        #[arg(long, short = 'd', value_name = "ID", allow_hyphen_values = true)]
        controller_directory_id: Option<DirectoryId>,
        /// Only say what would be done
        #[arg(long)]
        dry_run: bool,
        /// Have the cluster forget the controller too, which has to be stopped
        #[arg(long)]
        unregister: bool,
    },
}

pub(super) async fn run(args: MetadataQuorumArgs) -> anyhow::Result<ExitCode> {
    let Some(action) = args.action else { return unsafe_recover::run(&args.recovery).await };
    args.recovery.refuse_with_describe()?;
    match action {
        Action::Describe { json: true, .. } => {
            let (cluster, endpoints) = args.nodes.connect(CLIENT).await?;
            print_json(&describe_quorum(&cluster, endpoints).await?.to_json())?;
        }
        Action::Describe { status, replication, human_readable, .. } => {
            describe(&args.nodes, status, replication, human_readable).await?;
        }
        Action::AddController { controller_id, dry_run } => {
            let file = args.nodes.properties()?;
            let newcomer = voters::newcomer(controller_id, &file)?;
            let (cluster, endpoints) = args.nodes.connect_by_any_file(CLIENT).await?;
            let mut quorum = describe_quorum(&cluster, endpoints).await?;
            let directory = voters::joined(&quorum, newcomer)?;
            if !dry_run {
                cluster.add_raft_voter(newcomer, directory).await?;
                quorum = describe_quorum(&cluster, endpoints).await?;
            }
            let message = voters::added(&quorum, (newcomer, directory), &file, dry_run);
            writeln!(output::stdout(), "{message}")?;
        }
        Action::RemoveController {
            controller_id,
            controller_directory_id,
            dry_run,
            unregister,
        } => {
            let (cluster, endpoints) = args.nodes.connect(CLIENT).await?;
            let quorum = describe_quorum(&cluster, endpoints).await?;
            let controller = (NodeId(controller_id), controller_directory_id);
            voters::remove(&cluster, &quorum, controller, dry_run, unregister).await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn describe(
    nodes: &NodesArgs,
    status: bool,
    replication: bool,
    human_readable: bool,
) -> anyhow::Result<()> {
    match (status, replication) {
        (true, true) => bail!(
            "Only one of --status or --replication should be specified with describe sub-command"
        ),
        (false, false) => {
            bail!("One of --status or --replication must be specified with describe sub-command")
        }
        (true, false) if human_readable => {
            bail!("The option --human-readable is only supported along with --replication")
        }
        _ => {}
    }
    let (cluster, endpoints) = nodes.connect(CLIENT).await?;
    let quorum = describe_quorum(&cluster, endpoints).await?;
    let mut out = BufWriter::new(output::stdout());
    if status {
        quorum.print_status(&mut out)?;
    } else {
        let now = human_readable.then(|| cluster.clock().wall());
        quorum.print_replication(&mut out, now)?;
    }
    out.flush()?;
    Ok(())
}

async fn describe_quorum(cluster: &Cluster, endpoints: Endpoints) -> anyhow::Result<Quorum> {
    let cluster_id = cluster.cluster_id(endpoints).await?;
    let response = cluster.describe_quorum().await?;
    for trouble in &response.troubles {
        eprintln!("WARN {}", printable(trouble));
    }
    read(cluster_id, &response).context("the broker's answer does not describe the quorum")
}

fn read(cluster_id: String, response: &DescribeQuorumResponse) -> Option<Quorum> {
    let partition = response.topics.first()?.partitions.first()?;
    let member = |state: &ReplicaState| Member {
        node: NodeId(state.replica_id),
        directory: DirectoryId(state.replica_directory_id),
        log_end: Offset(state.log_end_offset),
        last_fetch: TimestampMs(state.last_fetch_timestamp),
        last_caught_up: TimestampMs(state.last_caught_up_timestamp),
        endpoints: response
            .nodes
            .iter()
            .filter(|node| node.node_id == state.replica_id)
            .flat_map(|node| &node.listeners)
            .map(|listener| format!("{}://{}:{}", listener.name, listener.host, listener.port))
            .collect(),
    };
    Some(Quorum {
        cluster_id,
        leader: NodeId(partition.leader_id),
        leader_epoch: partition.leader_epoch,
        high_watermark: Offset(partition.high_watermark),
        voters: partition.current_voters.iter().map(member).collect(),
        observers: partition.observers.iter().map(member).collect(),
    })
}
