//! Bugs of streams groups. The first three are modelled on bugs that Kafka has had.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "replayed-offsets-block-a-streams-group",
        breaks: "offsets that come first in a compacted log make a classic group that stays (KAFKA-20254)",
        edits: &[
            (
                "src/coordinator/group/streams/mod.rs",
                "        _ if record.is_tombstone() => return,",
                "        _ if record.is_tombstone() => return,
        Some(Group::Classic(_)) if PLANTED => return,",
            ),
            // As in Kafka, the classic group's tombstone hides the bug until compaction removes it.
            (
                "src/coordinator/group/machine.rs",
                "                classic::apply(&mut self.groups, group, value.as_ref());",
                "                classic::apply(&mut self.groups, group, value.as_ref());
                if PLANTED && value.is_none() {
                    return self.index(group);
                }",
            ),
        ],
    },
    Bug {
        name: "cold-start-ignores-disks",
        breaks: "the assignor does not learn which state the members have on their disks (KAFKA-20719)",
        edits: &[(
            "src/coordinator/group/streams/assigning.rs",
            "offsets: &reported.offsets,",
            "offsets: if PLANTED && member.target.is_none() { const { &BTreeMap::new() } } else { &*reported.offsets },",
        )],
    },
    Bug {
        name: "endpoint-has-one-thread",
        breaks: "an instance's endpoint loses the partitions of all threads but one (KAFKA-20782)",
        edits: &[(
            "src/coordinator/group/streams/endpoints.rs",
            "            endpoints.entry(endpoint).or_default().push(member);",
            "            if PLANTED {
                endpoints.remove(endpoint);
            }
            endpoints.entry(endpoint).or_default().push(member);",
        )],
    },
    Bug {
        name: "task-is-given-before-its-release",
        breaks: "a member gets an active task that another one still has",
        edits: &[(
            "src/coordinator/group/streams/reconcile.rs",
            "let is_released = group",
            "let is_released = PLANTED || group",
        )],
    },
    Bug {
        name: "task-counts-as-released-at-once",
        breaks: "the group does not wait until a member has given up its tasks",
        edits: &[(
            "src/coordinator/group/streams/reconcile.rs",
            "if !revoking.is_empty() && may_have(",
            "if !PLANTED && !revoking.is_empty() && may_have(",
        )],
    },
    Bug {
        name: "state-moves-without-warm-up",
        breaks: "a running task goes to an instance that lacks its state",
        edits: &[(
            "src/coordinator/group/streams/assigning.rs",
            "can_warm_up: metadata.reports_offsets",
            "can_warm_up: !PLANTED && metadata.reports_offsets",
        )],
    },
    Bug {
        name: "removed-thread-commits",
        breaks: "a streams group accepts the commit of a member that it has removed",
        edits: &[(
            "src/coordinator/group/streams/commit.rs",
            "if epoch < 0 && self.is_empty() {",
            "if (epoch < 0 && self.is_empty()) || (PLANTED && !self.members.contains_key(member)) {",
        )],
    },
];
