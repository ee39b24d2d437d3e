//! Bridges the offsets whose records are lost. Replicas learn epochs and transactions from batches, so the bridge has an
//! empty batch for each epoch that began there, and a marker for each transaction that ended there.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

use crate::append::mirrored::invalid;
use crate::error::{AppendError, SalvageError, StorageError};
use crate::known::epochs::EpochHistory;
use crate::partition_log::{Log, Writer};
use crate::stored::StoredLog;
use crate::stored::format::{EpochEntry, from_checked_bytes, to_checked_bytes};
use ottla_record::{Batch, BatchBuilder, BatchHeader, EndTransactionMarker, RecordError, assign};
use ottla_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

pub(super) const HISTORY_FILE: &str = "salvage.history";
/// With this file the operator accepts that transactions in doubt may get the wrong outcome.
pub(super) const UNCLEAN_FILE: &str = "salvage.unclean";
/// The size of a batch that ends a transaction.
const MARKER_BYTES: usize = 78;

type Ended = (ProducerId, ProducerEpoch, EndTransactionMarker);

/// How a transaction has ended whose marker may have been in a gap. In the order in which they get the gap's offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Aborted,
    Unknown,
    Committed,
}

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

    /// Returns `None` if the transaction that is open since `first` stays open across `gap`.
    fn outcome(&self, producer: ProducerId, first: Offset, gap: &Range<Offset>) -> Option<Outcome> {
        let uncommitted = self.uncommitted.iter().find(|it| {
            it.producer_id == producer.0 && (it.first_offset..it.last_offset).contains(&first.0)
        });
        match uncommitted {
            Some(it) if it.last_offset >= gap.end.0 => None,
            Some(it) if self.knows(Offset(it.last_offset)) => Some(Outcome::Aborted),
            None if self.knows(gap.start) => Some(Outcome::Committed),
            Some(_) | None => Some(Outcome::Unknown),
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
        self.write_side_file(HISTORY_FILE, &to_checked_bytes(&history))
    }

    /// Returns an empty one if the catalog was lost too, or the file is corrupt. Blocks.
    pub(super) fn read_history(&self) -> Result<History, StorageError> {
        let path = self.path.join(HISTORY_FILE);
        match self.shared.disk.read(&path) {
            Ok(bytes) => Ok(from_checked_bytes(&bytes).unwrap_or_else(|| {
                tracing::error!(path = %path.display(), "the file is corrupt, and is ignored");
                History::default()
            })),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(History::default()),
            Err(error) => Err(StorageError::io("read", &path)(error)),
        }
    }

    /// Moves the log's end up to `to`. Each batch takes one offset, so a replica that ends in the gap can fetch from there.
    pub(super) fn bridge(&self, to: Offset, history: &History) -> Result<(), SalvageError> {
        let (gap, now) = (self.log_end_offset()..to, self.shared.clock.wall());
        let corrupt = self.corrupt_header_of(&gap)?;
        let mut writer = self.writer.lock();
        let ended = self.ended_in(&writer, &gap, history, corrupt)?;
        let batches = self.bridge_of(&gap, history, ended).map_err(invalid)?;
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

    /// Returns the markers that may have been in `gap`. A wrong or a missing one hides committed records, or shows aborted
    /// ones, so only an unclean salvage guesses.
    fn ended_in(
        &self,
        writer: &Writer,
        gap: &Range<Offset>,
        history: &History,
        corrupt: Option<BatchHeader>,
    ) -> Result<Vec<Ended>, SalvageError> {
        let consent = self.path.join(UNCLEAN_FILE);
        let is_unclean = self.shared.disk.exists(&consent);
        let open = writer.producers.states().iter().filter_map(|(id, state)| {
            let first = state.transaction_start?;
            Some((history.outcome(*id, first, gap)?, *id, first, state))
        });
        let mut open: Vec<_> = open.collect();
        // In a marker, the producer id or the control bit may be what is corrupt.
        let is_data = |it: &BatchHeader| !it.is_control() && it.size_bytes() != MARKER_BYTES;
        if let Some(header) = corrupt.filter(|it| is_unclean || is_data(it)) {
            // One batch is at most one producer's marker. The catalog knows better than its header.
            open.retain(|(outcome, id, ..)| {
                *outcome == Outcome::Aborted || (header.is_control() && header.producer_id == *id)
            });
        }
        open.sort_by_key(|(outcome, ..)| *outcome);
        // If aborts fill the gap, no other marker was there.
        let room = usize::try_from(gap.end.since(gap.start)).unwrap_or(usize::MAX);
        if open.get(room - 1).is_some_and(|(outcome, ..)| *outcome == Outcome::Aborted) {
            open.truncate(room);
        }
        let mut ended = Vec::new();
        for (outcome, producer, first, state) in open {
            let has_room = ended.len() < room;
            if !is_unclean && (outcome == Outcome::Unknown || !has_room) {
                return Err(SalvageError::TransactionInDoubt {
                    gap: gap.clone(),
                    producer,
                    first,
                    consent,
                });
            }
            if !has_room {
                tracing::error!(log = %self.topic_partition, %producer, from = %first, "a transaction stays open across the gap: if its marker was there, the producer's next one decides it");
                continue;
            }
            if outcome == Outcome::Unknown {
                tracing::error!(log = %self.topic_partition, %producer, from = %first, "nothing tells how a transaction has ended: its records before the gap count as aborted");
            }
            let marker = EndTransactionMarker {
                committed: outcome == Outcome::Committed,
                coordinator_epoch: LeaderEpoch(state.coordinator_epoch.max(0)),
            };
            ended.push((producer, state.epoch, marker));
        }
        Ok(ended)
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
