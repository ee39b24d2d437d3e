//! Compaction: keeps only the last record of each key. The part of a log that was not compacted yet
//! is dirty. A pass cleans it, and the catalog stores the end of the clean part.
//!
//! - `pass`: [`Cleaning`], one compaction of one log, step by step
//! - `pause`: stops passes while somebody reads the whole log
//! - `reader`: reads a segment batch by batch
//! - `removed`: tells those who copy the log that tombstones are gone
//! - `basis`: finds out that an election has lost records which had superseded others
//!
//! Pure:
//! - `range`: selects the part of a log to compact, how urgent that is, and the segments to merge
//! - `decide`: decides which records may be removed; `batch`: rewrites a batch accordingly
//! - `offset_map`, `hash`: keep the last offset of each key in bounded memory
//! - `mapped`: notices an offset that changes during a pass
//!
//! # A pass
//!
//! 1. `node::background::cleaner` looks for work every `log.cleaner.backoff.ms`, and takes the due log with the largest
//!    dirty ratio. It compacts up to `log.cleaner.threads` logs at once, but no more than four.
//!    `log.cleaner.io.max.bytes.per.second` limits all of them together. Every replica compacts for itself.
//! 2. `log/compact/mod.rs::Log::cleanable` selects whole sealed segments that are committed, synced, without open
//!    transactions, and older than `min.compaction.lag.ms`. After a start it selects nothing until the high watermark
//!    has reached the recovery point with which the log was opened. Before that it is not certain which transaction
//!    markers are committed.
//! 3. `offset_map` notes the last offset of each key, in 24 bytes a key. If the map is full, the pass ends there, and
//!    the next one goes on.
//! 4. The segments are rewritten from the log's start on. Batches keep their offsets, epoch, producer and codec. A
//!    batch that loses nothing keeps its bytes. The last batch of a producer stays even without records. So does the
//!    last one of each new segment, so that segments follow each other without gaps, and the first of each leader epoch.
//! 5. `log::replace` puts each new file in the place of the old segments, safely across crashes.
//! 6. The catalog stores how far the log is compacted. A truncation lowers that offset.

mod basis;
pub(crate) mod batch;
pub(crate) mod decide;
pub(crate) mod hash;
mod mapped;
pub(crate) mod offset_map;
mod pass;
mod pause;
pub(crate) mod range;
mod reader;
pub(crate) mod removed;

use std::sync::atomic::Ordering;

use crate::error::StorageError;
use crate::partition_log::Log;
use crate::segment::Segment;
use crate::stored;
use ottla_types::{Offset, TimestampMs};

pub use pass::{CleanError, Cleaned, Cleaning, PassLimits, Step};
pub use pause::CompactionPause;
pub use range::Cleanable;

use range::{Limits, Sealed};

impl Segment {
    /// The properties of the segment that are known without reading it.
    pub(crate) fn sealed(&self) -> Sealed {
        Sealed {
            base_offset: self.base_offset(),
            next_offset: self.next_offset(),
            size_bytes: self.size_bytes(),
            first_timestamp: self.first_timestamp(),
            max_timestamp: self.max_timestamp(),
        }
    }
}

impl Log {
    /// The end of the compacted part: below it no key occurs twice.
    pub fn compacted_to(&self) -> Offset {
        Offset(self.ends.compacted.load(Ordering::Acquire)).max(self.local_log_start_offset())
    }

    /// The part of the log that may be compacted: whole sealed segments, committed, without open
    /// transactions, on the device, and older than `min.compaction.lag.ms`. `None` if the topic is
    /// not compacted, the log takes no writes, compaction is paused, or it is not yet
    /// certain since the log was opened which transactions have ended for good.
    pub fn cleanable(&self, now: TimestampMs) -> Option<Cleanable> {
        let config = self.config();
        if self.check_may_compact(&config).is_err()
            || self.check_writable().is_err()
            || self.high_watermark().0 < self.ends.resumed_at.load(Ordering::Acquire)
        {
            return None;
        }
        let sealed: Vec<Sealed> =
            self.sealed_segments().iter().map(|segment| segment.sealed()).collect();
        let limits = Limits {
            first_dirty: self.compacted_to(),
            uncleanable: self.last_stable_offset().min(self.recovery_point()),
            now,
            min_lag: config.min_compaction_lag,
            max_lag: config.max_compaction_lag,
        };
        Some(range::cleanable(&sealed, limits))
    }

    /// Notes that no key occurs twice below `to`. Fails if the log's count of cuts is no longer
    /// `cuts`. A crash may lose the note: the next pass then finds nothing to do.
    pub(crate) fn note_compacted(&self, to: Offset, cuts: u64) -> Result<(), CleanError> {
        let trimming = self.trimming.lock();
        self.check_writable()?;
        if self.cuts() != cuts {
            return Err(CleanError::Interrupted("the log was truncated"));
        }
        self.create_removed_file(&trimming)?;
        self.ends.compacted.store(to.0, Ordering::Release);
        let id = self.topic_id_partition();
        let stored = self.shared.gate.lazily(|batch| stored::put_compacted(batch, id, to));
        Ok(stored.map_err(|error| self.poison_always(StorageError::Catalog(error)))?)
    }

    /// True if the active segment has records that `max.compaction.lag.ms` wants compacted. That is
    /// possible only once it is sealed (KIP-354).
    pub fn must_roll_for_compaction(&self, now: TimestampMs) -> bool {
        let config = self.config();
        let Some(limit) = config.max_compaction_lag.filter(|_| config.cleanup_compact) else {
            return false;
        };
        let active = self.active();
        let age_ms = active.first_timestamp().map_or(0, |first| now.0.saturating_sub(first.0));
        active.size_bytes() > 0
            && u128::try_from(age_ms).is_ok_and(|age_ms| age_ms > limit.as_millis())
    }

    /// Seals the active segment if [`Self::must_roll_for_compaction`] is true. Blocks.
    pub fn roll_for_compaction_blocking(&self, now: TimestampMs) -> Result<bool, StorageError> {
        let mut writer = self.writer.lock();
        self.check_writable()?;
        if !self.must_roll_for_compaction(now) {
            return Ok(false);
        }
        self.roll_at_end(&mut writer).map(|()| true)
    }
}
