//! `streams-groups`: `kafka-streams-groups.sh` by its flags and its output. Its exit codes are those
//! of `consumer-groups`, but a group that cannot be described is a failure by either name, as in Kafka.
//!
//! - [`args`]: the flags and their valid combinations
//! - [`describe`]: what is said about a group; [`tables`]: Kafka's tables
//! - [`reset`], [`delete`]: change groups without members; [`internal_topics`]: which topics they may delete

mod args;
mod delete;
mod describe;
mod internal_topics;
mod reset;
mod tables;

use std::io::Write;
use std::process::ExitCode;

use crate::connection::connect;
use crate::consumer_groups::describe::history;
use crate::consumer_groups::{all_groups, complain, list, options};
use crate::group_json;
use crate::kafka_name;
use crate::output::{self, print_json};
use args::Action;
pub use args::StreamsGroupsArgs;
use ottla_client::Cluster;
use ottla_types::text::printable;

/// The first words of Kafka's tool when it gives up.
const FAILED: &str = "Executing streams group command failed due to";

/// Runs the one action that the flags ask for.
pub(super) async fn run(args: StreamsGroupsArgs) -> anyhow::Result<ExitCode> {
    args.connection.refuse_zookeeper()?;
    let action = args.action()?;
    let options = options(&args.connection, &args.config_file, "streams", args.timeout)?;
    let outcome = async { act(&*connect(options).await?, &args, action).await }.await;
    if let (Err(error), true) = (&outcome, kafka_name::is_used()) {
        complain(&format!("{FAILED} {}", printable(&kafka_name::words(error))))?;
    }
    outcome
}

async fn act(
    cluster: &Cluster,
    args: &StreamsGroupsArgs,
    action: Action,
) -> anyhow::Result<ExitCode> {
    let is_change = matches!(action, Action::Delete | Action::ResetOffsets(_));
    let groups = match args.all_groups {
        true if is_change => all_groups(cluster, || cluster.list_streams_groups()).await?,
        true => cluster.list_streams_groups().await?.into_iter().map(|it| it.group_id).collect(),
        false => args.group.clone(),
    };
    match action {
        Action::List(states) if args.json => {
            print_json(&group_json::listed(
                &cluster.list_streams_groups().await?,
                &states.unwrap_or_default(),
            ))?;
            Ok(ExitCode::SUCCESS)
        }
        Action::List(states) => {
            let text = list::in_states(cluster.list_streams_groups().await?, states.as_deref());
            output::stdout().write_all(text.as_bytes())?;
            Ok(ExitCode::SUCCESS)
        }
        Action::Describe(view) => {
            describe::run(cluster, &groups, view, args.verbose, args.json).await
        }
        Action::History => history::run(cluster, &groups, args.verbose, args.json).await,
        Action::Delete => delete::groups(cluster, &groups, args.delete_all_internal_topics).await,
        Action::ResetOffsets(scenario) => reset::run(cluster, args, &groups, &scenario).await,
        Action::DeleteOffsets(group) => delete::offsets(cluster, &group, &args.input_topic).await,
    }
}
