//! Encodes and decodes records as Kafka stores them in `__consumer_offsets`. Tools that read this
//! topic of Kafka 4.4 can read ours.
//!
//! A key consists of its kind and its fields, a value of its version and its fields.
//!
//! | kind  | key                     | value, read                               | written |
//! |-------|-------------------------|-------------------------------------------|---------|
//! | 0, 1  | group, topic, partition | `OffsetCommitValue` 0-4                   | 4, or 1 |
//! | 2     | group                   | `GroupMetadataValue` 0-4                  | 3       |
//! | 3     | group                   | `ConsumerGroupMetadataValue` 0            | 0       |
//! | 4     | group                   | partition metadata of Kafka 4.0: the key  | tombstones |
//! | 5     | group, member           | `ConsumerGroupMemberMetadataValue` 0      | 0       |
//! | 6     | group                   | `ConsumerGroupTargetAssignmentMetadataValue` 0 | 0  |
//! | 7     | group, member           | `ConsumerGroupTargetAssignmentMemberValue` 0   | 0  |
//! | 8     | group, member           | `ConsumerGroupCurrentMemberAssignmentValue` 0  | 0  |
//! | 16    | group, expression       | `ConsumerGroupRegularExpressionValue` 0   | 0       |
//! | 10    | group, member           | `ShareGroupMemberMetadataValue` 0         | 0       |
//! | 11    | group                   | `ShareGroupMetadataValue` 0               | 0       |
//! | 12    | group                   | `ShareGroupTargetAssignmentMetadataValue` 0 | 0     |
//! | 13    | group, member           | `ShareGroupTargetAssignmentMemberValue` 0 | 0       |
//! | 14    | group, member           | `ShareGroupCurrentMemberAssignmentValue` 0 | 0      |
//! | 15    | group                   | `ShareGroupStatePartitionMetadataValue` 0 | 0       |
//! | 17    | group                   | `StreamsGroupMetadataValue` 0             | 0       |
//! | 19    | group, member           | `StreamsGroupMemberMetadataValue` 0       | 0       |
//! | 20    | group                   | `StreamsGroupTargetAssignmentMetadataValue` 0 | 0   |
//! | 21    | group, member           | `StreamsGroupTargetAssignmentMemberValue` 0 | 0     |
//! | 22    | group, member           | `StreamsGroupCurrentMemberAssignmentValue` 0 | 0    |
//! | 23    | group                   | `StreamsGroupTopologyValue` 0             | 0       |
//! | 10000 | -                       | `DeletedShareEpochValue` 0, Ottla's own   | 0       |
//! | other | -                       | skipped                                   | -       |
//!
//! As in Kafka, bytes after a message's last field are ignored.
//!
//! `shard` implements `ShardMachine` for the group machine with this encoding.

mod shard;
#[cfg(test)]
pub(super) mod tests;

use std::ops::RangeInclusive;

use bytes::Bytes;

use crate::group::ids::{GroupId, MemberId};
use crate::group::record::{GroupRecord, ShareRecord, StreamsRecord};
use crate::group::stored::{GroupMetadataValue, OffsetCommitValue};
use ottla_protocol::message;
use ottla_protocol::{DecodeError, Message, Reader, Str, Writer};
use ottla_types::{PartitionId, TopicName, TopicPartition};

const OFFSET_COMMIT: i16 = 1;
const GROUP_METADATA: i16 = 2;
const CONSUMER_GROUP_METADATA: i16 = 3;
const CONSUMER_GROUP_PARTITIONS: i16 = 4;
const CONSUMER_GROUP_MEMBER: i16 = 5;
const CONSUMER_GROUP_TARGET_EPOCH: i16 = 6;
const CONSUMER_GROUP_TARGET_MEMBER: i16 = 7;
const CONSUMER_GROUP_CURRENT_MEMBER: i16 = 8;
const SHARE_GROUP_MEMBER: i16 = 10;
const SHARE_GROUP_METADATA: i16 = 11;
const SHARE_GROUP_TARGET_EPOCH: i16 = 12;
const SHARE_GROUP_TARGET_MEMBER: i16 = 13;
const SHARE_GROUP_CURRENT_MEMBER: i16 = 14;
const SHARE_GROUP_PARTITIONS: i16 = 15;
const CONSUMER_GROUP_REGEX: i16 = 16;
const STREAMS_GROUP_METADATA: i16 = 17;
const STREAMS_GROUP_MEMBER: i16 = 19;
const STREAMS_GROUP_TARGET_EPOCH: i16 = 20;
const STREAMS_GROUP_TARGET_MEMBER: i16 = 21;
const STREAMS_GROUP_CURRENT_MEMBER: i16 = 22;
const STREAMS_GROUP_TOPOLOGY: i16 = 23;
const DELETED_SHARE_EPOCH: i16 = 10_000;

