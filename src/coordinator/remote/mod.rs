//! Which objects are in remote storage. Each partition of `__remote_log_metadata` has one machine, which
//! does no I/O.
//!
//! The leader of a tiered partition first *claims* it with its leader epoch, which fences all older ones.
//! From then on only that epoch changes the partition's segments. Once the topic is deleted no leader does,
//! and the coordinator's own broker cleans up.
//!
//! - `state`: [`RemoteMachine`], the claims and the segments
//! - [`command`]: operations and their responses; `machine`: each goes to its function
//! - `operations`: claims, and the cleanup after a topic's deletion; `changes`: the life of a segment
//! - [`record`], `encoding`: the records, those of segments in Kafka's format

mod changes;
pub mod command;
mod encoding;
mod machine;
mod operations;
pub mod record;
mod state;
#[cfg(test)]
mod tests;

pub use encoding::decode as decode_record;
pub use state::RemoteMachine;
