//! Opens a log. The part that the catalog knows is trusted, the rest is read and checked batch by
//! batch, and the log is cut at the first batch that is not whole.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::compact::removed::{self, REMOVED_FILE};
use crate::directory::damage::DamageNotes;
use crate::directory::forgetting::forget_what_is_gone;
use crate::directory::tail::{LaterFiles, MAX_SEARCHED_BYTES, NoBatch, Tail, check_batch};
use crate::directory::to_open::LogToOpen;
use crate::error::{ReadError, StorageError};
use crate::known::basis::CompactionBasis;
use crate::known::epochs::{EpochHistory, EpochStart};
use crate::known::incidents::{FOLDER_WAS_GONE, Incident, IncidentKind, Incidents};
use crate::known::index::SegmentIndex;
use crate::known::names::STAND_IN;
use crate::known::owner::LogOwner;
use crate::known::producers::{Forgotten, Producers};
use crate::known::recovery_summary::RecoverySummary;
use crate::known::removed::RemovedTombstones;
use crate::known::salvageable::SalvageableFile;
use crate::known::transactions::Transactions;
use crate::partition_log::{Log, LogParts, OutdatedFile, Starts};
use crate::replace::swap::finish_swaps;
use crate::salvage::files::Growth;
use crate::segment::{DAMAGED_SUFFIX, DELETED_SUFFIX, Segment, base_offset_of};
use crate::shared::{DirectoryShared, warn_of_damaged};
use crate::stored::format::SegmentEntry;
use crate::stored::{self, StoredLog};
use crate::trim::rewind::LogFiles;
use crate::trim::start_file::{START_FILE, StartFile};
use ottla_types::{Offset, ProducerId, TimestampMs, TopicIdPartition, TopicPartition};

/// Opens an existing log.
pub(crate) fn recover(
    shared: &Arc<DirectoryShared>,
    mut log: LogToOpen,
    damage: &DamageNotes,
) -> Result<Arc<Log>, StorageError> {
    let brought = || StoredLog { owner: Some(LogOwner::nobody()), ..StoredLog::default() };
    let mut is_unknown = log.catalog_lost || log.stored.is_none();
    let mut stored = log.stored.take().unwrap_or_else(brought);
    let path = log.path.join(STAND_IN);
    if is_of_empty_stand_in(&stored)
        && !shared.disk.try_exists(&path).map_err(StorageError::io("read", &path))?
    {
        ottla_types::reached!("log: a missing folder replaces its empty stand-in");
        // The missing folder was put back. Its first segment may begin anywhere.
        (stored.progress, is_unknown) = (None, true);
    }
    finish_swaps(shared, &log, &stored, stored.progress.is_some())?;
    let mut recovery =
        Recovery { is_loss: is_unknown, ..Recovery::new(shared, &log, stored, damage) };
    recovery.read_files()?;
    recovery.finish(log)
}

fn is_of_empty_stand_in(stored: &StoredLog) -> bool {
    stored.epochs.is_empty()
        && stored.progress.as_ref().is_some_and(|progress| progress.recovery_point == 0)
        && stored.incidents.iter().any(|incident| incident.reason == FOLDER_WAS_GONE)
}

/// The state that is built up while the files are read.
struct Recovery<'a> {
    shared: &'a Arc<DirectoryShared>,
    path: PathBuf,
    name: TopicPartition,
    stored: StoredLog,
    log_start: Offset,
    local_start: Offset,
    /// `None` if the folder has no such file, and `Some(None)` if it is damaged.
    start_file: Option<Option<StartFile>>,
    /// Likewise.
    removed: Option<Option<(RemovedTombstones, CompactionBasis)>>,
    outdated: Vec<OutdatedFile>,
    is_stand_in: bool,
    recovery_point: Offset,
    segments: Vec<Arc<Segment>>,
    tail: Tail,
    summary: RecoverySummary,
    cache_only: bool,
    damage: &'a DamageNotes,
    incidents: Incidents,
    /// The offset at which the log was cut, and the number of bytes that this removed.
    cut_at: Offset,
    cut_bytes: u64,
    /// True if a cut is more than the end of what was not synced, or nothing tells the two apart.
    is_loss: bool,
    may_salvage: bool,
    /// True if the file ends within the batch at the cut.
    is_torn: bool,
    /// True if an earlier start has found a loss. Segments that do not fit may then be copies from another replica.
    awaits_salvage: bool,
    /// True if records of a gap may be back. The catalog knows nothing of their transactions.
    has_lost_bridge: bool,
    /// True if a crash is not known to explain an incomplete batch.
    may_be_put_back: bool,
    salvageable: BTreeSet<SalvageableFile>,
}

