//! Mirrors: topics that are copied from another cluster, the *source*, with their offsets. Read `fetcher`
//! first.
//!
//! - `fetcher`: the leaders of mirrored partitions copy their records
//! - `driver`: one broker follows the source's topics and groups, and completes promotions
//! - `verify`: compares a partition with its source; `compare`: their batches (pure); `keys`: their keys (pure)
//! - [`source`]: the settings and files by which a source is reached
//! - `brokers`: the source's leaders; `link`: a connection to one of its brokers

mod brokers;
mod compare;
mod driver;
mod fetcher;
mod keys;
mod link;
pub mod source;
pub mod verify;

pub use driver::MirrorDriver;
pub use fetcher::{MirrorFetcher, PartitionStatus, Problem, SealedAt, SourceEnds};
