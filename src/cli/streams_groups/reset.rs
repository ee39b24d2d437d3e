//! `--reset-offsets`: sets new offsets in the input topics of groups without members, and deletes their
//! internal topics if the flags say so. All groups are planned before the first is changed.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::process::ExitCode;

use anyhow::{Context, bail};

use crate::consumer_groups::delete::reason;
use crate::consumer_groups::reset::csv::{self, Plan};
use crate::consumer_groups::reset::scenario::Scenario;
use crate::consumer_groups::reset::{self, scope};
use crate::consumer_groups::{complain, exit_code};
use crate::output;
use crate::streams_groups::args::StreamsGroupsArgs;
use crate::streams_groups::internal_topics;
use ottla_client::Cluster;
use ottla_client::streams::group::StreamsGroupDescription;
use ottla_client::streams::topology::GroupTopology;
use ottla_types::text::printable;
use ottla_types::{ErrorCode, Offset, TopicPartition};

type NewOffsets = BTreeMap<TopicPartition, Offset>;

/// Shows the groups' new offsets, and commits them with `--execute`.
pub(super) async fn run(
    cluster: &Cluster,
    args: &StreamsGroupsArgs,
    groups: &[String],
    scenario: &Scenario,
) -> anyhow::Result<ExitCode> {
    let file = reset::read_file(scenario, groups)?;
    let (mut plan, mut topologies, mut is_whole) = (Plan::new(), BTreeMap::new(), true);
    for (id, described) in cluster.describe_streams_groups(groups, false).await? {
        // An application that is about to leave the classic protocol has offsets, but no topology.
        let group = match described {
            Err(it) if it.code() == Some(ErrorCode::GroupIdNotFound) && !args.all_input_topics => {
                None
            }
            described => Some(described.with_context(|| format!("cannot describe group '{id}'"))?),
        };
        match plan_group(cluster, args, scenario, &id, group.as_ref(), file.get(&id)).await? {
            Ok(offsets) => {
                topologies.insert(id.clone(), group.map(|it| it.topology).unwrap_or_default());
                plan.insert(id, offsets);
            }
            Err(refusal) => {
                complain(&printable(&refusal))?;
                plan.insert(id, NewOffsets::new());
                is_whole = false;
            }
        }
    }
    if is_whole {
        check_named_topics(&args.delete_internal_topic, &topologies)?;
    }
    for (id, offsets) in plan.iter().filter(|_| args.execute) {
        let Some(topology) = topologies.get(id) else { continue };
        reset::commit(cluster, id, offsets).await?;
        is_whole &= delete_topics(cluster, args, id, topology).await?;
    }
    let text = match args.export {
        true => csv::write(&plan, args.group.len() == 1) + "\n",
        false if plan.is_empty() => "\n".to_owned(),
        false => reset::table_with_widths(&plan, 30, 15),
    };
    output::data_stdout().write_all(text.as_bytes())?;
    Ok(exit_code(is_whole))
}

/// Returns a group's new offsets, or the reason why it is left alone.
async fn plan_group(
    cluster: &Cluster,
    args: &StreamsGroupsArgs,
    scenario: &Scenario,
    id: &str,
    group: Option<&StreamsGroupDescription>,
    file: Option<&NewOffsets>,
) -> anyhow::Result<Result<NewOffsets, String>> {
    if let Some(Err(refusal)) = group.map(|group| reset::check_state(id, &group.state)) {
        return Ok(Err(refusal));
    }
    let current = reset::current_offsets(cluster, id).await?;
    let inputs = group.map(|group| group.topology.input_topics()).unwrap_or_default();
    let is_input = |it: &&TopicPartition| inputs.contains(it.topic.as_str());
    let partitions: BTreeSet<TopicPartition> = match (file, scenario) {
        (Some(file), _) => file.keys().cloned().collect(),
        (None, Scenario::FromFile(_)) => {
            return Ok(Err(format!("No reset plan for group {id} found.")));
        }
        (None, _) if args.all_input_topics => current.keys().filter(is_input).cloned().collect(),
        (None, _) => scope::partitions(cluster, &args.input_topic).await?,
    };
    let offsets = reset::new_offsets(cluster, scenario, &partitions, &current, file).await?;
    if file.is_none() && !partitions.iter().all(|it| is_input(&it) || current.contains_key(it)) {
        return Ok(Err(format!("One or more topics are not part of the group '{id}'.")));
    }
    Ok(Ok(offsets))
}

/// Fails if a topic belongs to none of the groups. Kafka's tool would delete it.
fn check_named_topics(
    topics: &[String],
    topologies: &BTreeMap<String, GroupTopology>,
) -> anyhow::Result<()> {
    for topic in topics {
        if !topologies.iter().any(|(id, it)| internal_topics::may_be_named(topic, id, it)) {
            bail!(
                "'{topic}' is not an internal topic of the group, so nothing was changed; other \
                 topics are deleted by 'ottla topics --delete'"
            );
        }
    }
    Ok(())
}

/// Returns false if a topic remains.
async fn delete_topics(
    cluster: &Cluster,
    args: &StreamsGroupsArgs,
    id: &str,
    topology: &GroupTopology,
) -> std::io::Result<bool> {
    let mut topics = args.delete_internal_topic.clone();
    topics.retain(|topic| internal_topics::may_be_named(topic, id, topology));
    if args.delete_all_internal_topics {
        topics.extend(internal_topics::all(id, topology)?);
    }
    topics.sort();
    topics.dedup();
    let remaining = internal_topics::delete(cluster, &topics).await;
    for (topic, failure) in &remaining {
        let why = reason(failure);
        let line =
            format!("Deleting internal topics for group '{id}' failed due to {why} ({topic})");
        complain(&printable(&line))?;
    }
    Ok(remaining.is_empty())
}