impl<'a> Recovery<'a> {
    fn new(
        shared: &'a Arc<DirectoryShared>,
        log: &LogToOpen,
        mut stored: StoredLog,
        damage: &'a DamageNotes,
    ) -> Self {
        let known = stored.progress.is_some();
        let progress = stored.progress.clone().unwrap_or_default();
        let forgotten = Forgotten {
            highest: (progress.highest_forgotten_producer >= 0 && known)
                .then_some(ProducerId(progress.highest_forgotten_producer)),
            incomplete: progress.producers_incomplete,
        };
        let ongoing = stored
            .producers
            .iter()
            .filter_map(|(&id, state)| state.transaction_start.map(|first| (first, id)));
        let epochs = EpochHistory::from_entries(stored.epochs.iter().copied())
            .with_fingerprints(stored.fingerprints.clone());
        let last_epoch = epochs.epoch_at(Offset(progress.recovery_point - 1));
        let tail = Tail {
            epochs,
            transactions: Transactions::from_parts(ongoing, stored.aborted.iter().copied()),
            producers: Producers::from_parts(stored.producers.clone(), forgotten),
            last_epoch,
        };
        Self {
            shared,
            path: log.path.clone(),
            name: log.topic_partition.clone(),
            log_start: progress.first_offset(),
            local_start: Offset(progress.log_start),
            start_file: None,
            removed: None,
            outdated: Vec::new(),
            is_stand_in: false,
            recovery_point: Offset(progress.recovery_point),
            segments: Vec::new(),
            tail,
            summary: RecoverySummary { rebuilt: !known, ..RecoverySummary::default() },
            cache_only: log.cache_only,
            damage,
            incidents: Incidents::from_stored(std::mem::take(&mut stored.incidents)),
            cut_at: Offset(progress.recovery_point),
            cut_bytes: 0,
            is_loss: false,
            may_salvage: log.may_salvage,
            is_torn: false,
            awaits_salvage: false,
            has_lost_bridge: false,
            may_be_put_back: damage.was_closed(),
            salvageable: BTreeSet::new(),
            stored,
        }
    }

    /// Reads the segments, from the lowest on.
    fn read_files(&mut self) -> Result<(), StorageError> {
        let sizes = self.list()?;
        let bases = self.without_put_back(sizes)?;
        self.awaits_salvage = !self.salvageable.is_empty();
        if self.summary.rebuilt {
            self.derive_starts(bases.first().copied().unwrap_or(Offset::ZERO));
            if bases.first().is_some_and(|first| *first > self.local_start) {
                ottla_types::reached!("log: recovery misses the catalog and the first segment");
                self.cut_at_missing(self.local_start)?;
            }
        }
        let bases = self.without_strangers(bases)?;
        let last_stored = self.stored.segments.last_key_value().map(|(&base, _)| base);
        let mut missing = self.missing(&bases).into_iter().peekable();
        for (index, &base) in bases.iter().enumerate() {
            let segment = Segment::open(&self.shared.disk, &self.path, base)?;
            let ends_below_start =
                bases.get(index + 1).is_some_and(|&next| next <= self.local_start);
            if ends_below_start {
                ottla_types::reached!("log: recovery finishes a segment's deletion");
                // A crash interrupted its removal, which was decided.
                self.shared.discard_file(segment.path(), Duration::ZERO)?;
                continue;
            }
            if let Some(gone) = missing.next_if(|&gone| gone < base) {
                self.cut_at_missing(gone)?;
            }
            let overlaps = self.segments.last().is_some_and(|last| base < last.next_offset());
            if self.summary.truncated.is_none() && overlaps {
                self.set_aside(&segment, "it begins within the segment before it")?;
                continue;
            }
            if let Some(reason) = self.gap_before(base) {
                self.cut_here(reason, false)?;
            }
            if self.summary.truncated.is_some() {
                ottla_types::reached!("log: recovery sets aside a segment behind a cut");
                self.set_aside_behind_cut(&segment)?;
                continue;
            }
            let entry = self.stored.segments.get(&base).cloned();
            let sealed_long_ago = entry.is_some() && last_stored != Some(base);
            self.take(Arc::new(segment), entry, sealed_long_ago, &bases[index + 1..])?;
        }
        missing.next().map_or(Ok(()), |gone| self.cut_at_missing(gone))
    }

