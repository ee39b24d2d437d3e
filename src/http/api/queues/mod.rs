//! Share groups, shown as queues.
//!
//! - `list`: all queues, and their part in the lists of groups; `queue`: one with its partitions and
//!   members
//! - `letters`: its dead letters; `redrive`: sends them back; `jobs`: the redrives of this node
//! - `sleepers`: its records that wait for a time; `waking`: wakes or cancels them

pub(crate) mod jobs;
pub(super) mod letters;
pub(super) mod list;
pub(super) mod queue;
pub(super) mod redrive;
pub(super) mod sleepers;
pub(super) mod waking;
