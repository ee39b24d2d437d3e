//! The mirrors as people and scripts see them: the console, and `ottla mirror status`.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use utoipa::ToSchema;

use ottla_client::mirrors::{
    GroupState, GroupStatus, MirrorStatus, PartitionStatus, Phase, SourceStatus, TopicStatus,
};
use ottla_types::text::some_of;
use ottla_types::{PartitionId, TopicName};

/// The mirrors of this cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct MirrorsView {
    pub sources: Vec<SourceView>,
    /// The topics that are mirrored or were, by name.
    pub topics: Vec<MirroredTopicView>,
    /// What needs attention, the worst first.
    pub problems: Vec<MirrorProblem>,
}

/// A cluster from which topics are mirrored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct SourceView {
    pub cluster_id: String,
    pub bootstrap_servers: String,
    /// Patterns of topics to mirror when they appear on the source. `*` is a wildcard.
    pub topic_patterns: Vec<String>,
    pub excluded_topics: Vec<String>,
    pub group_patterns: Vec<String>,
    pub excluded_groups: Vec<String>,
    /// The time since its topics and groups were last read; null before the first time.
    pub contact_age_ms: Option<u64>,
    /// The groups with offsets in mirrored topics.
    pub groups: Vec<MirroredGroupView>,
    /// What is not migrated from the source, one sentence each.
    pub not_taken_along: Vec<String>,
    /// Why the last promotion was aborted, if it was.
    pub promotion_given_up: Option<String>,
}

/// A group on the source cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct MirroredGroupView {
    pub group_id: String,
    pub state: MirroredGroupState,
    /// The number of mirrored partitions in which it has offsets.
    pub partitions: i32,
    /// True if it has members on the source cluster.
    pub active_at_source: bool,
}

/// Whether a group's offsets are synced to this cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum MirroredGroupState {
    /// It has the same offsets on this cluster.
    Copied,
    /// Some of its offsets are beyond the records mirrored so far.
    Behind,
    /// It is in use on this cluster, so its offsets are not changed.
    InUseHere,
    /// Its offsets cannot be copied.
    Failed,
}

/// A topic that is mirrored, or was.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct MirroredTopicView {
    pub name: String,
    pub source_cluster_id: String,
    pub state: MirroredTopicState,
    pub partition_count: i32,
    /// The mirror lag in offsets; null if it is not known, and after promotion.
    pub records_behind: Option<i64>,
    /// The time lag of its slowest partition; null if it is not known, and after promotion.
    pub behind_ms: Option<u64>,
    /// True if every leader accepts records from producers.
    pub writable: bool,
    /// The partitions whose leaders answered. Empty unless they were requested.
    pub partitions: Vec<MirroredPartitionView>,
}

/// The migration state of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum MirroredTopicState {
    Mirroring,
    /// Mirroring of a partition has halted, because it has diverged from the source.
    Halted,
    Promoting,
    Promoted,
}

/// A partition. Fields that its leader does not know are null.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct MirroredPartitionView {
    pub partition: i32,
    pub leader: i32,
    pub start_offset: i64,
    /// The high watermark on this cluster.
    pub end_offset: i64,
    pub source_start_offset: Option<i64>,
    pub source_end_offset: Option<i64>,
    pub records_behind: Option<i64>,
    pub behind_ms: Option<u64>,
    /// The end offset of the mirrored records. Set from the promotion on.
    pub mirrored_end_offset: Option<i64>,
    pub halted: bool,
    pub problem: Option<String>,
}

/// Something that needs attention.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
pub struct MirrorProblem {
    pub kind: MirrorProblemKind,
    pub sentence: String,
}

/// The kind of a mirror problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum MirrorProblemKind {
    /// Partitions have diverged from the source. Waiting does not help.
    Halted,
    Source,
    Partition,
    Group,
    /// Brokers of this cluster do not answer.
    Broker,
}

