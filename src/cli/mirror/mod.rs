//! `mirror`: moves in from a running cluster, with the same offsets. Kafka has no such tool. The brokers do
//! the work, so every command here may be interrupted and run again.
//!
//! - one file per action: [`start`], [`status`], [`promote`], [`reverse`], [`verify`]; `stop` is here
//! - [`patterns`]: names with `*`

mod patterns;
mod promote;
mod reverse;
mod start;
mod status;
mod verify;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::Context;
use clap::{Args, Subcommand};

use crate::connection::{self, ConnectionArgs, warn_of_unknown};
use crate::findings;
use ottla_client::properties::Properties;
use ottla_client::{ClientFailure, Cluster, ClusterOptions};
use ottla_types::text::printable;

/// Migrate from a running Kafka cluster: mirror its topics and groups with the same offsets, then make them writable here
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Exit codes: 0 done; 1 an error; 2 'status' or 'verify' found a problem; 3 not ready yet."
)]
pub struct MirrorArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    /// A properties file with client settings: for 'start' and 'reverse' the source's, otherwise this cluster's
    #[arg(long, value_name = "FILE", global = true)]
    command_config: Option<PathBuf>,
    /// A properties file with client settings for this cluster, with any action
    #[arg(long, value_name = "FILE", global = true)]
    target_config: Option<PathBuf>,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Clone, Subcommand)]
enum Action {
    Start(start::StartArgs),
    Status(status::StatusArgs),
    Promote(promote::PromoteArgs),
    Verify(verify::VerifyArgs),
    Reverse(reverse::ReverseArgs),
    /// Forget a source and its secrets, once its topics are promoted or deleted. Its groups' offsets are no longer copied
    Stop {
        /// The source's cluster id or addresses, if there are several
        #[arg(long, value_name = "SOURCE")]
        source: Option<String>,
    },
}

pub(super) async fn run(args: MirrorArgs) -> anyhow::Result<ExitCode> {
    let error = match act(&args).await {
        Ok(code) => return Ok(code),
        Err(error) => error,
    };
    // The brokers explain a refusal in whole sentences, a line for each fault.
    let Some(ClientFailure::Refused { message: Some(message), .. }) = error.downcast_ref() else {
        return Err(error);
    };
    message.lines().for_each(|line| eprintln!("Error: {}", printable(line.trim())));
    Ok(ExitCode::FAILURE)
}

async fn act(args: &MirrorArgs) -> anyhow::Result<ExitCode> {
    match &args.action {
        Action::Start(wanted) => {
            let request = wanted.request(&read(args.command_config.as_deref())?)?;
            start::run(&*args.connect().await?, request, wanted.standby).await
        }
        Action::Reverse(wanted) => {
            let request = wanted.start.request(&read(args.command_config.as_deref())?)?;
            reverse::run(&*args.connect().await?, request, wanted).await
        }
        Action::Status(wanted) => status::run(&*args.connect().await?, wanted).await,
        Action::Promote(wanted) => promote::run(&*args.connect().await?, wanted).await,
        Action::Verify(wanted) => verify::run(&*args.connect().await?, wanted).await,
        Action::Stop { source } => {
            let id = args.connect().await?.stop_mirror(source.as_deref()).await?;
            findings::print(&format!(
                "Stopped the mirror of cluster {}. Its groups' offsets are no longer copied.\n",
                printable(&id)
            ))?;
            Ok(ExitCode::SUCCESS)
        }
    }
}

impl MirrorArgs {
    /// Connects to this cluster. It never gets the source's file: that would show it the source's password.
    async fn connect(&self) -> anyhow::Result<Arc<Cluster>> {
        let is_start = matches!(self.action, Action::Start(_) | Action::Reverse(_));
        let own = self.command_config.as_deref().filter(|_| !is_start);
        let properties = read(self.target_config.as_deref().or(own))?;
        let servers = self.connection.servers(&properties)?;
        let options = ClusterOptions::from_properties(&servers, "ottla-mirror", &properties)?;
        let connected = connection::connect(options).await;
        if is_start && self.target_config.is_none() {
            return connected.context(
                "cannot connect to the cluster that is to get the topics (its client settings go into \
                 --target-config)",
            );
        }
        Ok(connected?)
    }
}

fn read(file: Option<&Path>) -> anyhow::Result<Properties> {
    let properties = file.map(Properties::from_file).transpose()?.unwrap_or_default();
    warn_of_unknown(&properties);
    Ok(properties)
}
