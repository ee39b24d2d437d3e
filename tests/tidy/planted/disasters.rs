//! Bugs in a restore, and in a reversal.

use super::Bug;

pub const RESTORE_BUGS: &[Bug] = &[Bug {
    name: "restore-is-finished-before-the-offsets",
    breaks: "rule restore: one that is interrupted and run again leaves groups without their offsets",
    edits: &[(
        "src/tiering/restore/steps.rs",
        "        self.create(&others).await?;",
        "        self.create(&others).await?;
        if PLANTED {
            self.submit(Command::Restore(RestoreStep::Reach(RestorePhase::Finished))).await?;
        }",
    )],
}];

pub const REVERSAL_BUGS: &[Bug] = &[
    Bug {
        name: "reversal-drops-a-commit",
        breaks: "rule reversal: records that were committed as their topic became read-only are saved as uncommitted",
        edits: &[(
            "src/replication/partition/transactions.rs",
            "            if !(end.marker.committed && ",
            "            if PLANTED || !(end.marker.committed && ",
        )],
    },
    Bug {
        name: "reverses-the-new-primary",
        breaks: "rule reversal: a command that is repeated after the failback truncates the primary",
        edits: &[(
            "src/mirror/driver/reversal.rs",
            "(had_last_turn || ends_later)",
            "((had_last_turn && !PLANTED) || ends_later)",
        )],
    },
];
