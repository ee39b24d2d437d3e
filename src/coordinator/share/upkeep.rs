//! Keeps the log and the memory bounded.
//!
//! The log is needed from the oldest of the share partitions' last snapshots on. A share partition
//! that is seldom written would hold that point back, so its snapshot is written again from time to
//! time. A log that holds nothing but last snapshots and live pages is left alone.
//!
//! A page of sleepers may be needed for years, and holds the log's start back too. Pages are large, so
//! they are written again only if that frees more than it writes. The machine does not have their
//! content: it names them in an effect, and the shell returns them in a command, step by step.

use std::sync::Arc;

use imbl::ordmap::DiffItem;

use crate::share::command::{Effect, PagesFound, Prune, Relocation};
use crate::share::encoding::size_bytes;
use crate::share::record::ShareStateRecord;
use crate::share::state::{Note, ShareDecision, ShareStateMachine};
use ottla_metadata::Image;
use ottla_types::machine::Now;
use ottla_types::{Monotonic, Offset};

/// The most bytes that one tick writes, unless they are one record: a decision is one batch. The next
/// tick, with the rest, follows at once.
const BYTES_PER_TICK: usize = 128 << 10;

pub(super) fn loaded(machine: &ShareStateMachine, now: Monotonic, decision: &mut ShareDecision) {
    let prune_due = now.plus(machine.config.prune_interval);
    decision.notes.extend([
        Note::ColdSnapshotsDue(now.plus(machine.config.cold_snapshot_interval)),
        Note::PruneDue(prune_due),
        // Topics may have been deleted while nobody coordinated. By then the metadata has caught up.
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
        let log_start = machine.first_needed();
        decision.effects.push(Effect::Prune(Prune { partition, leader_epoch, log_start }));
        let until = machine.pages.worth_moving(machine.first_snapshot());
        decision.effects.extend(until.and_then(|until| next_step(machine, log_start, until)));
        decision.notes.push(Note::PruneDue(now.monotonic.plus(machine.config.prune_interval)));
    }
}

/// Writes again those of the pages that have not been removed or moved while they were read.
pub(super) fn relocate(
    machine: &ShareStateMachine,
    now: Monotonic,
    step: &Relocation,
    found: PagesFound,
    decision: &mut ShareDecision,
) {
    if (step.pages.partition, step.pages.leader_epoch) != machine.leadership {
        return;
    }
    for (offset, (key, page)) in found {
        if machine.pages.offset(&key, page.header.id) == Some(offset) {
            decision.records.push(ShareStateRecord::Page(key, page));
        }
    }
    let from = step.pages.offsets.last().map_or(step.until, |last| last.plus(1));
    match next_step(machine, from, step.until) {
        Some(effect) => decision.effects.push(effect),
        // Otherwise a page that cannot be found would be looked for without a pause.
        None if decision.records.is_empty() => {}
        None => decision.notes.push(Note::PruneDue(now)),
    }
}

fn next_step(machine: &ShareStateMachine, from: Offset, until: Offset) -> Option<Effect> {
    let pages = machine.page_offsets(machine.pages.step(from, until));
    (!pages.offsets.is_empty()).then_some(Effect::Relocate(Relocation { pages, until }))
}

fn remove_deleted(machine: &ShareStateMachine, decision: &mut ShareDecision) {
    let deleted = machine.states.keys().filter(|key| machine.image.has_deleted(key.topic_id));
    let tombstones = deleted.map(|key| ShareStateRecord::Tombstone(key.clone()));
    if write_some(tombstones, decision) {
        decision.notes.push(Note::RemovalDue(None));
    }
}

fn snapshot_cold(machine: &ShareStateMachine, now: Now, decision: &mut ShareDecision) {
    let first = machine.first_snapshot().offset;
    let live_records = machine.states.len() + machine.pages.by_offset.range(first..).count();
    let is_all_live = usize::try_from(machine.log_end.since(first)) == Ok(live_records);
    let cold = machine.snapshots.range(..machine.cold_before).filter_map(|(_, (key, _))| {
        let state = machine.states.get(key)?;
        let snapshot = state.snapshot(state.created_at, now.wall);
        Some(ShareStateRecord::Snapshot(key.clone(), snapshot))
    });
    if is_all_live || write_some(cold, decision) {
        let due = now.monotonic.plus(machine.config.cold_snapshot_interval);
        decision.notes.push(Note::ColdSnapshotsDue(due));
    }
}

/// Adds as many of `records` as one tick may write. True if that is all.
fn write_some(
    records: impl Iterator<Item = ShareStateRecord>,
    decision: &mut ShareDecision,
) -> bool {
    let mut total_bytes = 0;
    for record in records {
        total_bytes += size_bytes(&record);
        if total_bytes > BYTES_PER_TICK && !decision.records.is_empty() {
            return false;
        }
        decision.records.push(record);
    }
    true
}
