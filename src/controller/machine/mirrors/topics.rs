//! Creates mirrored topics, and lets them follow their source. The decisions are those for clients'
//! topics, but one refusal refuses all.

use std::collections::{BTreeMap, BTreeSet};

use crate::machine::create_topics::{self, MAX_PARTITIONS_PER_REQUEST};
use crate::machine::decision::Groups;
use crate::machine::mirror_command::{FollowedTopic, NewMirroredTopic};
use crate::machine::topics::{Grower, grow};
use crate::machine::{
    AlterConfigs, ConfigChange, ConfigOperation, ControllerRefusal, NewPartitions, NewTopic,
    Situation, alter_configs,
};
use ottla_metadata::{
    ConfigResource, Image, MetadataRecord, Mirror, MirrorPhase, MirrorRecord, topic_name,
};
use ottla_types::text::{first_of, printable};
use ottla_types::{ErrorCode, TopicId, TopicName};

/// The most topics that a refusal names.
pub(super) const NAMED: usize = 100;

/// About the most bytes of new topics' names and settings in one entry, and so of one topic.
const MAX_GROUP_BYTES: usize = 512 * 1024;

/// Creates those of the topics that the mirror does not have yet.
pub(super) fn create(
    situation: &Situation<'_>,
    mirror: &Mirror,
    topics: &[NewMirroredTopic],
) -> Result<Groups, ControllerRefusal> {
    let image = situation.image;
    let new: Vec<_> = topics.iter().filter(|it| !is_mirrored(image, mirror, &it.name)).collect();
    check_names_are_free(image, &new)?;
    new.iter().copied().try_for_each(check)?;
    check_total(new.iter().map(|topic| i64::from(topic.partitions)).sum())?;
    let wanted = new.iter().map(|topic| NewTopic {
        name: topic.name.to_string(),
        num_partitions: topic.partitions,
        replication_factor: mirror.replication_factor.unwrap_or(-1),
        assignments: Vec::new(),
        configs: topic.configs.iter().map(|(key, it)| (key.clone(), Some(it.clone()))).collect(),
    });
    // They go on with older topics, whose dead letters stay valid.
    let created = create_topics::create(situation, wanted.collect(), false, None).whole(about)?;
    let by_name: BTreeMap<&TopicName, &NewMirroredTopic> =
        new.into_iter().map(|topic| (&topic.name, topic)).collect();
    Ok(created.into_iter().flat_map(|group| marked(group, mirror, &by_name)).collect())
}

/// True if this mirror has made the topic. After a stop, it is one like any other.
fn is_mirrored(image: &Image, mirror: &Mirror, name: &str) -> bool {
    let known = image.topic(name).and_then(|topic| image.mirrors.topics.get(&topic.id));
    known.is_some_and(|topic| topic.source_cluster_id == mirror.cluster_id)
        && image.mirrors.sources.contains_key(&mirror.cluster_id)
}

/// An empty topic is refused too: a producer may write to it at any moment.
fn check_names_are_free(
    image: &Image,
    topics: &[&NewMirroredTopic],
) -> Result<(), ControllerRefusal> {
    let names = topics.iter().map(|topic| &topic.name);
    let taken: BTreeSet<&TopicName> = names.filter(|name| image.topic(name).is_some()).collect();
    if taken.is_empty() {
        return Ok(());
    }
    let message = format!(
        "These topics exist here already, so the source's records cannot have their offsets: {}. \
         Delete them here, or leave them out with --exclude-topic.",
        first_of(&taken, NAMED)
    );
    Err(ControllerRefusal::new(ErrorCode::TopicAlreadyExists, message))
}

fn check(topic: &NewMirroredTopic) -> Result<(), ControllerRefusal> {
    let (code, why) = if topic_name::is_reserved(&topic.name) {
        (ErrorCode::InvalidTopicException, "Topics of that name are a cluster's own.")
    } else if topic.partitions < 1 {
        (ErrorCode::InvalidPartitions, "It has no partitions.")
    } else if size_bytes(topic) > MAX_GROUP_BYTES {
        (ErrorCode::InvalidConfig, "Its settings are too large for an entry of the metadata.")
    } else {
        return Ok(());
    };
    Err(about(&topic.name, ControllerRefusal::new(code, why)))
}

