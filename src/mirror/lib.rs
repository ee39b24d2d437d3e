//! Mirrors: topics that are copied from another cluster, the *source*, with their offsets. Read `fetcher`
//! first.
//!
//! - `fetcher`: the leaders of mirrored partitions copy their records
//! - `driver`: one broker follows the source's topics and groups, and completes promotions
//! - `verify`: compares a partition with its source; `compare`: their batches (pure); `keys`: their keys (pure)
//! - [`source`]: the settings and files by which a source is reached
//! - `brokers`: the source's leaders; `link`: a connection to one of its brokers
//!
//! # From the start to the promotion
//!
//! docs/moving-in.md has the user's view. For the replicas, rule `mirrors` and rule `promotion` hold.
//!
//! 1. `mirror/driver/start.rs::MirrorDriver::start` checks the source and the rights there. The controller stores the
//!    mirror and creates its topics. The metadata has the contents of the key stores, so no broker opens a file that a
//!    request names.
//! 2. Each leader fetches its partitions from the source as a consumer does. It appends the batches unchanged, but for
//!    the leader epoch, which becomes ours.
//! 3. The source's epochs are lost that way. So after each connection and each election there, the leader compares its
//!    last batch with the source's. If they differ, it halts the partition, and the controller stores that.
//! 4. The *driver* follows the source's topics, settings and committed offsets. Offsets are held back until every
//!    mirrored partition has reached the end that the source had after they were read
//!    (`mirror/driver/held.rs::Held::waits_for`).
//! 5. A promotion first *seals* its topics: their leaders append no more, and report their ends once these are
//!    committed. The driver checks once more whether the source has moved, and has the ends stored in one entry. If it
//!    has moved, the topics are mirrored again.
//! 6. Replicas build producer state only from the stored ends on, because both clusters number their producers from 0.
//!
//! `client::mirrors` merges the status from all brokers, and has partitions that may have a gap compared before a
//! promotion. `http::api::mirrors::view` presents it, for the console and for `cli::mirror`.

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
