//! `--delete` and `--delete-offsets`.

use std::collections::BTreeMap;
use std::io::Write;
use std::process::ExitCode;

use anyhow::Context;

use crate::consumer_groups::delete::{self, print_deleted, reason};
use crate::consumer_groups::exit_code;
use crate::kafka_name;
use crate::output;
use crate::streams_groups::internal_topics;
use ottla_client::groups::PerGroup;
use ottla_client::{ClientFailure, Cluster};
use ottla_types::ErrorCode;
use ottla_types::text::printable;

/// Deletes streams groups, and perhaps their internal topics. The request would delete a group of any
/// kind, so the kind is checked first.
pub(super) async fn groups(
    cluster: &Cluster,
    groups: &[String],
    with_topics: bool,
) -> anyhow::Result<ExitCode> {
    let listed = cluster.list_streams_groups().await?.into_iter();
    let states: BTreeMap<String, String> = listed.map(|it| (it.group_id, it.state)).collect();
    let mut outcomes: PerGroup<()> =
        groups.iter().map(|id| (id.clone(), check(id, states.get(id)))).collect();
    let mut topics = BTreeMap::new();
    if with_topics {
        // A group that cannot be described stays: nothing else says which topics are its own.
        for (id, described) in cluster.describe_streams_groups(&passed(&outcomes), false).await? {
            match described {
                Ok(group) => {
                    topics.extend([(id.clone(), internal_topics::all(&id, &group.topology)?)])
                }
                Err(failure) => outcomes.extend([(id, Err(failure))]),
            }
        }
    }
    outcomes.extend(cluster.delete_groups(&passed(&outcomes)).await?);
    let code = print_deleted(&outcomes, "streams")?;
    topics.retain(|id, topics| !topics.is_empty() && matches!(outcomes.get(id), Some(Ok(()))));
    let is_whole = topics.is_empty() || delete_topics(cluster, &topics).await?;
    Ok(if is_whole { code } else { exit_code(false) })
}

/// The groups for which nothing has failed so far.
fn passed(outcomes: &PerGroup<()>) -> Vec<String> {
    outcomes.iter().filter(|(_, outcome)| outcome.is_ok()).map(|(id, _)| id.clone()).collect()
}

/// Fails unless the group was listed, as empty.
fn check(id: &str, state: Option<&String>) -> Result<(), ClientFailure> {
    match state.map(String::as_str) {
        Some("Empty") => Ok(()),
        Some(_) => Err(ClientFailure::Refused {
            code: ErrorCode::NonEmptyGroup,
            message: Some(format!("Streams group '{id}' is not EMPTY.")),
        }),
        None => Err(ClientFailure::Group(format!(
            "{}Group '{id}' does not exist or is not a streams group.",
            if kafka_name::is_used() { "java.lang.IllegalArgumentException: " } else { "" }
        ))),
    }
}

/// Deletes the topics of each group, and says how that went. Returns false if one remains.
async fn delete_topics(
    cluster: &Cluster,
    topics: &BTreeMap<String, Vec<String>>,
) -> std::io::Result<bool> {
    let mut failures = String::new();
    for (id, topics) in topics {
        for (topic, failure) in internal_topics::delete(cluster, topics).await {
            let line = format!(
                "* Internal topics of the streams group '{id}' could not be deleted due to: {} ({topic})",
                reason(&failure)
            );
            failures += &format!("\n{}", printable(&line));
        }
    }
    let ids = topics.keys().map(|id| printable(id)).collect::<Vec<_>>().join("', '");
    let text = match failures.is_empty() {
        true => format!(
            "Deletion of associated internal topics of the streams groups ('{ids}') was successful."
        ),
        false => format!("Deletion of some associated internal topics failed:{failures}"),
    };
    writeln!(output::stdout(), "{text}")?;
    Ok(failures.is_empty())
}

/// Deletes a group's offsets in `topics`, or in all its input topics if none is named.
pub(super) async fn offsets(
    cluster: &Cluster,
    id: &str,
    topics: &[String],
) -> anyhow::Result<ExitCode> {
    if !topics.is_empty() {
        return delete::offsets(cluster, id, topics).await;
    }
    let group = cluster
        .find_streams_group(id, false)
        .await?
        .with_context(|| format!("Streams group '{id}' does not exist."))?;
    let inputs = group.topology.input_topics();
    let committed = cluster.committed_offsets(id).await?.into_keys();
    let partitions = committed.filter(|it| inputs.contains(it.topic.as_str())).collect();
    delete::offsets_in(cluster, id, partitions, BTreeMap::new()).await
}
