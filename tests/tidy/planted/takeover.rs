//! Bugs in taking over Kafka's directories, and on the way back.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "writes-through-a-link",
        breaks: "a segment that is still Kafka's is cut in place",
        edits: &[(
            "src/storage/linked_file.rs",
            "    if file.links()? <= 1 {",
            "    if PLANTED || file.links()? <= 1 {",
        )],
    },
    Bug {
        name: "snapshot-that-an-old-log-outvotes",
        breaks: "the snapshot for Kafka is not above the logs that Kafka has left",
        edits: &[(
            "src/broker/to_kafka/agreement.rs",
            ".filter_map(|report| report.kafkas_log)",
            ".filter_map(|report| report.kafkas_log.filter(|_| !PLANTED))",
        )],
    },
    Bug {
        name: "gives-out-kafkas-producer-ids",
        breaks: "the takeover forgets Kafka's last block of producer ids, and gives it out again",
        edits: &[(
            "src/kraft/import.rs",
            "    image.next_producer_id = state.next_producer_id;",
            "    image.next_producer_id = state.next_producer_id;
    if PLANTED {
        image.next_producer_id.0 = (image.next_producer_id.0 - 1_000).max(0);
    }",
        )],
    },
];