message! {
    /// Keys of the kinds 0 and 1, which have the same fields.
    pub message OffsetKey (flexible i16::MAX) {
        group: Str [0..];
        topic: Str [0..];
        partition: i32 [0..];
    }

    /// Keys of a whole group.
    pub message GroupKey (flexible i16::MAX) {
        group: Str [0..];
    }

    /// Keys of something with a name within a group: a member or a regular expression.
    pub message NamedKey (flexible i16::MAX) {
        group: Str [0..];
        name: Str [0..];
    }

    /// The value of kind 10000.
    pub message DeletedShareEpochValue (flexible 0) {
        epoch: i32 [0..];
    }
}

/// Returns a record's key and value. A tombstone has no value.
pub fn encode(record: &GroupRecord) -> (Bytes, Option<Bytes>) {
    match record {
        GroupRecord::Offset { group, partition, value, .. } => {
            let key = OffsetKey {
                group: text(group),
                topic: text(&partition.topic),
                partition: partition.partition.0,
            };
            (key_bytes(OFFSET_COMMIT, &key), value.as_ref().map(offset_bytes))
        }
        // It is stored as a marker.
        GroupRecord::TransactionEnded(_) => (Bytes::new(), None),
        GroupRecord::Classic { group, value } => {
            (group_key(GROUP_METADATA, group), value.as_ref().map(group_bytes))
        }
        GroupRecord::Consumer { group, value } => {
            (group_key(CONSUMER_GROUP_METADATA, group), value.as_ref().map(value_bytes))
        }
        GroupRecord::Member { group, member, value } => {
            (named_key(CONSUMER_GROUP_MEMBER, group, member), value.as_ref().map(value_bytes))
        }
        GroupRecord::TargetEpoch { group, value } => {
            (group_key(CONSUMER_GROUP_TARGET_EPOCH, group), value.as_ref().map(value_bytes))
        }
        GroupRecord::Target { group, member, value } => (
            named_key(CONSUMER_GROUP_TARGET_MEMBER, group, member),
            value.as_ref().map(value_bytes),
        ),
        GroupRecord::Current { group, member, value } => (
            named_key(CONSUMER_GROUP_CURRENT_MEMBER, group, member),
            value.as_ref().map(value_bytes),
        ),
        GroupRecord::Regex { group, regex, value } => {
            (named_key(CONSUMER_GROUP_REGEX, group, regex), value.as_ref().map(value_bytes))
        }
        GroupRecord::Share { group, record } => encode_share(group, record),
        GroupRecord::Streams { group, record } => encode_streams(group, record),
        GroupRecord::Foreign { group, .. } => (group_key(CONSUMER_GROUP_PARTITIONS, group), None),
        GroupRecord::DeletedShareEpoch(epoch) => {
            let key = Bytes::copy_from_slice(&DELETED_SHARE_EPOCH.to_be_bytes());
            (key, Some(value_bytes(&DeletedShareEpochValue { epoch: *epoch })))
        }
    }
}

fn encode_share(group: &str, record: &ShareRecord) -> (Bytes, Option<Bytes>) {
    match record {
        ShareRecord::Member(member, value) => {
            (named_key(SHARE_GROUP_MEMBER, group, member), value.as_ref().map(value_bytes))
        }
        ShareRecord::Epoch(value) => {
            (group_key(SHARE_GROUP_METADATA, group), value.as_ref().map(value_bytes))
        }
        ShareRecord::TargetEpoch(value) => {
            (group_key(SHARE_GROUP_TARGET_EPOCH, group), value.as_ref().map(value_bytes))
        }
        ShareRecord::Target(member, value) => {
            (named_key(SHARE_GROUP_TARGET_MEMBER, group, member), value.as_ref().map(value_bytes))
        }
        ShareRecord::Current(member, value) => {
            (named_key(SHARE_GROUP_CURRENT_MEMBER, group, member), value.as_ref().map(value_bytes))
        }
        ShareRecord::Partitions(value) => {
            (group_key(SHARE_GROUP_PARTITIONS, group), value.as_ref().map(value_bytes))
        }
    }
}