impl MirrorsView {
    /// Presents a status, with or without the figures of each partition.
    pub fn of(status: &MirrorStatus, with_partitions: bool) -> MirrorsView {
        let mut problems = of_partitions(status);
        problems.extend(status.sources.iter().flat_map(of_source));
        problems.extend(of_brokers(status));
        problems.sort();
        let topics = status.topics.iter().map(|(name, it)| topic_view(name, it, with_partitions));
        let sources = status.sources.iter().map(source_view).collect();
        MirrorsView { sources, topics: topics.collect(), problems }
    }
}

fn of_source(source: &SourceStatus) -> Vec<MirrorProblem> {
    let own = source.problems.iter().map(|sentence| MirrorProblem {
        kind: MirrorProblemKind::Source,
        sentence: sentence.clone(),
    });
    let failed = source.groups.iter().filter(|group| group.state == GroupState::Failed);
    let groups = failed.filter_map(|group| {
        let subject = format!("group {}", group.group_id);
        Some((MirrorProblemKind::Group, group.problem.as_deref()?, subject))
    });
    own.chain(merged(groups)).collect()
}

fn of_partitions(status: &MirrorStatus) -> Vec<MirrorProblem> {
    merged(status.topics.iter().flat_map(|(name, topic)| {
        topic.partitions.iter().filter_map(move |(index, partition)| {
            let kind = match partition.is_halted {
                true => MirrorProblemKind::Halted,
                false => MirrorProblemKind::Partition,
            };
            Some((kind, partition.problem.as_deref()?, format!("{name}-{}", index.0)))
        })
    }))
}

fn of_brokers(status: &MirrorStatus) -> Vec<MirrorProblem> {
    let silent = status.silent.iter().map(|broker| ("no answer", format!("broker {broker}")));
    let unled = status.topics.iter().filter(|(_, it)| it.phase != Phase::Promoted);
    let unled = unled.flat_map(|(name, topic)| {
        let is_missing = move |index: &i32| !topic.partitions.contains_key(&PartitionId(*index));
        let missing = (0..topic.partition_count).filter(is_missing);
        missing.map(move |index| ("no leader has answered", format!("{name}-{index}")))
    });
    merged(silent.chain(unled).map(|(text, subject)| (MirrorProblemKind::Broker, text, subject)))
}

/// One sentence for all subjects with the same problem: a source that is away concerns thousands.
fn merged<'a>(
    problems: impl Iterator<Item = (MirrorProblemKind, &'a str, String)>,
) -> Vec<MirrorProblem> {
    let mut subjects: BTreeMap<(MirrorProblemKind, &str), Vec<String>> = BTreeMap::new();
    for (kind, text, subject) in problems {
        subjects.entry((kind, text)).or_default().push(subject);
    }
    let sentences = subjects.into_iter().map(|((kind, text), subjects)| MirrorProblem {
        kind,
        sentence: format!("{}: {text}", some_of(&subjects)),
    });
    sentences.collect()
}

fn source_view(source: &SourceStatus) -> SourceView {
    SourceView {
        cluster_id: source.cluster_id.clone(),
        bootstrap_servers: source.bootstrap_servers.clone(),
        topic_patterns: source.topic_patterns.clone(),
        excluded_topics: source.excluded_topics.clone(),
        group_patterns: source.group_patterns.clone(),
        excluded_groups: source.excluded_groups.clone(),
        contact_age_ms: source.contact_age.map(millis),
        groups: source.groups.iter().map(group_view).collect(),
        not_taken_along: source.not_taken_along.clone(),
        promotion_given_up: source.last_resumption.clone(),
    }
}

fn group_view(group: &GroupStatus) -> MirroredGroupView {
    MirroredGroupView {
        group_id: group.group_id.clone(),
        state: match group.state {
            GroupState::Copied => MirroredGroupState::Copied,
            GroupState::Behind => MirroredGroupState::Behind,
            GroupState::InUseHere => MirroredGroupState::InUseHere,
            GroupState::Failed => MirroredGroupState::Failed,
        },
        partitions: group.partitions,
        active_at_source: group.is_active_at_source,
    }
}

