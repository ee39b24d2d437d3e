//! Starts and stops mirrors.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::machine::decision::Groups;
use crate::machine::features::lacking_node;
use crate::machine::mirror_command::{NewMirroredTopic, ReversedTopic};
use crate::machine::mirrors::topics;
use crate::machine::{ControllerRefusal, Situation};
use ottla_metadata::features::{METADATA_VERSION, MIRROR_VERSION, MIRRORS_NEED, level_name};
use ottla_metadata::{Image, MetadataRecord, Mirror, MirrorRecord};
use ottla_types::ErrorCode;
use ottla_types::text::{first_of, printable};

/// The largest stored form of a mirror: a single entry of the metadata log holds it.
const MAX_MIRROR_BYTES: usize = 1 << 20;

/// The longest id of a source. Each of its topics stores it.
const MAX_CLUSTER_ID_BYTES: usize = 255;

pub(super) fn start(
    situation: &Situation<'_>,
    requested: Mirror,
    topics: &[NewMirroredTopic],
    reversed: &[ReversedTopic],
) -> Result<Groups, ControllerRefusal> {
    let image = situation.image;
    let feature = feature(situation)?;
    check(image, &requested)?;
    let known = image.mirrors.sources.get(&requested.cluster_id);
    let mirror = Arc::new(match known {
        Some(known) => updated(image, known, &requested, reversed),
        None => requested,
    });
    let record = MetadataRecord::Mirror(MirrorRecord::Source(Arc::clone(&mirror)));
    if !record.encode().is_ok_and(|bytes| bytes.len() <= MAX_MIRROR_BYTES) {
        return Err(invalid(format!(
            "The mirror's settings, files and patterns take more than {MAX_MIRROR_BYTES} bytes: use a \
             trust store with only the source's CA certificates, and patterns in the place of lists of names."
        )));
    }
    // The mirror comes first. If the controller fails between two entries, its patterns find the rest.
    let first = feature.into_iter().chain((known != Some(&mirror)).then_some(record));
    let mut groups: Groups = vec![first.collect()];
    groups.extend(topics::create(situation, &mirror, topics)?);
    Ok(groups)
}

pub(super) fn add_topics(
    situation: &Situation<'_>,
    cluster_id: &str,
    topics: &[NewMirroredTopic],
) -> Result<Groups, ControllerRefusal> {
    let mirror = find(situation.image, cluster_id)?;
    if let Some(topic) = topics.iter().find(|topic| !mirror.topics.matches(&topic.name)) {
        let name = printable(&topic.name);
        return Err(invalid(format!("The mirror's patterns do not include topic {name}.")));
    }
    topics::create(situation, mirror, topics)
}

pub(super) fn stop(image: &Image, cluster_id: String) -> Result<Groups, ControllerRefusal> {
    find(image, &cluster_id)?;
    let read_only = image.mirrors.topics_of(&cluster_id).filter(|(_, topic)| topic.is_read_only());
    let names: BTreeSet<_> = read_only.filter_map(|(id, _)| image.topic_name(id)).collect();
    if !names.is_empty() {
        return Err(invalid(format!(
            "These topics are not promoted, and could never be written to without their mirror: {}. \
             Promote them with `ottla mirror promote`, or delete them.",
            first_of(&names, topics::NAMED)
        )));
    }
    Ok(vec![vec![MetadataRecord::Mirror(MirrorRecord::SourceRemoved { cluster_id })]])
}

fn find<'a>(image: &'a Image, cluster_id: &str) -> Result<&'a Arc<Mirror>, ControllerRefusal> {
    image.mirrors.sources.get(cluster_id).ok_or_else(|| {
        let message = format!(
            "There is no mirror of cluster {}: `ottla mirror status` lists the mirrors.",
            printable(cluster_id)
        );
        ControllerRefusal::new(ErrorCode::ResourceNotFound, message)
    })
}

/// Returns the record that turns the feature on, unless it is on.
fn feature(situation: &Situation<'_>) -> Result<Option<MetadataRecord>, ControllerRefusal> {
    if situation.image.feature_level(MIRROR_VERSION) > 0 {
        return Ok(None);
    }
    let level = situation.image.metadata_level();
    let message = if let Some(why) = lacking_node(situation, MIRROR_VERSION, 1) {
        format!("Mirrors need the feature {MIRROR_VERSION} on every node. {why}.")
    } else if level < MIRRORS_NEED {
        format!(
            "{METADATA_VERSION} is {}, and mirrors need {needed}: run `ottla features upgrade \
             --metadata {needed}`.",
            level_name(METADATA_VERSION, level),
            needed = level_name(METADATA_VERSION, MIRRORS_NEED),
        )
    } else {
        return Ok(Some(MetadataRecord::Feature { name: MIRROR_VERSION.to_owned(), level: 1 }));
    };
    Err(ControllerRefusal::new(ErrorCode::UnsupportedVersion, message))
}

fn check(image: &Image, mirror: &Mirror) -> Result<(), ControllerRefusal> {
    let id = mirror.cluster_id.as_str();
    if id.is_empty() || id.len() > MAX_CLUSTER_ID_BYTES || printable(id) != id {
        return Err(invalid(format!(
            "The source's cluster id must be 1 to {MAX_CLUSTER_ID_BYTES} bytes of printable text: \
             brokers recognise the source by it."
        )));
    }
    if image.cluster_id.as_deref() == Some(id) {
        return Err(invalid(format!(
            "The source has this cluster's own id, {id}: name the other cluster with --from. If this \
             one is a copy of it, give it an id of its own with `ottla storage new-cluster`."
        )));
    }
    if let Some(factor) = mirror.replication_factor.filter(|factor| *factor < 1) {
        let message = format!("The replication factor must be at least 1, and is {factor}.");
        return Err(ControllerRefusal::new(ErrorCode::InvalidReplicationFactor, message));
    }
    Ok(())
}

/// A promoted topic stays excluded although the same command names it again.
fn updated(
    image: &Image,
    known: &Mirror,
    requested: &Mirror,
    reversed: &[ReversedTopic],
) -> Mirror {
    let mut mirror = known.updated_by(requested);
    let promoted = image.mirrors.topics_of(&known.cluster_id).filter(|(_, it)| !it.is_read_only());
    let reversed = BTreeSet::from_iter(reversed.iter().map(|it| it.topic_id));
    let promoted = promoted.filter(|(id, _)| !reversed.contains(id));
    mirror.topics.excluded.extend(promoted.map(|(_, topic)| topic.source_topic.to_string()));
    mirror
}

pub(super) fn invalid(message: String) -> ControllerRefusal {
    ControllerRefusal::new(ErrorCode::InvalidRequest, message)
}
