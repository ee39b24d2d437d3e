//! One log of the source. It remembers what it has deleted and compacted, so that a copy can be judged.

use std::collections::BTreeSet;

use bytes::Bytes;
use ottla_record::{
    Batch, BatchBuilder, BatchHeader, Compression, EndTransactionMarker, assign, emptied,
};
use ottla_types::{LeaderEpoch, Offset, ProducerId, ProducerIdAndEpoch, TimestampMs};

use crate::checker::history::Value;
use crate::workload::recorder::{read, written};

/// Far above those of the cluster under test, whose markers must not be fenced by it.
const COORDINATOR_EPOCH: LeaderEpoch = LeaderEpoch(500);

/// What a batch is to readers of committed records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// It belongs to no transaction.
    Plain,
    Open,
    /// Its transaction was ended by the marker at that offset.
    Ended {
        marker: Offset,
        is_committed: bool,
    },
    Marker,
}

/// A batch that was written.
#[derive(Debug, Clone)]
pub struct Entry {
    /// As it was written, and then as each compaction left it.
    forms: Vec<Batch>,
    /// True if compaction has left nothing of it.
    pub is_removed: bool,
    pub fate: Fate,
}

impl Entry {
    pub fn header(&self) -> &BatchHeader {
        &self.forms[0].header
    }

    /// Returns the records of its form with that checksum, if it has had one.
    pub fn values(&self, crc: u32) -> Option<Vec<(Offset, Value)>> {
        let form = self.forms.iter().find(|form| form.header.crc == crc)?;
        let records = form.records().unwrap().into_iter();
        Some(records.filter_map(|it| Some((it.offset, read(&it.value?)?))).collect())
    }

    pub fn has_form(&self, crc: u32) -> bool {
        self.forms.iter().any(|form| form.header.crc == crc)
    }

    fn present(&self) -> &Batch {
        self.forms.last().unwrap()
    }
}

/// The writer of a batch.
#[derive(Debug, Clone, Copy)]
pub enum Author {
    Anonymous,
    Idempotent(ProducerIdAndEpoch),
    Transactional(ProducerIdAndEpoch),
}

/// What compaction leaves of a batch.
#[derive(Debug, Clone, Copy)]
pub enum Remainder {
    Nothing,
    Header,
    /// Every other record.
    Half,
}

#[derive(Debug, Clone, Default)]
pub struct SourceLog {
    entries: Vec<Entry>,
    pub start: Offset,
    pub end: Offset,
    /// The leader epoch of new batches.
    pub epoch: LeaderEpoch,
}

impl SourceLog {
    /// Returns the batches that end after `from`, deleted ones too.
    pub fn entries_from(&self, from: Offset) -> &[Entry] {
        &self.entries[self.entries.partition_point(|it| it.header().next_offset() <= from)..]
    }

    /// Returns the batch that has had a record at that offset.
    pub fn entry_at(&self, offset: Offset) -> Option<&Entry> {
        self.entries_from(offset).first().filter(|entry| entry.header().base_offset <= offset)
    }

    pub fn append(
        &mut self,
        author: Author,
        values: &[Value],
        codec: Compression,
        now: TimestampMs,
    ) {
        let mut builder = BatchBuilder::new(self.end).leader_epoch(self.epoch).compression(codec);
        let mut fate = Fate::Plain;
        if let Author::Idempotent(producer) | Author::Transactional(producer) = author {
            builder =
                builder.producer(producer.id, producer.epoch, self.next_sequence(producer.id));
        }
        if let Author::Transactional(_) = author {
            (builder, fate) = (builder.transactional(), Fate::Open);
        }
        for value in values {
            let bytes = written(*value);
            builder.push(now, Some(&[bytes[7] % 8]), Some(&bytes), &[]).unwrap();
        }
        self.push(builder.build().unwrap(), fate);
    }

    /// Returns the producers whose transactions are open.
    pub fn open_transactions(&self) -> BTreeSet<ProducerIdAndEpoch> {
        let open = self.entries.iter().filter(|entry| entry.fate == Fate::Open).map(Entry::header);
        open.map(|it| ProducerIdAndEpoch { id: it.producer_id, epoch: it.producer_epoch }).collect()
    }

