//! Stores which mirrored partitions have diverged from their source, for their next leaders (rule `mirrors`).

use std::collections::BTreeMap;

use crate::machine::DivergenceReport;
use crate::machine::decision::Groups;
use ottla_metadata::{Image, MetadataRecord, MirrorPhase, MirroredTopic};

/// Skips the reports that do not count. Leaders repeat theirs until their metadata agrees.
///
/// A record is written even if it changes nothing here: the leader's metadata may come from a snapshot of 0.3.0.
pub(super) fn report(image: &Image, reports: &[DivergenceReport]) -> Groups {
    let mut topics = BTreeMap::new();
    for &DivergenceReport { topic_id, partition, leader_epoch, has_diverged } in reports {
        let state = image.topic_by_id(topic_id).and_then(|it| it.partitions.get(&partition));
        // The record would end any other phase.
        if let Some(stored) = image.mirrors.topics.get(&topic_id)
            && stored.phase == MirrorPhase::Mirroring
            && state.is_some_and(|it| it.leader_epoch == leader_epoch)
        {
            let topic = topics.entry(topic_id).or_insert_with(|| MirroredTopic::clone(stored));
            match has_diverged {
                true => topic.diverged.insert(partition),
                false => topic.diverged.remove(&partition),
            };
        }
    }
    topics.iter().map(|(id, topic)| vec![MetadataRecord::Mirror(topic.to_record(*id))]).collect()
}
