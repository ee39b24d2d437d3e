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
