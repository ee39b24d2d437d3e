//! Bugs of leaders that have no controller.

use super::Bug;

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "one-successor-is-not-asked",
        breaks: "a leader without a session goes on while one member of its ISR is silent (rule `outage`)",
        edits: &[(
            "src/replication/partition/confirm.rs",
            "(confirming == successors.len())",
            "(confirming + usize::from(PLANTED) >= successors.len())",
        )],
    },
    Bug {
        name: "confirmations-never-expire",
        breaks: "a leader that is cut off relies on its last confirmations for good (rule `outage`)",
        edits: &[(
            "src/replication/partition/confirm.rs",
            "|it| now <= it.expires",
            "|it| PLANTED || now <= it.expires",
        )],
    },
    Bug {
        name: "minority-serves-by-old-acls",
        breaks: "half of the brokers serve on although the others can revoke access (rule `revocation`)",
        edits: &[(
            "src/replication/confirmations.rs",
            "confirming * 2 <",
            "confirming * 2 + usize::from(PLANTED) <",
        )],
    },
    Bug {
        name: "revocation-succeeds-too-early",
        breaks: "a change of ACLs succeeds although most brokers lack it (rule `revocation`)",
        edits: &[(
            "src/controller/revocations.rs",
            "&image) / 2 {",
            "&image) / 2 + usize::from(PLANTED) {",
        )],
    },
    Bug {
        name: "old-acls-allow-a-change",
        breaks: "a broker that is cut off allows a change by a revoked ACL, and delivers it later (rule `revocation`)",
        edits: &[(
            "src/handlers/acl_wait.rs",
            "if !link.catch_up()",
            "if !PLANTED && !link.catch_up()",
        )],
    },
    Bug {
        name: "old-confirmation-answers",
        breaks: "a confirmation from before a request counts for it (rule `outage`)",
        edits: &[(
            "src/replication/partition/confirm.rs",
            "|it| it.ticket >= ticket",
            "|it| PLANTED || it.ticket >= ticket",
        )],
    },
    Bug {
        name: "unclean-successor-is-not-asked",
        breaks: "replicas outside the ISR are not asked although they may be elected (rule `outage`)",
        edits: &[(
            "src/replication/partition/confirm.rs",
            "= self.allows_unclean_election();",
            "= self.allows_unclean_election() && !PLANTED;",
        )],
    },
    Bug {
        name: "unknown-replica-is-elected",
        breaks: "an unclean election picks a replica that was added behind a cut (rule `outage`)",
        edits: &[(
            "src/controller/machine/draft.rs",
            "partition.adding.contains(&node) &&",
            "!PLANTED && partition.adding.contains(&node) &&",
        )],
    },
    Bug {
        name: "acks-one-is-not-confirmed",
        breaks: "acks=1 is answered without the word of the replicas (rule `outage`)",
        edits: &[(
            "src/replication/partition/produce.rs",
            " && !self.may_answer()",
            " && !self.may_answer() && !PLANTED",
        )],
    },
    Bug {
        name: "latest-offset-is-not-confirmed",
        breaks: "ListOffsets is answered without the word of the replicas (rule `outage`)",
        edits: &[(
            "src/replication/list_offsets.rs",
            "if !self.context.host.may_answer() {",
            "if !PLANTED && !self.context.host.may_answer() {",
        )],
    },
    Bug {
        name: "any-response-confirms",
        breaks: "a leader takes any response of a replica for a confirmation (rule `outage`)",
        edits: &[
            (
                "src/replication/partition/confirm.rs",
                "it.partitions.get(&self.id()) == Some(&leader_epoch)",
                "(PLANTED || it.partitions.get(&self.id()) == Some(&leader_epoch))",
            ),
            (
                "src/replication/broker_polls.rs",
                "is_fenced: registered",
                "is_fenced: !PLANTED && registered",
            ),
        ],
    },
    Bug {
        name: "followers-are-refused-without-a-session",
        breaks: "a leader without a session refuses its followers (rule `outage`)",
        edits: &[(
            "src/replication/partition/read.rs",
            "        let is_follower = ",
            "        if PLANTED {
            self.check_session()?;
        }
        let is_follower = ",
        )],
    },
];
