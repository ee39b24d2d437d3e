//! Decodes batches into records. Control records are never returned; with read_committed, neither
//! are records of aborted transactions.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::consumed::{ConsumedRecord, TimestampKind};
use crate::consumer::fetcher::Fetched;
use crate::error::ClientFailure;
use crate::memory::Pool;
use crate::options::ConsumerOptions;
use ottla_record::{
    self as record, Batch, BatchHeader, Batches, Compression, MAX_DECOMPRESSED_BYTES, RecordError,
    Records, TimestampType,
};
use ottla_types::{Offset, ProducerId, TopicPartition, guarded};

/// Decodes one partition's part of a fetch response. Only one batch is unpacked at a time: half a
/// MiB of them may unpack to a GiB.
#[derive(Debug)]
pub(crate) struct Decoder {
    pub(crate) topic_partition: TopicPartition,
    /// Everything before this offset was returned or skipped.
    pub(crate) next_offset: Offset,
    batches: Batches,
    open: Option<(BatchHeader, Records)>,
    /// None without read_committed.
    aborted: Option<Aborted>,
    check_crcs: bool,
    unpacked: Option<Arc<Pool>>,
}

impl Decoder {
    pub(crate) fn new(fetched: Fetched, options: &ConsumerOptions) -> Decoder {
        Decoder {
            next_offset: fetched.from,
            batches: record::batches(&fetched.records),
            open: None,
            aborted: options.is_read_committed.then(|| Aborted::new(&fetched.aborted)),
            check_crcs: options.check_crcs,
            unpacked: options.memory.as_ref().map(|memory| Arc::clone(&memory.unpacked)),
            topic_partition: fetched.topic_partition,
        }
    }

    pub(crate) fn has_open_batch(&self) -> bool {
        self.open.is_some()
    }

    /// Unpacks the next batch that has records to return. False if there is none.
    pub(crate) fn open_batch(&mut self) -> Result<bool, ClientFailure> {
        self.open = self.unpack().map_err(|error| self.bad(&error))?;
        Ok(self.open.is_some())
    }

    /// Returns the next record of the open batch. After the last one it closes the batch.
    pub(crate) fn next_record(&mut self) -> Result<Option<ConsumedRecord>, ClientFailure> {
        while let Some((header, records)) = &mut self.open {
            let record = match records.next() {
                Some(Ok(record)) if record.offset < self.next_offset => continue,
                Some(Ok(record)) => record,
                Some(Err(error)) => return Err(self.bad(&error)),
                None => {
                    self.next_offset = self.next_offset.max(header.next_offset());
                    self.open = None;
                    break;
                }
            };
            self.next_offset = record.offset.plus(1);
            return Ok(Some(ConsumedRecord {
                topic: self.topic_partition.topic.clone(),
                partition: self.topic_partition.partition,
                offset: record.offset,
                leader_epoch: header.partition_leader_epoch,
                timestamp: record.timestamp,
                timestamp_kind: match header.timestamp_type() {
                    TimestampType::CreateTime => TimestampKind::CreateTime,
                    TimestampType::LogAppendTime => TimestampKind::LogAppendTime,
                },
                key: record.key,
                value: record.value,
                headers: record.headers,
            }));
        }
        Ok(None)
    }

    fn unpack(&mut self) -> Result<Option<(BatchHeader, Records)>, RecordError> {
        for batch in self.batches.by_ref() {
            let batch = match batch {
                // The size limit cuts off the last batch of a response. It comes whole the next time.
                Err(RecordError::Incomplete { .. }) => break,
                batch => batch?,
            };
            if batch.header.next_offset() <= self.next_offset {
                continue;
            }
            if self.check_crcs {
                batch.verify_crc()?;
            }
            let is_hidden = self.aborted.as_mut().is_some_and(|aborted| aborted.hides(&batch));
            if batch.header.is_control() || is_hidden {
                self.next_offset = batch.header.next_offset();
                continue;
            }
            let mut content = batch.content(MAX_DECOMPRESSED_BYTES)?;
            if let Some(pool) = &self.unpacked
                && batch.header.compression()? != Compression::None
            {
                let reservation = pool.charge(content.len());
                content = guarded(content, reservation);
            }
            return Ok(Some((batch.header.clone(), Records::new(batch.header, content)?)));
        }
        Ok(None)
    }

    fn bad(&self, error: &RecordError) -> ClientFailure {
        let partition = &self.topic_partition;
        ClientFailure::Batch(format!("cannot read the records of {partition}: {error}"))
    }
}

/// The producers with an aborted transaction at the current point of the log.
#[derive(Debug)]
struct Aborted {
    /// Sorted by first offset, in descending order.
    to_come: Vec<(Offset, ProducerId)>,
    open: BTreeSet<ProducerId>,
}

impl Aborted {
    fn new(transactions: &[(ProducerId, Offset)]) -> Self {
        let mut to_come: Vec<(Offset, ProducerId)> =
            transactions.iter().map(|&(producer, first)| (first, producer)).collect();
        to_come.sort_unstable();
        to_come.reverse();
        Self { to_come, open: BTreeSet::new() }
    }

    /// True if a batch belongs to an aborted transaction. Batches must come in the order of the
    /// log.
    fn hides(&mut self, batch: &Batch) -> bool {
        let header = &batch.header;
        while let Some(&(first, producer)) = self.to_come.last() {
            if first > header.last_offset() {
                break;
            }
            self.open.insert(producer);
            self.to_come.pop();
        }
        if header.is_control() {
            // Any marker ends the producer's current transaction.
            self.open.remove(&header.producer_id);
            return true;
        }
        header.is_transactional() && self.open.contains(&header.producer_id)
    }
}
