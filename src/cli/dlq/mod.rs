//! `dlq`: the dead letters of share groups. Kafka has no such tool.
//!
//! - [`selection`]: the flags that choose letters
//! - [`list`]: the actions `list` and `show`; [`redrive`]: sends letters back
//! - [`text`]: records' bytes as text for a terminal

mod list;
mod redrive;
mod selection;
mod text;

use std::process::ExitCode;

use clap::{Args, Subcommand};

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use ottla_client::ClusterOptions;
use ottla_client::options::{ConsumerOptions, ProducerOptions};
use selection::{Letters, QueueArgs};
pub(crate) use text::data_json;

/// Inspect, edit and redrive the dead-letter records of a share group
#[derive(Debug, Clone, Args)]
#[command(after_help = "Exit codes: 0 done; 1 an error; 2 'redrive' has skipped dead letters.")]
pub struct DlqArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    #[command(flatten)]
    queue: QueueArgs,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Clone, Subcommand)]
enum Action {
    List(list::ListArgs),
    Show(list::ShowArgs),
    Redrive(Box<redrive::RedriveArgs>),
}

pub(super) async fn run(args: DlqArgs) -> anyhow::Result<ExitCode> {
    args.queue.check()?;
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let reading = ConsumerOptions::from_properties(&properties)?;
    let writing = ProducerOptions::from_properties(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-dlq", &properties)?;
    let letters = Letters::find(connect(options).await?, reading, args.queue).await?;
    match &args.action {
        Action::List(wanted) => list::list(&letters, wanted).await,
        Action::Show(wanted) => list::show(&letters, wanted).await,
        Action::Redrive(wanted) => redrive::run(&letters, &writing, wanted).await,
    }
}
