//! `brokers`: lists the brokers with what they have, spreads that evenly, and takes one away. Kafka has no such
//! tool.
//!
//! - [`list`]: the table
//! - [`leave`]: moves everything off a broker, and waits until it has nothing; [`cordon`]: keeps new replicas
//!   off it
//! - [`balance`]: spreads partitions anew; [`progress`]: shows how far it is
//!
//! The plans are made in `metadata::plan`, as for the console.

mod balance;
mod cordon;
mod leave;
mod list;
mod progress;

use std::process::ExitCode;
use std::sync::Arc;

use clap::{ArgGroup, Args};

use crate::connection::{self, CommandConfigArgs, ConnectionArgs, warn_of_unknown};
use crate::known_cluster::KnownCluster;
use ottla_client::{Cluster, ClusterOptions};
use ottla_types::NodeId;

/// Show how partitions would be spread evenly over the brokers, and how many bytes that copies, or run that reassignment:
/// the same as 'ottla brokers --balance'
#[derive(Debug, Clone, Args)]
pub struct BalanceArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,

    /// Print the plan as JSON
    #[arg(long, conflicts_with_all = ["execute"])]
    json: bool,
    /// Run the reassignment
    #[arg(long)]
    execute: bool,
    /// How many bytes per second each broker may copy
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(i64).range(1..))]
    throttle: Option<i64>,
}

/// List the brokers, balance partitions across them, or decommission or replace one
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("action").required(true).args(["list", "balance", "decommission", "replace"]))]
#[command(group = ArgGroup::new("moving").args(["balance", "decommission", "replace"]))]
pub struct BrokersArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,

    /// List the brokers
    #[arg(long)]
    list: bool,
    /// Show how partitions would be spread evenly over the brokers, and how many bytes that copies
    #[arg(long)]
    balance: bool,
    /// Print JSON, with --list and --balance
    #[arg(long, conflicts_with_all = ["execute", "decommission", "replace"])]
    json: bool,
    /// Run the reassignment, with --balance
    #[arg(long, requires = "balance")]
    execute: bool,
    /// Move all replicas of a broker to the others, and say when it may be shut down
    #[arg(long, value_name = "ID")]
    decommission: Option<i32>,
    /// Move all replicas of a broker to the one that takes its place
    #[arg(long, value_name = "ID", requires = "with")]
    replace: Option<i32>,
    /// The broker that takes its place, with --replace
    #[arg(long, value_name = "ID", requires = "replace")]
    with: Option<i32>,
    /// How many bytes per second each broker may copy
    #[arg(long, value_name = "BYTES", requires = "moving", value_parser = clap::value_parser!(i64).range(1..))]
    throttle: Option<i64>,
}

pub(super) async fn run(args: BrokersArgs) -> anyhow::Result<ExitCode> {
    let cluster = connect(&args.connection, &args.config_file).await?;
    match args.decommission.or(args.replace) {
        Some(id) => {
            let (leaving, successor) = (NodeId(id), args.with.map(NodeId));
            leave::run(&cluster, leaving, successor, args.throttle).await?;
        }
        None if args.balance => {
            balance::run(&cluster, args.execute, args.throttle, args.json).await?
        }
        None => list::run(&KnownCluster::describe(&cluster).await?, args.json)?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Does what `ottla brokers --balance` does.
pub(super) async fn run_balance(args: BalanceArgs) -> anyhow::Result<ExitCode> {
    let cluster = connect(&args.connection, &args.config_file).await?;
    balance::run(&cluster, args.execute, args.throttle, args.json).await?;
    Ok(ExitCode::SUCCESS)
}

async fn connect(
    connection: &ConnectionArgs,
    config_file: &CommandConfigArgs,
) -> anyhow::Result<Arc<Cluster>> {
    let properties = config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-brokers", &properties)?;
    Ok(connection::connect(options).await?)
}
