//! Identifiers, offsets and epochs as distinct types, so that two numbers of different meaning
//! cannot change places in a call.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::clock::TimestampMs;

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl From<$inner> for $name {
            fn from(value: $inner) -> Self {
                Self(value)
            }
        }
    };
}

number! {
    /// A node's `node.id` (Kafka's broker id). Negative values never name a node.
    NodeId(i32)
}
number! {
    /// A partition's index within its topic, from 0.
    PartitionId(i32)
}
number! {
    /// A record's position in a partition's log. The log end offset is one past the last record.
    Offset(i64)
}
number! {
    /// The number of a period of a partition's leadership (KIP-101). Rises when the leader changes or a
    /// replica is removed, never when the ISR shrinks (rule `epochs`). -1 means "not known" on the
    /// wire.
    LeaderEpoch(i32)
}
number! {
    /// The version of a partition's registration in the metadata; rises with every change to it.
    PartitionEpoch(i32)
}
number! {
    /// The offset in the metadata log at which a broker's incarnation was registered (KIP-631).
    BrokerEpoch(i64)
}
number! {
    /// An idempotent producer's id (KIP-98). -1: the producer is not idempotent.
    ProducerId(i64)
}
number! {
    /// The generation of a producer id; an older one is fenced. -1: not idempotent.
    ProducerEpoch(i16)
}

/// A producer's id with one of its epochs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProducerIdAndEpoch {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
}

impl ProducerIdAndEpoch {
    /// "None" on the wire.
    pub const NONE: ProducerIdAndEpoch =
        ProducerIdAndEpoch { id: ProducerId::NONE, epoch: ProducerEpoch::NONE };

    /// Reads the two numbers of a message.
    pub fn new(id: i64, epoch: i16) -> ProducerIdAndEpoch {
        ProducerIdAndEpoch { id: ProducerId(id), epoch: ProducerEpoch(epoch) }
    }
}

impl NodeId {
    /// "No node" on the wire: no leader, no controller, an ordinary consumer.
    pub const NONE: NodeId = NodeId(-1);
}

impl LeaderEpoch {
    /// "Not known" or "do not check" on the wire.
    pub const NONE: LeaderEpoch = LeaderEpoch(-1);

    pub fn next(self) -> LeaderEpoch {
        LeaderEpoch(self.0 + 1)
    }
}

impl PartitionEpoch {
    pub fn next(self) -> PartitionEpoch {
        PartitionEpoch(self.0 + 1)
    }
}

impl BrokerEpoch {
    /// "Not known" on the wire.
    pub const NONE: BrokerEpoch = BrokerEpoch(-1);
}

impl ProducerId {
    /// Not an idempotent producer.
    pub const NONE: ProducerId = ProducerId(-1);
    /// No cluster counts so far. One that mirrors another gives out ids from here on.
    pub const BEYOND_SOURCES: ProducerId = ProducerId(1 << 40);
}

impl ProducerEpoch {
    /// Not an idempotent producer.
    pub const NONE: ProducerEpoch = ProducerEpoch(-1);
}

impl Offset {
    /// The first offset of a new log.
    pub const ZERO: Offset = Offset(0);
    /// "Not known" on the wire.
    pub const UNKNOWN: Offset = Offset(-1);

    /// The offset `count` records later.
    pub fn plus(self, count: i64) -> Offset {
        Offset(self.0 + count)
    }

    /// The number of offsets from `earlier` to this one; negative if `earlier` is later.
    pub fn since(self, earlier: Offset) -> i64 {
        self.0 - earlier.0
    }
}

macro_rules! uuid_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        ///
        /// Shown as Kafka shows UUIDs: 22 characters of URL-safe base64.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
        pub struct $name(pub Uuid);

        impl $name {
            /// The all-zero UUID, which identifies nothing.
            pub const ZERO: $name = $name(Uuid::nil());
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&uuid_to_base64(self.0))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({})", stringify!($name), uuid_to_base64(self.0))
            }
        }

        impl From<Uuid> for $name {
            fn from(value: Uuid) -> Self {
                Self(value)
            }
        }

        impl FromStr for $name {
            type Err = UuidError;

            fn from_str(text: &str) -> Result<Self, UuidError> {
                uuid_from_base64(text).map(Self)
            }
        }
    };
}