fn check_total(partitions: i64) -> Result<(), ControllerRefusal> {
    if partitions <= MAX_PARTITIONS_PER_REQUEST {
        return Ok(());
    }
    let message = format!(
        "That is {partitions} new partitions, and at most {MAX_PARTITIONS_PER_REQUEST} are created at \
         once: start with a part of the topics, and add the others by starting again."
    );
    Err(ControllerRefusal::new(ErrorCode::PolicyViolation, message))
}

/// About the size of a topic's records without its partitions. Each of them has its name.
fn size_bytes(topic: &NewMirroredTopic) -> usize {
    let settings: usize = topic.configs.iter().map(|(key, value)| key.len() + value.len()).sum();
    settings + (2 + topic.configs.len()) * (topic.name.len() + 32)
}

/// Marks each topic as mirrored right behind its creation. Splits the group between topics if it is large.
fn marked(
    group: Vec<MetadataRecord>,
    mirror: &Mirror,
    topics: &BTreeMap<&TopicName, &NewMirroredTopic>,
) -> Groups {
    let (mut groups, mut last, mut last_bytes) = (Vec::new(), Vec::new(), 0);
    for record in group {
        let created = match &record {
            MetadataRecord::Topic { name, topic_id } => topics.get(name).map(|it| (*topic_id, *it)),
            _ => None,
        };
        let Some((topic_id, topic)) = created else {
            last.push(record);
            continue;
        };
        if last_bytes + size_bytes(topic) > MAX_GROUP_BYTES {
            groups.push(std::mem::take(&mut last));
            last_bytes = 0;
        }
        last_bytes += size_bytes(topic);
        let mark = MirrorRecord::Topic {
            topic_id,
            source_cluster_id: mirror.cluster_id.clone(),
            source_topic: topic.name.clone(),
            source_topic_id: topic.source_topic_id.filter(|id| *id != TopicId::ZERO),
            diverged: [].into(),
        };
        last.extend([record, MetadataRecord::Mirror(mark)]);
    }
    groups.push(last);
    groups
}

pub(super) fn follow(
    situation: &Situation<'_>,
    topics: Vec<FollowedTopic>,
) -> Result<Groups, ControllerRefusal> {
    let image = situation.image;
    let (mut resources, mut grown, mut added) = (Vec::new(), Vec::new(), 0);
    for FollowedTopic { topic_id, partitions, configs } in topics {
        // A sealed topic must keep the partitions whose ends are being collected.
        let follows = image.mirrors.phase(topic_id) == Some(&MirrorPhase::Mirroring);
        let Some(topic) = image.topic_by_id(topic_id).filter(|_| follows) else { continue };
        let more = i64::from(partitions) - i64::try_from(topic.partitions.len()).unwrap_or(0);
        if more > 0 {
            added += more;
            let topic = topic.name.to_string();
            grown.push(NewPartitions { topic, count: partitions, assignments: None });
        }
        if !configs.is_empty() {
            let operations = configs.into_iter().map(|(key, value)| {
                (key, value.map_or(ConfigOperation::Delete, ConfigOperation::Set))
            });
            let change = ConfigChange::Incremental(operations.collect());
            resources.push((ConfigResource::Topic(topic.name.clone()), change));
        }
    }
    check_total(added)?;
    let request = AlterConfigs { resources, validate_only: false };
    let mut groups = alter_configs::alter(situation, request).whole(about)?;
    groups.extend(grow(situation, grown, Grower::Mirror, false).whole(about)?);
    Ok(groups)
}

fn about(topic: &str, refusal: ControllerRefusal) -> ControllerRefusal {
    let message = format!("Topic {topic} cannot be mirrored as it is: {}", refusal.message);
    ControllerRefusal::new(refusal.code, printable(&message))
}
