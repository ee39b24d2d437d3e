//! The cluster's memory of moved replicas, so that it goes on with its own work, and does not work
//! against people.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::machine::Situation;
use crate::machine::draft::Draft;
use ottla_metadata::features::BALANCE_IS_STORED;
use ottla_metadata::{Balancing, Cause, Image, MetadataRecord, Partition};
use ottla_types::{NodeId, TopicIdPartition};

type Changed = BTreeMap<TopicIdPartition, Arc<Partition>>;

/// Adds what follows from the draft's changes of partitions. `is_manual` is true if somebody asked for
/// them, false if reassignments have ended.
pub(in crate::machine) fn remember(situation: &Situation<'_>, draft: &mut Draft, is_manual: bool) {
    let image = situation.image;
    if image.metadata_level() < BALANCE_IS_STORED {
        return;
    }
    let changed: Changed = draft.partitions().collect();
    let mut next = Balancing::clone(&image.balancing);
    let mut given_up = BTreeSet::new();
    for (place, after) in &changed {
        let Some(before) = partition(image, *place) else { continue };
        // A move that was done at once, such as a new order of the replicas, is remembered until the next tick.
        match image.moved_for(*place).filter(|_| before.is_reassigned()) {
            Some(cause) if is_manual => stop(image, &mut next, cause),
            Some(_) => {}
            None => {
                let had = before.replicas.iter().filter(|node| !before.adding.contains(node));
                given_up.extend(had.filter(|node| !after.is_replica(**node)).copied());
            }
        }
        if is_manual {
            next.moves.remove(place);
            next.left_alone.retain(|node, _| before.is_replica(*node) || !after.is_replica(*node));
        }
    }
    if !is_manual {
        next.moves.retain(|place, _| {
            let now = changed.get(place).or_else(|| partition(image, *place));
            now.is_some_and(|partition| partition.is_reassigned())
        });
    }
    if !given_up.is_empty() {
        leave_emptied_alone(image, &mut next, given_up, &changed);
    }
    next.left_alone.retain(|node, epoch| {
        image.broker(*node).is_some_and(|broker| broker.broker_epoch == *epoch)
    });
    if next != *image.balancing {
        draft.push(MetadataRecord::Balancing(Arc::new(next)));
    }
}

fn partition(image: &Image, place: TopicIdPartition) -> Option<&Arc<Partition>> {
    image.topic_by_id(place.topic_id)?.partition(place.partition)
}

/// Somebody has changed a move that the cluster had begun for this cause.
fn stop(image: &Image, next: &mut Balancing, cause: Cause) {
    if let Cause::Healed(node) = cause {
        let broker = image.broker(node);
        next.left_alone.extend(broker.map(|broker| (node, broker.broker_epoch)));
    } else {
        next.stopped_among = image.brokers.keys().copied().collect();
        next.is_spreading = false;
    }
}

/// Brokers that somebody has emptied may be about to be switched off.
fn leave_emptied_alone(
    image: &Image,
    next: &mut Balancing,
    mut given_up: BTreeSet<NodeId>,
    changed: &Changed,
) {
    for (topic, partition, state) in image.partitions() {
        let place = TopicIdPartition { topic_id: topic.id, partition };
        let state = changed.get(&place).unwrap_or(state);
        given_up.retain(|node| !state.is_replica(*node));
        if given_up.is_empty() {
            return;
        }
    }
    let emptied = given_up.into_iter().filter_map(|node| image.broker(node));
    next.left_alone.extend(emptied.map(|broker| (broker.node_id, broker.broker_epoch)));
}
