//! Encodes and decodes the records of `__remote_log_metadata`. A segment's value is Kafka's
//! `RemoteLogSegmentMetadataRecord`. The keys and the claims are Ottla's own: Kafka's records have no key.

use bytes::Bytes;
use uuid::Uuid;

use crate::remote::record::{Claim, RemoteRecord};
use ottla_protocol::message;
use ottla_protocol::own::describe_remote_logs::EpochStart;
use ottla_protocol::own::remote_log_metadata::{state_from_number, state_number};
use ottla_protocol::{DecodeError, Message, Reader, Str, Writer};
use ottla_types::remote::{RemoteSegment, RemoteSegmentId};
use ottla_types::{
    LeaderEpoch, NodeId, Offset, PartitionId, TimestampMs, TopicId, TopicIdPartition, TopicName,
};

/// The kinds of keys. They are far from the small numbers and the text with which others' keys begin.
const CLAIM_KEY: i16 = -10_000;
const SEGMENT_KEY: i16 = -10_001;

/// What precedes a value, as in Kafka: the frame's version 1, the record's type, and its version 0.
const SEGMENT_FRAME: &[u8] = &[1, 0, 0];
/// The type is 10000, as a varint.
const CLAIM_FRAME: &[u8] = &[1, 0x90, 0x4e, 0];

message! {
    /// Kafka's `RemoteLogSegmentMetadataRecord`.
    pub message SegmentValue (flexible 0) {
        segment_id: StoredSegmentId [0..];
        start_offset: i64 [0..];
        /// The last offset, not the next.
        end_offset: i64 [0..];
        broker_id: i32 [0..];
        max_timestamp_ms: i64 [0..];
        event_timestamp_ms: i64 [0..];
        segment_leader_epochs: Vec<EpochStart> [0..];
        segment_size_in_bytes: i32 [0..];
        /// A [`SegmentExtras`].
        custom_metadata: Option<Bytes> [0..];
        state: i8 [0..];
    }

    pub struct StoredSegmentId {
        partition: StoredPartition [0..];
        id: Uuid [0..];
    }

    pub struct StoredPartition {
        name: Str [0..];
        topic_id: Uuid [0..];
        partition: i32 [0..];
    }

    /// What Kafka's record has no field for.
    pub message SegmentExtras (flexible 0) {
        leader_epoch: i32 [0..];
        data_bytes: i64 [0..];
        footer_bytes: u32 [0..];
        footer_crc: u32 [0..];
        upload_id: Option<Str> [0..];
    }

    pub message ClaimValue (flexible 0) {
        name: Str [0..];
        leader_epoch: i32 [0..];
        deleted_below: i64 [0..];
        metadata_offset: i64 [0..];
    }
}

/// Returns a record's key and value. A tombstone has no value.
pub(super) fn encode(record: &RemoteRecord) -> (Bytes, Option<Bytes>) {
    match record {
        RemoteRecord::Claim(partition, claim) => {
            let value = claim.as_ref().map(|claim| ClaimValue {
                name: Str::from(claim.name.as_str()),
                leader_epoch: claim.leader_epoch.0,
                deleted_below: claim.deleted_below.0,
                metadata_offset: claim.metadata_offset.0,
            });
            (key(*partition, None), value.map(|value| framed(CLAIM_FRAME, &value)))
        }
        RemoteRecord::Segment { partition, name, at, segment } => {
            let value = segment_value(*partition, name, *at, segment);
            (key(*partition, Some(segment.id)), Some(framed(SEGMENT_FRAME, &value)))
        }
        RemoteRecord::Removed(partition, id) => (key(*partition, Some(*id)), None),
    }
}

fn key(partition: TopicIdPartition, segment: Option<RemoteSegmentId>) -> Bytes {
    let mut writer = Writer::new();
    writer.put(&segment.map_or(CLAIM_KEY, |_| SEGMENT_KEY).to_be_bytes());
    writer.put(partition.topic_id.0.as_bytes());
    writer.put(&partition.partition.0.to_be_bytes());
    if let Some(id) = segment {
        writer.put(id.0.as_bytes());
    }
    writer.into_bytes()
}

