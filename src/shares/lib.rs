//! The part of brokers in share groups, beside their coordinators'. The leader of a partition hands out
//! its records, and has their state stored by the share coordinator. Read `partition` first.
//!
//! - [`in_flight`]: the rules: which records are in flight, with whom, and which are delayed (pure)
//! - `session`: the share session of a member; `sessions`: opens and closes them
//! - `fetch`: one fetch, with its long poll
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

mod acquire;
pub mod context;
pub mod dead_letters;
mod describe;
pub mod fetch;
pub mod in_flight;
pub mod initializer;
mod notices;
mod paging;
mod partition;
pub mod partitions;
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
