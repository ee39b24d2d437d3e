//! Mends a segment: sound batches are copied from it, damaged ones come from another replica, and
//! the copy takes its place. The segments of a compacted log are copied entirely from the other
//! replica: its cleaner may have been ahead of ours or behind, and parts of the two do not fit
//! together. The copy is compacted again, and is made to agree with the aborted transactions that this log knows.
//!
//! A batch is refused if it was not committed, if its epoch is not the one that this log knows for
//! its offset, or if it does not fit between its neighbours. After a crash the old segment or the
//! new one is in place (see `replace`).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use crate::compact::batch::placeholder;
use crate::error::{MendError, ReadError};
use crate::integrity::finding::Finding;
use crate::integrity::verify::SegmentCheck;
use crate::known::applied::end_of_transaction;
use crate::known::basis::CompactionBasis;
use crate::known::epochs::EpochHistory;
use crate::known::removed::RemovedTombstones;
use crate::known::transactions::AbortedTransaction;
use crate::partition_log::Log;
use crate::replace::ReplacementFile;
use crate::segment::scan::{Headers, Located};
use crate::segment::{ReadMode, Segment};
use ottla_record::{Batch, BatchBuilder, BatchHeader, RecordError};
use ottla_types::{LeaderEpoch, Offset, ProducerId};

/// The next step of a mending.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MendStep {
    /// Call [`Mending::advance`] again: there is more to copy.
    More,
    /// Call [`Mending::fill`] with the batches of these offsets.
    Missing {
        /// The first missing offset.
        from: Offset,
        /// The offset after the last missing one.
        to: Offset,
    },
    /// Call [`Mending::finish`]: everything has been copied.
    Complete,
}

/// The mending of one segment. Its methods block while the disk is read and written.
#[derive(Debug)]
pub struct Mending {
    log: Arc<Log>,
    segment: Arc<Segment>,
    file: ReplacementFile,
    damaged: VecDeque<Finding>,
    epochs: EpochHistory,
    log_start: Offset,
    /// Position in the old file up to which everything is done.
    position: u64,
    /// The offset up to which the new file is complete.
    next: Offset,
    /// The offset after the last batch of the new file.
    written: Offset,
    copies_whole: bool,
    /// True if offsets may lack a batch: the log is compacted, or has a mirror's gaps.
    has_gaps: bool,
    /// This log's aborted transactions with records here, by their markers. One leaves when its marker is copied.
    aborted: BTreeMap<Offset, AbortedTransaction>,
    /// The first offsets of the other replica's aborted transactions whose markers have not come yet.
    aborted_there: BTreeSet<(ProducerId, Offset)>,
    /// Those of ours whose markers are in neither file.
    gone: Vec<AbortedTransaction>,
    filled_bytes: u64,
}

impl Mending {
    /// Begins to mend the segment that was verified.
    ///
    /// # Errors
    /// [`MendError::NotYet`] if that can only be done later: what is damaged must be committed,
    /// sealed and checkpointed. This call seals a segment that is still written to.
    pub fn begin(check: &SegmentCheck) -> Result<Mending, MendError> {
        let (log, segment) = (check.log(), check.segment());
        let copies_whole = check.is_compacted();
        let damaged: VecDeque<Finding> = match copies_whole {
            true => VecDeque::from([Finding {
                segment: segment.base_offset(),
                position: 0,
                end: check.size_bytes(),
                from: segment.base_offset(),
                to: segment.next_offset(),
                reason: String::new(),
            }]),
            false => check.findings().iter().cloned().collect(),
        };
        // This comes first: the active segment of a busy log is never committed to its end.
        log.close_for_mending(segment)?;
        if damaged.iter().any(|damaged| damaged.to > log.high_watermark()) {
            return Err(MendError::NotYet("not all that is corrupt is committed"));
        }
        if segment.next_offset() > log.recovery_point() {
            return Err(MendError::NotYet("the segment is not checkpointed"));
        }
        let file = ReplacementFile::begin(log, segment.base_offset())?.as_of(check.cuts());
        let log_start = log.local_log_start_offset();
        let (from, to) = (segment.base_offset().max(log_start), segment.next_offset());
        let aborted = match copies_whole {
            true => log.aborted_transactions(ReadMode::Blocking, from, to)?,
            false => Vec::new(),
        };
        let is_mirrored = log.mirrored().is_some_and(|mirrored| mirrored.has(from));
        Ok(Mending {
            log: Arc::clone(log),
            segment: Arc::clone(segment),
            file,
            damaged,
            epochs: log.epochs.read().clone(),
            log_start,
            position: 0,
            next: segment.base_offset(),
            written: segment.base_offset(),
            copies_whole,
            has_gaps: copies_whole || is_mirrored,
            aborted: aborted.into_iter().map(|it| (it.last_offset, it)).collect(),
            aborted_there: BTreeSet::new(),
            gone: Vec::new(),
            filled_bytes: 0,
        })
    }

