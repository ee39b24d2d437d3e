//! The checkpoint of one directory. Its order makes the catalog authoritative up to the recovery
//! points: note the state of the logs; sync the segments; then apply, flush and sync the catalog;
//! then publish.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::error::StorageError;
use crate::flush::SyncPlan;
use crate::flush::budget::Unsynced;
use crate::known::index::FiledMarks;
use crate::known::names::METADATA_TOPIC;
use crate::known::producers::{Forgotten, ProducerState};
use crate::known::transactions::AbortedTransaction;
use crate::partition_log::{Log, Trimming, Writer};
use crate::segment::SegmentPoint;
use crate::shared::DirectoryShared;
use crate::stored;
use ottla_storage::{CatalogBatch, share_out};
use ottla_types::{LeaderEpoch, Monotonic, Offset, ProducerId};

/// Number of logs that are synced at a time. The other threads stay free for other work.
const SYNCS_AT_A_TIME: usize = 4;

/// A batch is closed once it has so many changes of producers. It takes some 300 bytes of memory for each.
const PRODUCERS_AT_A_TIME: usize = 10_000;

/// So many fit between two syncs of the catalog.
const HIGH_WATERMARKS_AT_A_TIME: usize = 800;

/// A consistent snapshot of one log at the start of the checkpoint.
struct Noted {
    log: Arc<Log>,
    plan: SyncPlan,
    producers: Vec<(ProducerId, Option<ProducerState>)>,
    forgotten: Forgotten,
    aborted: Vec<AbortedTransaction>,
    /// None of them if the plan has several segments.
    filed: FiledMarks,
}

/// The part of a noted log that went into the catalog.
struct StoredNote {
    noted: Noted,
    high_watermark: Offset,
    epoch: Option<LeaderEpoch>,
    /// The number of the incidents that are in the batch.
    incidents: Option<u64>,
}

/// The regular checkpoint. It takes those of `logs` that are due; the next one looks at the others again.
pub(crate) fn checkpoint_due(
    shared: &DirectoryShared,
    logs: Vec<Arc<Log>>,
) -> Result<(), StorageError> {
    let (now, mut due, mut unsynced) = (shared.clock.monotonic(), Vec::new(), Vec::new());
    for log in logs {
        match log.may_wait(now) {
            Some(records) => unsynced.push((records, log)),
            None => due.push(log),
        }
    }
    let [chosen, mut waiting] = shared.sync_budget.lock().choose(unsynced, now);
    for log in &waiting {
        log.active().note_waiting();
        log.note_change();
    }
    due.extend(chosen);
    checkpoint(shared, &due)?;
    waiting.retain(|log| {
        log.ends.stored_high_watermark.load(Ordering::Acquire) != log.high_watermark().0
    });
    store_high_watermarks(shared, &waiting)
}

/// Lowers stored high watermarks that lie beyond the end of their log, as after a power loss. Must precede any append:
/// after a kill, the new records at those offsets would pass for committed. Blocks.
pub(crate) fn lower_high_watermarks<'a>(
    shared: &DirectoryShared,
    logs: impl Iterator<Item = &'a Arc<Log>>,
) -> Result<(), StorageError> {
    let is_ahead = |log: &&Arc<Log>| {
        log.ends.stored_high_watermark.load(Ordering::Acquire) > log.log_end_offset().0
    };
    let ahead: Vec<_> = logs.filter(is_ahead).cloned().collect();
    if !ahead.is_empty() {
        ottla_types::reached!("log: recovery lowers a stored high watermark");
    }
    store_high_watermarks(shared, &ahead)
}

/// Stores the high watermarks of logs that are not synced yet. After a kill they tell which records were committed:
/// consumers get those at once, and a truncation sets them aside.
fn store_high_watermarks(shared: &DirectoryShared, logs: &[Arc<Log>]) -> Result<(), StorageError> {
    logs.chunks(HIGH_WATERMARKS_AT_A_TIME).try_for_each(|logs| store_in_one_batch(shared, logs))
}

