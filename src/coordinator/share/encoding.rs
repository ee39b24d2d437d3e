//! Encodes and decodes records as Kafka stores them in `__share_group_state`. A key begins with the
//! kind of its record, a value with its version. Sleepers have a tag and a kind that Kafka skips.

use bytes::Bytes;
use uuid::Uuid;

use crate::share::record::{LooseChange, ShareSnapshot, ShareStateRecord, ShareUpdate, StoredPage};
use crate::share::sleeper_codec;
use ottla_protocol::message;
use ottla_protocol::{DecodeError, Message, Reader, Str, Writer};
use ottla_types::share::{DeliveryState, SharePartitionKey, StateBatch, StateEpoch};
use ottla_types::sleepers::PageId;
use ottla_types::{LeaderEpoch, Offset, PartitionId, TimestampMs, TopicId};

const SNAPSHOT: i16 = 0;
const UPDATE: i16 = 1;
/// The kind of a page's record.
pub const PAGE: i16 = 10_000;

/// The only version of keys and values.
const VERSION: i16 = 0;

message! {
    /// Kafka's ShareSnapshotKey and ShareUpdateKey, which are alike.
    pub message ShareStateKey (flexible i16::MAX) {
        group_id: Str [0..];
        topic_id: Uuid [0..];
        partition: i32 [0..];
    }

    /// The whole state of a share partition.
    pub message ShareSnapshotValue (flexible 0) {
        snapshot_epoch: i32 [0..];
        state_epoch: i32 [0..];
        leader_epoch: i32 [0..];
        start_offset: i64 [0..];
        delivery_complete_count: i32 [0.., tag 0] = -1;
        create_timestamp: i64 [0..];
        write_timestamp: i64 [0..];
        state_batches: Vec<StoredStateBatch> [0..];
        /// Ottla's own: all loose sleepers.
        sleepers: Bytes [0.., tag 10_000];
    }

    /// A change of a share partition.
    pub message ShareUpdateValue (flexible 0) {
        snapshot_epoch: i32 [0..];
        leader_epoch: i32 [0..];
        start_offset: i64 [0..];
        delivery_complete_count: i32 [0.., tag 0] = -1;
        state_batches: Vec<StoredStateBatch> [0..];
        /// Ottla's own: the change of the loose sleepers.
        sleepers: Bytes [0.., tag 10_000];
    }

    /// Ottla's own: names a page of sleepers. It begins as the other keys do.
    pub message SleeperPageKey (flexible i16::MAX) {
        share_partition: ShareStateKey [0..];
        page_id: i64 [0..];
    }

    /// Ottla's own: a page of sleepers.
    pub message SleeperPageValue (flexible 0) {
        state_epoch: i32 [0..];
        page: Bytes [0..];
    }

    /// Records that have the same state.
    pub struct StoredStateBatch {
        first_offset: i64 [0..];
        last_offset: i64 [0..];
        delivery_state: i8 [0..];
        delivery_count: i16 [0..];
    }
}

/// Returns about how many bytes a record of `key` takes in the log without batches and sleepers.
pub(super) fn least_bytes(key: &SharePartitionKey) -> usize {
    100 + key.group.len()
}

/// Returns about how many bytes a record takes in the log.
pub(super) fn size_bytes(record: &ShareStateRecord) -> usize {
    match record {
        ShareStateRecord::Snapshot(key, ShareSnapshot { content: update, .. })
        | ShareStateRecord::Update(key, update) => {
            let sleepers = update.sleepers.as_ref().map(|it| 12 * it.put.len() + it.removed.len());
            least_bytes(key) + 20 * update.batches.len() + sleepers.unwrap_or(0)
        }
        ShareStateRecord::Page(key, page) => least_bytes(key) + page.bytes.len(),
        ShareStateRecord::Tombstone(key) | ShareStateRecord::PageTombstone(key, _) => {
            least_bytes(key)
        }
    }
}

/// Returns a record's key and value. A tombstone has no value.
pub(super) fn encode(record: &ShareStateRecord) -> (Bytes, Option<Bytes>) {
    let (kind, key, value) = match record {
        ShareStateRecord::Snapshot(key, snapshot) => {
            (SNAPSHOT, key, Some(snapshot_bytes(snapshot)))
        }
        ShareStateRecord::Update(key, update) => (UPDATE, key, Some(update_bytes(update))),
        ShareStateRecord::Tombstone(key) => (SNAPSHOT, key, None),
        ShareStateRecord::Page(key, page) => {
            let value =
                SleeperPageValue { state_epoch: page.state_epoch.0, page: page.bytes.clone() };
            return (page_key(key, page.header.id), Some(prefixed(VERSION, &value)));
        }
        ShareStateRecord::PageTombstone(key, id) => return (page_key(key, *id), None),
    };
    (prefixed(kind, &stored_key(key)), value)
}

fn stored_key(key: &SharePartitionKey) -> ShareStateKey {
    ShareStateKey {
        group_id: Str::from(&*key.group),
        topic_id: key.topic_id.0,
        partition: key.partition.0,
    }
}

fn page_key(key: &SharePartitionKey, id: PageId) -> Bytes {
    prefixed(PAGE, &SleeperPageKey { share_partition: stored_key(key), page_id: id.0 })
}

fn snapshot_bytes(snapshot: &ShareSnapshot) -> Bytes {
    let content = &snapshot.content;
    let value = ShareSnapshotValue {
        snapshot_epoch: content.snapshot_epoch,
        state_epoch: snapshot.state_epoch.0,
        leader_epoch: content.leader_epoch.0,
        start_offset: content.start_offset.unwrap_or(Offset::UNKNOWN).0,
        delivery_complete_count: content.delivery_complete_count,
        create_timestamp: snapshot.created_at.0,
        write_timestamp: snapshot.written_at.0,
        state_batches: content.batches.iter().map(stored).collect(),
        sleepers: sleeper_bytes(content),
    };
    prefixed(VERSION, &value)
}

