//! `--describe`: the offsets, members, state or history of groups.
//!
//! - [`offsets`]: the table of partitions, with lag
//! - [`members`]: the table of members
//! - [`history`]: the table of rebalances
//! - [`state`]: the table of coordinators and states

pub(crate) mod history;
mod members;
mod offsets;
mod state;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::process::ExitCode;

use crate::consumer_groups::args::{ConsumerGroupsArgs, View};
use crate::group_json;
use crate::kafka_name;
use crate::output::{self, print_json};
use ottla_client::groups::describe::GroupDescription;
use ottla_client::groups::listing::AnyGroup;
use ottla_client::groups::offsets::Offsets;
use ottla_client::log_offsets::LogPoint;
use ottla_client::{ClientFailure, Cluster, waiting};
use ottla_types::clock::SystemClock;
use ottla_types::text::printable;
use ottla_types::{Clock, ErrorCode, TopicPartition};

/// Stands for a missing value.
const MISSING: &str = "-";

/// Describes each group in turn. A group that does not exist is reported as an error, and does not
/// stop the others.
pub(super) async fn run(
    cluster: &Cluster,
    args: &ConsumerGroupsArgs,
    view: View,
) -> anyhow::Result<ExitCode> {
    let groups = super::named_groups(cluster, args).await?;
    let (mut is_whole, mut values) = (true, Vec::new());
    for (group, described) in cluster.describe_groups(&groups).await? {
        let in_java = in_java(&group, &described);
        let described = match description_or_message(&group, described) {
            Ok(described) => described,
            Err(line) => {
                if kafka_name::is_used() {
                    super::complain(&format!("{} {in_java}", super::FAILED))?;
                }
                eprintln!(
                    "Error: {}{}",
                    printable(&line),
                    hint_at_tool(cluster, &group, "consumer").await
                );
                is_whole = false;
                continue;
            }
        };
        if args.json {
            let mut value = group_json::consumer_group(&described);
            if view == View::Offsets {
                value["offsets"] = group_json::offsets(cluster, &described).await?;
            }
            values.push(value);
            continue;
        }
        let text = match view {
            View::Offsets => describe_offsets(cluster, &described, args).await?,
            View::Members => members::table(&described, args.verbose),
            View::State => state::table(&described, args.verbose),
        };
        if let Some(line) = remark(&described) {
            eprintln!("\n{line}");
        }
        let mut out = output::stdout();
        out.write_all(text.as_bytes())?;
        out.flush()?;
    }
    if args.json {
        print_json(&values.into())?;
    }
    Ok(super::exit_code(is_whole))
}

/// Names the tool for a group that was not found, if a group of another kind than `sought` has its name.
pub(crate) async fn hint_at_tool(cluster: &Cluster, group: &str, sought: &str) -> String {
    let listed = cluster.list_all_groups().await.unwrap_or_default();
    let kind = listed.iter().find(|listed| listed.group_id == group).and_then(AnyGroup::kind);
    match kind.filter(|kind| *kind != sought) {
        Some(kind) => {
            format!(" A {kind} group has this name: use 'ottla {kind}-groups --describe'.")
        }
        None => String::new(),
    }
}

/// The description, or an error message.
fn description_or_message(
    group: &str,
    described: Result<GroupDescription, ClientFailure>,
) -> Result<GroupDescription, String> {
    match described {
        Ok(described) if described.is_dead() => {
            Err(format!("Consumer group '{group}' does not exist."))
        }
        Ok(described) => Ok(described),
        Err(failure) if failure.code() == Some(ErrorCode::GroupIdNotFound) => {
            Err(format!("Consumer group '{group}' does not exist."))
        }
        Err(failure) => Err(format!("cannot describe group '{group}': {failure}")),
    }
}

/// The error message in the words of Kafka's tool.
fn in_java(group: &str, described: &Result<GroupDescription, ClientFailure>) -> String {
    match described {
        Err(failure) if failure.code() != Some(ErrorCode::GroupIdNotFound) => {
            kafka_name::as_java_has_it(failure)
        }
        _ => kafka_name::as_java_has_it(&ClientFailure::Refused {
            code: ErrorCode::GroupIdNotFound,
            message: Some(format!("Group {group} not found.")),
        }),
    }
}

/// Kafka's remark, on stderr, on a group that is not stable.
fn remark(group: &GroupDescription) -> Option<String> {
    let id = printable(&group.group_id);
    match group.state.as_str() {
        "Empty" => Some(format!("Consumer group '{id}' has no active members.")),
        "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => {
            Some(format!("Warning: Consumer group '{id}' is rebalancing."))
        }
        _ => None,
    }
}

