//! Tiered storage: the leader of a partition copies its sealed segments into a bucket, reads them back, and
//! deletes them there. `coordinator::remote` decides which objects exist. Read `leader` first.
//!
//! The leader:
//! - `partitions`: [`Tiering`], a task for each tiered partition that this broker leads; `leader`: that task
//! - `claim`: a partition in one leader epoch, and its changes at the coordinator
//! - `inventory`: its objects, and which of them have the log's records (no I/O); `view`: the same for readers
//! - `copy`: uploads a segment; `expiry`: moves the log start, and deletes objects
//! - `sweep`: removes objects that the store has completed after their deletion
//! - `context`: what all partitions use
//!
//! Reading:
//! - `reader`: finds a partition's records in its objects; `cache`: keeps chunks of objects on the disk
//! - `download`: reads an object's footer and sections; `verify`: checks every checksum of an object
//!
//! Others:
//! - `owner`: holds deletions back while a copy of the cluster uses the same folder
//! - `seen`: looks for objects before a replica deletes its own copy
//! - `follower`: learns what a follower may delete, and begins its log behind an object
//! - `metadata_client`: reaches the coordinators; `deleted_topics`: removes the objects of deleted topics

pub mod cache;
mod claim;
mod context;
mod copy;
mod deleted_topics;
mod download;
mod expiry;
pub mod follower;
pub(crate) mod inventory;
mod leader;
pub mod metadata_client;
mod owner;
mod partitions;
pub mod reader;
mod seen;
mod sweep;
pub mod verify;
pub mod view;

use std::sync::Arc;

use ottla_coordinator::remote_coordinator::RemoteCoordinator;

pub use context::TieringParts;
pub use partitions::Tiering;

/// What a broker does for tiered storage.
#[derive(Clone)]
pub struct RemoteServices {
    pub coordinator: Arc<RemoteCoordinator>,
    /// None if the broker has no store.
    pub tiering: Option<Arc<Tiering>>,
}