fn store_in_one_batch(shared: &DirectoryShared, logs: &[Arc<Log>]) -> Result<(), StorageError> {
    let note = |log: Arc<Log>| {
        let writer = log.writer.lock();
        let noted =
            (log.cuts.load(Ordering::Acquire), writer.producers.forgotten(), log.high_watermark());
        drop(writer);
        (log, noted)
    };
    let mut noted: Vec<_> = logs.iter().cloned().map(note).collect();
    let is_current = |log: &Log, cuts| {
        log.cuts.load(Ordering::Acquire) == cuts && !log.is_closed.load(Ordering::Acquire)
    };
    durably(shared, |batch| {
        noted.retain(|(log, (cuts, ..))| is_current(log, *cuts));
        for (log, (_, forgotten, _)) in &noted {
            let same = Offset(log.ends.stored_recovery_point.load(Ordering::Acquire));
            stored::put_progress(batch, log, *forgotten, same);
        }
    })?;
    for (log, (cuts, _, high_watermark)) in noted {
        let _writer = log.writer.lock();
        if is_current(&log, cuts) {
            log.ends.stored_high_watermark.store(high_watermark.0, Ordering::Release);
        }
    }
    Ok(())
}

fn durably<T>(
    shared: &DirectoryShared,
    fill: impl FnOnce(&mut CatalogBatch) -> T,
) -> Result<T, StorageError> {
    shared.gate.durably(fill).map_err(|error| {
        shared.go_offline(&format!("catalog: {error}"));
        StorageError::Catalog(error)
    })
}

/// Checkpoints those of `logs` that need it. Blocks.
pub(crate) fn checkpoint(shared: &DirectoryShared, logs: &[Arc<Log>]) -> Result<(), StorageError> {
    let (mut noted, mut producers) = (Vec::new(), 0);
    // The next checkpoint sees if this one has stored everything, also after a failure.
    let (needing, others): (Vec<_>, Vec<_>) = logs.iter().partition(|log| log.needs_checkpoint());
    needing.iter().for_each(|log| log.note_change());
    others.iter().for_each(|log| log.page_out_aborted(log.recovery_point()));
    for log in needing {
        *log.flushes.waits_since.lock() = None;
        let one = note(log);
        producers += one.producers.len();
        noted.push(one);
        if producers >= PRODUCERS_AT_A_TIME {
            store_all(shared, std::mem::take(&mut noted))?;
            producers = 0;
        }
    }
    store_all(shared, noted)
}

fn store_all(shared: &DirectoryShared, noted: Vec<Noted>) -> Result<(), StorageError> {
    let synced = sync_all(shared, noted)?;
    if synced.is_empty() {
        return Ok(());
    }
    let stored: Vec<Put> =
        durably(shared, |batch| synced.into_iter().map(|noted| put(batch, noted)).collect())?;
    for note in stored {
        match note {
            Put::Stored(stored) => publish(stored),
            Put::Outdated(noted) => give_back(noted),
        }
    }
    Ok(())
}

/// Syncs the noted logs, several at a time, since one commit of a journal serves all that wait for
/// it. If a sync cannot start because too many files are open, the log is left to the next
/// checkpoint.
fn sync_all(shared: &DirectoryShared, noted: Vec<Noted>) -> Result<Vec<Noted>, StorageError> {
    let sync = |mut noted: Noted| {
        let outcome = noted.log.sync(&noted.plan);
        if let (Ok(()), [point]) = (&outcome, &noted.plan.segments[..]) {
            noted.filed = point.file_marks(&*noted.log.shared.disk);
        }
        (outcome, noted)
    };
    let mut synced = Vec::with_capacity(noted.len());
    let mut late = None;
    for (outcome, noted) in share_out(&*shared.offload, SYNCS_AT_A_TIME, noted, sync)? {
        match outcome {
            Ok(()) => synced.push(noted),
            Err(error @ StorageError::TooManyOpenFiles(_)) => {
                give_back(noted);
                late = Some(error);
            }
            Err(error) => return Err(error),
        }
    }
    if let Some(error) = late {
        tracing::warn!(%error, "not all logs are checkpointed: the next checkpoint tries again");
    }
    Ok(synced)
}