    /// Copies sound batches, about `budget_bytes` of them at most.
    pub fn advance(&mut self, budget_bytes: u64) -> Result<MendStep, MendError> {
        let end = self.damaged.front().map_or(self.segment.size_bytes(), |next| next.position);
        if self.position < end {
            self.copy(end, budget_bytes)?;
            return Ok(MendStep::More);
        }
        let Some(damaged) = self.damaged.front() else { return Ok(MendStep::Complete) };
        // Records before the log's start are not needed.
        let (from, to) = (self.next.max(damaged.from).max(self.log_start), damaged.to);
        if from < to {
            return Ok(MendStep::Missing { from, to });
        }
        self.position = damaged.end;
        self.next = to;
        self.damaged.pop_front();
        Ok(MendStep::More)
    }

    fn copy(&mut self, end: u64, budget_bytes: u64) -> Result<(), MendError> {
        let segment = Arc::clone(&self.segment);
        let until = self.position.saturating_add(budget_bytes.max(1));
        for located in Headers::new(&segment, self.position, end) {
            if self.position >= until {
                break;
            }
            let located = located?;
            let batch = segment.batch_at(located.position, &located.header)?;
            self.file.append(&batch.bytes, &batch.header)?;
            self.position = located.end();
            self.next = batch.header.next_offset();
            self.written = self.next;
        }
        Ok(())
    }

    /// True if the log is compacted. The other replica must then name its aborted transactions.
    pub fn copies_whole(&self) -> bool {
        self.copies_whole
    }

    /// Notes the aborted transactions among the batches that come next, each with its first offset.
    pub fn note_aborted(&mut self, aborted: impl IntoIterator<Item = (ProducerId, Offset)>) {
        self.aborted_there = aborted.into_iter().collect();
    }

    /// Notes the tombstones that the other replica of a compacted log lacks. This log then lacks them too.
    pub fn note_removed(&mut self, theirs: RemovedTombstones) {
        self.file.lacks_tombstones_below = Some(theirs.end.min(self.log.high_watermark()));
    }

    /// Notes the basis of the other replica's compacted log. This log then has it too.
    ///
    /// # Errors
    /// [`MendError::NotYet`] if this log lacks those records: one of the two may have yet to be truncated. Only a leader's
    /// basis is certain to come.
    pub fn note_basis(&mut self, theirs: CompactionBasis, leads: bool) -> Result<(), MendError> {
        let will_come = leads && theirs.end > self.log.log_end_offset();
        if !will_come && !self.log.has_basis(theirs) {
            return Err(MendError::NotYet("the other replica's log may have diverged"));
        }
        self.file.basis = theirs;
        Ok(())
    }

    /// Passes a batch. Returns true if it was aborted, and this log has forgotten that with the records.
    fn is_forgotten(&mut self, batch: &Batch) -> Result<bool, MendError> {
        let (id, offset) = (batch.header.producer_id, batch.header.base_offset);
        let begun = (id, Offset(i64::MIN))..=(id, offset);
        let Some(&there) = self.aborted_there.range(begun).next() else { return Ok(false) };
        if batch.header.is_control() {
            self.aborted_there.remove(&there);
            // A repair by 0.3.0 could lose an abort marker.
            if end_of_transaction(batch).is_some_and(|marker| marker.committed) {
                let reason =
                    format!("the transaction that commits at {offset} is listed as aborted");
                return Err(MendError::Unfit(reason));
            }
            return Ok(false);
        }
        let mut ending_later = self.aborted.range(offset..).map(|(_, aborted)| aborted);
        let is_known = ending_later.any(|it| it.producer_id == id && it.first_offset <= offset);
        Ok(batch.header.is_transactional() && !is_known)
    }

