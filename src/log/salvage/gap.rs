//! Bridges the offsets whose records are lost. Replicas learn epochs and transactions from batches, so the bridge has an
//! empty batch for each epoch that began there, and a marker for each transaction that ended there.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

use crate::error::{AppendError, InvalidBatch, StorageError};
use crate::known::epochs::EpochHistory;
use crate::partition_log::{Log, Writer};
use crate::stored::StoredLog;
use crate::stored::format::{EpochEntry, from_checked_bytes, to_checked_bytes};
use ottla_record::{Batch, BatchBuilder, BatchHeader, EndTransactionMarker, RecordError, assign};
use ottla_types::{ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

pub(super) const HISTORY_FILE: &str = "salvage.history";

type Ended = (ProducerId, ProducerEpoch, EndTransactionMarker);

ottla_protocol::message! {
    /// A transaction that was aborted, or still open.
    pub struct Uncommitted {
        producer_id: i64 [0..];
        first_offset: i64 [0..];
        /// The offset of its marker, or the end of the history.
        last_offset: i64 [0..];
    }

    /// What the catalog knew of the offsets that recovery has cut off.
    pub message History (flexible 0) {
        start_offset: i64 [0..];
        end_offset: i64 [0..];
        epochs: Vec<EpochEntry> [0..];
        uncommitted: Vec<Uncommitted> [0..];
    }
}

impl History {
    fn knows(&self, offset: Offset) -> bool {
        (self.start_offset..self.end_offset).contains(&offset.0)
    }

    /// Adds the epochs that began in `gap`.
    pub(super) fn extend(&self, epochs: &mut EpochHistory, gap: &Range<Offset>) {
        let is_in_gap = |it: &&EpochEntry| gap.contains(&Offset(it.start_offset));
        for entry in self.epochs.iter().filter(is_in_gap) {
            epochs.assign(LeaderEpoch(entry.epoch), Offset(entry.start_offset));
        }
    }

    /// Tells if the transaction that is open since `first` is committed in `gap`; `None` if it stays open. In doubt it is
    /// aborted: otherwise the producer's next marker would decide it.
    fn commits(&self, producer: ProducerId, first: Offset, gap: &Range<Offset>) -> Option<bool> {
        let uncommitted = self.uncommitted.iter().find(|it| {
            it.producer_id == producer.0 && (it.first_offset..it.last_offset).contains(&first.0)
        });
        match uncommitted {
            Some(it) if it.last_offset >= gap.end.0 => None,
            Some(_) => Some(false),
            None => Some(self.knows(gap.start)),
        }
    }
}

impl Log {
    /// Keeps what `stored` says of the offsets from the log's end up to `end`, before the catalog forgets it. Blocks.
    pub(crate) fn store_history(
        &self,
        stored: &StoredLog,
        end: Offset,
    ) -> Result<(), StorageError> {
        let start = self.log_end_offset();
        let aborted = stored.aborted.iter().filter(|it| it.last_offset >= start);
        let aborted = aborted.map(|it| (it.producer_id, it.first_offset, it.last_offset));
        // After a second loss, the history of the first goes on where the catalog ends.
        let later = Some(self.read_history()?).filter(|it| it.knows(end)).unwrap_or_default();
        let open = stored.producers.iter().filter(|_| !later.knows(end));
        let open = open.filter_map(|(id, state)| Some((*id, state.transaction_start?, end)));
        let uncommitted = aborted.chain(open).map(|(id, first, last)| Uncommitted {
            producer_id: id.0,
            first_offset: first.0,
            last_offset: last.0,
        });
        let later_epochs = later.epochs.iter().filter(|it| it.start_offset >= end.0).cloned();
        let history = History {
            start_offset: start.0,
            end_offset: end.0.max(later.end_offset),
            epochs: stored.epochs.iter().map(EpochEntry::from).chain(later_epochs).collect(),
            uncommitted: uncommitted.chain(later.uncommitted.iter().cloned()).collect(),
        };
        self.write_or_remove_side_file(HISTORY_FILE, &to_checked_bytes(&history))
    }

    /// Returns an empty one if the catalog was lost too. Blocks.
    pub(super) fn read_history(&self) -> Result<History, StorageError> {
        let path = self.path.join(HISTORY_FILE);
        match self.shared.disk.read(&path) {
            Ok(bytes) => Ok(from_checked_bytes(&bytes).unwrap_or_default()),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(History::default()),
            Err(error) => Err(StorageError::io("read", &path)(error)),
        }
    }

    /// Moves the log's end up to `to`. Each batch takes one offset, so a replica that ends in the gap can fetch from there.
    pub(super) fn bridge(&self, to: Offset, history: &History) -> Result<(), AppendError> {
        let (gap, now) = (self.log_end_offset()..to, self.shared.clock.wall());
        let corrupt = self.corrupt_header_of(&gap)?;
        let mut writer = self.writer.lock();
        let ended = self.ended_in(&writer, &gap, history, corrupt);
        let batches = self
            .bridge_of(&gap, history, ended)
            .map_err(|error| InvalidBatch::new(ErrorCode::CorruptMessage, error.to_string()))?;
        // A segment that is Kafka's too would be copied for this.
        if self.active().size_bytes() > 0 {
            self.roll(&mut writer, gap.start)?;
        }
        writer.producers.set_incomplete();
        for batch in batches.chunks(1) {
            let mut take =
                || self.take_batches(&mut writer, &batch[0].bytes, batch, LeaderEpoch::NONE, now);
            match take() {
                // That has released the disk's reserve.
                Err(AppendError::Storage(StorageError::DiskFull(_))) => take()?,
                taken => taken?,
            };
        }
        Ok(())
    }

    /// Returns the transactions whose markers may have been in `gap`. The aborts come first, as it may not have room for all.
    fn ended_in(
        &self,
        writer: &Writer,
        gap: &Range<Offset>,
        history: &History,
        corrupt: Option<BatchHeader>,
    ) -> Vec<Ended> {
        let ended = writer.producers.states().iter().filter_map(|(id, state)| {
            let committed = history.commits(*id, state.transaction_start?, gap)?;
            let coordinator_epoch = LeaderEpoch(state.coordinator_epoch.max(0));
            Some((*id, state.epoch, EndTransactionMarker { committed, coordinator_epoch }))
        });
        let mut ended: Vec<Ended> = ended.collect();
        if let Some(header) = corrupt {
            // One batch is at most one producer's marker. The catalog knows better than its header.
            ended.retain(|(id, _, marker)| {
                let is_known = !marker.committed && history.knows(gap.start);
                is_known || (header.is_control() && header.producer_id == *id)
            });
        }
        ended.sort_by_key(|(.., marker)| marker.committed);
        let room = usize::try_from(gap.end.since(gap.start)).unwrap_or(usize::MAX);
        for (producer, ..) in ended.iter().take(room).filter(|_| !history.knows(gap.start)) {
            let first = writer.producers.get(*producer).and_then(|it| it.transaction_start);
            tracing::error!(log = %self.topic_partition, %producer, from = %first.unwrap_or(gap.start), "nothing tells how a transaction has ended: its records before the gap count as aborted");
        }
        for (producer, ..) in ended.iter().skip(room) {
            tracing::warn!(log = %self.topic_partition, %producer, "a transaction stays open across the gap: if its marker was there, the producer's next one decides it");
        }
        ended
    }

    fn bridge_of(
        &self,
        gap: &Range<Offset>,
        history: &History,
        ended: Vec<Ended>,
    ) -> Result<Vec<Batch>, RecordError> {
        let mut epochs = self.epochs.read().clone();
        history.extend(&mut epochs, gap);
        // The present time, or none, would keep the segment from retention.
        let newest = self.segments.load().iter().map(|it| it.max_timestamp()).max();
        let newest = newest.unwrap_or(TimestampMs::NONE);
        let mut empty = BatchBuilder::new(Offset::ZERO).append_time(newest);
        empty.reach_to(Offset::ZERO)?;
        let empty = empty.build()?;
        let starts = epochs.entries().iter().map(|it| it.start_offset);
        let mut batches: BTreeMap<Offset, Bytes> =
            starts.filter(|start| gap.contains(start)).map(|at| (at, empty.clone())).collect();
        let markers = ended.into_iter().map(|(id, epoch, marker)| marker.batch(newest, id, epoch));
        // An empty batch precedes the markers: no other may lie far from its segment's base offset.
        for (offset, batch) in (gap.start.0..gap.end.0).rev().zip(markers.chain([Ok(empty)])) {
            batches.insert(Offset(offset), batch?);
        }
        let stamp = |(offset, bytes): (Offset, Bytes)| {
            let mut bytes = bytes.to_vec();
            assign(&mut bytes, offset, epochs.epoch_at(offset).unwrap_or(LeaderEpoch::NONE), None)?;
            Batch::split_from(&mut bytes.into())
        };
        batches.into_iter().map(stamp).collect()
    }
}
