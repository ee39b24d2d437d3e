//! Replays the partition's log into a machine.

use std::sync::Arc;

use super::{ShardMachine, ShardOptions};
use ottla_log::{Log, ReadError};
use ottla_protocol::DecodeError;
use ottla_record::{EndTransactionMarker, Record, RecordError, TransactionEnd, batches};
use ottla_storage::{Offload, OffloadError, offload};
use ottla_types::{Offset, ProducerIdAndEpoch};

/// The reason why a partition cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReplayError {
    /// The log cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A batch is damaged.
    #[error("the batch at or behind offset {offset} is corrupt: {error}")]
    Batch { offset: Offset, error: RecordError },
    /// The machine cannot decode a record.
    #[error("the record at offset {offset} cannot be understood: {error}")]
    Record { offset: Offset, error: DecodeError },
    /// The machine may have a record whose tombstone was removed before it was read.
    #[error("the log was compacted or repaired while it was read")]
    Rewritten,
    /// The replay job did not finish.
    #[error(transparent)]
    Job(#[from] OffloadError),
}

impl ReplayError {
    /// True if the stored bytes are at fault. Those are replaced from another replica.
    pub(super) fn may_be_repaired(&self) -> bool {
        match self {
            ReplayError::Read(_) | ReplayError::Batch { .. } => true,
            ReplayError::Record { .. } | ReplayError::Rewritten | ReplayError::Job(_) => false,
        }
    }
}

/// Returns `machine` with everything that the log of a stopped node holds.
///
/// # Errors
/// Why the log cannot be replayed, in words.
pub async fn replay_stopped<M: ShardMachine>(
    log: &Arc<Log>,
    machine: M,
    threads: &dyn Offload,
) -> Result<M, String> {
    let buffer_bytes = ShardOptions::default().load_buffer_bytes;
    let replay = Replay::of(log, machine).run(log, threads, buffer_bytes).await;
    replay.map(|replay| replay.machine).map_err(|error| error.to_string())
}

/// The progress of a replay.
pub(super) struct Replay<M> {
    pub(super) machine: M,
    /// The next offset to read.
    next: Offset,
    /// The offset at which the replay ends.
    pub(super) end: Offset,
    /// The number of records read so far.
    pub(super) record_count: u64,
}

impl<M: ShardMachine> Replay<M> {
    /// A replay of everything that `log` holds now, into `machine`.
    pub(super) fn of(log: &Log, machine: M) -> Self {
        let (next, end) = (log.log_start_offset(), log.log_end_offset());
        Self { machine, next, end, record_count: 0 }
    }

    /// Replays up to the end, piece by piece, outside the async workers. If it is dropped, it stops
    /// after the current piece.
    pub(super) async fn run(
        mut self,
        log: &Arc<Log>,
        threads: &dyn Offload,
        buffer_bytes: usize,
    ) -> Result<Self, ReplayError> {
        let pause = log.pause_compaction();
        while self.next < self.end {
            let log = Arc::clone(log);
            let piece = move || self.piece(&log, buffer_bytes);
            self = offload(threads, piece).await??;
            if pause.was_rewritten() {
                return Err(ReplayError::Rewritten);
            }
        }
        Ok(self)
    }

    fn piece(mut self, log: &Log, buffer_bytes: usize) -> Result<Self, ReplayError> {
        // Records may have been deleted from the front in the meantime.
        let from = self.next.max(log.log_start_offset());
        if from >= self.end {
            self.next = self.end;
            return Ok(self);
        }
        let slice =
            log.read(from, self.end, buffer_bytes, true).inspect_err(|error| log.suspect(error))?;
        for batch in batches(&slice.records) {
            let damaged = |error: RecordError| {
                log.suspect_at(from, &error.to_string());
                ReplayError::Batch { offset: from, error }
            };
            let batch = batch.map_err(damaged)?;
            batch.verify_crc().map_err(damaged)?;
            let (header, records) = (&batch.header, batch.records().map_err(damaged)?);
            let producer =
                ProducerIdAndEpoch { id: header.producer_id, epoch: header.producer_epoch };
            let records = records.into_iter().filter(|record| record.offset >= from);
            if header.is_control() {
                for record in records {
                    self.end_transaction(producer, &record).map_err(damaged)?;
                }
                continue;
            }
            let transaction = header.is_transactional().then_some(producer);
            for record in records {
                self.record_count += 1;
                self.apply_record(record, transaction)?;
            }
        }
        // Compaction may have removed everything up to the end.
        self.next = if slice.records.is_empty() { self.end } else { slice.next_offset };
        Ok(self)
    }

    /// Applies a marker. That it raised the producer's epoch does not matter any more.
    fn end_transaction(
        &mut self,
        producer: ProducerIdAndEpoch,
        record: &Record,
    ) -> Result<(), RecordError> {
        if let Some(marker) = EndTransactionMarker::of(record)?
            && let Some(record) =
                M::transaction_ended(TransactionEnd { producer, marker, raises_epoch: false })
        {
            self.machine.apply(&record);
        }
        Ok(())
    }

    fn apply_record(
        &mut self,
        record: Record,
        transaction: Option<ProducerIdAndEpoch>,
    ) -> Result<(), ReplayError> {
        let offset = record.offset;
        let Some(key) = record.key else {
            tracing::warn!(%offset, "a record without key in an internal topic is left out");
            return Ok(());
        };
        let decoded = M::decode(key, record.value);
        if let Some(record) = decoded.map_err(|error| ReplayError::Record { offset, error })? {
            let record = match transaction {
                Some(producer) => M::in_transaction(producer, record),
                None => record,
            };
            self.machine.next_record_is_at(offset);
            self.machine.apply(&record);
        }
        Ok(())
    }
}