async fn describe_offsets(
    cluster: &Cluster,
    group: &GroupDescription,
    args: &ConsumerGroupsArgs,
) -> anyhow::Result<String> {
    let committed: Offsets = cluster.committed_offsets(&group.group_id).await?;
    let assigned = group.members.iter().flat_map(|member| &member.assignment);
    let partitions: BTreeSet<TopicPartition> = committed.keys().chain(assigned).cloned().collect();
    if partitions.is_empty() {
        return Ok(String::new());
    }
    let ends = cluster.log_offsets(&partitions, LogPoint::End, false).await?;
    if !kafka_name::is_used() {
        warn_of_open_transactions(cluster, &partitions).await;
    }
    let lags_ms = if args.lag_seconds { Some(cluster.time_lags(&committed).await) } else { None };
    Ok(offsets::table(group, &committed, &ends, lags_ms.as_ref(), args.verbose))
}

/// Says on stderr for which open transactions the group's members wait, if they read committed
/// records only. A broker that does not tell is no reason to describe nothing.
pub(crate) async fn warn_of_open_transactions(
    cluster: &Cluster,
    partitions: &BTreeSet<TopicPartition>,
) {
    let open = match cluster.holding_back(partitions).await {
        Ok(open) => open,
        Err(failure) if failure.code().is_some() => {
            return eprintln!("WARN open transactions are not shown: {failure}");
        }
        Err(_) => return,
    };
    let now = SystemClock::new().wall();
    for transaction in &open {
        eprintln!(
            "With isolation.level=read_committed {}",
            printable(&waiting::explain(transaction, now))
        );
    }
}

/// Lists partitions by topic: `a:0,1;b:2`.
pub(crate) fn assignment_text(partitions: &BTreeSet<TopicPartition>) -> String {
    if partitions.is_empty() {
        return MISSING.to_owned();
    }
    let mut topics: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for TopicPartition { topic, partition } in partitions {
        topics.entry(topic.as_str()).or_default().push(partition.to_string());
    }
    let topics: Vec<String> =
        topics.iter().map(|(topic, indexes)| format!("{topic}:{}", indexes.join(","))).collect();
    topics.join(";")
}

pub(crate) fn or_missing(value: Option<impl ToString>) -> String {
    value.map_or_else(|| MISSING.to_owned(), |value| value.to_string())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_client::groups::Coordinator;
    use ottla_client::groups::describe::MemberDescription;
    use ottla_net::transport::HostPort;
    use ottla_types::NodeId;

    pub(super) fn partitions(all: &[(&str, i32)]) -> BTreeSet<TopicPartition> {
        all.iter().map(|&(topic, index)| TopicPartition::new(topic, index)).collect()
    }

    pub(super) fn member(id: &str, assignment: &[(&str, i32)]) -> MemberDescription {
        MemberDescription {
            member_id: id.to_owned(),
            client_id: "client".to_owned(),
            host: "/127.0.0.1".to_owned(),
            assignment: partitions(assignment),
            ..MemberDescription::default()
        }
    }

    pub(super) fn group(state: &str, members: Vec<MemberDescription>) -> GroupDescription {
        GroupDescription {
            group_id: "readers".to_owned(),
            state: state.to_owned(),
            assignor: "range".to_owned(),
            group_epoch: None,
            assignment_epoch: None,
            members,
            coordinator: Coordinator { node: NodeId(2), address: HostPort::new("host", 9092) },
        }
    }

    #[test]
    fn missing_empty_or_rebalancing_groups_get_a_message() {
        for (state, expected) in [
            ("Stable", None),
            ("Empty", Some("Consumer group 'readers' has no active members.")),
            ("PreparingRebalance", Some("Warning: Consumer group 'readers' is rebalancing.")),
            ("Reconciling", Some("Warning: Consumer group 'readers' is rebalancing.")),
        ] {
            assert_eq!(remark(&group(state, Vec::new())).as_deref(), expected, "{state}");
        }
        let absent = "Consumer group 'readers' does not exist.";
        let refused = |code| ClientFailure::Refused { code, message: None };
        assert_eq!(
            description_or_message("readers", Ok(group("Dead", Vec::new()))).unwrap_err(),
            absent
        );
        let unknown = Err(refused(ErrorCode::GroupIdNotFound));
        assert_eq!(description_or_message("readers", unknown).unwrap_err(), absent);
        let denied =
            description_or_message("readers", Err(refused(ErrorCode::GroupAuthorizationFailed)));
        assert!(denied.unwrap_err().starts_with("cannot describe group 'readers': "));
    }

    #[test]
    fn assignment_is_printed_sorted_and_without_spaces() {
        for (all, text) in
            [(&[][..], "-"), (&[("a", 1)], "a:1"), (&[("b", 2), ("a", 10), ("a", 9)], "a:9,10;b:2")]
        {
            assert_eq!(assignment_text(&partitions(all)), text);
        }
    }
}
