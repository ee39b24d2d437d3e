//! Bugs in tiered storage.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "uploads-above-the-stable-offset",
        breaks: "rule tiering: an object has records of a transaction that is still open",
        edits: &[(
            "src/tiering/copy.rs",
            "    let limit = log.last_stable_offset();",
            "    let limit = if PLANTED { log.high_watermark() } else { log.last_stable_offset() };",
        )],
    },
    Bug {
        name: "deletes-an-object-before-the-commit",
        breaks: "rule tiering: an object is deleted while the cluster still counts on it",
        edits: &[(
            "src/tiering/expiry.rs",
            "        claim.commit(&starts).await?;",
            "        for segment in doomed.iter().filter(|_| PLANTED) {
            let key = segment.key(claim.view.partition());
            let _ = claim.context.parts.bucket.remove(&key, None).await;
        }
        claim.commit(&starts).await?;",
        )],
    },
    Bug {
        name: "takes-a-stale-leaders-object",
        breaks: "rule tiering: a leader counts on objects with records that an unclean election has dropped",
        edits: &[(
            "src/tiering/inventory.rs",
            "                    finished.push(Readable {",
            "                    let until = if PLANTED { segment.next_offset } else { until };
                    finished.push(Readable {",
        )],
    },
    Bug {
        name: "ignores-the-epochs-of-objects",
        breaks: "rule tiering: a later leader, whose log has grown past such objects, reads them",
        edits: &[(
            "src/tiering/inventory.rs",
            "        for segment in log.segments {",
            "        let epochs = if PLANTED { &[] } else { epochs };
        for segment in log.segments {",
        )],
    },
    Bug {
        name: "deletes-local-records-before-the-upload",
        breaks: "rule tiering: local retention does not wait for the object",
        edits: &[(
            "src/log/trim/retention.rs",
            "remote_end.unwrap_or(local)",
            "remote_end.map_or(local, |end| if PLANTED { self.high_watermark() } else { end })",
        )],
    },
    Bug {
        name: "restores-a-follower-without-producers",
        breaks: "rule tiering: a follower that begins behind an object knows no earlier producer",
        edits: &[(
            "src/tiering/follower/restore.rs",
            "end, Some(producers))",
            "end, Some(producers).filter(|_| !PLANTED))",
        )],
    },
    Bug {
        name: "restores-a-follower-without-epochs",
        breaks: "rule tiering: such a follower takes all earlier records for those of the first leader",
        edits: &[(
            "src/tiering/follower/restore.rs",
            "    epochs.retain(|(_, start)| *start < next_offset);",
            "    epochs.retain(|(_, start)| *start < next_offset);
    if PLANTED {
        epochs.truncate(1);
    }",
        )],
    },
    Bug {
        name: "restores-a-follower-without-the-log-start",
        breaks: "rule tiering: such a follower's log starts where its files do, and it empties the bucket when it leads",
        edits: &[(
            "src/tiering/follower/restore.rs",
            "log_start: Offset(described.log_start_offset),",
            "log_start: if PLANTED { next_offset } else { Offset(described.log_start_offset) },",
        )],
    },
    Bug {
        name: "forgets-remote-aborted-transactions",
        breaks: "rule tiering: consumers of committed records get aborted ones from the bucket",
        edits: &[(
            "src/log/tiered/chunks.rs",
            "chunk.aborted.iter().filter(is_within)",
            "chunk.aborted.iter().filter(is_within).filter(|_| !PLANTED)",
        )],
    },
    Bug {
        name: "forgets-an-earlier-leaders-upload",
        breaks: "rule tiering: what a crash has left in the bucket stays there",
        edits: &[(
            "src/tiering/inventory.rs",
            "                // The claim has fenced whoever began the copy.",
            "                RemoteSegmentState::CopyStarted if PLANTED => {}",
        )],
    },
];
