//! Bugs of share groups. Some are modelled on bugs that others have had.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "share-partition-and-fetch-deadlock",
        breaks: "a write and a fetch take two locks in opposite orders (KAFKA-20505)",
        edits: &[
            (
                "src/shares/partition.rs",
                "    pub(super) wake_expiry: Notify,",
                "    pub(super) wake_expiry: Notify,
    pub(super) writing: tokio::sync::Mutex<()>,
    pub(super) fetching: tokio::sync::Mutex<()>,",
            ),
            (
                "src/shares/partition.rs",
                "            wake_expiry: Notify::new(),",
                "            wake_expiry: Notify::new(),
            writing: Default::default(),
            fetching: Default::default(),",
            ),
            (
                "src/shares/task.rs",
                "            if let Some(write) = write {",
                "            let _writing = if PLANTED { Some(partition.writing.lock().await) } else { None };
            if let Some(write) = write {",
            ),
            (
                "src/shares/task.rs",
                "            if let Some(read) = read {",
                "            if PLANTED {
                drop(partition.fetching.lock().await);
            }
            drop(_writing);
            if let Some(read) = read {",
            ),
            (
                "src/shares/acquire.rs",
                "        let max_records = limits.max_records.min(rules.max_record_locks);",
                "        let _fetching = if PLANTED { Some(partition.fetching.lock().await) } else { None };
        if PLANTED {
            drop(partition.writing.lock().await);
        }
        let max_records = limits.max_records.min(rules.max_record_locks);",
            ),
        ],
    },
    Bug {
        name: "session-misses-a-change-of-leader",
        breaks: "a session keeps the share partition of a leader epoch that is over (KAFKA-20736)",
        edits: &[(
            "src/shares/fetch.rs",
            "                Some(None) => continue,",
            "                Some(None) => continue,
                Some(Some(Closed::Outdated)) if PLANTED => {
                    partition.delivery = Some(Ok(Default::default()));
                    continue;
                }",
        )],
    },
    Bug {
        name: "colon-in-the-group-id",
        breaks: "the key of a share partition is split at every colon (KAFKA-20183)",
        edits: &[(
            "src/types/share.rs",
            "        let mut parts = text.rsplitn(3, ':');",
            "        if PLANTED && text.split(':').count() != 3 {
            return None;
        }
        let mut parts = text.rsplitn(3, ':');",
        )],
    },
    Bug {
        name: "added-partition-begins-at-its-end",
        breaks: "a group misses the first records of a partition that was added (KAFKA-20742)",
        edits: &[(
            "src/coordinator/group/share/jobs.rs",
            "is_added(&one).then_some(Offset::ZERO)",
            "(!PLANTED && is_added(&one)).then_some(Offset::ZERO)",
        )],
    },
    Bug {
        name: "window-outlives-a-reset",
        breaks: "after a reset a leader goes on from the start offset that it had",
        edits: &[(
            "src/shares/task.rs",
            "                if Durable::of(&self.read().await?) != durable {",
            "                if !PLANTED && Durable::of(&self.read().await?) != durable {",
        )],
    },
    Bug {
        name: "acknowledgement-waits-behind-a-fetch",
        breaks: "a waiting fetch is not answered when its session's next request comes (franz-go 922)",
        edits: &[(
            "src/shares/fetch.rs",
            "self.session.state.lock().requests != self.request;",
            "(!PLANTED && self.session.state.lock().requests != self.request);",
        )],
    },
    Bug {
        name: "reset-cannot-go-back",
        breaks: "the share coordinator never lowers a start offset, not even for a reset",
        edits: &[(
            "src/coordinator/share/operations.rs",
            "        let start_offset = start_offset.filter(|it| *it >= Offset::ZERO);",
            "        let start_offset = start_offset.filter(|it| *it >= Offset::ZERO);
        let kept = self.state.and_then(|state| state.start_offset).filter(|_| PLANTED);
        let start_offset = start_offset.max(kept);",
        )],
    },
    Bug {
        name: "confirms-before-the-state-is-stored",
        breaks: "an acknowledgement is confirmed before the share coordinator has it",
        edits: &[(
            "src/shares/partition.rs",
            "        state.unconfirmed.push(confirm);",
            "        if PLANTED {
            _ = confirm.send(Ok(()));
        } else {
            state.unconfirmed.push(confirm);
        }",
        )],
    },
    Bug {
        name: "stores-for-a-deposed-leader",
        breaks: "the share coordinator takes writes from an earlier leader epoch",
        edits: &[(
            "src/coordinator/share/operations.rs",
            "        if write.leader_epoch < state.leader_epoch {",
            "        if !PLANTED && write.leader_epoch < state.leader_epoch {",
        )],
    },
    Bug {
        name: "hands-out-a-held-record",
        breaks: "the end of one session frees the records of all members, so others get them too",
        edits: &[(
            "src/shares/in_flight/acknowledge.rs",
            "|holder, _| holder == member",
            "|holder, _| PLANTED || holder == member",
        )],
    },
    Bug {
        name: "renewal-renews-nothing",
        breaks: "a lock that was renewed expires at its first time",
        edits: &[(
            "src/shares/in_flight/acknowledge.rs",
            "                *expires_at = until;",
            "                *expires_at = if PLANTED { *expires_at } else { until };",
        )],
    },
    Bug {
        name: "skips-a-dead-letter",
        breaks: "a record is archived although its dead letter could not be written",
        edits: &[(
            "src/shares/dead_letters.rs",
            "                _ if code.is_none() => return Ok(()),",
            "                _ if PLANTED || code.is_none() => return Ok(()),",
        )],
    },
    Bug {
        name: "delivers-aborted-records",
        breaks: "a group that reads what is committed acquires aborted records",
        edits: &[(
            "src/shares/acquire.rs",
            "!is_aborted(header)",
            "(PLANTED || !is_aborted(header))",
        )],
    },
];
