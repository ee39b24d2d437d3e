//! `share-groups`: `kafka-share-groups.sh` by its flags and its output. Its exit codes are those of
//! `consumer-groups`.
//!
//! - [`args`]: the flags and their valid combinations
//! - [`describe`]: Kafka's tables; [`json`]: the same for scripts; [`queue`]: a group as a queue
//! - [`change`]: resets and deletes
//! - [`sleepers`]: records that wait for a time; [`times`]: times as text

mod args;
mod change;
mod describe;
mod json;
mod queue;
mod sleepers;
mod times;

use std::io::Write;
use std::process::ExitCode;

use crate::connection::connect;
use crate::consumer_groups::{all_groups, complain, exit_code, list, options};
use crate::group_json;
use crate::kafka_name;
use crate::output::{self, print_json};
pub use args::ShareGroupsArgs;
use args::{Action, View};
use ottla_client::shares::admin::ShareGroupDescription;
use ottla_client::{ClientFailure, Cluster};
use ottla_types::ErrorCode;
use ottla_types::text::printable;

/// The first words of Kafka's tool when it gives up.
const FAILED: &str = "Executing share group command failed due to";

/// Runs the one action that the flags ask for.
pub(super) async fn run(args: ShareGroupsArgs) -> anyhow::Result<ExitCode> {
    args.connection.refuse_zookeeper()?;
    let action = args.action()?;
    let options = options(&args.connection, &args.config_file, "share", args.timeout)?;
    let outcome = async { act(&*connect(options).await?, &args, action).await }.await;
    if let (Err(error), true) = (&outcome, kafka_name::is_used()) {
        complain(&format!("{FAILED} {}", printable(&kafka_name::words(error))))?;
    }
    outcome
}

async fn act(
    cluster: &Cluster,
    args: &ShareGroupsArgs,
    action: Action,
) -> anyhow::Result<ExitCode> {
    match action {
        Action::List(states) if args.json => {
            print_json(&group_json::listed(
                &cluster.list_share_groups().await?,
                &states.unwrap_or_default(),
            ))?;
            Ok(ExitCode::SUCCESS)
        }
        Action::List(states) => list_groups(cluster, states.as_deref()).await,
        Action::Describe(view) => describe_groups(cluster, args, &view).await,
        Action::Delete if args.all_groups => {
            change::delete(cluster, &all_groups(cluster, || cluster.list_share_groups()).await?)
                .await
        }
        Action::Delete => change::delete(cluster, &args.group).await,
        Action::ResetOffsets(group, scenario) => {
            change::reset_offsets(cluster, args, group, &scenario).await
        }
        Action::DeleteOffsets(group) => change::delete_offsets(cluster, &group, &args.topic).await,
        Action::AlterSleepers(group, wanted) => {
            sleepers::alter::run(cluster, &group, &wanted).await
        }
    }
}

async fn named_groups(cluster: &Cluster, args: &ShareGroupsArgs) -> anyhow::Result<Vec<String>> {
    if !args.all_groups {
        return Ok(args.group.clone());
    }
    Ok(cluster.list_share_groups().await?.into_iter().map(|group| group.group_id).collect())
}

async fn list_groups(cluster: &Cluster, states: Option<&[String]>) -> anyhow::Result<ExitCode> {
    let text = list::in_states(cluster.list_share_groups().await?, states);
    output::stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// Describes each group in turn. One that fails does not stop the others.
async fn describe_groups(
    cluster: &Cluster,
    args: &ShareGroupsArgs,
    view: &View,
) -> anyhow::Result<ExitCode> {
    let groups = named_groups(cluster, args).await?;
    let (mut is_whole, mut values) = (true, Vec::new());
    for (id, described) in cluster.describe_share_groups(&groups).await? {
        let text = async {
            if !args.json {
                return text_of(cluster, &described?, view, args.verbose).await;
            }
            let (value, is_complete) = json::describe(cluster, &described?, view).await?;
            values.push(value);
            Ok((String::new(), is_complete))
        };
        let failure = match text.await {
            Ok((text, is_complete)) => {
                output::stdout().write_all(text.as_bytes())?;
                is_whole &= is_complete;
                continue;
            }
            // Not every group reads the topic that is named.
            Err(failure)
                if args.all_groups
                    && !args.topic.is_empty()
                    && failure.code() == Some(ErrorCode::UnknownTopicOrPartition) =>
            {
                continue;
            }
            Err(failure) => failure,
        };
        if kafka_name::is_used() {
            complain(&format!("{FAILED} {}", printable(&kafka_name::as_java_has_it(&failure))))?;
        }
        let line = match failure.code() {
            Some(ErrorCode::GroupIdNotFound) => format!("Share group '{id}' does not exist."),
            _ => format!("cannot describe group '{id}': {failure}"),
        };
        eprintln!("Error: {}", printable(&line));
        is_whole = false;
    }
    if args.json {
        print_json(&values.into())?;
    }
    Ok(exit_code(is_whole))
}

/// Returns the text, and false if a part of it is missing.
async fn text_of(
    cluster: &Cluster,
    group: &ShareGroupDescription,
    view: &View,
    is_verbose: bool,
) -> Result<(String, bool), ClientFailure> {
    let id = &group.group_id;
    if group.state == "Empty" && !matches!(view, View::Offsets | View::Sleepers(_)) {
        eprintln!("\nShare group '{}' has no active members.", printable(id));
    }
    let text = match view {
        View::Offsets => describe::offsets(id, &cluster.share_offsets(id).await?, is_verbose),
        View::Members => describe::members(group, is_verbose),
        View::State => describe::state(group, is_verbose),
        View::Queue => {
            queue::text(&cluster.queue_overview(id).await?, cluster.clock().wall(), is_verbose)
        }
        View::Sleepers(shown) => return sleepers::describe::text(cluster, id, shown).await,
    };
    Ok((text, true))
}
