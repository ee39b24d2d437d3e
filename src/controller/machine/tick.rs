//! Decisions that are due as time passes, without a request.

use crate::machine::balancing::memory;
use crate::machine::draft::{Draft, elect_leaderless};
use crate::machine::{
    Decision, MAX_PARTITION_CHANGES, Note, Reply, Situation, alter_configs, elect_leaders,
    features, reassign, recovery, tokens,
};
use ottla_metadata::{Cause, MetadataRecord, election};

/// Notes which brokers are unfenced, makes up for elections that were left undone, removes eligible
/// leaders that the minimum no longer asks for, gives leadership back to preferred leaders, recovers
/// lost partitions, ends reassignments, removes delegation tokens that have expired, and stores the level
/// of share groups that are in use.
pub(super) fn tick(situation: &Situation<'_>) -> Decision {
    let mut draft = Draft::default();
    if let Some((former, cluster_id)) = &situation.options.copied
        && situation.image.cluster_id.as_deref() == Some(former)
    {
        draft.push(MetadataRecord::ClusterFormed { cluster_id: cluster_id.clone() });
    }
    note_unfenced(situation, &mut draft);
    elect_leaderless(situation, &mut draft, Cause::Unfenced, &|partition, node| {
        election::is_active_replica(situation.image, partition, node)
    });
    // These are about partitions with leaders, and a decision may change each of them only once.
    if !reassign::complete(situation, &mut draft)
        && !alter_configs::settle_by_minimum(situation, &mut draft)
    {
        elect_leaders::balance(situation, &mut draft, MAX_PARTITION_CHANGES);
    }
    memory::remember(situation, &mut draft, false);
    recovery::settle_reported(situation, &mut draft);
    tokens::remove_expired(situation, &mut draft);
    if features::share_level_in_use(situation.image).is_some() {
        features::store_share_level(situation, &mut draft);
    }
    draft.reply(Reply::Done)
}

fn note_unfenced(situation: &Situation<'_>, draft: &mut Draft) {
    let (image, liveness) = (situation.image, situation.liveness);
    for broker in image.brokers.values().filter(|broker| broker.is_active()) {
        let (node_id, broker_epoch) = (broker.node_id, broker.broker_epoch);
        if liveness.unfenced_since(node_id, broker_epoch).is_none() {
            let at = situation.now.monotonic;
            draft.notes.push(Note::Unfenced { node_id, broker_epoch, at });
        }
    }
    for node_id in liveness.noted_unfenced() {
        if !image.broker(node_id).is_some_and(|broker| broker.is_active()) {
            draft.notes.push(Note::Fenced { node_id });
        }
    }
}
