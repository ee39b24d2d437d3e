//! The part of brokers in share groups, beside their coordinators'. The leader of a partition hands out
//! its records, and has their state stored by the share coordinator. Read `partition` first.
//!
//! - [`in_flight`]: the rules: which records are in flight, with whom, and which are delayed (pure)
//! - `session`: the share session of a member; `sessions`: opens and closes them
//! - `fetch`: one fetch, with its long poll; `leases`: locks that outlast their session; `pending_leases`: those
//!   that may have reached no worker
//! - `partitions`: [`SharePartitions`], all share partitions that are loaded; `partition`: one of them, with
//!   its window and the requests that wait for it
//! - `task`: loads a share partition, stores its changes, and expires its locks
//! - `acquire`: reads records and acquires them
//! - `scanning`: finds the records that leave the window as sleepers; `sleeper_delivery`: delivers them
//! - `paging`: wakes sleepers in time, and reads their pages
//! - `sleeper_requests`: describes, wakes and cancels them; `notices`: says which delays went wrong
//! - `dead_letters`: writes the letters of records that are not delivered again
//! - `describe`: says what a share partition does, and why it stands still
//! - `context`: what all share partitions use; `state_client`: reaches the share coordinators
//! - `initializer`: has the state of a group's new partitions made
//!
//! Lock order: all sessions, one session, all share partitions, one share partition. None of them is held
//! across an await.
//!
//! # A queue
//!
//! docs/queues.md has the user's view. Three brokers take part:
//!
//! - The group's coordinator knows the members, their partitions, and which partitions have durable state:
//!   `coordinator::group::share`, in `__consumer_offsets`.
//! - The partition's leader has the *window*: which records are in flight, with whom, and how often. Beside it are the
//!   next delayed records. That is `in_flight`, in memory.
//! - The share coordinator knows the start offset, the state of each record behind it, and all delayed records:
//!   `coordinator::share`, in `__share_group_state`.
//!
//! They work in this order:
//!
//! 1. The group's coordinator has the state of a new partition made (`initializer`), and only then assigns it.
//! 2. The first fetch loads the window. Its read carries the leader epoch, which fences the leaders before it. Each
//!    further session has the state read again, since nobody tells a leader of a reset.
//! 3. A fetch reads headers, chooses among them, reads those batches, and acquires what is still available (`acquire`).
//!    No lock is held meanwhile. An acquisition is not stored.
//! 4. Waiting fetches stand in a line. News wakes only as many as it takes for one to acquire records. That one wakes
//!    the next when it leaves.
//! 5. An acknowledgement changes the window at once, in phase one. `task` writes all changes since its last write, and
//!    then confirms them. A write is repeated until it succeeds or is fenced, so nothing is ever undone.
//! 6. A dead record is archived once its dead letter is committed.
//!
//! # Delayed records
//!
//! One record that waits for a time would stop the window. So it leaves it: one write marks its offset as done, and
//! stores a delayed record, which the source calls a *sleeper* (`in_flight::queue`). In a group that keeps the order of
//! keys every record leaves so, and only delayed records know keys.
//!
//! 1. The log knows from which offset on no record has a delay, since it validates what it appends. Before that offset,
//!    and for the order of keys, the task scans ahead of the window (`scanning`). The window hands out nothing that is
//!    not known to be due.
//! 2. The next 2,000 to 4,000 delayed records are *loose*: in memory, and in the coordinator's snapshots. Later ones
//!    lie in *pages* of up to 1,024, which are records in the coordinator's log. The leader decides when pages are
//!    written, merged and loaded (`in_flight::paging`). The coordinator only keeps them, and appends old ones again so
//!    that its log can be pruned.
//! 3. A write of delayed records is numbered, since a late repetition would bring finished ones back.
//! 4. A fetch gets either records of the window or delayed ones. Those are acquired first, then read out of their
//!    batches and encoded anew (`sleeper_delivery`).
//! 5. A key goes on only when its last change is durable (`in_flight::key_order`).

mod acquire;
pub mod context;
pub mod dead_letters;
mod describe;
pub mod fetch;
pub mod in_flight;
pub mod initializer;
pub mod leases;
mod notices;
mod paging;
mod partition;
pub mod partitions;
mod pending_leases;
mod scanning;
pub mod session;
mod sessions;
mod sleeper_delivery;
mod sleeper_requests;
pub mod state_client;
mod task;

use std::sync::Arc;

use ottla_coordinator::share_coordinator::ShareCoordinator;

pub use partition::Stored;
pub use partitions::SharePartitions;
use state_client::ShareStateClient;

/// What a broker does for share groups.
#[derive(Clone)]
pub struct ShareServices {
    pub coordinator: Arc<ShareCoordinator>,
    pub state: Arc<ShareStateClient>,
    pub partitions: Arc<SharePartitions>,
}
