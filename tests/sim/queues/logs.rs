//! Reads the group's topic and its dead letters from the replicas' logs.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use std::sync::Arc;

use ottla_log::Log;
use ottla_record::{Batch, EndTransactionMarker, Header, Record, RecordError, batches};
use ottla_types::{Offset, ProducerId, TimestampMs};

use super::history::{Contents, DeadLetter, RecordId};
use super::plan::{DEAD_LETTERS, GROUP};
use crate::workload::extras::{DELAY_MS, DELIVER_AT};
use crate::workload::{TOPIC, recorder};
use crate::world::machine::Machine;

/// Returns the logs of the topic's leaders, by partition.
pub fn of_leaders(machines: &[Arc<Machine>], topic: &str) -> BTreeMap<i32, Arc<Log>> {
    let replicas =
        machines.iter().filter_map(|machine| Some(machine.server()?.replicas()?.online()));
    let led = replicas.flatten().filter(|replica| replica.leadership_epoch().is_some());
    let led = led.filter(|replica| replica.topic_partition().topic.as_str() == topic);
    led.map(|replica| (replica.topic_partition().partition.0, replica.log())).collect()
}

/// The committed records of one partition. They are read as they come: a tiered topic soon has them in the bucket only.
#[derive(Debug, Default)]
pub struct Archive {
    records: BTreeMap<Offset, Record>,
    aborted: BTreeSet<Offset>,
    /// The records of each open transaction.
    open: BTreeMap<ProducerId, Vec<Offset>>,
    end: Offset,
}

impl Archive {
    /// Adds what a replica knows to be committed. What cannot be read there is left to the others.
    pub fn learn(&mut self, log: &Log) {
        while self.end < log.high_watermark() {
            let from = self.end.max(log.log_start_offset());
            let Ok(slice) = log.read(from, log.high_watermark(), 1 << 20, true) else { return };
            if batches(&slice.records).try_for_each(|batch| self.add(&batch?)).is_err() {
                return;
            }
            self.end = self.end.max(from);
            if slice.records.is_empty() {
                return;
            }
        }
    }

    fn add(&mut self, batch: &Batch) -> Result<(), RecordError> {
        batch.verify_crc()?;
        let (header, records) = (&batch.header, batch.records()?);
        if header.is_control() {
            let ended = self.open.remove(&header.producer_id).unwrap_or_default();
            if EndTransactionMarker::of(&records[0])?.is_some_and(|marker| !marker.committed) {
                self.aborted.extend(ended);
            }
        } else {
            if header.is_transactional() {
                let open = self.open.entry(header.producer_id).or_default();
                open.extend(records.iter().map(|record| record.offset));
            }
            self.records.extend(records.into_iter().map(|record| (record.offset, record)));
        }
        self.end = header.next_offset();
        Ok(())
    }

    /// Returns the records from `start` on that a group is to get.
    pub fn contents(&self, start: Offset, read_committed: bool) -> Result<Contents, String> {
        let mut contents = Contents { start, ..Contents::default() };
        for (offset, record) in self.records.range(start..) {
            if read_committed && self.aborted.contains(offset) {
                continue;
            }
            let value = record.value.as_deref().and_then(recorder::read);
            contents.records.insert(*offset, value.ok_or("a record that nobody wrote")?);
            contents.due.extend(due(record).map(|due| (*offset, due)));
            contents
                .overdue
                .extend(due(record).filter(|due| *due <= record.timestamp).map(|_| offset));
            contents.keys.extend(record.key.clone().map(|key| (*offset, key)));
        }
        Ok(contents)
    }

    pub fn end(&self) -> Offset {
        self.end
    }
}

/// Reads a record's delay, without the product's help. The leader may have set its timestamp. A negative
/// delay is none, whatever the leader's clock says.
fn due(record: &Record) -> Option<TimestampMs> {
    let number = |name: &str| -> Option<i64> {
        match &Header::last_value(&record.headers, name)?[..] {
            bytes @ [0, ..] => Some(i64::from_be_bytes(bytes.try_into().ok()?)),
            text => std::str::from_utf8(text).ok()?.parse().ok(),
        }
    };
    let delay_ms = number(DELAY_MS).filter(|ms| *ms >= 0);
    number(DELIVER_AT).or(delay_ms.map(|ms| record.timestamp.0 + ms)).map(TimestampMs)
}

pub fn dead_letters(machines: &[Arc<Machine>]) -> Result<Vec<DeadLetter>, String> {
    let mut letters = Vec::new();
    for log in of_leaders(machines, DEAD_LETTERS).values() {
        for record in read(log, Offset::ZERO)? {
            letters
                .push(dead_letter(&record).ok_or_else(|| format!("no dead letter: {record:?}"))?);
        }
    }
    Ok(letters)
}

fn dead_letter(letter: &Record) -> Option<DeadLetter> {
    let origin: (String, String) = (header(letter, "group")?, header(letter, "topic")?);
    let (partition, offset) = (header(letter, "partition")?, Offset(header(letter, "offset")?));
    (origin.0 == GROUP && origin.1 == TOPIC).then_some(DeadLetter {
        record: RecordId { partition, offset },
        delivery_count: header(letter, "delivery.count")?,
        value: letter.value.as_deref().and_then(recorder::read),
    })
}

fn header<T: FromStr>(letter: &Record, name: &str) -> Option<T> {
    let value = Header::last_value(&letter.headers, &format!("__dlq.errors.{name}"))?;
    std::str::from_utf8(value).ok()?.parse().ok()
}

/// Returns all records from `start` on, without markers.
fn read(log: &Log, start: Offset) -> Result<Vec<Record>, String> {
    let (mut all, mut from) = (Vec::new(), start);
    while from < log.log_end_offset() {
        let slice = log.read(from, log.log_end_offset(), 1 << 20, true);
        let slice = slice.map_err(|error| error.to_string())?;
        for batch in batches(&slice.records) {
            let batch = batch.map_err(|error| error.to_string())?;
            let records = batch.verify_crc().and_then(|()| batch.records());
            let records = records.map_err(|error| error.to_string())?.into_iter();
            all.extend(records.filter(|it| it.offset >= start && !batch.header.is_control()));
        }
        from = slice.next_offset.max(from.plus(1));
    }
    Ok(all)
}