    /// Makes the segments salvageable that somebody has put back, as over the bridges of their gaps. Returns the others.
    fn without_put_back(
        &mut self,
        mut sizes: BTreeMap<Offset, u64>,
    ) -> Result<Vec<Offset>, StorageError> {
        for (base, entry) in &self.stored.segments {
            if sizes.get(base).copied() <= u64::try_from(entry.size_bytes).ok() {
                continue;
            }
            let segment = Segment::open(&self.shared.disk, &self.path, *base)?;
            let mark = self.stored.marks.get(base).and_then(|marks| marks.last());
            let is_sealed = self.stored.segments.keys().next_back() != Some(base);
            let growth = segment.growth(entry, mark, is_sealed)?;
            self.may_be_put_back |= growth == Growth::Unknown;
            if growth == Growth::Replaced {
                self.salvageable.extend(match self.may_salvage {
                    true => self.shared.set_aside_salvageable(&segment, None)?,
                    false => self.shared.set_aside_file(segment.path()).map(|_| None)?,
                });
                sizes.remove(base);
                self.has_lost_bridge = true;
            }
        }
        let is_gone = |base| self.stored.segments.contains_key(&base) && !sizes.contains_key(&base);
        self.has_lost_bridge |= self.incidents.bridges().any(is_gone);
        Ok(sizes.into_keys().collect())
    }

    /// Finds the starts of a log that the catalog does not know, and whose segments begin at `first_base`.
    fn derive_starts(&mut self, first_base: Offset) {
        (self.log_start, self.local_start) = match &self.start_file {
            None => (first_base, first_base),
            Some(Some(file)) if file.starts.has_remote() => (file.starts.log, file.starts.local),
            Some(Some(file)) => {
                // Earlier segments stay: somebody may have put them back.
                let start = file.starts.local.min(first_base);
                (start, start)
            }
            Some(None) => {
                // A leader has the records below its log start deleted, so in doubt that is low.
                tracing::error!(log = %self.name, "the catalog is lost and {START_FILE} is corrupt: the log is taken to start at 0");
                (Offset::ZERO, Offset::ZERO)
            }
        };
        let known = self.remote_epochs().iter().chain(self.tail.epochs.entries());
        self.tail.epochs = EpochHistory::from_entries(known.copied());
    }

    /// True if what lies behind the cut can be taken back later.
    fn salvages(&self) -> bool {
        self.may_salvage && (self.is_loss || self.awaits_salvage)
    }

    fn set_aside_behind_cut(&mut self, segment: &Segment) -> Result<(), StorageError> {
        let file_bytes = segment.file_bytes()?;
        self.cut_bytes += file_bytes;
        if !self.salvages() || file_bytes == 0 {
            return self.shared.set_aside_file(segment.path()).map(drop);
        }
        let entry = self.stored.segments.get(&segment.base_offset());
        let entry = entry.filter(|it| u64::try_from(it.size_bytes) == Ok(file_bytes));
        let end = entry.map(|it| Offset(it.next_offset));
        let known = end.and_then(|end| self.tail.epochs.epoch_at(end.plus(-1))).zip(end);
        self.salvageable.extend(self.shared.set_aside_salvageable(segment, known)?);
        Ok(())
    }

    fn remote_epochs(&self) -> &[EpochStart] {
        self.start_file.iter().flatten().next().map_or(&[], |file| &file.epochs)
    }

