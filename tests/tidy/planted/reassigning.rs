//! Bugs of reassignments, also of those that the cluster begins by itself.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "gives-up-replicas-early",
        breaks: "a reassignment ends before the new replicas are in sync",
        edits: &[(
            "src/controller/machine/reassign.rs",
            "    may_go_on.then(||",
            "    (may_go_on || PLANTED).then(||",
        )],
    },
    Bug {
        name: "counts-copies-before-they-are-made",
        breaks: "healing gives up replicas with all records for others that have none yet",
        edits: &[(
            "src/controller/machine/reassign.rs",
            "    if has_changed {\n",
            "    if has_changed {\n        let mut next = next;\n        \
             if PLANTED && matches!(cause, Cause::Balanced | Cause::Healed(_)) {\n            \
             next.isr.extend_from_slice(&next.adding);\n        }\n",
        )],
    },
];