fn segment_value(
    partition: TopicIdPartition,
    name: &TopicName,
    at: TimestampMs,
    segment: &RemoteSegment,
) -> SegmentValue {
    let extras = SegmentExtras {
        leader_epoch: segment.leader_epoch.0,
        data_bytes: segment.data_bytes.cast_signed(),
        footer_bytes: segment.footer_bytes,
        footer_crc: segment.footer_crc,
        upload_id: segment.upload_id.as_deref().map(Str::from),
    };
    let (topic_id, partition) = (partition.topic_id.0, partition.partition.0);
    let partition = StoredPartition { name: Str::from(name.as_str()), topic_id, partition };
    SegmentValue {
        segment_id: StoredSegmentId { partition, id: segment.id.0 },
        start_offset: segment.start_offset.0,
        end_offset: segment.next_offset.0.saturating_sub(1),
        broker_id: segment.broker.0,
        max_timestamp_ms: segment.max_timestamp.0,
        event_timestamp_ms: at.0,
        segment_leader_epochs: EpochStart::from_pairs(&segment.epochs),
        segment_size_in_bytes: i32::try_from(segment.data_bytes).unwrap_or(i32::MAX),
        custom_metadata: Some(framed(&[], &extras)),
        state: state_number(segment.state),
    }
}

fn framed(frame: &[u8], message: &impl Message) -> Bytes {
    let mut writer = Writer::new();
    writer.put(frame);
    // Topics' names are short, and an upload's id has come in a request.
    let written = message.encode(&mut writer, 0);
    debug_assert!(written.is_ok(), "{written:?}");
    writer.into_bytes()
}

/// Decodes a record. Returns `None` if its key is of no known kind.
///
/// # Errors
/// The bytes are damaged, or the value is of a later version. To skip it would lose an object.
pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<RemoteRecord>, DecodeError> {
    let mut key = Reader::new(key);
    let Ok(kind @ (CLAIM_KEY | SEGMENT_KEY)) = key.i16() else { return Ok(None) };
    let partition =
        TopicIdPartition { topic_id: TopicId(key.uuid()?), partition: PartitionId(key.i32()?) };
    if kind == CLAIM_KEY {
        return Ok(Some(RemoteRecord::Claim(partition, value.map(read_claim).transpose()?)));
    }
    let id = RemoteSegmentId(key.uuid()?);
    let Some(value) = value else { return Ok(Some(RemoteRecord::Removed(partition, id))) };
    let value: SegmentValue = unframed(SEGMENT_FRAME, value)?;
    let (name, at) = (&value.segment_id.partition.name, TimestampMs(value.event_timestamp_ms));
    let (name, segment) = (TopicName::new(name), read_segment(id, &value)?);
    Ok(Some(RemoteRecord::Segment { partition, name, at, segment }))
}

fn read_claim(value: Bytes) -> Result<Claim, DecodeError> {
    let value: ClaimValue = unframed(CLAIM_FRAME, value)?;
    Ok(Claim {
        name: TopicName::new(&value.name),
        leader_epoch: LeaderEpoch(value.leader_epoch),
        deleted_below: Offset(value.deleted_below),
        metadata_offset: Offset(value.metadata_offset),
    })
}

fn read_segment(id: RemoteSegmentId, value: &SegmentValue) -> Result<RemoteSegment, DecodeError> {
    let extras = value.custom_metadata.clone().ok_or(DecodeError::UnexpectedNull)?;
    let extras: SegmentExtras = unframed(&[], extras)?;
    let unknown = || DecodeError::BadValue(format!("the state {} is not known", value.state));
    Ok(RemoteSegment {
        id,
        state: state_from_number(value.state).ok_or_else(unknown)?,
        start_offset: Offset(value.start_offset),
        next_offset: Offset(value.end_offset.saturating_add(1)),
        max_timestamp: TimestampMs(value.max_timestamp_ms),
        broker: NodeId(value.broker_id),
        leader_epoch: LeaderEpoch(extras.leader_epoch),
        epochs: EpochStart::to_pairs(&value.segment_leader_epochs).into(),
        data_bytes: extras.data_bytes.cast_unsigned(),
        footer_bytes: extras.footer_bytes,
        footer_crc: extras.footer_crc,
        upload_id: extras.upload_id.as_deref().map(Box::from),
    })
}

fn unframed<M: Message>(frame: &[u8], value: Bytes) -> Result<M, DecodeError> {
    let mut reader = Reader::new(value);
    if reader.take(frame.len())? != frame {
        return Err(DecodeError::BadValue("the value's type or version is not known".to_owned()));
    }
    M::decode(&mut reader, 0)
}
