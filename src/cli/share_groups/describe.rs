//! The tables of `--describe`, as Kafka's tool prints them.

use crate::consumer_groups::describe::{assignment_text, or_missing};
use crate::table::table;
use ottla_client::shares::admin::{ShareGroupDescription, ShareOffsets};
use ottla_types::text::printable;

pub(super) fn offsets(group: &str, offsets: &ShareOffsets, is_verbose: bool) -> String {
    if offsets.is_empty() {
        return format!("\nShare group '{}' has no offset information.\n", printable(group));
    }
    let columns = [
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("LEADER-EPOCH", 13),
        ("START-OFFSET", 13),
        ("LAG", 0),
    ];
    let rows = offsets.iter().map(|(partition, offset)| {
        [
            group.to_owned(),
            partition.topic.to_string(),
            partition.partition.to_string(),
            or_missing(offset.leader_epoch),
            or_missing(offset.start_offset),
            or_missing(offset.lag),
        ]
    });
    table(columns, rows, if is_verbose { &[] } else { &["LEADER-EPOCH"] })
}

pub(super) fn members(group: &ShareGroupDescription, is_verbose: bool) -> String {
    if group.members.is_empty() {
        return String::new();
    }
    let columns = [
        ("GROUP", 15),
        ("CONSUMER-ID", 15),
        ("HOST", 15),
        ("CLIENT-ID", 15),
        ("#PARTITIONS", 12),
        ("MEMBER-EPOCH", 13),
        ("ASSIGNMENT", 0),
    ];
    let rows = group.members.iter().map(|member| {
        let count = member.assignment.len();
        [
            group.group_id.clone(),
            member.member_id.clone(),
            member.host.clone(),
            member.client_id.clone(),
            count.to_string(),
            member.epoch.to_string(),
            if count == 0 { String::new() } else { assignment_text(&member.assignment) },
        ]
    });
    table(columns, rows, if is_verbose { &[] } else { &["MEMBER-EPOCH"] })
}

pub(super) fn state(group: &ShareGroupDescription, is_verbose: bool) -> String {
    let columns = [
        ("GROUP", 15),
        ("COORDINATOR (ID)", 25),
        ("STATE", 15),
        ("GROUP-EPOCH", 12),
        ("ASSIGNMENT-EPOCH", 17),
        ("#MEMBERS", 0),
    ];
    let row = [
        group.group_id.clone(),
        format!("{}  ({})", group.coordinator.address, group.coordinator.node),
        group.state.clone(),
        group.group_epoch.to_string(),
        group.assignment_epoch.to_string(),
        group.members.len().to_string(),
    ];
    table(columns, [row], if is_verbose { &[] } else { &["GROUP-EPOCH", "ASSIGNMENT-EPOCH"] })
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::shares::admin::ShareOffset;
    use ottla_types::{LeaderEpoch, Offset, TopicPartition};

    #[test]
    fn offsets_have_kafkas_columns_and_a_dash_for_what_is_not_known() {
        let known = ShareOffset {
            start_offset: Some(Offset(4)),
            leader_epoch: Some(LeaderEpoch(2)),
            lag: Some(6),
            ..ShareOffset::default()
        };
        let all = ShareOffsets::from([
            (TopicPartition::new("jobs", 0), known),
            (TopicPartition::new("jobs", 1), ShareOffset::default()),
        ]);
        assert_eq!(
            offsets("g", &all, false),
            "\nGROUP           TOPIC           PARTITION  START-OFFSET  LAG\n\
             g               jobs            0          4             6\n\
             g               jobs            1          -             -\n"
        );
        assert!(offsets("g", &all, true).contains("0          2             4             6\n"));
        assert_eq!(
            offsets("\x1b[2J", &ShareOffsets::new(), false),
            "\nShare group '\u{fffd}[2J' has no offset information.\n"
        );
    }
}
