//! Standbys: their access follows the source. Topics that were this cluster's own follow it too, once they are reversed
//! (rule `reversal`).

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::machine::decision::Groups;
use crate::machine::draft::Draft;
use crate::machine::features::lacking_node;
use crate::machine::mirrors::sources::{self, invalid};
use crate::machine::{ControllerRefusal, Reply, ReversedTopic, Situation, StartStandby};
use ottla_metadata::features::{MIRROR_VERSION, STANDBYS_ARE_STORED};
use ottla_metadata::{
    AccessRecord, Cause, Image, MetadataRecord, MirrorPhase, MirrorRecord, MirroredTopic,
    Partition, StandbyKind, Topic, Truncation, Truncations, topic_name,
};
use ottla_types::{ErrorCode, PartitionId, TopicId, TopicIdPartition};

pub(super) fn start(
    situation: &Situation<'_>,
    start: StartStandby,
) -> Result<Groups, ControllerRefusal> {
    let StartStandby { mirror, topics, reversed, copies_access, kinds, validate_only } = start;
    let (image, cluster_id) = (situation.image, mirror.cluster_id.clone());
    let mut groups = sources::start(situation, mirror, &topics, &reversed)?;
    let mut draft = Draft::default();
    if image.feature_level(MIRROR_VERSION) < STANDBYS_ARE_STORED {
        if let Some(why) = lacking_node(situation, MIRROR_VERSION, STANDBYS_ARE_STORED) {
            let message = format!(
                "A standby or a failback needs {MIRROR_VERSION}={STANDBYS_ARE_STORED} on every node. {why}."
            );
            return Err(ControllerRefusal::new(ErrorCode::UnsupportedVersion, message));
        }
        let name = MIRROR_VERSION.to_owned();
        draft.push(MetadataRecord::Feature { name, level: STANDBYS_ARE_STORED });
    }
    for topic in &reversed {
        reverse(image, &cluster_id, topic, &mut draft)?;
    }
    if copies_access {
        let known = image.mirrors.sources.keys().find(|it| image.mirrors.is_standby_of(it));
        if let Some(other) = known.filter(|it| **it != cluster_id) {
            return Err(invalid(format!(
                "This cluster is the standby of cluster {other}, and its ACLs cannot follow two."
            )));
        }
        push_kinds(
            &mut draft,
            image,
            cluster_id,
            &kinds.into_iter().map(|it| (it, true)).collect(),
        );
    }
    groups.extend(draft.reply(Reply::Done).groups);
    Ok(if validate_only { Vec::new() } else { groups })
}

fn reverse(
    image: &Image,
    source: &str,
    &ReversedTopic { topic_id, turn, source_topic_id }: &ReversedTopic,
    draft: &mut Draft,
) -> Result<(), ControllerRefusal> {
    let topic = find(image, topic_id)?;
    match image.mirrors.topics.get(&topic_id).filter(|it| it.is_read_only()) {
        Some(known) if known.source_cluster_id == source => return Ok(()),
        None if !topic_name::is_reserved(&topic.name) => {}
        Some(_) | None => return Err(invalid(format!("Topic {} cannot be reversed.", topic.name))),
    }
    let mirrored = MirroredTopic {
        source_cluster_id: source.to_owned(),
        source_topic: topic.name.clone(),
        source_topic_id,
        phase: MirrorPhase::Mirroring,
        diverged: topic.partitions.keys().copied().collect(),
    };
    let truncations = image.mirrors.truncations(topic_id).cloned().unwrap_or_default();
    draft.begin_group();
    push_topic(draft, topic_id, &mirrored, Some((turn, truncations)));
    // A leader that acknowledges in the old epoch afterwards has no followers.
    topic.partitions.keys().for_each(|index| raise_epoch(draft, topic, *index));
    Ok(())
}

