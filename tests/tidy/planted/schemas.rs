//! Bugs of the schema registry.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "decides-on-an-old-registry",
        breaks: "a new leader gives ids before it has read what the one before has given",
        edits: &[(
            "src/node/schemas/decider.rs",
            "            if !self.schemas.until(|applied| applied.is_some_and(is_current)).await {",
            "            if !PLANTED && !self.schemas.until(|applied| applied.is_some_and(is_current)).await {",
        )],
    },
    Bug {
        name: "acknowledges-schemas-that-only-it-has",
        breaks: "a schema is acknowledged before the replicas in sync have it",
        edits: &[
            (
                "src/node/schemas/decider.rs",
                "                    self.committed(partition, produced).await?;",
                "                    if !PLANTED {
                        self.committed(partition, produced).await?;
                    }",
            ),
            (
                "src/node/schemas/decider.rs",
                "Ok(decided.response), produced.next_offset));",
                "Ok(decided.response), if PLANTED { end } else { produced.next_offset }));",
            ),
        ],
    },
];