fn note(log: &Arc<Log>) -> Noted {
    let mut writer = log.writer.lock();
    let changed = writer.producers.take_changed();
    note_with(log, &writer, changed)
}

fn note_with(log: &Arc<Log>, writer: &Writer, producers: BTreeSet<ProducerId>) -> Noted {
    Noted {
        log: Arc::clone(log),
        plan: log.plan_sync_with(writer),
        producers: producers
            .into_iter()
            .map(|id| (id, writer.producers.get(id).cloned()))
            .collect(),
        forgotten: writer.producers.forgotten(),
        aborted: log.transactions.lock().aborted_from(log.recovery_point()).copied().collect(),
        filed: FiledMarks::default(),
    }
}

/// The outcome for a noted log.
enum Put {
    /// The log is in the batch.
    Stored(StoredNote),
    /// The log was cut after it was noted, or the catalog has a later state of it.
    Outdated(Noted),
}

/// Puts a noted log into the batch, unless a cut or another checkpoint has stored it since. Takes no
/// log's writer lock, because a cut holds that while it waits for the catalog.
fn put(batch: &mut CatalogBatch, noted: Noted) -> Put {
    let log = &noted.log;
    if log.cuts.load(Ordering::Acquire) != noted.plan.cuts
        || log.ends.stored_recovery_point.load(Ordering::Acquire) > noted.plan.log_end.0
        || log.is_closed.load(Ordering::Acquire)
    {
        return Put::Outdated(noted);
    }
    stored::put_identity(batch, log);
    stored::put_progress(batch, log, noted.forgotten, noted.plan.log_end);
    let high_watermark = log.high_watermark();
    let epoch = log.latest_epoch();
    if log.ends.has_new_fingerprint.swap(false, Ordering::AcqRel)
        || epoch.map_or(-1, |epoch| epoch.0) != log.ends.durable_epoch.load(Ordering::Acquire)
    {
        stored::put_epochs(batch, log);
    }
    // The local start may have passed segments since they were noted.
    let local_start = Offset(log.ends.local_start_target.load(Ordering::Acquire));
    let is_removed = |point: &SegmentPoint| {
        point.segment.next_offset() <= local_start && !Arc::ptr_eq(&point.segment, &log.active())
    };
    for point in &noted.plan.segments {
        match is_removed(point) {
            // Recovery drops it unread.
            true => _ = point.segment.note_filed(FiledMarks::default()),
            false => stored::put_filed_segment(batch, log, point, noted.filed),
        }
    }
    for (id, state) in &noted.producers {
        stored::put_producer(batch, log, *id, state.as_ref());
    }
    for aborted in &noted.aborted {
        stored::put_aborted(batch, log, aborted);
    }
    let unstored = log.incidents.lock().is_unstored();
    let incidents = unstored.then(|| stored::put_incidents(batch, log));
    Put::Stored(StoredNote { noted, high_watermark, epoch, incidents })
}

/// Marks the changes of a log that was not stored as still to be stored.
fn give_back(noted: Noted) {
    let changed = noted.producers.iter().map(|(id, _)| *id).collect();
    noted.log.producers_changed_again(changed);
}

fn publish(stored: StoredNote) {
    let StoredNote { noted: Noted { log, plan, .. }, high_watermark, epoch, incidents } = stored;
    if let Some(number) = incidents {
        log.incidents.lock().note_stored(number);
    }
    let writer = log.writer.lock();
    if log.cuts.load(Ordering::Acquire) != plan.cuts {
        return;
    }
    for point in &plan.segments {
        point.segment.note_stored(point);
    }
    log.ends.flushed.fetch_max(plan.log_end.0, Ordering::AcqRel);
    let before = log.ends.recovery_point.fetch_max(plan.log_end.0, Ordering::AcqRel);
    // Those of this checkpoint stay until the next one, for the consumers that keep up.
    log.page_out_aborted(Offset(before));
    log.ends.stored_high_watermark.store(high_watermark.0, Ordering::Release);
    if let Some(epoch) = epoch {
        log.ends.durable_epoch.fetch_max(epoch.0, Ordering::AcqRel);
    }
    drop(writer);
    log.delete_outdated();
}

