//! `--reset-offsets`: sets new offsets for groups without members.
//!
//! - [`flags`]: those that name a scenario; [`scenario`]: the new offset of one partition
//! - [`scope`]: the partitions that `--topic` selects
//! - [`time`]: dates and durations
//! - [`csv`]: the file of `--export` and `--from-file`

pub(crate) mod csv;
pub(crate) mod flags;
pub(crate) mod scenario;
pub(crate) mod scope;
pub(super) mod time;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::process::ExitCode;

use anyhow::{Context, anyhow, bail};

use crate::consumer_groups::args::ConsumerGroupsArgs;
use crate::output;
use crate::table::Table;
use csv::Plan;
use ottla_client::groups::describe::GroupDescription;
use ottla_client::groups::offsets::{Committed, Offsets};
use ottla_client::log_offsets::LogPoint;
use ottla_client::{ClientFailure, Cluster};
use ottla_types::text::printable;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicPartition};
use scenario::{Known, Scenario, new_offset};

/// Kafka's warning if neither `--execute` nor `--dry-run` is given.
const NO_ACTION: &str = "WARN: No action will be performed as the --execute option is missing. \
     In version 5.0, this command will require either --dry-run or --execute to be specified. You \
     should add the --dry-run option explicitly if you are scripting this command and want to keep \
     the current default behavior without prompting.";

/// Shows the groups' new offsets, and commits them with `--execute`.
pub(super) async fn run(
    cluster: &Cluster,
    args: &ConsumerGroupsArgs,
    scenario: &Scenario,
) -> anyhow::Result<ExitCode> {
    if !args.dry_run && !args.execute {
        eprintln!("{NO_ACTION}");
    }
    let groups = super::groups_to_change(cluster, args).await?;
    let file = read_file(scenario, &groups)?;
    let mut plan = Plan::new();
    let mut is_refused = false;
    for (group, described) in cluster.describe_groups(&groups).await? {
        let refusal = match (check_inactive(&group, described), scenario) {
            (Ok(()), Scenario::FromFile(_)) if !file.contains_key(&group) => {
                Err(format!("No reset plan for group {group} found."))
            }
            (outcome, _) => outcome,
        };
        let offsets = match refusal {
            Ok(()) => plan_group(cluster, args, scenario, &group, file.get(&group)).await?,
            Err(refusal) => {
                super::complain(&refusal)?;
                is_refused = true;
                BTreeMap::new()
            }
        };
        if args.execute {
            commit(cluster, &group, &offsets).await?;
        }
        plan.insert(group, offsets);
    }
    let text = if args.export { csv::write(&plan, groups.len() == 1) } else { table(&plan) };
    output::data_stdout().write_all(text.as_bytes())?;
    Ok(super::exit_code(!is_refused))
}

/// Reads the plan from the file, if the scenario names one.
pub(crate) fn read_file(scenario: &Scenario, groups: &[String]) -> anyhow::Result<Plan> {
    let Scenario::FromFile(path) = scenario else { return Ok(Plan::new()) };
    let text = ottla_storage::read_text(path)
        .with_context(|| format!("Unable to read file {}", path.display()))?;
    let only = match groups {
        [only] => Some(only.as_str()),
        _ => None,
    };
    let plan = csv::read(&text, only).map_err(|why| anyhow!("{}, {why}", path.display()))?;
    for group in plan.keys().filter(|group| !groups.contains(group)) {
        eprintln!("WARN {} names group '{group}', which is not reset", path.display());
    }
    Ok(plan)
}

/// Fails if a group has members. A group that does not exist has none.
fn check_inactive(
    group: &str,
    described: Result<GroupDescription, ClientFailure>,
) -> Result<(), String> {
    match described {
        Ok(described) => check_state(group, &described.state),
        Err(failure) if failure.code() == Some(ErrorCode::GroupIdNotFound) => Ok(()),
        Err(failure) => Err(format!("cannot describe group '{group}': {failure}")),
    }
}

/// Fails unless the state is one without members.
pub(crate) fn check_state(group: &str, state: &str) -> Result<(), String> {
    match state {
        "Empty" | "Dead" => Ok(()),
        _ => Err(format!(
            "Assignments can only be reset if the group '{}' is inactive, but the current \
             state is {state}.",
            printable(group)
        )),
    }
}

/// A group's committed offsets. One that does not exist has none.
pub(crate) async fn current_offsets(
    cluster: &Cluster,
    group: &str,
) -> Result<BTreeMap<TopicPartition, Offset>, ClientFailure> {
    let committed = match cluster.committed_offsets(group).await {
        Err(failure) if failure.code() == Some(ErrorCode::GroupIdNotFound) => Offsets::new(),
        outcome => outcome?,
    };
    Ok(committed.into_iter().map(|(partition, it)| (partition, it.offset)).collect())
}

async fn plan_group(
    cluster: &Cluster,
    args: &ConsumerGroupsArgs,
    scenario: &Scenario,
    group: &str,
    file: Option<&BTreeMap<TopicPartition, Offset>>,
) -> anyhow::Result<BTreeMap<TopicPartition, Offset>> {
    let current = current_offsets(cluster, group).await?;
    let partitions = match file {
        Some(file) => file.keys().cloned().collect(),
        None if args.all_topics => current.keys().cloned().collect(),
        None => scope::partitions(cluster, &args.topic).await?,
    };
    new_offsets(cluster, scenario, &partitions, &current, file).await
}

