//! Stores which mirrored partitions have diverged from their source, for their next leaders (rule `mirrors`).

use std::collections::BTreeMap;

use crate::machine::decision::Groups;
use crate::machine::features::lacking_node_as_registered;
use crate::machine::{ControllerRefusal, DivergenceReport, Situation};
use ottla_metadata::features::{HALTS_ARE_STORED, MIRROR_VERSION};
use ottla_metadata::{MetadataRecord, MirrorPhase, MirroredTopic};
use ottla_types::ErrorCode;

/// Skips the reports that do not count. Leaders repeat theirs until their metadata agrees.
pub(super) fn report(
    situation: &Situation<'_>,
    reports: &[DivergenceReport],
) -> Result<Groups, ControllerRefusal> {
    let image = situation.image;
    let mut topics = BTreeMap::new();
    for &DivergenceReport { topic_id, partition, leader_epoch, has_diverged } in reports {
        let state = image.topic_by_id(topic_id).and_then(|it| it.partitions.get(&partition));
        // The record would end any other phase.
        if let Some(stored) = image.mirrors.topics.get(&topic_id)
            && stored.phase == MirrorPhase::Mirroring
            && state.is_some_and(|it| it.leader_epoch == leader_epoch)
            && stored.diverged.contains(&partition) != has_diverged
        {
            let topic = topics.entry(topic_id).or_insert_with(|| MirroredTopic::clone(stored));
            match has_diverged {
                true => topic.diverged.insert(partition),
                false => topic.diverged.remove(&partition),
            };
        }
    }
    let mut groups = Groups::new();
    if !topics.is_empty() && image.feature_level(MIRROR_VERSION) < HALTS_ARE_STORED {
        if let Some(why) = lacking_node_as_registered(situation, MIRROR_VERSION, HALTS_ARE_STORED) {
            let message =
                format!("Halts need {MIRROR_VERSION}={HALTS_ARE_STORED} on every node. {why}.");
            return Err(ControllerRefusal::new(ErrorCode::UnsupportedVersion, message));
        }
        let name = MIRROR_VERSION.to_owned();
        groups.push(vec![MetadataRecord::Feature { name, level: HALTS_ARE_STORED }]);
    }
    groups.extend(topics.iter().map(|(id, it)| vec![MetadataRecord::Mirror(it.to_record(*id))]));
    Ok(groups)
}