    /// Returns the sizes of the segments, by their base offsets.
    fn list(&mut self) -> Result<BTreeMap<Offset, u64>, StorageError> {
        let disk = &self.shared.disk;
        let entries = disk.list(&self.path).map_err(StorageError::io("list", &self.path))?;
        let mut sizes = BTreeMap::new();
        for entry in entries {
            if entry.name.ends_with(DELETED_SUFFIX) {
                self.shared.discard_later(self.path.join(&entry.name), Duration::ZERO);
            } else if entry.name.ends_with(DAMAGED_SUFFIX) {
                let path = self.path.join(&entry.name);
                warn_of_damaged(&path);
                self.salvageable.extend(SalvageableFile::of(&path));
                self.outdated.extend(OutdatedFile::of(path));
            } else if entry.name == START_FILE {
                let read = StartFile::read(&**disk, &self.path);
                // With a catalog, an unreadable file is simply written again.
                self.start_file =
                    Some(if self.summary.rebuilt { read? } else { read.ok().flatten() });
            } else if entry.name == REMOVED_FILE {
                self.removed = Some(RemovedTombstones::read(self.shared, &self.path)?);
            } else if entry.name == STAND_IN {
                self.is_stand_in = true;
            } else if let Some(base) = base_offset_of(&entry.name) {
                sizes.insert(base, entry.size_bytes);
            }
        }
        Ok(sizes)
    }

    /// Removes the segments below the recovery point that the catalog does not know: they do not
    /// belong there, or a crash interrupted their removal.
    fn without_strangers(&mut self, mut bases: Vec<Offset>) -> Result<Vec<Offset>, StorageError> {
        if self.summary.rebuilt {
            return Ok(bases);
        }
        let stored = &self.stored.segments;
        let is_stranger = |base: &Offset| *base < self.recovery_point && !stored.contains_key(base);
        let strangers: Vec<Offset> = bases.iter().copied().filter(is_stranger).collect();
        bases.retain(|base| !strangers.contains(base));
        for base in strangers {
            let segment = Segment::open(&self.shared.disk, &self.path, base)?;
            if base < self.local_start && !self.awaits_salvage {
                self.shared.discard_file(segment.path(), Duration::ZERO)?;
            } else {
                ottla_types::reached!("log: recovery sets aside an unlisted segment");
                self.set_aside(&segment, "the catalog knows no such segment")?;
            }
        }
        Ok(bases)
    }

    /// Returns the segments with records that the catalog lists but that are not among `bases`.
    fn missing(&self, bases: &[Offset]) -> Vec<Offset> {
        let has_records = |entry: &SegmentEntry| {
            entry.size_bytes > 0 && Offset(entry.next_offset) > self.local_start
        };
        let stored = self.stored.segments.iter();
        let gone = stored.filter(|(base, entry)| !bases.contains(base) && has_records(entry));
        gone.map(|(&base, _)| base).collect()
    }

    fn log_end(&self) -> Offset {
        self.segments.last().map_or(self.local_start, |segment| segment.next_offset())
    }

    /// Returns a description if something is missing between the segments so far and one that
    /// begins at `base`. If the catalog knows that segment, it may begin later. Compaction leaves
    /// gaps only within a segment.
    fn gap_before(&self, base: Offset) -> Option<String> {
        let known = self.stored.segments.contains_key(&base);
        let Some(end) = self.segments.last().map(|last| last.next_offset()) else {
            // A crash has interrupted the emptying of a log that was to begin further back.
            let start = self.local_start;
            return (base > start && !known)
                .then(|| format!("the first segment, {base}, lies behind the start at {start}"));
        };
        let gap_allowed = base > end && known && !self.summary.lost_below_recovery_point;
        (base != end && !gap_allowed).then(|| {
            format!("the segment {base} does not begin where the one before ends, at {end}")
        })
    }

    fn cut_at_missing(&mut self, base: Offset) -> Result<(), StorageError> {
        ottla_types::reached!("log: recovery misses a segment");
        self.summary.lost_below_recovery_point = true;
        self.cut_here(format!("the segment {base} is missing"), false)
    }

    /// Ends the log here. `torn` is true if an interrupted write can have left it so.
    fn cut_here(&mut self, reason: String, torn: bool) -> Result<(), StorageError> {
        if self.summary.truncated.is_some() {
            return Ok(());
        }
        let log_end = self.log_end();
        if self.summary.lost_below_recovery_point || log_end < self.recovery_point {
            tracing::error!(log = %self.name, at = %log_end, %reason, "the log is corrupt or lacks a segment: it ends here for now");
            self.damage.lost()?;
            self.is_loss = true;
        } else {
            tracing::warn!(log = %self.name, at = %log_end, %reason, "the log is incomplete or corrupt, and is truncated");
            // Without a segment before the cut, the log was about to be emptied.
            self.is_loss |= self.damage.was_killed() && !self.segments.is_empty();
            if !torn {
                self.damage.lost_unsynced()?;
            }
        }
        (self.cut_at, self.is_torn) = (log_end, torn);
        self.summary.truncated = Some(reason);
        Ok(())
    }

