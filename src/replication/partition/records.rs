//! Reads one partition's records for a fetch. A consumer's first batches are held in memory, and the others are only
//! found: they are read while the response is sent.

use std::ops::Range;

use bytes::Bytes;

use ottla_log::{AbortedTransaction, Log, ReadError, ReadMode, Slice};
use ottla_record::HEADER_BYTES;
use ottla_types::{Offset, Unread};

/// The limits of one read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReadLimits {
    pub(crate) max_bytes: usize,
    pub(crate) at_least_one: bool,
    /// The most that is held in memory; none to hold everything.
    pub(crate) held_bytes: Option<usize>,
}

/// The purpose of a read.
#[derive(Debug, Clone, Copy)]
pub(super) enum Batches {
    /// For another replica. They are checked, so that no damage spreads.
    Replicated,
    Consumed {
        /// True to skip batches that compaction left without records, as long as others follow.
        skips_empty: bool,
        lists_aborted: bool,
    },
}

/// Whole batches, and what is known of them.
#[derive(Debug)]
pub(super) struct Records {
    pub(super) held: Bytes,
    /// The batches after those.
    pub(super) unread: Option<Unread>,
    pub(super) next_offset: Offset,
    /// The aborted transactions among them, if they were asked for. The reader hears of later ones with their records.
    pub(super) aborted: Vec<AbortedTransaction>,
}

impl Records {
    /// There are no records from `from` on.
    pub(super) fn none(from: Offset) -> Self {
        Self::holding(Slice { records: Bytes::new(), next_offset: from })
    }

    fn holding(slice: Slice) -> Self {
        Self {
            held: slice.records,
            unread: None,
            next_offset: slice.next_offset,
            aborted: Vec::new(),
        }
    }

    pub(super) fn read(
        log: &Log,
        mode: ReadMode,
        offsets: Range<Offset>,
        batches: Batches,
        limits: ReadLimits,
    ) -> Result<Self, ReadError> {
        let from = offsets.start;
        let Batches::Consumed { skips_empty, lists_aborted } = batches else {
            return Self::read_batches(log, mode, offsets, false, limits);
        };
        loop {
            let cuts = log.cuts();
            let mut records = Self::read_batches(log, mode, offsets.clone(), skips_empty, limits)?;
            if !lists_aborted || records.next_offset == from {
                return Ok(records);
            }
            records.aborted = log.aborted_transactions(mode, from, records.next_offset)?;
            // If retention or compaction has removed the records since, the list may lack some.
            log.check_range(from, log.log_end_offset())?;
            if log.cuts() == cuts {
                return Ok(records);
            }
        }
    }

    fn read_batches(
        log: &Log,
        mode: ReadMode,
        Range { start: from, end: limit }: Range<Offset>,
        skips_empty: bool,
        limits: ReadLimits,
    ) -> Result<Self, ReadError> {
        // A batch without records is just a header, and is skipped only if it is held.
        let held_bytes = limits.held_bytes.map_or(usize::MAX, |held| held.max(HEADER_BYTES));
        let holds_first = limits.at_least_one && limits.held_bytes.is_none();
        let read =
            |from| log.read_in(mode, from, limit, held_bytes.min(limits.max_bytes), holds_first);
        let mut slice = read(from)?;
        while skips_empty && slice.has_no_record() && slice.next_offset < limit {
            let next = read(slice.next_offset)?;
            if next.records.is_empty() {
                break;
            }
            slice = next;
        }
        let has_nothing = slice.records.is_empty() || (skips_empty && slice.has_no_record());
        let is_complete =
            limits.held_bytes.is_none() || (held_bytes >= limits.max_bytes && !has_nothing);
        if is_complete || slice.next_offset >= limit {
            return Ok(Self::holding(slice));
        }
        let room_bytes = limits.max_bytes.saturating_sub(slice.records.len());
        match log.find(
            mode,
            slice.next_offset,
            limit,
            room_bytes,
            limits.at_least_one && has_nothing,
        ) {
            Ok(Some(more)) => {
                let (unread, next_offset) = (Some(more.records), more.next_offset);
                Ok(Self { unread, next_offset, ..Self::holding(slice) })
            }
            Err(ReadError::WouldBlock) => Err(ReadError::WouldBlock),
            Err(_) if slice.records.is_empty() => {
                Ok(Self::holding(log.read_in(mode, from, limit, 0, true)?))
            }
            Ok(None) | Err(_) => Ok(Self::holding(slice)),
        }
    }
}
