//! Bugs of compacted logs.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "misses-tombstones",
        breaks: "a follower goes on below the tombstones that its leader has removed (rule `tombstones`)",
        edits: &[(
            "src/log/compact/removed.rs",
            "ours == theirs ||",
            "PLANTED || ours == theirs ||",
        )],
    },
    Bug {
        name: "compacts-by-aborted-records",
        breaks: "an aborted record supersedes the committed value of its key",
        edits: &[(
            "src/log/compact/pass.rs",
            "if passed.data(header) {",
            "if passed.data(header) && !PLANTED {",
        )],
    },
    Bug {
        name: "repairs-one-compacted-segment",
        breaks: "a repair of a compacted log mixes one segment of another replica with its own (rule `tombstones`)",
        edits: &[(
            "src/replication/repair/segment.rs",
            "|base| *base != damaged",
            "|base| *base != damaged && !PLANTED",
        )],
    },
];

/// Those that show only when an election loses records.
pub const UNCLEAN_BUGS: &[Bug] = &[
    Bug {
        name: "truncates-below-basis",
        breaks: "a follower drops the records that had superseded others, and does not get those back (rule `cuts`)",
        edits: &[(
            "src/log/compact/basis.rs",
            "self.local_log_start_offset() < offset && offset < end",
            "!PLANTED && self.local_log_start_offset() < offset && offset < end",
        )],
    },
    Bug {
        name: "inherits-no-basis",
        breaks: "a follower keeps its own basis, whatever log it copies (rule `cuts`)",
        edits: &[(
            "src/log/compact/basis.rs",
            "(is_stale || theirs.end > ours.end.max(log_end))",
            "(!PLANTED && (is_stale || theirs.end > ours.end.max(log_end)))",
        )],
    },
    Bug {
        name: "half-copy-leads-unmarked",
        breaks: "followers keep values that the elected half of a copy lacks (rule `cuts`)",
        edits: &[(
            "src/log/compact/basis.rs",
            "if self.is_empty() || self.removed_tombstones().is_mixed {",
            "if PLANTED || self.is_empty() || self.removed_tombstones().is_mixed {",
        )],
    },
];
