//! Offsets of deleted topics.

use imbl::ordmap::DiffItem;

use crate::group::draft::Draft;
use crate::group::offsets::sweep::{Budget, DeletedTopic};
use crate::group::offsets::tombstone;
use ottla_metadata::Image;
use ottla_types::TopicId;

/// Removes the offsets of topics that are missing in the new metadata `image`, or that were created
/// again. If they are too many for one decision, the next ones continue. As in Kafka, topics
/// deleted while the partition had no coordinator go unnoticed: their offsets expire.
pub(in crate::group) fn topics_deleted(draft: &mut Draft<'_>, image: &Image) {
    let mut deleted = Vec::new();
    for item in draft.image().topics.diff(&image.topics) {
        let gone = match item {
            DiffItem::Remove(_, topic) => topic,
            DiffItem::Update { old: (_, old), new: (_, new) } if old.id != new.id => old,
            DiffItem::Update { .. } | DiffItem::Add(..) => continue,
        };
        if draft.machine.offsets.groups_of(&gone.name).next().is_some() {
            deleted.push(DeletedTopic { name: gone.name.clone(), id: gone.id });
        }
    }
    if deleted.is_empty() {
        return;
    }
    let mut sweep = draft.machine.sweep.clone();
    sweep.deleted.extend(deleted);
    forget(draft, &mut sweep.deleted, &mut Budget::default());
    draft.put_sweep(sweep);
}

/// Removes the offsets of `topics`, and finished topics from the list. An offset with another topic
/// id belongs to a later topic of the same name.
pub(super) fn forget(draft: &mut Draft<'_>, topics: &mut Vec<DeletedTopic>, budget: &mut Budget) {
    let offsets = &draft.machine.offsets;
    while let Some(topic) = topics.first() {
        for group in offsets.groups_of(&topic.name) {
            for (partition, committed) in offsets.of_topic(group, &topic.name) {
                let known = committed.topic_id;
                if known != TopicId::ZERO && known != topic.id {
                    continue;
                }
                if !budget.take(group, partition) {
                    return;
                }
                draft.record(tombstone(group, partition));
            }
        }
        topics.remove(0);
    }
}