    /// Sets aside a file that does not belong to the log.
    fn set_aside(&mut self, segment: &Segment, why: &str) -> Result<(), StorageError> {
        if self.awaits_salvage {
            self.salvageable.extend(self.shared.set_aside_salvageable(segment, None)?);
            return Ok(());
        }
        let bytes = segment.file_bytes()?;
        let aside = self.shared.set_aside_file(segment.path())?;
        let reason = format!("{}: {why}; it is now {}", segment.path().display(), aside.display());
        tracing::error!(log = %self.name, %reason, "a file is set aside");
        self.note(
            IncidentKind::SetAside,
            segment.base_offset(),
            segment.base_offset(),
            bytes,
            reason,
        );
        Ok(())
    }

    fn note(&mut self, kind: IncidentKind, from: Offset, to: Offset, bytes: u64, reason: String) {
        let at = self.shared.clock.wall();
        self.incidents.add(Incident { at, kind, from, to, bytes, reason });
    }

    /// Adds a segment: the part that the catalog knows is trusted, the rest is checked.
    fn take(
        &mut self,
        segment: Arc<Segment>,
        entry: Option<SegmentEntry>,
        sealed_long_ago: bool,
        later_bases: &[Offset],
    ) -> Result<(), StorageError> {
        let file_bytes = segment.file_bytes()?;
        let stored_bytes = entry.as_ref().map_or(0, |e| u64::try_from(e.size_bytes).unwrap_or(0));
        let is_short = file_bytes < stored_bytes;
        if let Some(entry) = entry.filter(|_| !is_short) {
            let marks = self.stored.marks.remove(&segment.base_offset()).unwrap_or_default();
            let max_timestamp = TimestampMs(entry.max_timestamp);
            let position = u64::try_from(entry.max_timestamp_position).unwrap_or(0);
            segment.restore(
                stored_bytes,
                Offset(entry.next_offset),
                TimestampMs(entry.first_timestamp),
                SegmentIndex::from_marks(marks, max_timestamp, position)
                    .loose(entry.has_loose_marks()),
            );
            segment.recover_filed_marks(&*self.shared.disk, &entry)?;
            segment.set_modified(TimestampMs(entry.modified));
        }
        self.segments.push(Arc::clone(&segment));
        if is_short {
            ottla_types::reached!("log: a segment is shorter than what was synced");
            self.summary.lost_below_recovery_point = true;
            self.damage.lost()?;
        }
        let trusted = sealed_long_ago && segment.size_bytes() > 0;
        if !trusted {
            let later = later_bases.split_first().map(|(next, bases)| {
                Segment::open(&self.shared.disk, &self.path, *next)
                    .map(|next| LaterFiles { next, bases })
            });
            self.scan(&segment, file_bytes, later.transpose()?.as_ref())?;
            if self.cache_only {
                // This comes before any sync that would count them as durable, such as the one
                // after a cut.
                segment.rewrite_unsynced()?;
            }
        }
        if is_short {
            let path = segment.path().display();
            let reason =
                format!("{path} has {file_bytes} bytes, {stored_bytes} were on the device");
            self.cut_here(reason, false)?;
        }
        let behind = file_bytes - segment.size_bytes();
        if behind > 0 {
            if trusted {
                let reason = format!(
                    "{} was sealed at {stored_bytes} bytes: {behind} that lie behind are cut off",
                    segment.path().display()
                );
                tracing::warn!(log = %self.name, %reason, "a segment is longer than it should be");
                let end = segment.next_offset();
                self.note(IncidentKind::Cut, end, end, behind, reason);
            } else {
                self.cut_bytes += behind;
            }
            if !trusted && !self.is_torn && self.salvages() {
                let rest = self.shared.keep_unpublished(&segment, self.tail.last_epoch)?;
                self.salvageable.extend(rest);
            } else if !self.is_torn || self.may_be_put_back || behind > MAX_SEARCHED_BYTES {
                // A power loss may have left these bytes, but nothing proves that.
                self.shared.keep_tail(&segment)?;
            }
            segment.cut_file()?;
        }
        Ok(())
    }

