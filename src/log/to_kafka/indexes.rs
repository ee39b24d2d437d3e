//! Makes the `.index` and the `.timeindex` of a sealed segment, as Kafka's recovery would. Pure.

use bytes::BufMut;

use ottla_record::BatchHeader;
use ottla_types::{Offset, TimestampMs};

/// Kafka's default of `index.interval.bytes`.
const INTERVAL_BYTES: u64 = 4096;

/// The indexes of a segment whose offsets and positions fit into 31 bits.
pub(crate) struct Indexes {
    base: Offset,
    offsets: Vec<u8>,
    times: Vec<u8>,
    indexed_position: u64,
    indexed_time: TimestampMs,
    /// The largest timestamp so far, and the last offset of the first batch that has it.
    newest: (TimestampMs, Offset),
}

impl Indexes {
    pub fn new(base: Offset) -> Indexes {
        Indexes {
            base,
            offsets: Vec::new(),
            times: Vec::new(),
            indexed_position: 0,
            indexed_time: TimestampMs::NONE,
            newest: (TimestampMs::NONE, base),
        }
    }

    /// Notes the next batch.
    pub fn note(&mut self, header: &BatchHeader, position: u64) {
        if header.max_timestamp > self.newest.0 {
            self.newest = (header.max_timestamp, header.last_offset());
        }
        if position - self.indexed_position > INTERVAL_BYTES {
            self.offsets.put_u32(header.last_offset().since(self.base) as u32);
            self.offsets.put_u32(position as u32);
            self.indexed_position = position;
            self.note_time();
        }
    }

    fn note_time(&mut self) {
        let (timestamp, offset) = self.newest;
        if timestamp > self.indexed_time {
            self.times.put_i64(timestamp.0);
            self.times.put_u32(offset.since(self.base) as u32);
            self.indexed_time = timestamp;
        }
    }

    /// Returns both files. Kafka's retention judges the segment by the last entry of the second.
    pub fn into_files(mut self) -> (Vec<u8>, Vec<u8>) {
        self.note_time();
        (self.offsets, self.times)
    }
}
