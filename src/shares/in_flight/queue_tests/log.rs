//! A log of real batches.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::in_flight::{DelayFaults, LogBatch, LogEnds, Scan};
use ottla_record::delay::{DELAY_MS, DELIVER_AT};
use ottla_record::{Batch, BatchBuilder, Header, Record};
use ottla_types::{Offset, TimestampMs};

/// What one offset of a batch has.
#[derive(Debug, Clone, Copy, Default)]
pub struct Entry {
    pub key: Option<u16>,
    pub delay: Delay,
    /// True if compaction has removed the record.
    pub is_gap: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Delay {
    #[default]
    None,
    /// These two count from the record's timestamp. Each has its own header.
    For(i64),
    Until(i64),
    Unreadable,
}

pub const PLAIN: Entry = Entry { key: None, delay: Delay::None, is_gap: false };

pub fn delayed(delay_ms: i64) -> Entry {
    PLAIN.after(delay_ms)
}

pub fn keyed(key: u16) -> Entry {
    Entry { key: Some(key), ..PLAIN }
}

impl Entry {
    pub fn after(self, delay_ms: i64) -> Entry {
        Entry { delay: Delay::For(delay_ms), ..self }
    }

    fn record(self, offset: Offset, timestamp: TimestampMs) -> Record {
        let header = match self.delay {
            Delay::None => None,
            Delay::For(delay_ms) => Some((DELAY_MS, delay_ms.to_string())),
            Delay::Until(delay_ms) => Some((DELIVER_AT, (timestamp.0 + delay_ms).to_string())),
            Delay::Unreadable => Some((DELAY_MS, "soon".to_owned())),
        };
        let header = header.map(|(key, text)| Header { key: key.into(), value: Some(text.into()) });
        let key = self.key.map(|key| Bytes::from(key.to_string()));
        Record { offset, timestamp, key, value: None, headers: header.into_iter().collect() }
    }
}

#[derive(Debug, Default)]
pub struct Log {
    pub start: Offset,
    pub end: Offset,
    /// The offsets that have records for the group, also before the start.
    pub records: BTreeSet<Offset>,
    delays_end: Offset,
    batches: Vec<Batch>,
}

impl Log {
    pub fn append(&mut self, entries: &[Entry], now: TimestampMs) {
        let mut batch = BatchBuilder::new(self.end);
        for entry in entries {
            if !entry.is_gap {
                batch.push_record(&entry.record(self.end, now)).unwrap();
                self.records.insert(self.end);
            }
            self.end = self.end.plus(1);
        }
        batch.reach_to(self.end.plus(-1)).unwrap();
        if entries.iter().any(|entry| entry.delay != Delay::None) {
            self.delays_end = self.end;
        }
        self.push(batch);
    }

    /// Appends a marker, behind `gap` offsets that no batch has.
    pub fn append_marker(&mut self, gap: i64, now: TimestampMs) {
        let mut batch = BatchBuilder::new(self.end.plus(gap)).transactional().control();
        batch.push(now, Some(&[0; 4]), Some(&[0; 6]), &[]).unwrap();
        self.end = self.end.plus(gap + 1);
        self.push(batch);
    }

    fn push(&mut self, batch: BatchBuilder) {
        self.batches.push(Batch::split_from(&mut batch.build().unwrap()).unwrap());
    }

    /// A log that was just opened knows nothing of its delays.
    pub fn open_again(&mut self) {
        self.delays_end = self.end;
    }

    pub fn ends(&self) -> LogEnds {
        LogEnds { readable: self.end, delays: self.delays_end }
    }

    /// The batches from the one that has `from` on, cut off at `end`.
    pub fn offered(&self, from: Offset, end: Offset) -> Vec<LogBatch> {
        let cut = |batch: &Batch| LogBatch {
            offsets: batch.header.base_offset.min(end)..batch.header.next_offset().min(end),
            is_deliverable: is_deliverable(batch),
        };
        self.batches_from(from).iter().map(cut).collect()
    }

    /// Adds up to `most` batches to `scan`.
    pub fn scan(&self, scan: &mut Scan, most: usize, now: TimestampMs, faults: &mut DelayFaults) {
        for batch in self.batches_from(scan.from).iter().take(most) {
            if scan.is_full() {
                break;
            }
            match is_deliverable(batch) {
                true => {
                    scan.add(&batch.header, batch.content(1 << 24).ok().as_deref(), now, faults)
                }
                false => scan.skip_to(batch.header.next_offset()),
            }
        }
    }

    fn batches_from(&self, from: Offset) -> &[Batch] {
        &self.batches[self.batches.partition_point(|it| it.header.next_offset() <= from)..]
    }
}

fn is_deliverable(batch: &Batch) -> bool {
    batch.header.record_count > 0 && !batch.header.is_control()
}