/// Returns the new offsets of `partitions`, for a group that is at `current`.
pub(crate) async fn new_offsets(
    cluster: &Cluster,
    scenario: &Scenario,
    partitions: &BTreeSet<TopicPartition>,
    current: &BTreeMap<TopicPartition, Offset>,
    file: Option<&BTreeMap<TopicPartition, Offset>>,
) -> anyhow::Result<BTreeMap<TopicPartition, Offset>> {
    check_partitions(cluster, partitions).await?;
    let known = observe(cluster, scenario, partitions).await?;
    let mut offsets = BTreeMap::new();
    for (partition, mut known) in known {
        known.committed = current.get(&partition).copied();
        known.planned = file.and_then(|file| file.get(&partition).copied());
        let reset = new_offset(scenario, &partition, known).map_err(anyhow::Error::msg)?;
        if let Some(warning) = reset.warning {
            eprintln!("WARN {warning}");
        }
        offsets.insert(partition, reset.offset);
    }
    Ok(offsets)
}

async fn check_partitions(
    cluster: &Cluster,
    partitions: &BTreeSet<TopicPartition>,
) -> anyhow::Result<()> {
    let topics: BTreeSet<_> = partitions.iter().map(|one| one.topic.clone()).collect();
    let topics: Vec<_> = topics.into_iter().collect();
    let metadata = cluster.refresh(Some(&topics), false).await?;
    let mut missing = Vec::new();
    let mut leaderless = Vec::new();
    for one in partitions {
        let topic = metadata.topics.get(&one.topic).filter(|topic| topic.error.is_none());
        match topic.and_then(|topic| topic.partitions.get(&one.partition)) {
            None => missing.push(one.to_string()),
            Some(known) if known.leader.is_none() => leaderless.push(one.to_string()),
            Some(_) => {}
        }
    }
    if !missing.is_empty() {
        let message = Some(format!("The partitions \"{}\" do not exist", missing.join(",")));
        return Err(
            ClientFailure::Refused { code: ErrorCode::UnknownTopicOrPartition, message }.into()
        );
    }
    if !leaderless.is_empty() {
        bail!("The partitions \"{}\" have no leader", leaderless.join(","));
    }
    Ok(())
}

/// Looks up the log offsets that the scenario needs.
async fn observe(
    cluster: &Cluster,
    scenario: &Scenario,
    partitions: &BTreeSet<TopicPartition>,
) -> anyhow::Result<BTreeMap<TopicPartition, Known>> {
    let starts = cluster.log_offsets(partitions, LogPoint::Start, false).await?;
    let ends = cluster.log_offsets(partitions, LogPoint::End, false).await?;
    let at_time = match time_of(scenario, cluster.clock().wall()) {
        Some(time) => cluster.log_offsets_of_all(partitions, LogPoint::At(time)).await?,
        None => BTreeMap::new(),
    };
    let known = |partition: &TopicPartition| Known {
        start: starts.get(partition).copied(),
        end: ends.get(partition).copied(),
        at_time: at_time.get(partition).copied(),
        ..Known::default()
    };
    Ok(partitions.iter().map(|partition| (partition.clone(), known(partition))).collect())
}

/// The time that a scenario refers to, if any.
fn time_of(scenario: &Scenario, now: TimestampMs) -> Option<TimestampMs> {
    match scenario {
        Scenario::ToDatetime(time) => Some(*time),
        Scenario::ByDuration(duration) => Some(duration.before(now)),
        Scenario::ToEarliest
        | Scenario::ToLatest
        | Scenario::ToCurrent
        | Scenario::ToOffset(_)
        | Scenario::ShiftBy(_)
        | Scenario::FromFile(_) => None,
    }
}

/// Commits a group's new offsets, if there are any.
pub(crate) async fn commit(
    cluster: &Cluster,
    group: &str,
    offsets: &BTreeMap<TopicPartition, Offset>,
) -> anyhow::Result<()> {
    if offsets.is_empty() {
        return Ok(());
    }
    let commit = |&offset| Committed { offset, leader_epoch: LeaderEpoch::NONE };
    let commits = offsets.iter().map(|(partition, offset)| (partition.clone(), commit(offset)));
    let committed = cluster.commit_offsets(group, &commits.collect()).await;
    committed.with_context(|| format!("cannot reset the offsets of group '{group}'"))
}

pub(crate) fn table(plan: &Plan) -> String {
    table_with_widths(plan, 15, 0)
}

/// The same with the least widths of the names and of the offset.
pub(crate) fn table_with_widths(plan: &Plan, names: usize, offset: usize) -> String {
    let mut table = Table::new(&[
        ("GROUP", names),
        ("TOPIC", names),
        ("PARTITION", 10),
        ("NEW-OFFSET", offset),
    ]);
    for (group, offsets) in plan {
        for (TopicPartition { topic, partition }, offset) in offsets {
            table.row(vec![
                group.clone(),
                topic.as_str().to_owned(),
                partition.to_string(),
                offset.to_string(),
            ]);
        }
    }
    table.to_string()
}