    /// Checks and publishes the batches behind the published bytes, up to the first bad one.
    fn scan(
        &mut self,
        segment: &Arc<Segment>,
        file_bytes: u64,
        later: Option<&LaterFiles>,
    ) -> Result<(), StorageError> {
        let now = self.shared.clock.wall();
        if segment.next_offset() < self.recovery_point {
            self.tail.last_epoch = None;
        }
        while segment.size_bytes() < file_bytes {
            let checked = check_batch(segment, file_bytes, self.tail.last_epoch, later);
            let (reason, torn) = match checked {
                Ok(batch) => {
                    self.summary.scanned_bytes += batch.bytes.len() as u64;
                    // The recovery point is never below the log start, which may lie within the first batch.
                    let beyond = batch.header.next_offset() > self.recovery_point;
                    segment.publish(&batch.header);
                    self.tail.fold(&batch, beyond || self.summary.rebuilt, now);
                    continue;
                }
                Err(NoBatch::Unreadable(error)) => return Err(error),
                Err(NoBatch::Torn(reason)) => {
                    ottla_types::reached!("log: recovery finds a torn tail");
                    (reason, true)
                }
                Err(NoBatch::Damaged(reason)) => {
                    ottla_types::reached!("log: recovery finds a damaged batch");
                    (reason, false)
                }
            };
            let (path, position) = (segment.path().display(), segment.size_bytes());
            return self.cut_here(format!("{path} at {position}: {reason}"), torn);
        }
        Ok(())
    }

    fn finish(mut self, log: LogToOpen) -> Result<Arc<Log>, StorageError> {
        if self.log_end().max(self.local_start) < self.recovery_point && !self.summary.rebuilt {
            self.summary.lost_below_recovery_point = true;
            self.damage.lost()?;
        }
        if self.log_end() < self.local_start {
            ottla_types::reached!("log: recovery finds the end below the log start");
            for segment in std::mem::take(&mut self.segments) {
                // All its records lie below the start, so their removal was decided.
                self.shared.discard_file(segment.path(), Duration::ZERO)?;
            }
            if self.summary.rebuilt {
                // What was derived from those segments belongs to a log that was about to be emptied.
                let epochs = EpochHistory::from_entries(self.remote_epochs().iter().copied());
                self.tail = Tail { epochs, ..Tail::default() };
            }
        }
        self.note_outcome(log.catalog_lost);
        if self.segments.is_empty() {
            let fresh = Segment::open(&self.shared.disk, &self.path, self.local_start)?;
            self.segments.push(Arc::new(fresh));
        }
        for sealed in self.segments.iter().rev().skip(1) {
            sealed.seal();
        }
        // Otherwise the first append would have to copy it, on an async worker.
        self.segments.last().map_or(Ok(()), |active| active.unshare())?;
        let log_end = self.log_end();
        self.tail.epochs.drop_beyond(log_end);
        self.tail.epochs.truncate_start(self.log_start);
        self.repair_producers(log_end)?;
        let progress = self.stored.progress.clone().unwrap_or_default();
        let stored_high_watermark = if self.summary.rebuilt { -1 } else { progress.high_watermark };
        let high_watermark = Offset(stored_high_watermark).min(log_end).max(self.local_start);
        self.tail.transactions.hold_uncommitted(high_watermark);
        if progress.first_unreplicated >= 0 {
            ottla_types::reached!("log: recovery finds a marker that is synced and not committed");
            let end = self.recovery_point.min(log_end);
            self.tail.transactions.hold_until(Offset(progress.first_unreplicated), end);
        }
        self.tail.transactions.replicated_to(high_watermark);
        let recovery_point =
            if self.summary.rebuilt { self.local_start } else { self.recovery_point };
        let compacted = self.stored.compacted.unwrap_or(Offset::ZERO);
        let (removed, basis) = removed::recovered(
            self.shared,
            self.removed,
            (compacted > self.local_start).then_some(compacted),
            high_watermark,
            |end| CompactionBasis::at(end.min(log_end), &self.tail.epochs),
        );
        if compacted > log_end {
            // Correct it before anything is appended there.
            let id = TopicIdPartition {
                topic_id: log.topic_id,
                partition: log.topic_partition.partition,
            };
            self.shared.gate.lazily(|batch| stored::put_compacted(batch, id, log_end))?;
        }
        let as_stored = self.tail.epochs.entries() == &self.stored.epochs[..]
            && *self.tail.epochs.fingerprints() == self.stored.fingerprints;
        let durable_epoch =
            self.stored.epochs.last().filter(|_| as_stored).map_or(-1, |entry| entry.epoch.0);
        let opened = Log::from_parts(
            Arc::clone(self.shared),
            LogParts {
                topic_partition: log.topic_partition,
                topic_id: log.topic_id,
                path: log.path,
                config: log.config,
                starts: Starts { log: self.log_start, local: self.local_start },
                high_watermark,
                recovery_point: recovery_point.min(log_end),
                compacted: compacted.min(log_end),
                removed,
                basis,
                segments: self.segments,
                epochs: self.tail.epochs,
                transactions: self.tail.transactions,
                producers: self.tail.producers,
                moving_to: self.stored.moving_to,
                owner: self.stored.owner.take(),
                summary: self.summary,
                incidents: self.incidents,
                is_stand_in: self.is_stand_in,
            },
        );
        opened.ends.stored_high_watermark.store(stored_high_watermark, Ordering::Release);
        opened.ends.durable_epoch.store(durable_epoch, Ordering::Release);
        opened.writer.lock().outdated = self.outdated;
        if !self.salvageable.is_empty() {
            // Once the catalog has forgotten those segments, only their names show that they were synced.
            opened.sync_directory()?;
            if log_end < self.recovery_point && !self.has_lost_bridge {
                opened.store_history(&self.stored, self.recovery_point)?;
            }
            *opened.salvageable.lock() = self.salvageable;
        }
        forget_what_is_gone(&opened, &self.stored.segments, &self.stored.aborted)?;
        opened.correct_start_file(self.start_file)?;
        opened.finish_restamp()?;
        Ok(opened)
    }

