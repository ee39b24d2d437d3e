//! The part of a log that lies only in remote storage: from the log start to the local log start. The log knows where
//! that part begins and which leader epochs wrote it. It never calls the store itself.
//!
//! - `reads`: the interface through which remote records are read; `chunks`: uses it
//! - `attached`: what the broker tells an open log about remote storage
//! - `backlog`: measures what is still to be uploaded
//! - `restore`: begins a follower's log behind the remote records

pub(crate) mod attached;
pub(crate) mod backlog;
mod chunks;
pub(crate) mod reads;
pub(crate) mod restore;
