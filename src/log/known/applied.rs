//! Applies batches to the known producers and transactions of a log.

use std::ops::Range;

use bytes::Bytes;

use crate::known::producers::{ProducerAppend, ProducerBatch, ProducerMarker, Producers};
use crate::known::transactions::Transactions;
use ottla_record::{Batch, BatchHeader, EndTransactionMarker};
use ottla_types::{Offset, ProducerId, TimestampMs};

/// Applies one batch to the producers and transactions of a log. Recovery uses it too.
pub(crate) fn note_producer(
    producers: &mut Producers,
    transactions: &mut Transactions,
    header: &BatchHeader,
    bytes: &Bytes,
    now: TimestampMs,
) {
    if producers.pass_mirrored(header.base_offset) {
        transactions.set_ongoing(producers.open_transactions());
    }
    if header.is_control() {
        let batch = Batch { header: header.clone(), bytes: bytes.clone() };
        let Some(marker) = end_of_transaction(&batch) else { return };
        let ended = producers.apply_marker(&of_producer(header, marker), header.base_offset, now);
        if let Some(first_offset) = ended {
            let aborted = !marker.committed;
            transactions.end(header.producer_id, first_offset, header.base_offset, aborted);
        }
        return;
    }
    let append = producer_append(header);
    let known = producers.get(header.producer_id).and_then(|state| state.transaction_start);
    if append.transactional && known.is_none() {
        transactions.begin(header.producer_id, header.base_offset);
    }
    producers.apply(&append, now);
}

/// Applies a batch that is read back, to the producers alone. Only a marker needs its `bytes`.
pub(crate) fn note_stored(
    producers: &mut Producers,
    header: &BatchHeader,
    bytes: &Bytes,
    now: TimestampMs,
) {
    if header.producer_id != ProducerId::NONE {
        let seen = seen_at(header.max_timestamp, now);
        note_producer(producers, &mut Transactions::default(), header, bytes, seen);
    }
}

/// Forgets the producers of mirrored records that no longer matter in a log of these offsets, with their transactions.
pub(crate) fn forget_mirrored(
    producers: &mut Producers,
    transactions: &mut Transactions,
    offsets: Range<Offset>,
) {
    let has_passed = producers.pass_mirrored(offsets.end);
    if producers.begin_mirrored_at(offsets.start) || has_passed {
        transactions.set_ongoing(producers.open_transactions());
    }
}

/// Returns the marker in a batch, with its producer.
pub(crate) fn marker_of(batch: &Batch) -> Option<ProducerMarker> {
    Some(of_producer(&batch.header, end_of_transaction(batch)?))
}

fn of_producer(header: &BatchHeader, marker: EndTransactionMarker) -> ProducerMarker {
    ProducerMarker {
        producer_id: header.producer_id,
        producer_epoch: header.producer_epoch,
        coordinator_epoch: marker.coordinator_epoch.0,
    }
}

/// Returns the marker in a control batch; `None` for control records of other kinds, which say
/// nothing about producers.
pub(crate) fn end_of_transaction(batch: &Batch) -> Option<EndTransactionMarker> {
    let records = batch.records().ok()?;
    EndTransactionMarker::of(records.first()?).ok().flatten()
}

pub(crate) fn producer_append(header: &BatchHeader) -> ProducerAppend {
    ProducerAppend {
        producer_id: header.producer_id,
        producer_epoch: header.producer_epoch,
        batch: ProducerBatch {
            base_sequence: header.base_sequence,
            last_sequence: header.last_sequence(),
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            timestamp: header.max_timestamp,
        },
        transactional: header.is_transactional(),
    }
}

/// Estimates when the producer wrote a batch that is read back.
pub(crate) fn seen_at(max_timestamp: TimestampMs, now: TimestampMs) -> TimestampMs {
    if max_timestamp.0 < 0 { now } else { max_timestamp.min(now) }
}