fn encode_streams(group: &str, record: &StreamsRecord) -> (Bytes, Option<Bytes>) {
    let of_member = |kind, member: &MemberId| named_key(kind, group, member);
    match record {
        StreamsRecord::Epoch(value) => {
            (group_key(STREAMS_GROUP_METADATA, group), value.as_ref().map(value_bytes))
        }
        StreamsRecord::Topology(value) => {
            (group_key(STREAMS_GROUP_TOPOLOGY, group), value.as_ref().map(value_bytes))
        }
        StreamsRecord::Member(member, value) => {
            (of_member(STREAMS_GROUP_MEMBER, member), value.as_ref().map(value_bytes))
        }
        StreamsRecord::TargetEpoch(value) => {
            (group_key(STREAMS_GROUP_TARGET_EPOCH, group), value.as_ref().map(value_bytes))
        }
        StreamsRecord::Target(member, value) => {
            (of_member(STREAMS_GROUP_TARGET_MEMBER, member), value.as_ref().map(value_bytes))
        }
        StreamsRecord::Current(member, value) => {
            (of_member(STREAMS_GROUP_CURRENT_MEMBER, member), value.as_ref().map(value_bytes))
        }
    }
}

/// Decodes a record. Returns `None` if its kind is not used here. Texts and bytes in the result may
/// be slices of `key` and `value`.
///
/// # Errors
/// The bytes are damaged, or the value has a version that Kafka 4.4 does not know.
pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<GroupRecord>, DecodeError> {
    let mut key = Reader::new(key);
    let kind = key.i16()?;
    let record = match kind {
        0 | OFFSET_COMMIT => {
            let key = OffsetKey::decode(&mut key, 0)?;
            let topic = TopicName::new(&key.topic);
            let partition = TopicPartition { topic, partition: PartitionId(key.partition) };
            let value = read_value(value, 0..=4)?;
            let group = GroupId::from(&*key.group);
            GroupRecord::Offset { group, partition, value, producer: None }
        }
        GROUP_METADATA => {
            GroupRecord::Classic { group: read_group(&mut key)?, value: read_value(value, 0..=4)? }
        }
        CONSUMER_GROUP_METADATA => {
            GroupRecord::Consumer { group: read_group(&mut key)?, value: read_value(value, 0..=0)? }
        }
        CONSUMER_GROUP_TARGET_EPOCH => {
            let group = read_group(&mut key)?;
            GroupRecord::TargetEpoch { group, value: read_value(value, 0..=0)? }
        }
        CONSUMER_GROUP_MEMBER
        | CONSUMER_GROUP_TARGET_MEMBER
        | CONSUMER_GROUP_CURRENT_MEMBER
        | CONSUMER_GROUP_REGEX => return read_named(kind, &mut key, value).map(Some),
        // The preview in Kafka 4.0 stored other fields under the same kinds and versions. Those must
        // not keep the partition's other groups from loading.
        SHARE_GROUP_MEMBER..=SHARE_GROUP_PARTITIONS => {
            return Ok(read_share(kind, &mut key, value).ok());
        }
        // Earlier releases did not read these values, so a log with one that cannot be read has to
        // load as it did then.
        STREAMS_GROUP_METADATA | STREAMS_GROUP_MEMBER..=STREAMS_GROUP_TOPOLOGY => {
            return Ok(read_streams(kind, &mut key, value).ok());
        }
        // Nothing that is served depends on it, so one that cannot be read is skipped.
        CONSUMER_GROUP_PARTITIONS => {
            let (group, exists) = (read_group(&mut key).ok(), value.is_some());
            return Ok(group.map(|group| GroupRecord::Foreign { group, exists }));
        }
        // Earlier releases loaded a log in which this cannot be read.
        DELETED_SHARE_EPOCH => {
            let value = read_value::<DeletedShareEpochValue>(value, 0..=0).ok().flatten();
            return Ok(value.map(|it| GroupRecord::DeletedShareEpoch(it.epoch)));
        }
        _ => return Ok(None),
    };
    Ok(Some(record))
}

fn read_share(
    kind: i16,
    key: &mut Reader,
    value: Option<Bytes>,
) -> Result<GroupRecord, DecodeError> {
    let group = read_group(key)?;
    let mut member = || read_member(key);
    let record = match kind {
        SHARE_GROUP_MEMBER => ShareRecord::Member(member()?, read_value(value, 0..=0)?),
        SHARE_GROUP_METADATA => ShareRecord::Epoch(read_value(value, 0..=0)?),
        SHARE_GROUP_TARGET_EPOCH => ShareRecord::TargetEpoch(read_value(value, 0..=0)?),
        SHARE_GROUP_TARGET_MEMBER => ShareRecord::Target(member()?, read_value(value, 0..=0)?),
        SHARE_GROUP_CURRENT_MEMBER => ShareRecord::Current(member()?, read_value(value, 0..=0)?),
        _ => ShareRecord::Partitions(read_value(value, 0..=0)?),
    };
    Ok(GroupRecord::Share { group, record })
}

