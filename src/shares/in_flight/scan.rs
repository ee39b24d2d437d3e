//! Looks into batches for the records that have to leave the window: those with a delay, or all in a group
//! that keeps the order of keys.

use std::collections::VecDeque;

use ottla_record::delay::{DelayError, may_have_delay};
use ottla_record::{BatchHeader, raw_records};
use ottla_types::sleepers::KeyHash;
use ottla_types::{Offset, TimestampMs};

/// The most records that one scan finds. The next goes on behind them.
const MAX_FOUND: usize = 10_000;

/// A record that a scan has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Found {
    pub offset: Offset,
    /// None if it has no delay.
    pub due: Option<TimestampMs>,
    pub key: Option<KeyHash>,
}

/// What the offsets from `from` to `end` have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    pub from: Offset,
    pub end: Offset,
    /// True if `found` has all records for the group, false if it has those with a delay.
    pub is_of_all: bool,
    /// By their offsets.
    pub found: VecDeque<Found>,
}

/// What is wrong with the delays that a scan has met.
#[derive(Debug, Clone, Default)]
pub struct DelayFaults {
    /// The number of records whose headers cannot be used, and the last of them. They have no delay.
    pub unusable: u64,
    pub last_unusable: Option<(Offset, DelayError)>,
    /// The record that is due longest after its timestamp, and by how many milliseconds.
    pub longest: Option<(Offset, i64)>,
}

impl Scan {
    pub fn new(from: Offset, is_of_all: bool) -> Scan {
        Scan { from, end: from, is_of_all, found: VecDeque::new() }
    }

    /// True if it takes no more batches.
    pub fn is_full(&self) -> bool {
        self.found.len() >= MAX_FOUND
    }

    /// Passes offsets that have no records for the group.
    pub fn skip_to(&mut self, end: Offset) {
        self.end = self.end.max(end);
    }

    /// Adds the next batch, with its unpacked content. Records that cannot be read count as records without a
    /// delay or a key, so that none is stuck here: their members will reject them.
    pub fn add(
        &mut self,
        header: &BatchHeader,
        content: Option<&[u8]>,
        now: TimestampMs,
        faults: &mut DelayFaults,
    ) {
        self.skip_to(header.base_offset);
        let has_delays = content.is_some_and(may_have_delay);
        let mut is_readable = content.is_some();
        for record in raw_records(content.filter(|_| has_delays || self.is_of_all).unwrap_or(&[])) {
            let Ok(record) = record else {
                is_readable = false;
                break;
            };
            let offset = header.base_offset.plus(record.offset_delta.into());
            if !(self.end..header.next_offset()).contains(&offset) {
                continue;
            }
            if self.is_full() {
                return;
            }
            let due = if has_delays { record.due(header, now) } else { Ok(None) };
            let due = faults.note(offset, record.timestamp(header), due, now);
            if due.is_some() || self.is_of_all {
                self.found.push_back(Found { offset, due, key: record.key.map(KeyHash::of) });
            }
            self.end = offset.plus(1);
        }
        while self.is_of_all && !is_readable && self.end < header.next_offset() {
            if self.is_full() {
                return;
            }
            self.found.push_back(Found { offset: self.end, due: None, key: None });
            self.end = self.end.plus(1);
        }
        self.skip_to(header.next_offset());
    }
}

impl DelayFaults {
    /// Returns the due time of a record, if it has ever had to wait.
    fn note(
        &mut self,
        offset: Offset,
        timestamp: TimestampMs,
        due: Result<Option<TimestampMs>, DelayError>,
        now: TimestampMs,
    ) -> Option<TimestampMs> {
        let due = due.unwrap_or_else(|error| {
            (self.unusable, self.last_unusable) = (self.unusable + 1, Some((offset, error)));
            None
        });
        // A timestamp may lie in the future, or be missing.
        let written_at = if timestamp.0 >= 0 { timestamp.min(now) } else { now };
        let due = due.filter(|due| *due > written_at)?;
        let delay_ms = due.0 - written_at.0;
        if self.longest.is_none_or(|(_, longest_ms)| longest_ms < delay_ms) {
            self.longest = Some((offset, delay_ms));
        }
        Some(due)
    }
}