fn topic_view(name: &TopicName, topic: &TopicStatus, with_partitions: bool) -> MirroredTopicView {
    let is_halted = topic.partitions.values().any(|partition| partition.is_halted);
    let partitions = topic.partitions.iter().filter(|_| with_partitions);
    let is_mirrored = topic.phase != Phase::Promoted;
    MirroredTopicView {
        name: name.as_str().to_owned(),
        source_cluster_id: topic.source_cluster_id.clone(),
        state: match topic.phase {
            Phase::Mirroring if is_halted => MirroredTopicState::Halted,
            Phase::Mirroring => MirroredTopicState::Mirroring,
            Phase::Sealing | Phase::SealingByForce => MirroredTopicState::Promoting,
            Phase::Promoted => MirroredTopicState::Promoted,
        },
        partition_count: topic.partition_count,
        records_behind: topic.records_behind().filter(|_| is_mirrored && !is_halted),
        behind_ms: topic.behind().filter(|_| is_mirrored).map(millis),
        writable: topic.is_writable(),
        partitions: partitions.map(|(index, it)| partition_view(*index, it)).collect(),
    }
}

fn partition_view(index: PartitionId, partition: &PartitionStatus) -> MirroredPartitionView {
    MirroredPartitionView {
        partition: index.0,
        leader: partition.leader.0,
        start_offset: partition.log_start.0,
        end_offset: partition.high_watermark.0,
        source_start_offset: partition.source_start.map(|offset| offset.0),
        source_end_offset: partition.source_end.map(|offset| offset.0),
        // The offsets of two logs that differ cannot be compared.
        records_behind: partition.records_behind().filter(|_| !partition.is_halted),
        behind_ms: partition.behind.map(millis),
        mirrored_end_offset: partition.mirrored_end.map(|offset| offset.0),
        halted: partition.is_halted,
        problem: partition.problem.clone(),
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::testing::{mirroring, orders};

    fn sentences(view: &MirrorsView) -> Vec<&str> {
        view.problems.iter().map(|problem| problem.sentence.as_str()).collect()
    }

    #[test]
    fn equal_problems_are_one_sentence_and_halted_partitions_come_first() {
        let mut status = mirroring(&[(0, 0); 4]);
        let partitions = &mut orders(&mut status).partitions;
        partitions.remove(&PartitionId(3));
        for (partition, text) in partitions.values_mut().zip(["away", "away", "differs"]) {
            partition.problem = Some(text.to_owned());
            partition.is_halted = text == "differs";
        }
        let view = MirrorsView::of(&status, false);
        assert_eq!(
            sentences(&view),
            ["orders-2: differs", "orders-0, orders-1: away", "orders-3: no leader has answered"]
        );
        let topic = &view.topics[0];
        assert_eq!((topic.state, topic.records_behind), (MirroredTopicState::Halted, None));
    }

    #[test]
    fn halted_topic_has_no_lag_of_zero() {
        let mut status = mirroring(&[(5, 5)]);
        orders(&mut status).partitions.values_mut().for_each(|it| it.is_halted = true);
        let topic = &MirrorsView::of(&status, true).topics[0];
        assert_eq!((topic.records_behind, topic.partitions[0].records_behind), (None, None));
    }

    #[test]
    fn group_is_a_problem_only_if_it_has_failed() {
        let mut status = mirroring(&[(5, 5)]);
        for (id, state) in [("a", GroupState::Behind), ("b", GroupState::Failed)] {
            status.sources[0].groups.push(GroupStatus {
                group_id: id.to_owned(),
                state,
                partitions: 1,
                is_active_at_source: false,
                problem: Some("refused".to_owned()),
            });
        }
        assert_eq!(sentences(&MirrorsView::of(&status, false)), ["group b: refused"]);
    }
}
