//! Reads single records out of their batches, for a leader that delivers them out of order.

use std::sync::Arc;

use bytes::Bytes;

use super::partition::Partition;
use super::replicas::Replicas;
use ottla_log::{Log, ReadError, unpack};
use ottla_record::{Batch, RecordError, Retained, batches, raw_records};
use ottla_storage::offload;
use ottla_types::{ErrorCode, Offset};

/// After so many bytes that were read or unpacked, the records that were found are sent.
const MAX_WORK_BYTES: usize = 8 << 20;
/// Offsets that lie so close together are read at once, with that many bytes: their batches may be tiny.
const CLOSE: (i64, usize) = (16, 32 << 10);

/// What came of reading one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    Found,
    /// Retention or compaction has removed it.
    Gone,
    /// The log is damaged there.
    Unreadable,
    /// The fetch has no room for it, or has failed.
    Left,
}

/// The records at some offsets.
#[derive(Debug, Default)]
pub struct SingleRecords {
    /// For each batch of the log one that has only those records, uncompressed. Clients would skip a second
    /// one with the same offsets.
    pub records: Bytes,
    /// For the first offsets. The others were left.
    pub readings: Vec<Reading>,
    /// Set if there are no readings because this offset has not come from remote storage in time.
    pub loading: Option<Offset>,
}

impl Replicas {
    /// Reads the committed records at `offsets`, which ascend, as far as they fit into `max_bytes`. There may be
    /// no reading at all: then the first record is too large, or its batch cannot be unpacked.
    ///
    /// # Errors
    /// The log cannot be read at the first offset.
    pub async fn single_records(
        &self,
        partition: &Arc<Partition>,
        offsets: Vec<Offset>,
        max_bytes: usize,
    ) -> Result<SingleRecords, ErrorCode> {
        let read = self.single_records_at_hand(partition, offsets.clone(), max_bytes).await?;
        let Some(offset) = read.loading else { return Ok(read) };
        partition.until_loaded(offset).await;
        self.single_records_at_hand(partition, offsets, max_bytes).await
    }

    async fn single_records_at_hand(
        &self,
        partition: &Arc<Partition>,
        offsets: Vec<Offset>,
        max_bytes: usize,
    ) -> Result<SingleRecords, ErrorCode> {
        let turn = Arc::clone(&self.single_reads).acquire_owned().await;
        let log = partition.log();
        let read = move || {
            // The job goes on if its caller leaves, so it keeps the turn.
            let _turn = turn;
            Collector { offsets, max_bytes, ..Collector::default() }.read(&log)
        };
        // Not as bulk work: those threads get no processor while producers keep the broker busy.
        let read = offload(&*self.offload, read).await;
        read.map_err(|_| ErrorCode::KafkaStorageError)?
            .map_err(|error| partition.unreadable(&error))
    }
}

#[derive(Default)]
struct Collector {
    offsets: Vec<Offset>,
    max_bytes: usize,
    records: Vec<u8>,
    readings: Vec<Reading>,
    work_bytes: usize,
}

impl Collector {
    fn read(mut self, log: &Log) -> Result<SingleRecords, ReadError> {
        while let Some(next) = self.next().filter(|_| self.work_bytes < MAX_WORK_BYTES) {
            let done = self.readings.len();
            let is_close = self.offsets.get(done + 1).is_some_and(|it| it.since(next) <= CLOSE.0);
            let slice =
                match log.read(next, Offset(i64::MAX), if is_close { CLOSE.1 } else { 1 }, true) {
                    Ok(slice) => slice,
                    Err(ReadError::OutOfRange { log_start, .. }) if next < log_start => {
                        self.pass(log_start);
                        continue;
                    }
                    Err(ReadError::Loading { offset }) if done == 0 => {
                        return Ok(SingleRecords {
                            loading: Some(offset),
                            ..SingleRecords::default()
                        });
                    }
                    Err(error) if done == 0 => return Err(error),
                    Err(_) => break,
                };
            self.work_bytes += slice.records.len();
            if slice.records.is_empty() && log.config().cleanup_compact {
                // Compaction has removed everything up to the log's end.
                self.pass(next.plus(1));
            }
            let mut read = batches(&slice.records);
            let is_whole = read.all(|batch| batch.and_then(|it| self.add(&it)).unwrap_or(false));
            if !is_whole || self.readings.len() == done {
                break;
            }
        }
        // It stays in memory until its client has read it.
        self.records.shrink_to_fit();
        Ok(SingleRecords { records: self.records.into(), readings: self.readings, loading: None })
    }

    fn next(&self) -> Option<Offset> {
        self.offsets.get(self.readings.len()).copied()
    }

    /// Notes that the log has no records at the next offsets before `end`.
    fn pass(&mut self, end: Offset) {
        while self.next().is_some_and(|next| next < end) {
            self.readings.push(Reading::Gone);
        }
    }

    /// Takes the records out of the log's next batch. Returns false if there is no room for all.
    fn add(&mut self, batch: &Batch) -> Result<bool, RecordError> {
        let header = &batch.header;
        self.pass(header.base_offset);
        let rest = &self.offsets[self.readings.len()..];
        let mut wanted = rest.iter().take_while(|it| **it < header.next_offset()).peekable();
        if wanted.peek().is_none() {
            return Ok(true);
        }
        // The new batch gets a new checksum, which must not vouch for damaged bytes.
        batch.verify_crc()?;
        let unpacked = unpack(|limit_bytes| batch.content(limit_bytes))?;
        self.work_bytes += unpacked.content.len();
        let (mut retained, mut readings) = (Retained::of(header, None).uncompressed(), Vec::new());
        let (mut size_bytes, mut fits) = (self.records.len() + ottla_record::HEADER_BYTES, true);
        for record in raw_records(&unpacked.content) {
            let record = record?;
            let offset = header.base_offset.plus(record.offset_delta.into());
            while wanted.next_if(|it| **it < offset).is_some() {
                readings.push(Reading::Gone);
            }
            if wanted.next_if_eq(&&offset).is_some() {
                size_bytes += record.bytes.len();
                fits = size_bytes <= self.max_bytes;
                if fits {
                    retained.push(&record);
                    readings.push(Reading::Found);
                }
            }
            if !fits || wanted.peek().is_none() {
                break;
            }
        }
        if readings.contains(&Reading::Found) {
            self.records.extend(retained.build()?.1);
        }
        self.readings.append(&mut readings);
        if fits {
            self.pass(header.next_offset());
        }
        Ok(fits)
    }
}