fn read_streams(
    kind: i16,
    key: &mut Reader,
    value: Option<Bytes>,
) -> Result<GroupRecord, DecodeError> {
    let group = read_group(key)?;
    let mut member = || read_member(key);
    let record = match kind {
        STREAMS_GROUP_METADATA => StreamsRecord::Epoch(read_value(value, 0..=0)?),
        STREAMS_GROUP_TOPOLOGY => StreamsRecord::Topology(read_value(value, 0..=0)?),
        STREAMS_GROUP_MEMBER => StreamsRecord::Member(member()?, read_value(value, 0..=0)?),
        STREAMS_GROUP_TARGET_EPOCH => StreamsRecord::TargetEpoch(read_value(value, 0..=0)?),
        STREAMS_GROUP_TARGET_MEMBER => StreamsRecord::Target(member()?, read_value(value, 0..=0)?),
        _ => StreamsRecord::Current(member()?, read_value(value, 0..=0)?),
    };
    Ok(GroupRecord::Streams { group, record })
}

fn read_named(
    kind: i16,
    key: &mut Reader,
    value: Option<Bytes>,
) -> Result<GroupRecord, DecodeError> {
    let NamedKey { group, name } = NamedKey::decode(key, 0)?;
    let (group, member) = (GroupId::from(&*group), MemberId::from(&*name));
    Ok(match kind {
        CONSUMER_GROUP_MEMBER => {
            GroupRecord::Member { group, member, value: read_value(value, 0..=0)? }
        }
        CONSUMER_GROUP_TARGET_MEMBER => {
            GroupRecord::Target { group, member, value: read_value(value, 0..=0)? }
        }
        CONSUMER_GROUP_CURRENT_MEMBER => {
            GroupRecord::Current { group, member, value: read_value(value, 0..=0)? }
        }
        _ => {
            let value = read_value(value, 0..=0)?;
            GroupRecord::Regex { group, regex: name.to_string(), value }
        }
    })
}

fn read_group(key: &mut Reader) -> Result<GroupId, DecodeError> {
    Ok(GroupId::from(&*GroupKey::decode(key, 0)?.group))
}

/// The member's id follows the group's, in the same form.
fn read_member(key: &mut Reader) -> Result<MemberId, DecodeError> {
    Ok(MemberId::from(&*GroupKey::decode(key, 0)?.group))
}

fn read_value<M: Message>(
    value: Option<Bytes>,
    versions: RangeInclusive<i16>,
) -> Result<Option<M>, DecodeError> {
    let Some(value) = value else { return Ok(None) };
    let mut reader = Reader::new(value);
    let version = reader.i16()?;
    if !versions.contains(&version) {
        return Err(DecodeError::UnknownVersion(version));
    }
    M::decode(&mut reader, version).map(Some)
}

/// Cuts a name to the 32,767 bytes that a key has room for. Only one kind of name can be longer: a
/// member id that the coordinator made from a client id of almost that length. Such a member is not
/// found after a failover, and joins again.
fn text(text: &str) -> Str {
    Str::from(&text[..text.floor_char_boundary(i16::MAX as usize)])
}

fn group_key(kind: i16, group: &str) -> Bytes {
    key_bytes(kind, &GroupKey { group: text(group) })
}

fn named_key(kind: i16, group: &str, name: &str) -> Bytes {
    key_bytes(kind, &NamedKey { group: text(group), name: text(name) })
}

fn key_bytes<M: Message>(kind: i16, key: &M) -> Bytes {
    let mut writer = Writer::new();
    writer.put(&kind.to_be_bytes());
    // Every text was cut to what its length field allows.
    let written = key.encode(&mut writer, 0);
    debug_assert!(written.is_ok(), "{written:?}");
    writer.into_bytes()
}

/// Version 1 is the only one with an expiry time, but it lacks the leader epoch and the topic id.
fn offset_bytes(value: &OffsetCommitValue) -> Bytes {
    let expires = value.expire_timestamp != -1;
    expires.then(|| versioned(value, 1)).flatten().unwrap_or_else(|| flexible(value, 4))
}

/// Version 3 has room for texts of 32,767 bytes. A member id made by the coordinator may be longer;
/// version 4 has the same fields and enough room.
fn group_bytes(value: &GroupMetadataValue) -> Bytes {
    versioned(value, 3).unwrap_or_else(|| flexible(value, 4))
}

fn value_bytes<M: Message>(value: &M) -> Bytes {
    flexible(value, 0)
}

/// Encodes in a flexible version, which has room for everything that fits a frame.
fn flexible<M: Message>(value: &M, version: i16) -> Bytes {
    let written = versioned(value, version);
    debug_assert!(written.is_some(), "{value:?}");
    written.unwrap_or_default()
}

fn versioned<M: Message>(value: &M, version: i16) -> Option<Bytes> {
    let mut writer = Writer::new();
    writer.put(&version.to_be_bytes());
    value.encode(&mut writer, version).ok()?;
    Some(writer.into_bytes())
}