fn update_bytes(update: &ShareUpdate) -> Bytes {
    let value = ShareUpdateValue {
        snapshot_epoch: update.snapshot_epoch,
        leader_epoch: update.leader_epoch.0,
        start_offset: update.start_offset.unwrap_or(Offset::UNKNOWN).0,
        delivery_complete_count: update.delivery_complete_count,
        state_batches: update.batches.iter().map(stored).collect(),
        sleepers: sleeper_bytes(update),
    };
    prefixed(VERSION, &value)
}

fn sleeper_bytes(update: &ShareUpdate) -> Bytes {
    update.sleepers.as_deref().map(sleeper_codec::encode_change).unwrap_or_default()
}

fn stored(batch: &StateBatch) -> StoredStateBatch {
    StoredStateBatch {
        first_offset: batch.first_offset.0,
        last_offset: batch.last_offset.0,
        delivery_state: batch.state.code(),
        delivery_count: batch.delivery_count,
    }
}

fn prefixed<M: Message>(prefix: i16, message: &M) -> Bytes {
    let mut writer = Writer::new();
    writer.put(&prefix.to_be_bytes());
    // A group's id is checked to fit before it gets here.
    let written = message.encode(&mut writer, VERSION);
    debug_assert!(written.is_ok(), "{written:?}");
    writer.into_bytes()
}

/// Decodes a record. Returns `None` if its kind is not known.
///
/// # Errors
/// The bytes are damaged, or the value has a version or state that Kafka 4.4 does not store.
pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<ShareStateRecord>, DecodeError> {
    let mut reader = Reader::new(key);
    let kind = reader.i16()?;
    if !matches!(kind, SNAPSHOT | UPDATE | PAGE) {
        return Ok(None);
    }
    let key = ShareStateKey::decode(&mut reader, VERSION)?;
    let key = SharePartitionKey {
        group: key.group_id.as_str().into(),
        topic_id: TopicId(key.topic_id),
        partition: PartitionId(key.partition),
    };
    Ok(match (kind, value) {
        (PAGE, Some(value)) => {
            Some(ShareStateRecord::Page(key, read_page(PageId(reader.i64()?), value)?))
        }
        (PAGE, None) => Some(ShareStateRecord::PageTombstone(key, PageId(reader.i64()?))),
        (SNAPSHOT, Some(value)) => Some(ShareStateRecord::Snapshot(key, read_snapshot(value)?)),
        (SNAPSHOT, None) => Some(ShareStateRecord::Tombstone(key)),
        (_, Some(value)) => Some(ShareStateRecord::Update(key, read_update(value)?)),
        // An update without a value says nothing.
        (_, None) => None,
    })
}

fn read_snapshot(value: Bytes) -> Result<ShareSnapshot, DecodeError> {
    let value: ShareSnapshotValue = read_value(value)?;
    Ok(ShareSnapshot {
        state_epoch: StateEpoch(value.state_epoch),
        created_at: TimestampMs(value.create_timestamp),
        written_at: TimestampMs(value.write_timestamp),
        content: ShareUpdate {
            snapshot_epoch: value.snapshot_epoch,
            leader_epoch: LeaderEpoch(value.leader_epoch),
            start_offset: (value.start_offset >= 0).then_some(Offset(value.start_offset)),
            delivery_complete_count: value.delivery_complete_count,
            batches: read_batches(&value.state_batches)?,
            sleepers: read_sleepers(&value.sleepers)?,
        },
    })
}

fn read_update(value: Bytes) -> Result<ShareUpdate, DecodeError> {
    let value: ShareUpdateValue = read_value(value)?;
    Ok(ShareUpdate {
        snapshot_epoch: value.snapshot_epoch,
        leader_epoch: LeaderEpoch(value.leader_epoch),
        start_offset: (value.start_offset >= 0).then_some(Offset(value.start_offset)),
        delivery_complete_count: value.delivery_complete_count,
        batches: read_batches(&value.state_batches)?,
        sleepers: read_sleepers(&value.sleepers)?,
    })
}

fn read_sleepers(bytes: &[u8]) -> Result<Option<Box<LooseChange>>, DecodeError> {
    (!bytes.is_empty()).then(|| sleeper_codec::decode_change(bytes).map(Box::new)).transpose()
}

fn read_page(id: PageId, value: Bytes) -> Result<StoredPage, DecodeError> {
    let value: SleeperPageValue = read_value(value)?;
    let header = sleeper_codec::decode_page_header(&value.page)?;
    if header.id != id {
        return Err(DecodeError::BadValue(format!("page {} has the key of {}", header.id.0, id.0)));
    }
    Ok(StoredPage { state_epoch: StateEpoch(value.state_epoch), header, bytes: value.page })
}

fn read_value<M: Message>(value: Bytes) -> Result<M, DecodeError> {
    let mut reader = Reader::new(value);
    match reader.i16()? {
        VERSION => M::decode(&mut reader, VERSION),
        version => Err(DecodeError::UnknownVersion(version)),
    }
}

fn read_batches(batches: &[StoredStateBatch]) -> Result<Vec<StateBatch>, DecodeError> {
    let read = |batch: &StoredStateBatch| {
        let code = batch.delivery_state;
        let unknown = || DecodeError::BadValue(format!("the delivery state {code} is not known"));
        Ok(StateBatch {
            first_offset: Offset(batch.first_offset),
            last_offset: Offset(batch.last_offset),
            state: DeliveryState::from_code(code).ok_or_else(unknown)?,
            delivery_count: batch.delivery_count,
        })
    };
    batches.iter().map(read).collect()
}
