//! Segments in remote storage: what the cluster knows of each, and the keys of their objects.

use std::ops::Range;

use uuid::Uuid;

use super::clock::TimestampMs;
use super::ids::{
    LeaderEpoch, NodeId, Offset, PartitionId, TopicId, TopicIdPartition, uuid_from_base64,
    uuid_to_base64,
};

const KEY_SUFFIX: &str = ".segment";

/// The name of one upload. It is random, so no two uploads write the same object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RemoteSegmentId(pub Uuid);

/// The stage of a remote segment. One whose deletion is finished is forgotten.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemoteSegmentState {
    /// The object may or may not be there. Nobody reads it.
    CopyStarted,
    /// The object is whole.
    CopyFinished,
    /// The object may be deleted. Nobody begins to read it.
    DeleteStarted,
}

/// One object: `data_bytes` of batches, then a footer of `footer_bytes`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteSegment {
    pub id: RemoteSegmentId,
    pub state: RemoteSegmentState,
    /// The base offset of its first batch.
    pub start_offset: Offset,
    /// The offset after its last record. Kafka's records have the last offset instead.
    pub next_offset: Offset,
    /// The time from which retention counts its age.
    pub max_timestamp: TimestampMs,
    /// The leader that uploads it, and that leader's epoch.
    pub broker: NodeId,
    pub leader_epoch: LeaderEpoch,
    /// The leader epochs that wrote its records, each with its first offset here. Oldest first.
    pub epochs: Box<[(LeaderEpoch, Offset)]>,
    pub data_bytes: u64,
    /// 0 until the copy is finished, like the checksum.
    pub footer_bytes: u32,
    /// The CRC-32C of the footer's index, which has the checksums of everything else.
    pub footer_crc: u32,
    /// The store's name for the upload in parts, so that any leader can abort it. None once the copy is finished.
    pub upload_id: Option<Box<str>>,
}

impl RemoteSegment {
    pub fn offsets(&self) -> Range<Offset> {
        self.start_offset..self.next_offset
    }

    /// The size of the whole object.
    pub fn size_bytes(&self) -> u64 {
        self.data_bytes + u64::from(self.footer_bytes)
    }

    pub fn key(&self, partition: TopicIdPartition) -> ObjectKey {
        ObjectKey {
            partition,
            start_offset: self.start_offset,
            next_offset: self.next_offset,
            leader_epoch: self.leader_epoch,
            id: self.id,
        }
    }

    /// The offset up to which the object has the records of a log with the leader epochs `history`, oldest first. After an
    /// unclean election that is less than all of them, or `start_offset` for none. Offsets before the history count as the
    /// same: the log has deleted them, or has lost its epochs, and in doubt an object is kept.
    pub fn matches_until(&self, history: &[(LeaderEpoch, Offset)]) -> Offset {
        let epoch_at = |epochs: &[(LeaderEpoch, Offset)], offset: Offset| {
            let after = epochs.partition_point(|(_, start)| *start <= offset);
            after.checked_sub(1).map(|index| epochs[index].0)
        };
        let differs = |offset: &Offset| {
            let pair = epoch_at(history, *offset).zip(epoch_at(&self.epochs, *offset));
            pair.is_some_and(|(in_log, in_object)| in_log != in_object)
        };
        let first = history.partition_point(|(_, start)| *start < self.start_offset);
        let of_log = history[first..].iter().take_while(|(_, start)| *start < self.next_offset);
        let changes = self.epochs.iter().chain(of_log).map(|(_, start)| *start);
        let mismatch = changes.filter(differs).min();
        match (mismatch, history.first()) {
            // What lies before the first known epoch is only a guess, and the first known one refutes it.
            (Some(offset), Some((_, known))) if offset == *known => self.start_offset,
            (Some(offset), _) => offset,
            (None, _) => self.next_offset,
        }
    }
}

/// All that the cluster knows of one partition's objects.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RemoteLog {
    /// The end of the last finished segment whose deletion has begun. Below it, offsets without an object were deleted on purpose.
    pub deleted_below: Offset,
    /// By `start_offset`, then by id.
    pub segments: Vec<RemoteSegment>,
}

