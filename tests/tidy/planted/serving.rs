//! Bugs of answers to clients: groups and topics.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "lets-zombies-commit",
        breaks: "a member that has been left behind may still commit offsets",
        edits: &[
            (
                "src/coordinator/group/classic/group.rs",
                "            self.check_member(member, instance)?;
            if generation != self.generation {
                return Err(ErrorCode::IllegalGeneration);
            }
        } else if",
                "            if PLANTED {
                return Ok(());
            }
            self.check_member(member, instance)?;
            if generation != self.generation {
                return Err(ErrorCode::IllegalGeneration);
            }
        } else if",
            ),
            (
                "src/coordinator/group/consumer/describe.rs",
                "        if epoch < 0 && self.members.is_empty() {
            return Ok(CommitCheck::All);",
                "        if PLANTED || (epoch < 0 && self.members.is_empty()) {
            return Ok(CommitCheck::All);",
            ),
        ],
    },
    Bug {
        name: "answers-before-the-group-is-committed",
        breaks: "a coordinator answers before the high watermark has passed what the answer is based on",
        edits: &[(
            "src/coordinator/shard/active.rs",
            "self.held.pop_front_if(|held| held.end <= committed) {",
            "self.held.pop_front_if(|held| PLANTED || held.end <= committed) {",
        )],
    },
    Bug {
        name: "begins-with-an-empty-coordinator",
        breaks: "a new coordinator does not read the log of its partition",
        edits: &[(
            "src/coordinator/shard/replay.rs",
            "        let (next, end) = (log.log_start_offset(), log.log_end_offset());",
            "        let (next, end) = (log.log_start_offset(), log.log_end_offset());
        let next = if PLANTED { end } else { next };",
        )],
    },
    Bug {
        name: "coordinates-before-its-log-is-committed",
        breaks: "a new coordinator answers from records that may not be committed",
        edits: &[
            (
                "src/coordinator/shard/run.rs",
                "        if movements.until_committed(self.leader_epoch, replay.end).await.is_err() {",
                "        if !PLANTED && movements.until_committed(self.leader_epoch, replay.end).await.is_err() {",
            ),
            // Otherwise the answers would wait for the same offset.
            (
                "src/coordinator/shard/run.rs",
                "            replay.end,
            Arc::clone(&self.partition),",
                "            if PLANTED { ottla_types::Offset::ZERO } else { replay.end },
            Arc::clone(&self.partition),",
            ),
        ],
    },
    Bug {
        name: "writes-in-another-reign",
        breaks: "a coordinator writes in a reign in which it has not read",
        edits: &[
            (
                "src/replication/partition/produce.rs",
                "        if required_epoch.is_some_and(|epoch| epoch != standing.leader_epoch) {",
                "        if !PLANTED && required_epoch.is_some_and(|epoch| epoch != standing.leader_epoch) {",
            ),
            (
                "src/replication/partition/leadership.rs",
                "        let state = standing.leading()?;
        if standing.leader_epoch != leader_epoch {",
                "        if PLANTED && standing.leading().is_err() {
            return Ok(Offset::ZERO);
        }
        let state = standing.leading()?;
        if !PLANTED && standing.leader_epoch != leader_epoch {",
            ),
            (
                "src/coordinator/shards.rs",
                "            let same = led.get(partition).is_some_and(",
                "            let same = PLANTED || led.get(partition).is_some_and(",
            ),
        ],
    },
    Bug {
        name: "gives-a-new-topic-an-old-log",
        breaks: "a topic that is made again finds the log of the one before under its name",
        edits: &[
            (
                "src/replication/hosting.rs",
                "            if log.topic_id() == replica.topic_id {",
                "            if PLANTED || log.topic_id() == replica.topic_id {",
            ),
            (
                "src/replication/hosting.rs",
                "is_assigned(name, log.topic_id()) || self.partition(name).is_ok()",
                "is_assigned(name, log.topic_id())
 || self.partition(name).is_ok()
 || (PLANTED && image.partition(name).is_some())",
            ),
        ],
    },
];
