//! Control records, which brokers write among the producers' records. Their keys hold their type.

use bytes::{BufMut, Bytes, BytesMut};

use crate::{BatchBuilder, Record, RecordError};
use ottla_types::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TimestampMs,
};

/// The type of a control record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ControlType {
    /// A transaction was aborted.
    Abort,
    /// A transaction was committed.
    Commit,
    /// A type of KRaft's, or an unknown one: readers skip these.
    Other(i16),
}

impl ControlType {
    /// Reads the type from a control record's key. The key is a version, all of which have the same
    /// format, and a type.
    pub fn of(record: &Record) -> Result<ControlType, RecordError> {
        Self::of_key(record.key.as_deref().unwrap_or_default())
    }

    /// Like [`Self::of`], from the key alone.
    pub fn of_key(key: &[u8]) -> Result<ControlType, RecordError> {
        let Some([version_high, version_low, high, low]) = key.first_chunk() else {
            return Err(RecordError::Invalid("a control record's key is too short"));
        };
        if i16::from_be_bytes([*version_high, *version_low]) < 0 {
            return Err(RecordError::Invalid("a control record's version is negative"));
        }
        match i16::from_be_bytes([*high, *low]) {
            0 => Ok(ControlType::Abort),
            1 => Ok(ControlType::Commit),
            other => Ok(ControlType::Other(other)),
        }
    }

    pub fn number(self) -> i16 {
        match self {
            ControlType::Abort => 0,
            ControlType::Commit => 1,
            ControlType::Other(number) => number,
        }
    }
}

/// The end of a producer's transaction in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EndTransactionMarker {
    /// True if committed, false if aborted.
    pub committed: bool,
    /// The epoch of the transaction coordinator that ended the transaction.
    pub coordinator_epoch: LeaderEpoch,
}

impl EndTransactionMarker {
    /// Reads the marker from a control record; `None` if the record has another type.
    pub fn of(record: &Record) -> Result<Option<EndTransactionMarker>, RecordError> {
        let committed = match ControlType::of(record)? {
            ControlType::Commit => true,
            ControlType::Abort => false,
            ControlType::Other(_) => return Ok(None),
        };
        let value = record.value.as_deref().unwrap_or_default();
        let Some([_, _, epoch @ ..]) = value.first_chunk::<6>() else {
            return Err(RecordError::Invalid("a transaction marker's value is too short"));
        };
        let coordinator_epoch = LeaderEpoch(i32::from_be_bytes(*epoch));
        Ok(Some(EndTransactionMarker { committed, coordinator_epoch }))
    }

    /// Returns a batch with only this marker.
    pub fn batch(
        self,
        timestamp: TimestampMs,
        producer_id: ProducerId,
        producer_epoch: ProducerEpoch,
    ) -> Result<Bytes, RecordError> {
        let marker = if self.committed { ControlType::Commit } else { ControlType::Abort };
        let mut key = BytesMut::new();
        key.put_i16(0);
        key.put_i16(marker.number());
        let mut value = BytesMut::new();
        value.put_i16(0);
        value.put_i32(self.coordinator_epoch.0);
        let mut builder = BatchBuilder::new(Offset::ZERO)
            .producer(producer_id, producer_epoch, -1)
            .transactional()
            .control();
        builder.push(timestamp, Some(&key), Some(&value), &[])?;
        builder.build()
    }
}

/// The end of a producer's transaction in a partition, as its coordinator has it written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionEnd {
    /// The producer as in the marker.
    pub producer: ProducerIdAndEpoch,
    pub marker: EndTransactionMarker,
    /// True if the epoch is above that of the transaction's records.
    pub raises_epoch: bool,
}

impl TransactionEnd {
    /// Returns the batch with the marker.
    ///
    /// # Errors
    /// It cannot be encoded.
    pub fn batch(&self, now: TimestampMs) -> Result<Bytes, RecordError> {
        self.marker.batch(now, self.producer.id, self.producer.epoch)
    }
}
