//! The cluster balances and heals itself. A task on the active controller's node asks what is due and has
//! it decided here. Every step is an ordinary reassignment, so that any controller can go on, and anybody
//! can stop it.
//!
//! - [`calm`]: what a node has seen of late; [`due`]: what is due, from that and the metadata
//! - [`spreading`]: the moves that spread partitions evenly
//! - [`growth`]: internal topics get more replicas when brokers join
//! - `memory`: what the cluster remembers, also of what people have moved
//!
//! # A step
//!
//! 1. Every controller keeps a `Calm`, so that the next active one knows as much as the last.
//! 2. On the active controller's node, `node::background::balancer` asks `due` at least once a second. To spread
//!    partitions it also asks the brokers for their sizes.
//! 3. A step is a command like any other. `controller/machine/balancing/mod.rs::take` checks it against the metadata,
//!    and begins the reassignments. So two plans cannot run at once, whoever made them.
//! 4. The record `Balancing` keeps what outlives a controller: which moves are the cluster's own, and what people have
//!    stopped or emptied. From it brokers know which replicas are throttled to `ottla.balance.bytes.per.second`.
//!
//! `node::background::internal_topics` runs beside the balancer, whatever `ottla.balance` says. It gives internal
//! topics the replicas that `growth` finds missing, by the commands that people use. First it asks the brokers whether
//! one of them sets the replication factor.

mod calm;
mod due;
pub mod growth;
pub(super) mod memory;
mod spreading;

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::machine::directories::DirectoryLoads;
use crate::machine::draft::Draft;
use crate::machine::{
    BalanceStep, ControllerRefusal, Decision, OwnMove, ReassignedPartition, Reply, Situation,
    reassign, replicas,
};
use ottla_metadata::features::BALANCE_IS_STORED;
use ottla_metadata::{Balancing, Cause, Image, MetadataRecord, Partition};
use ottla_types::{ErrorCode, NodeId, TopicIdPartition};

pub use calm::Calm;
pub use due::{Due, Patience, due};
pub use spreading::spread;

/// The most partitions to which the cluster gives other replicas at a time.
pub const MOVES_AT_A_TIME: usize = 10;

/// The replicas of a partition once its reassignment is completed.
fn target(partition: &Partition) -> Vec<NodeId> {
    let stays = |node: &&NodeId| !partition.removing.contains(node);
    partition.replicas.iter().filter(stays).copied().collect()
}

/// True if a reassignment runs that the cluster has not begun by itself.
fn is_anybody_moving(image: &Image) -> bool {
    image.partitions().any(|(topic, partition, state)| {
        let place = TopicIdPartition { topic_id: topic.id, partition };
        state.is_reassigned() && image.moved_for(place).is_none()
    })
}

/// Carries out a step, if it still fits the metadata.
pub(super) fn take(situation: &Situation<'_>, step: BalanceStep) -> Decision {
    let image = situation.image;
    if image.metadata_level() < BALANCE_IS_STORED {
        let message = "metadata.version is too low for a cluster that balances itself";
        return Draft::default().reply(Reply::refused(ErrorCode::UnsupportedVersion, message));
    }
    let next = match step {
        BalanceStep::Move(moves) => return begin(situation, moves),
        BalanceStep::IsEven => {
            Balancing { is_spreading: false, ..Balancing::clone(&image.balancing) }
        }
        BalanceStep::TooManyAway(too_many_away) => {
            Balancing { too_many_away, ..Balancing::clone(&image.balancing) }
        }
    };
    let mut draft = Draft::default();
    if next != *image.balancing {
        draft.push(MetadataRecord::Balancing(Arc::new(next)));
    }
    draft.reply(Reply::Done)
}

fn begin(situation: &Situation<'_>, moves: Vec<OwnMove>) -> Decision {
    let (mut draft, image) = (Draft::default(), situation.image);
    if is_anybody_moving(image) {
        let message = "Somebody is moving replicas";
        return draft.reply(Reply::refused(ErrorCode::ReassignmentInProgress, message));
    }
    let mut loads = DirectoryLoads::of(image);
    let mut next = Balancing::clone(&image.balancing);
    let mut under_way = image.own_moves().count();
    let mut seen = BTreeSet::new();
    let mut results = Vec::new();
    for wanted in moves {
        let topic_partition = wanted.topic_partition.clone();
        let result = match seen.insert(topic_partition.clone()) {
            true => take_one(situation, &mut draft, &mut loads, &mut next, &mut under_way, wanted),
            false => Err(ErrorCode::InvalidRequest.into()),
        };
        results.push(ReassignedPartition { topic_partition, result });
    }
    if next != *image.balancing {
        draft.push(MetadataRecord::Balancing(Arc::new(next)));
    }
    draft.reply(Reply::ReassignedPartitions(results))
}

fn take_one(
    situation: &Situation<'_>,
    draft: &mut Draft,
    loads: &mut DirectoryLoads<'_>,
    next: &mut Balancing,
    under_way: &mut usize,
    wanted: OwnMove,
) -> Result<(), ControllerRefusal> {
    let outdated =
        |what: &str| Err(ControllerRefusal::new(ErrorCode::InvalidReplicaAssignment, what));
    let (image, name) = (situation.image, &wanted.topic_partition);
    let found = image.topic(&name.topic);
    let found = found.and_then(|topic| Some((topic, topic.partition(name.partition)?)));
    let Some((topic, partition)) = found else { return outdated("The partition is gone") };
    let place = TopicIdPartition { topic_id: topic.id, partition: name.partition };
    if target(partition) != wanted.from {
        return outdated("The partition has other replicas by now");
    }
    let Some(to) = wanted.to else {
        if image.moved_for(place).is_none() {
            return outdated("The cluster does not move the partition");
        }
        let replica_sets = reassign::cancelled(situation, topic, partition)?;
        reassign::enter(
            situation,
            draft,
            loads,
            (topic, name.partition),
            replica_sets,
            wanted.cause,
        );
        next.moves.remove(&place);
        return Ok(());
    };
    let is_new = |node: &&NodeId| !wanted.from.contains(node);
    let may_get = |node: &NodeId| {
        image.broker(*node).is_some_and(|it| replicas::may_hold(it) && !it.is_cordoned())
    };
    if partition.is_reassigned() || *under_way >= MOVES_AT_A_TIME {
        return outdated("Replicas are still being moved");
    }
    // Without a leader it is not certain who has all records.
    if partition.leader.is_none() || to.len() != wanted.from.len() {
        return outdated("The partition could lose records");
    }
    if !to.iter().filter(is_new).all(may_get) {
        return outdated("A broker is away that was to get a replica");
    }
    replicas::check_assignments(image, std::slice::from_ref(&to), to.len(), &wanted.from)?;
    let replica_sets = reassign::ReplicaSets::on_the_way(partition, &to);
    reassign::enter(situation, draft, loads, (topic, name.partition), replica_sets, wanted.cause);
    next.moves.insert(place, wanted.cause);
    next.is_spreading |= wanted.cause == Cause::Balanced;
    *under_way += 1;
    Ok(())
}
