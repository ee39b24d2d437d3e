//! Records as a consumer returns them.

use bytes::Bytes;

use ottla_record::Header;
use ottla_types::{LeaderEpoch, Offset, PartitionId, TimestampMs, TopicName};

/// A record with its place in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumedRecord {
    pub topic: TopicName,
    pub partition: PartitionId,
    pub offset: Offset,
    /// The leader epoch in which its batch was appended.
    pub leader_epoch: LeaderEpoch,
    /// The time of its creation or of its append.
    pub timestamp: TimestampMs,
    /// Tells which of the two the timestamp is.
    pub timestamp_kind: TimestampKind,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<Header>,
}

impl ConsumedRecord {
    /// The total length of its key, value and headers.
    pub fn size_bytes(&self) -> usize {
        let length = |data: &Option<Bytes>| data.as_ref().map_or(0, Bytes::len);
        let headers = self.headers.iter().map(|it| it.key.len() + length(&it.value));
        length(&self.key) + length(&self.value) + headers.sum::<usize>()
    }
}

/// The meaning of a record's timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimestampKind {
    /// The producer created the record at this time.
    CreateTime,
    /// The broker appended the record at this time.
    LogAppendTime,
}