pub(super) fn truncate(
    image: &Image,
    partitions: &[(TopicIdPartition, Truncation)],
) -> Result<Groups, ControllerRefusal> {
    let mut draft = Draft::default();
    // Each entry is valid by itself: it has a partition's truncation, the end of its halt, and its next epoch.
    let mut by_topic: BTreeMap<TopicId, BTreeMap<PartitionId, Truncation>> = BTreeMap::new();
    for (id, truncation) in partitions {
        by_topic.entry(id.topic_id).or_default().insert(id.partition, *truncation);
    }
    for (topic_id, wanted) in by_topic {
        let topic = find(image, topic_id)?;
        let known = image.mirrors.topics.get(&topic_id).zip(image.mirrors.truncations(topic_id));
        let Some((mirrored, known)) = known.filter(|it| it.0.phase == MirrorPhase::Mirroring)
        else {
            return Err(invalid(format!("Topic {} is not being reversed.", topic.name)));
        };
        let (mut mirrored, mut truncations) = (MirroredTopic::clone(mirrored), known.clone());
        let due = Vec::from_iter(wanted.into_iter().filter(|(index, truncation)| {
            let epoch = topic.partition(*index).map(|it| it.leader_epoch);
            mirrored.diverged.contains(index) && epoch == Some(truncation.leader_epoch)
        }));
        for some in due.chunks(crate::machine::MAX_PARTITION_CHANGES) {
            mirrored.diverged.retain(|index| some.iter().all(|it| it.0 != *index));
            let cuts = Vec::from_iter(some.iter().filter(|(_, it)| it.offset < it.saved_end));
            truncations.extend(cuts.iter().copied().copied());
            draft.begin_group();
            push_topic(
                &mut draft,
                topic_id,
                &mirrored,
                (!cuts.is_empty()).then(|| (image.mirrors.turn(topic_id), truncations.clone())),
            );
            some.iter().for_each(|(index, _)| raise_epoch(&mut draft, topic, *index));
        }
    }
    Ok(draft.reply(Reply::Done).groups)
}

fn push_topic(
    draft: &mut Draft,
    topic_id: TopicId,
    mirrored: &MirroredTopic,
    reversed: Option<(i32, Truncations)>,
) {
    draft.push(MetadataRecord::Mirror(mirrored.to_record(topic_id)));
    if let Some((turn, truncations)) = reversed {
        let truncations = Arc::new(truncations);
        draft.push(MetadataRecord::Mirror(MirrorRecord::Reversed { topic_id, turn, truncations }));
    }
}

fn raise_epoch(draft: &mut Draft, topic: &Topic, index: PartitionId) {
    let Some(before) = topic.partition(index) else { return };
    let partition = Partition {
        leader_epoch: before.leader_epoch.next(),
        partition_epoch: before.partition_epoch.next(),
        ..Partition::clone(before)
    };
    draft.push_partition(topic, index, partition, Cause::ConfigChanged);
}

pub(super) fn follow_access(
    image: &Image,
    cluster_id: String,
    kinds: &BTreeMap<StandbyKind, bool>,
    records: Vec<AccessRecord>,
) -> Result<Groups, ControllerRefusal> {
    if !image.mirrors.is_standby_of(&cluster_id) {
        return Err(invalid("This cluster is not the source's standby any more.".to_owned()));
    }
    let mut draft = Draft::default();
    push_kinds(&mut draft, image, cluster_id, kinds);
    draft.push_access(records.into_iter());
    Ok(draft.reply(Reply::Done).groups)
}

/// Makes this cluster a standby, or changes which kinds follow. Those that `changes` lacks stay as they are.
fn push_kinds(
    draft: &mut Draft,
    image: &Image,
    cluster_id: String,
    changes: &BTreeMap<StandbyKind, bool>,
) {
    let follows = |kind: &StandbyKind| image.mirrors.follows(&cluster_id, *kind);
    if !image.mirrors.is_standby_of(&cluster_id)
        || changes.iter().any(|(it, does)| follows(it) != *does)
    {
        let all = StandbyKind::ALL.into_iter();
        let kinds =
            all.filter(|it| changes.get(it).copied().unwrap_or_else(|| follows(it))).collect();
        draft.push(MetadataRecord::Mirror(MirrorRecord::Standby { cluster_id, kinds }));
    }
}

fn find(image: &Image, id: TopicId) -> Result<&Topic, ControllerRefusal> {
    image.topic_by_id(id).map(|it| &**it).ok_or_else(|| {
        let message = format!("The topic with id {id} has been deleted: run the command again.");
        ControllerRefusal::new(ErrorCode::UnknownTopicId, message)
    })
}
