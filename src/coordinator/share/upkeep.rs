//! Keeps the log and the memory bounded.
//!
//! The log is needed from the oldest of the share partitions' last snapshots on. A share partition
//! that is seldom written would hold that point back, so its snapshot is written again from time to
//! time. A log that holds nothing but last snapshots is left alone.

use std::sync::Arc;

use imbl::ordmap::DiffItem;

use crate::coordinator::share::command::Prune;
use crate::coordinator::share::encoding::size_bytes;
use crate::coordinator::share::record::ShareStateRecord;
use crate::coordinator::share::state::{Note, ShareDecision, ShareStateMachine};
use crate::metadata::Image;
use crate::types::Monotonic;
use crate::types::machine::Now;

/// The most bytes that one tick writes, unless they are one record: a decision is one batch. The next
/// tick, with the rest, follows at once.
const BYTES_PER_TICK: usize = 128 << 10;

pub(super) fn loaded(machine: &ShareStateMachine, now: Monotonic, decision: &mut ShareDecision) {
    let prune_due = now.plus(machine.config.prune_interval);
    decision.notes.extend([
        Note::ColdSnapshotsDue(now.plus(machine.config.cold_snapshot_interval)),
        Note::PruneDue(prune_due),
        // Topics may have been deleted while nobody coordinated. But one that is missing now may also
        // be so new that only the last coordinator has heard of it.
        Note::RemovalDue(Some(prune_due)),
    ]);
}

pub(super) fn metadata_changed(
    machine: &ShareStateMachine,
    now: Monotonic,
    image: Arc<Image>,
    decision: &mut ShareDecision,
) {
    let has_deletion = machine.image.topics.diff(&image.topics).any(|item| match item {
        DiffItem::Remove(..) => true,
        DiffItem::Update { old: (_, old), new: (_, new) } => old.id != new.id,
        DiffItem::Add(..) => false,
    });
    if has_deletion {
        decision.notes.push(Note::RemovalDue(Some(now)));
    }
    decision.notes.push(Note::Image(image));
}

/// Does the first thing that is due. Each has a tick of its own, so it sees the records of the one before.
pub(super) fn tick(machine: &ShareStateMachine, now: Now, decision: &mut ShareDecision) {
    let is_due = |due: Option<Monotonic>| due.is_some_and(|due| due <= now.monotonic);
    if is_due(machine.removal_due) {
        remove_deleted(machine, decision);
    } else if is_due(machine.cold_snapshots_due) {
        snapshot_cold(machine, now, decision);
    } else if is_due(machine.prune_due) {
        let (partition, leader_epoch) = machine.leadership;
        decision.effects.push(Prune { partition, leader_epoch, log_start: machine.first_needed() });
        decision.notes.push(Note::PruneDue(now.monotonic.plus(machine.config.prune_interval)));
    }
}

fn remove_deleted(machine: &ShareStateMachine, decision: &mut ShareDecision) {
    let deleted = machine.states.keys().filter(|key| !machine.has_partition(key));
    let tombstones =
        deleted.map(|key| (size_bytes(key, 0), ShareStateRecord::Tombstone(key.clone())));
    if write_some(tombstones, decision) {
        decision.notes.push(Note::RemovalDue(None));
    }
}

fn snapshot_cold(machine: &ShareStateMachine, now: Now, decision: &mut ShareDecision) {
    let needed_records = machine.log_end.since(machine.first_needed());
    let has_only_snapshots = usize::try_from(needed_records) == Ok(machine.states.len());
    let cold = machine.snapshots.range(..machine.cold_before).filter_map(|(_, key)| {
        let state = machine.states.get(key)?;
        let snapshot = state.snapshot(state.created_at, now.wall);
        let record = ShareStateRecord::Snapshot(key.clone(), snapshot);
        Some((size_bytes(key, state.batches.count()), record))
    });
    if has_only_snapshots || write_some(cold, decision) {
        let due = now.monotonic.plus(machine.config.cold_snapshot_interval);
        decision.notes.push(Note::ColdSnapshotsDue(due));
    }
}

/// Adds as many of `records`, which come with their sizes, as one tick may write. True if that is all.
fn write_some(
    records: impl Iterator<Item = (usize, ShareStateRecord)>,
    decision: &mut ShareDecision,
) -> bool {
    let mut total_bytes = 0;
    for (size_bytes, record) in records {
        total_bytes += size_bytes;
        if total_bytes > BYTES_PER_TICK && !decision.records.is_empty() {
            return false;
        }
        decision.records.push(record);
    }
    true
}
