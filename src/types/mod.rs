//! The lowest layer: identifiers, offsets, epochs, error codes, the sources of time and randomness,
//! dates as text ([`datetime`]), [`text`] in any encoding, Java's [`properties`] files, [`watch`],
//! a value that changes, and [`unread`] bytes. Imports nothing of Ottla; every other module may import it.

pub mod bandwidth;
pub mod clock;
pub mod datetime;
pub mod error_code;
pub mod ids;
pub mod machine;
pub mod properties;
pub mod random;
pub mod text;
pub mod unread;
pub mod watch;

pub use bandwidth::Bandwidth;
pub use clock::{Clock, Monotonic, TimestampMs};
pub use error_code::ErrorCode;
pub use ids::{
    BrokerEpoch, DirectoryId, IncarnationId, LeaderEpoch, NodeId, Offset, PartitionEpoch,
    PartitionId, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TopicId, TopicIdPartition,
    TopicName, TopicPartition,
};
pub use random::Random;
pub use unread::{Source, Unread};