    /// Copies our abort markers below `offset`, which the other replica has removed. Without its marker a transaction
    /// would hide its producer's later records. One whose marker is damaged is forgotten: that segment is replaced last.
    fn keep_markers_below(&mut self, offset: Offset) -> Result<(), MendError> {
        while let Some(entry) = self.aborted.first_entry().filter(|it| *it.key() < offset) {
            let (at, aborted) = entry.remove_entry();
            let found = self.segment.headers_from(at, ReadMode::Blocking).next().transpose();
            let read = |it: Located| self.segment.batch_at(it.position, &it.header);
            match found.and_then(|found| found.map(read).transpose()) {
                Ok(Some(marker)) if self.is_marker_of(&aborted, &marker) && self.written <= at => {
                    self.file.append(&marker.bytes, &marker.header)?;
                    self.written = at.plus(1);
                }
                Ok(_) | Err(ReadError::Corrupt { .. }) => self.gone.push(aborted),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// The checksum covers neither offset nor leader epoch: this may be another batch, or a corrupt one.
    fn is_marker_of(&self, aborted: &AbortedTransaction, batch: &Batch) -> bool {
        let (header, at) = (&batch.header, aborted.last_offset);
        (header.base_offset, header.producer_id) == (at, aborted.producer_id)
            && self.epochs.epoch_at(at) == Some(header.partition_leader_epoch)
            && header.is_control()
            && end_of_transaction(batch).is_some_and(|marker| !marker.committed)
    }

    /// Takes a batch for the range that [`Self::advance`] reported as missing.
    ///
    /// # Errors
    /// [`MendError::Unfit`] if it is not what was written there; another replica may have it.
    pub fn fill(&mut self, batch: &Batch) -> Result<(), MendError> {
        let header = &batch.header;
        let unfit = |reason: String| {
            Err(MendError::Unfit(format!("the batch at offset {}: {reason}", header.base_offset)))
        };
        let Some(damaged) = self.damaged.front() else {
            return unfit("nothing is missing".to_owned());
        };
        if let Err(error) = batch.verify_crc() {
            return unfit(error.to_string());
        }
        let due = self.next.max(damaged.from);
        // The first batch that is needed may begin before the log's start.
        let latest = due.max(self.log_start);
        let (base, next) = (header.base_offset, header.next_offset());
        let skips = base > latest && !self.has_gaps;
        if base < due || skips || header.last_offset_delta < 0 || next > damaged.to {
            return unfit(format!("it ends before {next}, {latest} to {} is missing", damaged.to));
        }
        let epoch = header.partition_leader_epoch;
        match self.epochs.epoch_at(base.max(self.log_start)) {
            Some(known) if known == epoch => {}
            // This log was copied from a replica that had compacted its first batches away.
            None if self.epochs.entries().first().is_some_and(|first| epoch <= first.epoch) => {}
            known => return unfit(format!("leader epoch {epoch}, and not {known:?}")),
        }
        self.next = next;
        let is_forgotten = self.is_forgotten(batch)?;
        self.keep_markers_below(base)?;
        if is_forgotten {
            ottla_types::reached!("log: a repair leaves out aborted records");
            // It may be the first of its epoch.
            let (header, bytes) =
                placeholder(header).map_err(|error| MendError::Unfit(error.to_string()))?;
            self.written = next;
            return Ok(self.file.append(&bytes, &header)?);
        }
        if header.record_count == 0 && self.aborted.contains_key(&base) {
            // Our marker takes the place of this empty batch.
            return Ok(());
        }
        self.aborted.remove(&base);
        self.file.append(&batch.bytes, header)?;
        self.written = next;
        self.filled_bytes += batch.bytes.len() as u64;
        Ok(())
    }

    /// Notes that the other replica has no more records in the missing range, as its cleaner or a mirror's
    /// source has removed them.
    ///
    /// # Errors
    /// [`MendError::Unfit`] if nothing can have been removed.
    pub fn fill_no_more(&mut self) -> Result<(), MendError> {
        match self.damaged.front() {
            Some(damaged) if self.has_gaps => self.next = damaged.to,
            Some(_) | None => {
                return Err(MendError::Unfit(format!("there is nothing from {} on", self.next)));
            }
        }
        Ok(())
    }

    /// Puts the copy in the segment's place, durably. Returns the number of bytes that came from
    /// other replicas.
    pub fn finish(mut self) -> Result<u64, MendError> {
        let (base, end) = (self.segment.base_offset(), self.segment.next_offset());
        self.keep_markers_below(end)?;
        if self.has_gaps && self.written < end {
            self.reach_to(end.plus(-1))?;
        }
        self.file.forget_aborted(self.gone);
        self.file.is_uncompacted = self.copies_whole;
        self.log.replace_segments(&[self.segment], self.file)?;
        self.log.note_damage(base, &[]);
        Ok(self.filled_bytes)
    }
}

impl Mending {
    /// Adds an empty batch at the segment's end. The other replica's cleaner has removed the batch
    /// that ended here, but a segment must keep its end.
    fn reach_to(&mut self, last: Offset) -> Result<(), MendError> {
        let unfit = |error: RecordError| MendError::Unfit(error.to_string());
        let epoch = self.epochs.epoch_at(last).unwrap_or(LeaderEpoch::NONE);
        let mut nothing = BatchBuilder::new(last).leader_epoch(epoch);
        nothing.reach_to(last).map_err(unfit)?;
        let bytes = nothing.build().map_err(unfit)?;
        let header = BatchHeader::parse(&bytes).map_err(unfit)?;
        self.file.append(&bytes, &header)?;
        Ok(())
    }
}

impl Log {
    /// Seals the active segment if it may lack tombstones, as a new replica's does. A repair has to replace it then. Blocks.
    pub fn seal_compacted_part_blocking(&self) -> Result<(), MendError> {
        let active = self.active();
        match active.size_bytes() > 0 && active.base_offset() < self.removed_tombstones().end {
            true => self.close_for_mending(&active),
            false => Ok(()),
        }
    }

    /// Seals `segment` if it is still written to, so that it can be mended.
    fn close_for_mending(&self, segment: &Arc<Segment>) -> Result<(), MendError> {
        let mut writer = self.writer.lock();
        if Arc::ptr_eq(&self.active(), segment) {
            self.check_writable()?;
            tracing::info!(log = %self.topic_partition, "closing the active segment for a repair");
            self.roll_at_end(&mut writer)?;
        }
        Ok(())
    }
}
