//! Promotes mirrored topics in two steps, each one entry. The seal stops the leaders, so that their
//! reports of the ends stay true. The promotion stores these ends.

use std::collections::{BTreeMap, BTreeSet};

use crate::machine::ControllerRefusal;
use crate::machine::decision::Groups;
use crate::machine::mirror_command::SealedEnd;
use ottla_metadata::{Image, MetadataRecord, MirrorPhase, MirrorRecord, Topic};
use ottla_types::{ErrorCode, Offset, PartitionId, TopicId};

/// The most partitions in one promotion. Its entry takes 8 bytes for each.
const MAX_PARTITIONS: usize = 100_000;

/// Decisions of one batch see the same version of the image, and each needs a seal of its own.
const SEALS_PER_VERSION: u64 = 100_000;

/// The longest reason that is stored, in characters.
const LONGEST_REASON: usize = 400;

pub(super) fn seal(
    image: &Image,
    topics: &[TopicId],
    is_forced: bool,
    is_last: bool,
) -> Result<Groups, ControllerRefusal> {
    let mut by_source: BTreeMap<&str, Vec<TopicId>> = BTreeMap::new();
    let mut partitions = 0;
    for id in topics.iter().copied().collect::<BTreeSet<_>>() {
        let Some(topic) = image.topic_by_id(id) else {
            let message = format!("The topic with id {id} has been deleted: promote the others.");
            return Err(ControllerRefusal::new(ErrorCode::UnknownTopicId, message));
        };
        let Some(mirrored) = image.mirrors.topics.get(&id) else {
            return Err(invalid(format!("Topic {} is not mirrored.", topic.name)));
        };
        let is_due = match mirrored.phase {
            MirrorPhase::Mirroring => true,
            // Abort markers move the ends, so the reports for the old seal must not count.
            MirrorPhase::Sealing { is_forced: was_forced, .. } => is_forced && !was_forced,
            MirrorPhase::Promoted { .. } => false,
        };
        if is_due {
            partitions += topic.partitions.len();
            by_source.entry(&mirrored.source_cluster_id).or_default().push(id);
        }
    }
    if partitions > MAX_PARTITIONS {
        return Err(invalid(format!(
            "That is {partitions} partitions, and at most {MAX_PARTITIONS} are promoted at once: \
             promote a part of the topics first."
        )));
    }
    let records = by_source.into_values().zip(next_seal(image)..).map(|(topics, seal)| {
        MetadataRecord::Mirror(MirrorRecord::Sealed { topics, seal, is_forced, is_last })
    });
    Ok(vec![records.collect()])
}

fn next_seal(image: &Image) -> u64 {
    let next = image.mirrors.topics.values().filter_map(|topic| match topic.phase {
        MirrorPhase::Sealing { seal, .. } => Some(seal + 1),
        MirrorPhase::Mirroring | MirrorPhase::Promoted { .. } => None,
    });
    next.fold(image.version() * SEALS_PER_VERSION, u64::max)
}

pub(super) fn resume(image: &Image, seal: u64, reason: &str) -> Result<Groups, ControllerRefusal> {
    if let Some(topic) = sealed(image, seal, true).next() {
        return Err(invalid(format!(
            "The promotion of topic {} is forced, and cannot be given up: it may have records that \
             the source lacks.",
            topic.name
        )));
    }
    let topics: Vec<TopicId> = sealed(image, seal, false).map(|topic| topic.id).collect();
    if topics.is_empty() {
        return Ok(Vec::new());
    }
    let reason = reason.chars().take(LONGEST_REASON).collect();
    Ok(vec![vec![MetadataRecord::Mirror(MirrorRecord::Resumed { topics, reason })]])
}

pub(super) fn promote(
    image: &Image,
    seal: u64,
    ends: &[SealedEnd],
) -> Result<Groups, ControllerRefusal> {
    let reports: Reports<'_> = ends.iter().map(|it| ((it.topic_id, it.partition), it)).collect();
    let mut topics = Vec::new();
    for topic in sealed(image, seal, false).chain(sealed(image, seal, true)) {
        topics.push((topic.id, ends_of(topic, &reports)?));
    }
    if topics.is_empty() {
        return Ok(Vec::new());
    }
    Ok(vec![vec![MetadataRecord::Mirror(MirrorRecord::Promoted { topics })]])
}

type Reports<'a> = BTreeMap<(TopicId, PartitionId), &'a SealedEnd>;

fn ends_of(topic: &Topic, reports: &Reports<'_>) -> Result<Vec<Offset>, ControllerRefusal> {
    let name = &topic.name;
    let ends = topic.partitions.iter().map(|(index, partition)| {
        match reports.get(&(topic.id, *index)).filter(|report| report.end >= Offset::ZERO) {
            Some(report) if report.leader_epoch == partition.leader_epoch => Ok(report.end),
            Some(report) => {
                let message = format!(
                    "The end of {name}-{index} was reported in leader epoch {}, and the epoch is {}.",
                    report.leader_epoch, partition.leader_epoch
                );
                Err(ControllerRefusal::new(ErrorCode::FencedLeaderEpoch, message))
            }
            None => Err(invalid(format!("The leader of {name}-{index} has not reported its end."))),
        }
    });
    ends.collect()
}

fn sealed(image: &Image, seal: u64, is_forced: bool) -> impl Iterator<Item = &Topic> {
    let phase = MirrorPhase::Sealing { seal, is_forced };
    let those = image.mirrors.topics.iter().filter(move |(_, topic)| topic.phase == phase);
    those.filter_map(move |(id, _)| image.topic_by_id(*id).map(|topic| &**topic))
}

fn invalid(message: String) -> ControllerRefusal {
    ControllerRefusal::new(ErrorCode::InvalidRequest, message)
}