uuid_id! {
    /// A topic's identity. A topic that is created again under the same name gets another
    /// (KIP-516).
    TopicId
}

/// The version of UUIDs whose first 48 bits are a time in milliseconds (RFC 9562).
const DATED_VERSION: usize = 7;

impl TopicId {
    /// Puts the time of the topic's creation into a random id. 74 random bits remain.
    #[must_use]
    pub fn with_creation_time(self, time: TimestampMs) -> TopicId {
        // Beyond that, the id's text could begin with a dash.
        if !(0..1_i64 << 47).contains(&time.0) {
            return self;
        }
        let mut bytes = self.0.into_bytes();
        bytes[..6].copy_from_slice(&time.0.to_be_bytes()[2..]);
        bytes[6] = 0x70 | (bytes[6] & 0x0f);
        TopicId(Uuid::from_bytes(bytes))
    }

    /// When the topic was created, by the cluster's time. None if Kafka, a mirror or 0.3.0 created it.
    pub fn creation_time(self) -> Option<TimestampMs> {
        let mut time = [0_u8; 8];
        time[2..].copy_from_slice(&self.0.as_bytes()[..6]);
        (self.0.get_version_num() == DATED_VERSION).then_some(TimestampMs(i64::from_be_bytes(time)))
    }
}

uuid_id! {
    /// A data directory's identity, made when it is first formatted (KIP-858).
    DirectoryId
}
uuid_id! {
    /// One start of one broker process (KIP-631).
    IncarnationId
}

/// A text that is not a UUID in Kafka's notation.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("'{0}' is not a uuid of 22 base64 characters")]
pub struct UuidError(String);

/// Writes a UUID as Kafka does: URL-safe base64 without padding, 22 characters.
pub fn uuid_to_base64(uuid: Uuid) -> String {
    URL_SAFE_NO_PAD.encode(uuid.as_bytes())
}

/// Reads a UUID in Kafka's notation.
pub fn uuid_from_base64(text: &str) -> Result<Uuid, UuidError> {
    URL_SAFE_NO_PAD
        .decode(text)
        .ok()
        .and_then(|bytes| Uuid::from_slice(&bytes).ok())
        .ok_or_else(|| UuidError(text.to_owned()))
}

/// A topic's name: 1 to 249 characters of `[a-zA-Z0-9._-]`, neither `.` nor `..`. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TopicName(Arc<str>);

impl TopicName {
    /// Takes a name as it is. The controller checks that it is legal when the topic is created.
    pub fn new(name: &str) -> Self {
        Self(Arc::from(name))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::ops::Deref for TopicName {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl std::borrow::Borrow<str> for TopicName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl From<&str> for TopicName {
    fn from(name: &str) -> Self {
        Self::new(name)
    }
}

impl fmt::Display for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

/// One partition by topic name. Shown as Kafka shows it, `orders-3`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TopicPartition {
    pub topic: TopicName,
    /// The partition's index in the topic.
    pub partition: PartitionId,
}

impl TopicPartition {
    pub fn new(topic: impl Into<TopicName>, partition: i32) -> Self {
        Self { topic: topic.into(), partition: PartitionId(partition) }
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// Groups partitions by their topics, as requests and records name them.
pub fn by_topic<'a>(
    partitions: impl IntoIterator<Item = &'a TopicPartition>,
) -> BTreeMap<&'a str, Vec<i32>> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for place in partitions {
        topics.entry(&place.topic).or_default().push(place.partition.0);
    }
    topics
}

/// One partition by topic id, which tells a topic from a later one of the same name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TopicIdPartition {
    pub topic_id: TopicId,
    /// The partition's index in the topic.
    pub partition: PartitionId,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uuids_use_kafkas_notation() {
        let id = TopicId(Uuid::from_u128(1));
        assert_eq!(id.to_string(), "AAAAAAAAAAAAAAAAAAAAAQ");
        assert_eq!("AAAAAAAAAAAAAAAAAAAAAQ".parse(), Ok(id));
        assert!("not a uuid".parse::<TopicId>().is_err());
    }

    #[test]
    fn topic_partition_displays_as_kafkas_directory_name() {
        assert_eq!(TopicPartition::new("orders", 3).to_string(), "orders-3");
    }
}
