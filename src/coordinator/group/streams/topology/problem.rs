//! Why a group gets no tasks.

use std::collections::BTreeMap;

use ottla_protocol::messages::streams_group_heartbeat::StreamsStatus;
use ottla_types::text::first_of;

/// The most topics that Kafka names as missing.
const MISSING_NAMED: usize = 3;

/// The most topics that are listed with their counts. A string of the protocol has at most 32 KiB.
const COUNTS_NAMED: usize = 50;

/// The most topics in a sentence for people.
const SENTENCE_NAMED: usize = 10;

#[derive(Debug, Clone, PartialEq)]
pub(in crate::group::streams) struct Problem {
    pub status_code: i8,
    /// Kafka's text, for the members.
    pub detail: String,
    /// The topic and what to do about it, for people.
    pub sentence: String,
}

impl Problem {
    pub(super) fn missing_sources(names: &[&str]) -> Self {
        let listed = first_of(names, SENTENCE_NAMED);
        let sentence = match names {
            [_] => format!(
                "The source topic {listed} does not exist. Create it, or correct its name in the \
                 application."
            ),
            _ => format!(
                "The source topics {listed} do not exist. Create them, or correct their names in \
                 the application."
            ),
        };
        let detail = format!("Source topics {} are missing.", summary(names));
        Self { status_code: StreamsStatus::MISSING_SOURCE_TOPICS, detail, sentence }
    }

    pub(super) fn missing_internal(names: &[&str]) -> Self {
        let sentence = format!(
            "Internal topics do not exist yet: {}. The broker creates them while the application \
             runs, if its user may create topics.",
            first_of(names, SENTENCE_NAMED)
        );
        let detail = format!("Internal topics are missing: {}", summary(names));
        Self { status_code: StreamsStatus::MISSING_INTERNAL_TOPICS, detail, sentence }
    }

    /// Joined topics have different counts. `counts` are those that cannot be adapted.
    pub(super) fn not_copartitioned(counts: &BTreeMap<&str, i32>) -> Self {
        let pairs = counts.iter().map(|(name, count)| format!("{name}={count}"));
        let detail = format!(
            "Following topics do not have the same number of partitions: [{{{}}}]",
            first_of(pairs, COUNTS_NAMED)
        );
        let clauses = counts.iter().map(|(name, count)| format!("{name} has {count}"));
        let sentence = format!(
            "Topics that are joined need the same number of partitions, but {}. Give each {}, or \
             repartition them alike before the join.",
            first_of(clauses, SENTENCE_NAMED),
            counts.values().max().unwrap_or(&0)
        );
        Self::incorrectly_partitioned(detail, sentence)
    }

    /// The application names a count for a repartition topic that its partner in a join lacks.
    pub(super) fn fixed_wrongly(name: &str, fixed: i32, partner: &str, needed: i32) -> Self {
        let detail = format!(
            "Number of partitions [{fixed}] of repartition topic [{name}] doesn't match number of \
             partitions [{needed}] of the source topic."
        );
        let sentence = format!(
            "The repartition topic {name} is joined with {partner}, but they have {fixed} and \
             {needed} partitions. Set its number to {needed} in the application, and delete it if \
             it exists."
        );
        Self::incorrectly_partitioned(detail, sentence)
    }

    /// An internal topic exists with another count. `is_source`: it has the user's own records.
    pub(super) fn exists_wrongly(name: &str, found: i32, expected: i32, is_source: bool) -> Self {
        let detail = format!(
            "Existing topic {name} has different number of partitions: expected {expected}, found \
             {found}"
        );
        let sentence = match is_source {
            true => format!(
                "The source topic {name} is also the changelog of a store, and so needs {expected} \
                 partitions like the other inputs of its tasks, but it has {found}. Add \
                 partitions, or give the store a changelog topic of its own."
            ),
            false => format!(
                "The internal topic {name} has {found} partitions, but the topics before it call \
                 for {expected}. Stop the application and reset it, which deletes its internal \
                 topics and their state; or start it with a new application.id."
            ),
        };
        Self::incorrectly_partitioned(detail, sentence)
    }

    pub(super) fn too_many_tasks(tasks: i64, most: i64, widest_topic: &str) -> Self {
        let sentence = format!(
            "The topology has {tasks} tasks, but a group can have at most {most}. Use fewer \
             partitions, first of all for topic {widest_topic}, or split the application."
        );
        Self::incorrectly_partitioned(sentence.clone(), sentence)
    }

    /// A stored topology would not pass the checks of a new one.
    pub(super) fn invalid(detail: String) -> Self {
        let sentence = format!(
            "The stored topology is invalid. Stop all instances, and start them with a corrected \
             one. {detail}"
        );
        Self::incorrectly_partitioned(detail, sentence)
    }

    fn incorrectly_partitioned(detail: String, sentence: String) -> Self {
        Self { status_code: StreamsStatus::INCORRECTLY_PARTITIONED_TOPICS, detail, sentence }
    }
}

fn summary(names: &[&str]) -> String {
    let (named, others) = names.split_at(names.len().min(MISSING_NAMED));
    match others.len() {
        0 => named.join(", "),
        more => format!("{} and {more} additional topics", named.join(", ")),
    }
}