/// A change of a partition's remote segments. Each may be repeated without harm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemoteChange {
    StartCopy(RemoteSegment),
    FinishCopy { id: RemoteSegmentId, footer_bytes: u32, footer_crc: u32 },
    StartDelete(RemoteSegmentId),
    FinishDelete(RemoteSegmentId),
}

/// The key of an object below the cluster's folder: `topic id/partition/first offset-last offset-epoch-id.segment`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObjectKey {
    pub partition: TopicIdPartition,
    pub start_offset: Offset,
    pub next_offset: Offset,
    pub leader_epoch: LeaderEpoch,
    pub id: RemoteSegmentId,
}

impl ObjectKey {
    /// The folder of a topic's objects.
    pub fn topic_folder(topic_id: TopicId) -> String {
        uuid_to_base64(topic_id.0)
    }

    /// The folder of a partition's objects.
    pub fn partition_folder(partition: TopicIdPartition) -> String {
        format!("{}/{}", Self::topic_folder(partition.topic_id), partition.partition)
    }

    /// Reads a key; none if Ottla would not have written it.
    pub fn parse(text: &str) -> Option<Self> {
        let mut folders = text.strip_suffix(KEY_SUFFIX)?.splitn(3, '/');
        let topic_id = TopicId(uuid_from_base64(folders.next()?).ok()?);
        let partition = PartitionId(folders.next()?.parse().ok()?);
        let mut words = folders.next()?.splitn(4, '-');
        let key = Self {
            partition: TopicIdPartition { topic_id, partition },
            start_offset: Offset(words.next()?.parse().ok()?),
            next_offset: Offset(words.next()?.parse::<i64>().ok()?.checked_add(1)?),
            leader_epoch: LeaderEpoch(words.next()?.parse().ok()?),
            id: RemoteSegmentId(uuid_from_base64(words.next()?).ok()?),
        };
        (key.to_string() == text).then_some(key)
    }
}

impl std::fmt::Display for RemoteSegmentId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&uuid_to_base64(self.0))
    }
}

impl std::fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (folder, first) = (Self::partition_folder(self.partition), self.start_offset.0);
        let Self { next_offset, leader_epoch, id, .. } = self;
        let last = next_offset.0.saturating_sub(1);
        write!(f, "{folder}/{first:020}-{last:020}-{leader_epoch}-{id}{KEY_SUFFIX}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{epochs, segment};

    #[test]
    fn object_matches_a_log_up_to_the_first_offset_with_another_epoch() {
        let object = segment(10..30, &[(1, 10), (3, 20)]);
        for (history, until) in [
            (&[(1, 0), (3, 20)][..], 30),
            (&[(1, 0), (3, 20), (4, 30)], 30),
            (&[(1, 0), (3, 20), (4, 25)], 25),
            (&[(1, 0), (4, 22)], 20),
            (&[(1, 0), (2, 15), (3, 20)], 15),
            (&[(0, 0), (4, 12)], 10),
            (&[(3, 25)], 30),
            (&[(4, 25)], 10),
            (&[(7, 30)], 30),
            (&[], 30),
        ] {
            assert_eq!(object.matches_until(&epochs(history)), Offset(until), "{history:?}");
        }
    }

    #[test]
    fn object_key_is_read_back_and_other_names_are_not_keys() {
        let topic_id = TopicId(Uuid::from_u128(u128::MAX / 3));
        let partition = TopicIdPartition { topic_id, partition: PartitionId(4) };
        let key = segment(10..30, &[(3, 10)]).key(partition);
        let text = key.to_string();
        assert!(text.contains("/4/00000000000000000010-00000000000000000029-3-"), "{text}");
        assert_eq!(ObjectKey::parse(&text), Some(key));
        for other in [format!("{text}.bak"), text.replace("/4/", "/04/"), "a/b/c.segment".into()] {
            assert_eq!(ObjectKey::parse(&other), None, "{other}");
        }
    }
}