impl Log {
    /// Checkpoints this log up to its present end, without waiting for the syncs of other logs. Blocks.
    pub(crate) fn checkpoint_alone(&self, _trimming: &Trimming) -> Result<(), StorageError> {
        let log =
            self.me.upgrade().ok_or(StorageError::Poisoned("the log was closed".to_owned()))?;
        let noted = {
            let writer = self.writer.lock();
            // The directory's checkpoint may have taken the changes, and may store them later or never.
            note_with(&log, &writer, writer.producers.states().keys().copied().collect())
        };
        self.sync(&noted.plan)?;
        let mut outcome = None;
        self.store(|batch| outcome = Some(put(batch, noted)))?;
        // Nothing was cut meanwhile. So if the note is outdated, a later one is durable now.
        if let Some(Put::Stored(stored)) = outcome {
            publish(stored);
        }
        Ok(())
    }

    /// Returns the records behind the recovery point, if there are any and their checkpoint may wait.
    fn may_wait(&self, now: Monotonic) -> Option<Unsynced> {
        let (recovery_point, segments) = (self.recovery_point(), self.segments.load());
        let is_urgent = self.topic_partition.topic.as_str() == METADATA_TOPIC
            || self.ends.stored_high_watermark.load(Ordering::Acquire) < 0
            // Recovery must not take records that were synced on request for a torn tail.
            || self.flushed_offset() > recovery_point
            || self.incidents.lock().is_unstored();
        if recovery_point >= self.log_end_offset() || is_urgent || self.is_poisoned() {
            return None;
        }
        let behind = segments.iter().rev().take_while(|it| it.next_offset() > recovery_point);
        Some(Unsynced {
            since: *self.flushes.waits_since.lock().get_or_insert(now),
            size_bytes: behind.map(|segment| segment.unstored_bytes()).sum(),
            has_sealed: segments.last().is_some_and(|it| it.base_offset() > recovery_point),
        })
    }

    fn needs_checkpoint(&self) -> bool {
        if self.is_poisoned() || self.is_closed.load(Ordering::Acquire) {
            return false;
        }
        self.recovery_point() != self.log_end_offset()
            || self.ends.stored_high_watermark.load(Ordering::Acquire) != self.high_watermark().0
            || self.segments.load().iter().any(|segment| segment.is_worth_storing())
            || self.incidents.lock().is_unstored()
            || self.writer.lock().producers.has_changed()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;
    use crate::AppendOrigin;
    use crate::testing::world::{World, idempotent, one_log};
    use ottla_types::LeaderEpoch;

    #[test]
    fn truncation_waiting_for_catalog_does_not_block_checkpoint_holding_it() {
        let world = World::new();
        let (_directory, log) = one_log(&world);
        log.append_as_leader(idempotent(7, 0, 0, 5), LeaderEpoch(1), AppendOrigin::Client).unwrap();
        let noted = note(&log);
        // As during a cut: it holds the writer's lock and is about to ask for the catalog.
        let writer = log.writer.lock();
        log.cuts.fetch_add(1, Ordering::AcqRel);
        let (send, received) = mpsc::channel();
        std::thread::spawn(move || {
            let outcome = put(&mut CatalogBatch::default(), noted);
            let _ = send.send(outcome);
        });
        let outcome = received.recv_timeout(Duration::from_secs(20));
        drop(writer);
        let noted = outcome.expect("the checkpoint waited 20 s for the writer of a cut log");
        let Put::Outdated(noted) = noted else {
            panic!("what was noted before a cut is not stored")
        };
        give_back(noted);
        assert!(log.needs_checkpoint(), "the producers' changes are still to be stored");
    }
}