    /// Notes the outcome as incidents, which the catalog keeps.
    fn note_outcome(&mut self, catalog_lost: bool) {
        let (log_start, log_end) = (self.local_start, self.log_end());
        if self.summary.rebuilt && catalog_lost {
            let reason = "the catalog was lost: all was derived from the segments".to_owned();
            let scanned_bytes = self.summary.scanned_bytes;
            self.note(IncidentKind::Rebuilt, log_start, log_end, scanned_bytes, reason);
        }
        let kind = match self.summary.lost_below_recovery_point {
            true => IncidentKind::Lost,
            false => IncidentKind::Cut,
        };
        let to = self.recovery_point.max(self.cut_at);
        if let Some(reason) = self.summary.truncated.clone() {
            self.note(kind, self.cut_at, to, self.cut_bytes, reason);
        } else if self.summary.lost_below_recovery_point {
            let reason = format!("the log ends at {log_end}, {to} was on the device");
            self.note(kind, log_end, to, 0, reason);
        }
    }

    /// Corrects the producers' state, which may be ahead of a log that lost stored records.
    fn repair_producers(&mut self, log_end: Offset) -> Result<(), StorageError> {
        let files = LogFiles {
            name: &self.name,
            disk: &*self.shared.disk,
            folder: &self.path,
            segments: Arc::new(self.segments.clone()),
            local_start: self.local_start,
            now: self.shared.clock.wall(),
        };
        let Tail { producers, transactions, .. } = &mut self.tail;
        if self.summary.rebuilt && self.local_start > Offset::ZERO {
            ottla_types::reached!("log: producer state is rebuilt without a catalog");
            producers.set_incomplete();
            files.add_earlier_producers(producers);
        }
        if log_end >= self.recovery_point {
            return Ok(());
        }
        files.rewind(log_end, producers, transactions).map_err(|error| match error {
            ReadError::Io { path, source } => StorageError::Io { action: "read", path, source },
            other => StorageError::Poisoned(other.to_string()),
        })
    }
}
