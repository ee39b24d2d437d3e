//! The tables of `--describe`, as Kafka's tool prints them.

use crate::consumer_groups::describe::or_missing;
use crate::table::table;
use ottla_client::groups::offsets::Committed;
use ottla_client::streams::group::{StreamsGroupDescription, TaskRoles};
use ottla_types::text::printable;
use ottla_types::{LeaderEpoch, Offset, TopicPartition};

/// How far a group has come in a partition.
#[derive(Debug)]
pub(super) struct Progress {
    pub partition: TopicPartition,
    pub committed: Option<Committed>,
    /// The first offset of the log; none without a leader, like the next.
    pub start: Option<Offset>,
    pub end: Option<Offset>,
}

pub(super) fn offsets(group: &str, partitions: &[Progress], is_verbose: bool) -> String {
    let columns = [
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("CURRENT-OFFSET", 15),
        ("LEADER-EPOCH", 15),
        ("LOG-END-OFFSET", 15),
        ("OFFSET-LAG", if is_verbose { 15 } else { 0 }),
    ];
    let rows = partitions.iter().map(|Progress { partition, committed, start, end }| {
        let offset = committed.map(|it| it.offset);
        [
            group.to_owned(),
            partition.topic.to_string(),
            partition.partition.to_string(),
            or_missing(offset),
            or_missing(committed.map(|it| it.leader_epoch).filter(|it| *it != LeaderEpoch::NONE)),
            or_missing(*end),
            or_missing(end.zip(offset.or(*start)).map(|(end, from)| end.since(from))),
        ]
    });
    let details = ["CURRENT-OFFSET", "LEADER-EPOCH", "LOG-END-OFFSET"];
    without_empty_line(&table(columns, rows, if is_verbose { &[] } else { &details }))
}

pub(super) fn members(group: &StreamsGroupDescription, is_verbose: bool) -> String {
    if group.members.is_empty() {
        return String::new();
    }
    let columns = [
        ("GROUP", 15),
        ("TARGET-ASSIGNMENT-EPOCH", 25),
        ("TOPOLOGY-EPOCH", 14),
        ("MEMBER", 15),
        ("MEMBER-PROTOCOL", 15),
        ("MEMBER-EPOCH", 15),
        ("PROCESS", 15),
        ("CLIENT-ID", 15),
        ("ASSIGNMENTS", 0),
    ];
    let rows = group.members.iter().map(|member| {
        let target = if is_verbose { tasks(&member.target, "TARGET-") } else { String::new() };
        [
            group.group_id.clone(),
            group.assignment_epoch.to_string(),
            group.topology.epoch.to_string(),
            member.member_id.clone(),
            if member.is_classic { "classic" } else { "streams" }.to_owned(),
            member.epoch.to_string(),
            member.process_id.clone(),
            member.client_id.clone(),
            tasks(&member.assigned, "") + &target,
        ]
    });
    let details = ["TARGET-ASSIGNMENT-EPOCH", "TOPOLOGY-EPOCH", "MEMBER-PROTOCOL", "MEMBER-EPOCH"];
    without_empty_line(&table(columns, rows, if is_verbose { &[] } else { &details }))
}

/// `ACTIVE: 0:[0,1]; 1:[2]; STANDBY: 1:[0]; `
fn tasks(roles: &TaskRoles, prefix: &str) -> String {
    let mut text = String::new();
    let all = [("ACTIVE", &roles.active), ("STANDBY", &roles.standby), ("WARMUP", &roles.warmup)];
    for (role, tasks) in all.into_iter().filter(|(_, tasks)| !tasks.is_empty()) {
        text += &format!("{prefix}{role}: ");
        for some in tasks.chunk_by(|one, next| one.subtopology == next.subtopology) {
            let partitions: Vec<String> = some.iter().map(|it| it.partition.to_string()).collect();
            let subtopology = some.first().map_or("", |it| &it.subtopology);
            text += &format!("{}:[{}]; ", printable(subtopology), partitions.join(","));
        }
    }
    text
}

pub(super) fn state(group: &StreamsGroupDescription, is_verbose: bool) -> String {
    let columns = [
        ("GROUP", 15),
        ("COORDINATOR (ID)", 25),
        ("ASSIGNOR", 15),
        ("STATE", 25),
        ("GROUP-EPOCH", 15),
        ("TARGET-ASSIGNMENT-EPOCH", 25),
        ("#MEMBERS", 0),
    ];
    let row = [
        group.group_id.clone(),
        format!("{} ({})", group.coordinator.address, group.coordinator.node),
        group.assignor.clone(),
        group.state.clone(),
        group.group_epoch.to_string(),
        group.assignment_epoch.to_string(),
        group.members.len().to_string(),
    ];
    let details = ["GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH"];
    without_empty_line(&table(columns, [row], if is_verbose { &[] } else { &details }))
}

/// Unlike Kafka's other tools, this one begins with the heading.
fn without_empty_line(table: &str) -> String {
    table.trim_start().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::streams::group::Task;

    #[test]
    fn lag_counts_from_the_start_of_the_log_until_something_is_committed() {
        let at = |index, committed: Option<i64>, end: Option<i64>| Progress {
            partition: TopicPartition::new("words", index),
            committed: committed
                .map(|it| Committed { offset: Offset(it), leader_epoch: LeaderEpoch(2) }),
            start: Some(Offset(3)),
            end: end.map(Offset),
        };
        let all = [at(0, Some(8), Some(10)), at(1, None, Some(10)), at(2, Some(8), None)];
        assert_eq!(
            offsets("g", &all, false),
            "GROUP           TOPIC           PARTITION  OFFSET-LAG\n\
             g               words           0          2\n\
             g               words           1          7\n\
             g               words           2          -\n"
        );
        let verbose =
            "0          8               2               10              2              \n";
        assert!(offsets("g", &all, true).contains(verbose));
    }

    #[test]
    fn tasks_are_listed_by_role_and_subtopology() {
        let task = |id: &str, partition| Task { subtopology: id.to_owned(), partition };
        let roles = TaskRoles {
            active: vec![task("0", 0), task("0", 1), task("1", 2)],
            standby: Vec::new(),
            warmup: vec![task("a\nb", 0)],
        };
        assert_eq!(tasks(&roles, ""), "ACTIVE: 0:[0,1]; 1:[2]; WARMUP: a\u{fffd}b:[0]; ");
    }
}
