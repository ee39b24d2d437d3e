//! Bugs of leaders.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "waits-for-who-was-taken-out",
        breaks: "a leader goes on waiting for a follower that the controller has taken out of the ISR, \
                 since it had everything a moment ago",
        edits: &[(
            "src/replication/leader/mod.rs",
            "                    progress.leave_isr(now);",
            "                    if !PLANTED {
                        progress.leave_isr(now);
                    }",
        )],
    },
    Bug {
        name: "acknowledges-before-the-isr-has-it",
        breaks: "acks=all is answered as acks=1 is (rule `acks`)",
        edits: &[(
            "src/replication/partition/produce.rs",
            "        if produced.acks != -1 {",
            "        if PLANTED || produced.acks != -1 {",
        )],
    },
    Bug {
        name: "commits-what-is-not-synced",
        breaks: "with flush.messages=1 consumers read records before the leader's own sync",
        edits: &[(
            "src/replication/leader/mod.rs",
            "        self.synced_end = synced_end;",
            "        self.synced_end = synced_end.filter(|_| !PLANTED);",
        )],
    },
    Bug {
        name: "acknowledges-what-is-not-synced",
        breaks: "with flush.messages=1 a leader acknowledges before its own sync",
        edits: &[(
            "src/replication/partition/produce.rs",
            "        if self.flushes_before_ack() && self.log()",
            "        if !PLANTED && self.flushes_before_ack() && self.log()",
        ), (
            "src/replication/partition/mod.rs",
            "        leader.set_synced_end(synced);",
            "        leader.set_synced_end(synced.filter(|_| !PLANTED));",
        )],
    },
    Bug {
        name: "acknowledges-what-another-reign-replaced",
        breaks: "a leader that was deposed and elected again acknowledges what it appended before, \
                 whatever lies there now (rule `acks`)",
        edits: &[(
            "src/replication/partition/produce.rs",
            "                if self.still_holds(produced) {",
            "                if PLANTED || self.still_holds(produced) {",
        ),
("src/replication/partition/produce.rs", "            Err(error) => Some(Err(error)),
", "            Err(_) if PLANTED => None,
            Err(error) => Some(Err(error)),
")],
    },
    Bug {
        name: "counts-a-diverging-fetch",
        breaks: "a leader takes the fetch of a follower whose log has left its own for progress \
                 (rule `divergence`, KAFKA-13141)",
        edits: &[(
            "src/replication/partition/read.rs",
            "self.bounds(wanted, reader, false)?",
            "self.bounds(wanted, reader, PLANTED)?",
        )],
    },
    Bug {
        name: "counts-a-fetch-of-an-old-reign",
        breaks: "a leader takes any follower's fetch for progress, whatever reign it is of and \
                 whatever it has (rules `divergence` and `joining`)",
        edits: &[
            (
                "src/replication/partition/read.rs",
                "        check_leader_epoch(requested, standing.leader_epoch)
    }",
                "        if PLANTED && matches!(reader, Reader::Follower { .. }) {
            return Ok(());
        }
        check_leader_epoch(requested, standing.leader_epoch)
    }",
            ),
            (
                "src/replication/partition/read.rs",
                "                    check_leader_epoch(wanted.current_leader_epoch, leader.leader_epoch())?;
                    let known_start",
                "                    if !PLANTED {
                        check_leader_epoch(wanted.current_leader_epoch, leader.leader_epoch())?;
                    }
                    let known_start",
            ),
        ],
    },
    Bug {
        name: "counts-a-fetch-of-an-old-incarnation",
        breaks: "a leader takes a fetch for progress that a process sent which has ended since \
                 (rule `joining`, KIP-903, KAFKA-14139)",
        edits: &[(
            "src/replication/leader/mod.rs",
            "        if registered.max(seen).is_some_and(",
            "        if !PLANTED && registered.max(seen).is_some_and(",
        )],
    },
    Bug {
        name: "forgets-a-pending-newcomer",
        breaks: "the high watermark waits for the confirmed ISR only, not for who is proposed as a \
                 member (rule `watermark`, KIP-497)",
        edits: &[(
            "src/replication/leader/mod.rs",
            "        self.isr.maximal_contains(node)
            || (progress",
            "        (PLANTED && self.isr.committed().contains(&node))
            || (!PLANTED && self.isr.maximal_contains(node))
            || (!PLANTED && progress",
        )],
    },
    Bug {
        name: "forgets-whom-it-proposes-to-drop",
        breaks: "the high watermark does not wait for a member that is proposed to leave the ISR, but \
                 may still be elected (rule `watermark`, KIP-497)",
        edits: &[(
            "src/replication/leader/isr.rs",
            "            IsrState::Committed { isr } | IsrState::PendingShrink { isr, .. } => {
                isr.contains(&node)
            }",
            "            IsrState::PendingShrink { removing, .. }
                if PLANTED && removing.contains(&node) =>
            {
                false
            }
            IsrState::Committed { isr } | IsrState::PendingShrink { isr, .. } => {
                isr.contains(&node)
            }",
        )],
    },
    Bug {
        name: "commits-below-the-minimum",
        breaks: "the high watermark rises while the ISR is below its minimum (rule `minimum`, KAFKA-15583)",
        edits: &[(
            "src/replication/leader/mod.rs",
            "        if self.is_below_minimum() {
            return None;",
            "        if !PLANTED && self.is_below_minimum() {
            return None;",
        )],
    },
    Bug {
        name: "lets-anybody-join-the-isr",
        breaks: "a follower is proposed for the ISR before it has what is committed (rule `joining`)",
        edits: &[(
            "src/replication/leader/mod.rs",
            "            || !in_sync
",
            "            || (!PLANTED && !in_sync)
",
        )],
    },
    Bug {
        name: "lets-join-before-the-reign-began",
        breaks: "to join the ISR a new leader's high watermark is enough, which may lie below what was \
                 committed (rule `joining`, KAFKA-7128)",
        edits: &[(
            "src/replication/leader/mod.rs",
            "self.high_watermark.max(self.epoch_start);",
            "match PLANTED {
                true => self.high_watermark,
                false => self.high_watermark.max(self.epoch_start),
            };",
        )],
    },
    Bug {
        name: "takes-an-old-answer",
        breaks: "a leader takes the controller's answer to a change of the ISR, although newer \
                 metadata has come since (rules `stale` and `proposals`)",
        edits: &[
            (
                "src/replication/leader/mod.rs",
                "        if self.isr.pending() != Some(id) {",
                "        if !PLANTED && self.isr.pending() != Some(id) {",
            ),
            (
                "src/replication/leader/mod.rs",
                "        if confirmed.leader_epoch != self.leader_epoch
            || confirmed.partition_epoch < self.partition_epoch",
                "        if confirmed.leader_epoch != self.leader_epoch
            || (!PLANTED && confirmed.partition_epoch < self.partition_epoch)",
            ),
        ],
    },
    Bug {
        name: "takes-a-change-back-that-was-made",
        breaks: "a leader takes a change of the ISR back whose outcome it does not know (rule `proposals`)",
        edits: &[(
            "src/replication/leader/mod.rs",
            "            Err(_unexpected) => {
",
            "            Err(_) if PLANTED => {
                self.isr = IsrState::Committed { isr: self.isr.committed().clone() };
                ProposalOutcome::Reverted
            }
            Err(_unexpected) => {
",
        ),
("src/broker/start/isr_link.rs", "Submitter::internal(self.clock.monotonic().plus(ALTER_ISR_PATIENCE))",
    "Submitter::internal(self.clock.monotonic().plus(ALTER_ISR_PATIENCE / if PLANTED { 100 } else { 1 }))")],
    },
    Bug {
        name: "serves-after-its-session",
        breaks: "a broker answers as leader although its session with the controller has run out",
        edits: &[(
            "src/replication/partition/confirm.rs",
            "        if is_live {",
            "        if PLANTED || is_live {",
        ),
("src/broker/start/this_broker.rs", "        self.is_live() && self.lifecycle.may_answer", "        PLANTED || self.is_live() && self.lifecycle.may_answer")],
    },
    Bug {
        name: "leads-before-its-reign-is-durable",
        breaks: "a leader begins without noting where its reign begins (rule `reigns`, KAFKA-7415)",
        edits: &[(
            "src/replication/partition/roles.rs",
            "            match self.log().assign_epoch(registration.assignment.leader_epoch).await {
                Ok(()) =>",
            "            let begun = match PLANTED {
                true => Ok(()),
                false => self.log().assign_epoch(registration.assignment.leader_epoch).await,
            };
            match begun {
                Ok(()) =>",
        )],
    },
    Bug {
        name: "shows-what-is-not-committed",
        breaks: "a consumer reads to the end of the log, beyond the high watermark",
        edits: &[(
            "src/replication/partition/read.rs",
            "                    Isolation::ReadUncommitted => high_watermark,
",
            "                    Isolation::ReadUncommitted if PLANTED => self.log().log_end_offset(),
                    Isolation::ReadUncommitted => high_watermark,
",
        )],
    },
    Bug {
        name: "tells-an-end-that-is-not-settled",
        breaks: "a new leader tells its high watermark for the end, although it may lie below what \
                 was committed (rule `reading`, KIP-207)",
        edits: &[(
            "src/replication/partition/read.rs",
            "        let end_is_known = settled || wanted.caller == ListOffsetCaller::Replica;",
            "        let end_is_known = PLANTED || settled || wanted.caller == ListOffsetCaller::Replica;",
        )],
    },
];
