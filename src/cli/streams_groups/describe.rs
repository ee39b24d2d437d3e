//! `--describe`: the lag, members, state or topology of groups. Called by its own name, the tool adds on
//! stderr what Kafka's does not know: a group's problems, and how far its warm-up tasks are.

use std::collections::BTreeSet;
use std::io::Write;
use std::process::ExitCode;

use crate::consumer_groups::complain;
use crate::consumer_groups::describe::{hint_at_tool, warn_of_open_transactions};
use crate::group_json;
use crate::kafka_name;
use crate::output::{self, print_json};
use crate::streams_groups::args::View;
use crate::streams_groups::tables::{self, Progress};
use ottla_client::log_offsets::LogPoint;
use ottla_client::streams::group::StreamsGroupDescription;
use ottla_client::streams::processors;
use ottla_client::{ClientFailure, Cluster};
use ottla_types::text::printable;
use ottla_types::{ErrorCode, TopicPartition};

/// Describes each group in turn. One that fails does not stop the others.
pub(super) async fn run(
    cluster: &Cluster,
    groups: &[String],
    view: View,
    is_verbose: bool,
    as_json: bool,
) -> anyhow::Result<ExitCode> {
    let (mut is_whole, mut values) = (true, Vec::new());
    for (id, described) in cluster.describe_streams_groups(groups, view == View::Topology).await? {
        is_whole &= match described {
            Ok(group) if as_json => {
                let mut value = group_json::streams_group(&group);
                match view {
                    View::Offsets => {
                        value["offsets"] =
                            group_json::offsets(cluster, &cluster.as_consumers(&group).await?)
                                .await?
                    }
                    View::Topology => {
                        value["topology"] = group.processors.as_ref().map(processors::text).into()
                    }
                    View::Members | View::State => {}
                }
                values.push(value);
                view != View::Topology || group.processors.is_some()
            }
            Ok(group) => print(cluster, &group, view, is_verbose).await?,
            Err(failure) => {
                report(cluster, &id, &failure).await?;
                false
            }
        };
    }
    if as_json {
        print_json(&values.into())?;
    }
    Ok(if is_whole { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn report(cluster: &Cluster, id: &str, failure: &ClientFailure) -> std::io::Result<()> {
    if kafka_name::is_used() {
        let words = kafka_name::as_java_has_it(failure);
        complain(&format!("{} {}", super::FAILED, printable(&words)))?;
    }
    let line = match failure.code() {
        Some(ErrorCode::GroupIdNotFound) => {
            let hint = hint_at_tool(cluster, id, "streams").await;
            format!("Streams group '{id}' does not exist.{hint}")
        }
        _ => format!("cannot describe group '{id}': {failure}"),
    };
    writeln!(output::stderr(), "Error: {}", printable(&line))
}

/// Returns false if there is nothing to show.
async fn print(
    cluster: &Cluster,
    group: &StreamsGroupDescription,
    view: View,
    is_verbose: bool,
) -> anyhow::Result<bool> {
    let id = printable(&group.group_id);
    if group.members.is_empty() && view != View::Topology {
        let remark = format!("Streams group '{id}' has no active members.");
        match (kafka_name::is_used(), view) {
            (false, _) => eprintln!("{remark}"),
            (true, View::State) => complain(&remark)?,
            // Kafka's tool shows nothing here, not even the lag.
            (true, _) => return Ok(true),
        }
    }
    let text = match (view, &group.processors) {
        (View::Offsets, _) => tables::offsets(&id, &progress(cluster, group).await?, is_verbose),
        (View::Members, _) => tables::members(group, is_verbose),
        (View::State, _) => tables::state(group, is_verbose),
        (View::Topology, Some(description)) => processors::text(description) + "\n",
        (View::Topology, None) => {
            complain(&without_processors(group))?;
            return Ok(false);
        }
    };
    let mut out = output::stdout();
    out.write_all(text.as_bytes())?;
    out.flush()?;
    if !kafka_name::is_used() {
        remarks(group, view).iter().for_each(|remark| eprintln!("{}", printable(remark)));
    }
    Ok(true)
}

fn without_processors(group: &StreamsGroupDescription) -> String {
    let id = printable(&group.group_id);
    match group.has_unreadable_processors {
        true => format!(
            "The broker failed to fetch the topology description for streams group '{id}'. See the \
             broker logs for details."
        ),
        false => format!("No topology description is stored for streams group '{id}'."),
    }
}

fn remarks(group: &StreamsGroupDescription, view: View) -> Vec<String> {
    let id = &group.group_id;
    let problems = group.problems.iter();
    let mut all: Vec<String> =
        problems.map(|problem| format!("Warning: Streams group '{id}': {problem}")).collect();
    for member in group.members.iter().filter(|_| view == View::Members) {
        all.extend(member.assigned.warmup.iter().map(|task| {
            let lag = member.lags.get(task).map_or("not known".to_owned(), ToString::to_string);
            format!("Task {task} warms up on member {}; its lag is {lag}.", member.member_id)
        }));
    }
    all
}

/// The partitions of the active tasks, as in Kafka. By its own name the tool adds those that nobody
/// runs now, if they have committed offsets.
async fn progress(
    cluster: &Cluster,
    group: &StreamsGroupDescription,
) -> Result<Vec<Progress>, ClientFailure> {
    let committed = cluster.committed_offsets(&group.group_id).await?;
    let members = cluster.as_consumers(group).await?.members;
    let mut partitions: BTreeSet<TopicPartition> =
        members.into_iter().flat_map(|member| member.assignment).collect();
    if !kafka_name::is_used() {
        let topics = group.topology.read_topics();
        partitions
            .extend(committed.keys().filter(|it| topics.contains(it.topic.as_str())).cloned());
        warn_of_open_transactions(cluster, &partitions).await;
    }
    let starts = cluster.log_offsets(&partitions, LogPoint::Start, false).await?;
    let ends = cluster.log_offsets(&partitions, LogPoint::End, false).await?;
    let progress = partitions.into_iter().map(|partition| Progress {
        committed: committed.get(&partition).copied(),
        start: starts.get(&partition).copied(),
        end: ends.get(&partition).copied(),
        partition,
    });
    Ok(progress.collect())
}
