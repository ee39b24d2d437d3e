//! `--reset-offsets`, `--delete-offsets` and `--delete`. All need a group without members.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::process::ExitCode;

use anyhow::{Context, bail};

use crate::consumer_groups::delete::print_deleted;
use crate::consumer_groups::reset::scenario::Scenario;
use crate::consumer_groups::reset::{self, csv, scope};
use crate::consumer_groups::{complain, exit_code};
use crate::kafka_name;
use crate::output;
use crate::share_groups::args::ShareGroupsArgs;
use crate::table::Table;
use ottla_client::groups::PerGroup;
use ottla_client::shares::admin::{ShareOffset, ShareOffsets};
use ottla_client::{ClientFailure, Cluster};
use ottla_types::text::printable;
use ottla_types::{ErrorCode, Offset, TopicName, TopicPartition};

/// Shows a group's new start offsets, and sets them with `--execute`. That creates the group if
/// it does not exist.
pub(super) async fn reset_offsets(
    cluster: &Cluster,
    args: &ShareGroupsArgs,
    group: String,
    scenario: &Scenario,
) -> anyhow::Result<ExitCode> {
    let file = reset::read_file(scenario, std::slice::from_ref(&group))?;
    let file = file.get(&group);
    let known = offsets_of_idle_group(cluster, &group).await?;
    let partitions: BTreeSet<TopicPartition> = match (file, scenario) {
        (Some(file), _) => file.keys().cloned().collect(),
        (None, Scenario::FromFile(_)) => bail!("No reset plan for group {group} found."),
        (None, _) if args.all_topics => known.keys().cloned().collect(),
        (None, _) => scope::partitions(cluster, &args.topic).await?,
    };
    if partitions.is_empty() {
        bail!("Share group '{group}' has no offset information; name its topics with --topic");
    }
    // Its coordinator may only be away. The end of the log in its place would skip records.
    let is_unknown =
        |it: &&TopicPartition| known.get(*it).is_some_and(|at| at.start_offset.is_none());
    if let (Scenario::ToCurrent, Some(partition)) = (scenario, partitions.iter().find(is_unknown)) {
        bail!("the start offset of {partition} is not known; leave it out, or name another offset");
    }
    let current: BTreeMap<TopicPartition, Offset> =
        known.iter().filter_map(|(it, offset)| Some((it.clone(), offset.start_offset?))).collect();
    let offsets = reset::new_offsets(cluster, scenario, &partitions, &current, file).await?;
    // These name a place in the log, and ask to skip all before it, wherever the group is.
    let skips = matches!(
        scenario,
        Scenario::ToEarliest
            | Scenario::ToLatest
            | Scenario::ToDatetime(_)
            | Scenario::ByDuration(_)
    );
    // Brokers of 0.3.0 would drop the sleepers of a partition that stays where it is.
    let mut changed = offsets.clone();
    changed.retain(|partition, new| {
        let stays = |at: &ShareOffset| at.start_offset == Some(*new) && at.sleeping + at.due > 0;
        skips || !known.get(partition).is_some_and(stays)
    });
    warn_of_sleepers(changed.keys().filter_map(|it| known.get(it)), args.execute);
    if args.execute {
        let altered = cluster.reset_share_offsets(&group, &changed, skips).await;
        let altered =
            altered.with_context(|| format!("cannot reset the offsets of group '{group}'"));
        for (partition, outcome) in altered? {
            outcome.with_context(|| format!("cannot reset {partition}; others may be reset"))?;
        }
    }
    let plan = csv::Plan::from([(group, offsets)]);
    let text = if args.export { csv::write(&plan, true) + "\n" } else { reset::table(&plan) };
    output::data_stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// The start offsets have passed the records that left the window, so a reset may skip them without moving ahead.
fn warn_of_sleepers<'a>(reset: impl Iterator<Item = &'a ShareOffset>, executes: bool) {
    let count: i64 = reset.map(|it| it.sleeping + it.due).sum();
    if count > 0 {
        eprintln!(
            "WARN the reset {} the records that are delayed or wait for their key: {count}. Those before the \
             new offsets are never delivered; 'ottla share-groups --describe --delayed' shows the delayed ones",
            if executes { "drops" } else { "would drop" }
        );
    }
}

/// Fails if the group has members. One that does not exist has none.
async fn offsets_of_idle_group(cluster: &Cluster, group: &str) -> anyhow::Result<ShareOffsets> {
    match cluster.describe_share_groups(&[group.to_owned()]).await?.remove(group) {
        Some(Ok(described)) if !described.members.is_empty() => {
            bail!("Share group '{group}' is not empty.")
        }
        Some(Err(failure)) if failure.code() == Some(ErrorCode::GroupIdNotFound) => {
            Ok(ShareOffsets::new())
        }
        Some(Err(failure)) => Err(failure.into()),
        Some(Ok(_)) | None => Ok(cluster.share_offsets(group).await?),
    }
}

/// Makes a group forget topics, and prints the result for each.
pub(super) async fn delete_offsets(
    cluster: &Cluster,
    group: &str,
    topics: &[String],
) -> anyhow::Result<ExitCode> {
    let topics: BTreeSet<TopicName> = topics.iter().map(|name| TopicName::new(name)).collect();
    let topics: Vec<TopicName> = topics.into_iter().collect();
    let reason = |failure: &ClientFailure| match kafka_name::is_used() {
        true => kafka_name::words_of(failure),
        false => failure.to_string(),
    };
    let outcomes = match cluster.delete_share_offsets(group, &topics).await {
        Ok(outcomes) => outcomes,
        Err(failure) => {
            complain(&printable(&reason(&failure)))?;
            topics.into_iter().map(|topic| (topic, Err(failure.clone()))).collect()
        }
    };
    let mut table = Table::new(&[("TOPIC", 15), ("STATUS", 0)]);
    for (topic, outcome) in &outcomes {
        let status = match outcome {
            Ok(()) => "Successful".to_owned(),
            Err(failure) => format!("Error: {}", printable(&reason(failure))),
        };
        table.row(vec![topic.to_string(), status]);
    }
    output::stdout().write_all(table.to_string().as_bytes())?;
    Ok(exit_code(outcomes.values().all(Result::is_ok)))
}

/// Deletes share groups. The request would delete a group of any kind, so the kind is checked first.
pub(super) async fn delete(cluster: &Cluster, groups: &[String]) -> anyhow::Result<ExitCode> {
    let listed = cluster.list_share_groups().await?;
    let (mut outcomes, mut deletable) = (PerGroup::new(), Vec::new());
    for id in groups {
        let (code, message) = match listed.iter().find(|group| group.group_id == *id) {
            None => (ErrorCode::GroupIdNotFound, format!("Group '{id}' is not a share group.")),
            Some(group) if group.state != "Empty" => {
                (ErrorCode::NonEmptyGroup, format!("Share group '{id}' is not EMPTY."))
            }
            Some(_) => {
                deletable.push(id.clone());
                continue;
            }
        };
        outcomes.insert(id.clone(), Err(ClientFailure::Refused { code, message: Some(message) }));
    }
    outcomes.extend(cluster.delete_groups(&deletable).await?);
    print_deleted(&outcomes, "share")
}
