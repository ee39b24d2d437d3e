//! A share session. A member has one with each leader: its partitions there, and an epoch that orders its
//! requests.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::partition::Attachment;
use crate::in_flight::ShareError;
use ottla_metadata::Image;
use ottla_types::{ErrorCode, Monotonic, TopicIdPartition};

/// The epoch of the request that opens a session.
pub const INITIAL_EPOCH: i32 = 0;
/// The epoch of the request that closes a session.
pub const FINAL_EPOCH: i32 = -1;
/// The most partitions of a session that do not exist. Some may: this broker's metadata can be behind.
const MAX_UNKNOWN_PARTITIONS: usize = 256;

/// One partition of a session.
#[derive(Debug, Default)]
pub(super) struct SessionPartition {
    /// None if the session has not fetched from it yet, or that has failed.
    pub attachment: Option<Arc<Attachment>>,
    /// The error in the last response that named it; none if no response has.
    pub reported: Option<ErrorCode>,
}

#[derive(Debug, Default)]
pub(super) struct SessionState {
    next_epoch: i32,
    /// The number of requests so far. A fetch waits only as long as it is the last.
    pub requests: u64,
    /// How many of them have fetched.
    pub fetches: u64,
    /// None while one is under way.
    pub last_fetch_ended: Option<Monotonic>,
    /// Wakes the last fetch.
    pub wake: Option<Arc<Notify>>,
    pub partitions: BTreeMap<TopicIdPartition, SessionPartition>,
}

impl SessionState {
    /// Ends the wait of the fetch before this request. Responses leave in order, so an acknowledgement would
    /// otherwise be confirmed only after the long poll.
    fn begin_request(&mut self) {
        self.requests += 1;
        if let Some(wake) = self.wake.take() {
            wake.notify_one();
        }
    }
}

/// The session of one member.
#[derive(Debug)]
pub struct ShareSession {
    pub group: Arc<str>,
    pub member: Arc<str>,
    pub(super) connection_id: u64,
    has_ended: AtomicBool,
    pub(super) state: Mutex<SessionState>,
}

impl ShareSession {
    pub(super) fn new(group: Arc<str>, member: Arc<str>, connection_id: u64) -> Self {
        let state = SessionState { next_epoch: 1, ..SessionState::default() };
        let has_ended = AtomicBool::new(false);
        Self { group, member, connection_id, has_ended, state: Mutex::new(state) }
    }

    /// Takes the session's next request, or its last.
    pub(super) fn take_request(&self, epoch: i32) -> Result<(), ShareError> {
        let mut state = self.state.lock();
        if epoch != FINAL_EPOCH {
            let expected = state.next_epoch;
            if epoch != expected {
                let message = format!("The share session expects epoch {expected}, not {epoch}.");
                return Err(ShareError::new(ErrorCode::InvalidShareSessionEpoch, message));
            }
            state.next_epoch = expected.checked_add(1).unwrap_or(1);
        }
        state.begin_request();
        Ok(())
    }

    pub(super) fn has_ended(&self) -> bool {
        self.has_ended.load(Ordering::Acquire)
    }

    /// Adds and forgets partitions.
    ///
    /// # Errors
    /// Too many do not exist. Close the session then: its client opens another.
    pub fn update(
        &self,
        added: impl Iterator<Item = TopicIdPartition>,
        forgotten: impl Iterator<Item = TopicIdPartition>,
        image: &Image,
    ) -> Result<(), ShareError> {
        let partitions = &mut self.state.lock().partitions;
        let before = partitions.len();
        added.for_each(|id| _ = partitions.entry(id).or_default());
        let has_grown = partitions.len() > before;
        forgotten.for_each(|id| _ = partitions.remove(&id));
        if has_grown { check_known(partitions.keys().copied(), image) } else { Ok(()) }
    }

    pub(super) fn end(&self) {
        self.has_ended.store(true, Ordering::Release);
        let mut state = self.state.lock();
        state.begin_request();
        state.partitions.clear();
    }
}

/// Bounds what a request or a session costs by the size of the cluster.
///
/// # Errors
/// Too many of `partitions` do not exist, or are repeated. A client opens another session then.
pub fn check_known(
    partitions: impl Iterator<Item = TopicIdPartition> + Clone,
    image: &Image,
) -> Result<(), ShareError> {
    if partitions.clone().nth(MAX_UNKNOWN_PARTITIONS).is_none() {
        return Ok(());
    }
    let mut seen = BTreeSet::new();
    let mut unknown = partitions.filter(|id| {
        let known = image.topic_by_id(id.topic_id).and_then(|it| it.partition(id.partition));
        known.is_none() || !seen.insert(*id)
    });
    if unknown.nth(MAX_UNKNOWN_PARTITIONS).is_none() {
        return Ok(());
    }
    let message = format!(
        "More than {MAX_UNKNOWN_PARTITIONS} partitions are named twice, or this broker does not know them."
    );
    Err(ShareError::new(ErrorCode::ShareSessionNotFound, message))
}
