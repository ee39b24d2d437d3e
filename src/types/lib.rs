//! The lowest layer. It imports nothing of Ottla; every other module may import it.
//!
//! - [`ids`]: identifiers, offsets and epochs; [`error_code`]: Kafka's error codes
//! - [`clock`], [`random`]: the sources of time and randomness
//! - [`backoff`]: the pauses between attempts; [`rate_limiter`]: the pauses that keep a rate
//! - [`machine`]: the trait of a coordinator's state machine
//! - [`watch`]: a value that changes; [`unread`]: bytes that are read when there is room for them
//! - [`guarded_bytes`]: bytes that keep their share of a limit
//! - [`bandwidth`]: how busy a partition is; [`share`]: the durable state of a share partition
//! - [`sleepers`]: the records of a share partition that wait for a time, or for their key
//! - [`remote`]: segments in remote storage, and the keys of their objects
//! - [`datetime`]: dates as text; [`text`]: text in any encoding; [`properties`]: Java's properties files
//! - [`subject_strategy`]: how a schema's subject follows from its topic
//! - [`coverage`]: marks at rare branches, for the simulation; [`head_start`]: counters that begin near their end there

pub mod backoff;
pub mod bandwidth;
pub mod clock;
pub mod coverage;
pub mod datetime;
pub mod error_code;
pub mod guarded_bytes;
pub mod head_start;
pub mod ids;
pub mod machine;
pub mod properties;
pub mod random;
pub mod rate_limiter;
pub mod remote;
pub mod share;
pub mod sleepers;
pub mod subject_strategy;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod text;
pub mod unread;
pub mod watch;

pub use backoff::ExponentialBackoff;
pub use bandwidth::Bandwidth;
pub use clock::{Clock, Monotonic, TimestampMs};
pub use error_code::ErrorCode;
pub use guarded_bytes::guarded;
pub use ids::{
    BrokerEpoch, DirectoryId, IncarnationId, LeaderEpoch, NodeId, Offset, PartitionEpoch,
    PartitionId, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TopicId, TopicIdPartition,
    TopicName, TopicPartition,
};
pub use random::Random;
pub use rate_limiter::RateLimiter;
pub use subject_strategy::SubjectStrategy;
pub use unread::{Source, Unread};