    pub fn end_transaction(
        &mut self,
        producer: ProducerIdAndEpoch,
        commit: bool,
        now: TimestampMs,
    ) {
        let marker =
            EndTransactionMarker { committed: commit, coordinator_epoch: COORDINATOR_EPOCH };
        let mut bytes = marker.batch(now, producer.id, producer.epoch).unwrap().to_vec();
        assign(&mut bytes, self.end, self.epoch, None).unwrap();
        for entry in &mut self.entries {
            if entry.fate == Fate::Open && entry.header().producer_id == producer.id {
                entry.fate = Fate::Ended { marker: self.end, is_committed: commit };
            }
        }
        self.push(bytes.into(), Fate::Marker);
    }

    pub fn last_stable(&self) -> Offset {
        let open = self.entries.iter().find(|entry| entry.fate == Fate::Open);
        open.map_or(self.end, |entry| entry.header().base_offset.max(self.start))
    }

    /// Compacts the batch at that offset, unless Kafka would leave it alone.
    pub fn compact(&mut self, offset: Offset, remainder: Remainder) {
        let (stable, end) = (self.last_stable(), self.end);
        let at = self.entries.partition_point(|it| it.header().next_offset() <= offset);
        let Some(entry) = self.entries.get_mut(at) else { return };
        let header = entry.header().clone();
        let is_dirty = header.next_offset() > stable || header.next_offset() == end;
        if is_dirty || entry.fate == Fate::Marker || entry.forms.len() > 1 {
            return;
        }
        let mut bytes = match remainder {
            Remainder::Nothing => {
                entry.is_removed = true;
                return;
            }
            Remainder::Half if header.record_count > 1 => halved(entry.present()),
            Remainder::Header | Remainder::Half => emptied(&header).unwrap().1.into(),
        };
        entry.forms.push(Batch::split_from(&mut bytes).unwrap());
    }

    /// Forgets everything from that offset on, which begins a batch.
    pub fn truncate(&mut self, to: Offset) {
        self.entries.retain(|entry| entry.header().base_offset < to);
        self.end = to;
        for entry in &mut self.entries {
            if matches!(entry.fate, Fate::Ended { marker, .. } if marker >= to) {
                entry.fate = Fate::Open;
            }
        }
    }

    /// Reads as Kafka does: the first batch is whole, and the limit may cut a later one.
    pub fn read(&self, from: Offset, to: Offset, limit_bytes: usize) -> Bytes {
        let mut bytes = Vec::new();
        let present = self.entries_from(from).iter().filter(|entry| !entry.is_removed);
        for batch in present.map(Entry::present).take_while(|it| it.header.next_offset() <= to) {
            let is_first = bytes.is_empty();
            bytes.extend_from_slice(&batch.bytes);
            if bytes.len() >= limit_bytes {
                bytes.truncate(if is_first { bytes.len() } else { limit_bytes });
                break;
            }
        }
        bytes.into()
    }

    fn next_sequence(&self, producer: ProducerId) -> i32 {
        let mut data = self.entries.iter().rev().map(Entry::header).filter(|it| !it.is_control());
        data.find(|it| it.producer_id == producer).map_or(0, |last| last.last_sequence() + 1)
    }

    fn push(&mut self, mut bytes: Bytes, fate: Fate) {
        let batch = Batch::split_from(&mut bytes).unwrap();
        self.end = batch.header.next_offset();
        self.entries.push(Entry { forms: vec![batch], is_removed: false, fate });
    }
}

fn halved(batch: &Batch) -> Bytes {
    let header = &batch.header;
    let mut builder = BatchBuilder::new(header.base_offset)
        .leader_epoch(header.partition_leader_epoch)
        .compression(header.compression().unwrap())
        .producer(header.producer_id, header.producer_epoch, header.base_sequence);
    if header.is_transactional() {
        builder = builder.transactional();
    }
    for record in batch.records().unwrap().iter().skip(1).step_by(2) {
        builder.push_record(record).unwrap();
    }
    builder.reach_to(header.last_offset()).unwrap();
    builder.build().unwrap()
}
