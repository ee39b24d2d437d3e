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
//! - `producers`: reads the producers at an offset from the objects before it
//!
//! The loss of a whole cluster:
//! - `manifest`: writes what else a new cluster needs beside the objects; `restore`: reads both
//!
//! Others:
//! - `owner`: holds deletions back while a copy of the cluster uses the same folder
//! - `seen`: looks for objects before a replica deletes its own copy
//! - `follower`: learns what a follower may delete, and begins its log behind an object
//! - `metadata_client`: reaches the coordinators; `deleted_topics`: removes the objects of deleted topics
//!
//! # The life of an object
//!
//! docs/tiered-storage.md has the user's view, and rule `tiering` that of the replicas. The state lies in three places:
//!
//! - The remote coordinator knows which objects exist, and which leader epoch may change that: `coordinator::remote`,
//!   in `__remote_log_metadata`.
//! - The partition's leader knows its objects, and how far each has the records of its log: this crate, in memory.
//! - Each replica knows its log start, its local start, the leader epochs from the log start on, and its tiered end:
//!   `log::tiered`.
//!
//! An object goes through these steps:
//!
//! 1. A new leader *claims* the partition at its coordinator. That fences all older epochs, and returns the list of
//!    objects. After an unclean election an object counts only as far as its epochs are the log's (`inventory`).
//! 2. The leader uploads sealed segments below the last stable offset (`copy`). It commits the start of an upload
//!    before the first part, so the next leader finds what a crash leaves. Readers get the object once its end is
//!    committed. Each key has a random part, so no two uploads write the same object.
//! 3. An object has the batches, byte for byte, and a footer (`log::object`). Each batch is verified on its way up.
//!    Replicas roll their segments separately, so objects of different leaders may overlap.
//! 4. Local retention deletes only below the tiered end. Followers ask their leader for it with an API of Ottla's own
//!    (DescribeRemoteLogs), and look for the objects in their own store. Every replica looks again just before it
//!    deletes (`seen`).
//! 5. A read below the local start never waits within the log. It fails with `Loading`, and `cache` downloads the
//!    *chunk* and wakes the readers. A cached chunk is an ordinary segment, so the log's own code serves it.
//! 6. An object is deleted in three steps: the log start passes it, the coordinator commits its deletion, and then the
//!    store is called (`expiry`). A deposed leader fails at the second. The objects of a deleted topic are removed by
//!    their coordinator's broker.
//! 7. A store may complete an upload after its deletion. `sweep` finds such objects by listing. In a topic that exists
//!    it removes only those whose records are deleted or lie in known objects, so a lost list does not empty the store.
//!    A deleted topic's folder is swept by the broker that has cleaned it up. The folder of an unknown topic is left
//!    alone.
//! 8. A copy of the cluster has the same ids and the same list. So each broker keeps writing new markers into the
//!    store, and deletes no object while there may be a copy. The head of `owner` has the cases.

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
mod manifest;
pub mod metadata_client;
mod owner;
mod partitions;
mod producers;
pub mod reader;
mod restore;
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
