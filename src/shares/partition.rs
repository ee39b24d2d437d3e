//! One share partition on its leader, for one leader epoch and one state epoch.
//!
//! Requests change the window under the lock, and never wait while they hold it. The partition's task
//! stores the changes. Acknowledgements that come while a write is under way share the next one.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, oneshot};

use super::notices::Notices;
use super::pending_leases::PendingLeases;
use crate::in_flight::{Acknowledgement, DeliveryRules, LogEnds, ShareError, ShareQueue};
use ottla_log::Log;
use ottla_metadata::share_settings::ShareSettings;
use ottla_replication::Partition;
use ottla_types::machine::Now;
use ottla_types::share::{SharePartitionKey, StateEpoch};
use ottla_types::{Clock, ErrorCode, LeaderEpoch, Monotonic, Offset};

/// Requests that have given up waiting for a write are forgotten once so many wait.
const PRUNE_FROM: usize = 64;

/// Tells when everything that a request has changed or seen is durable.
pub type Stored = oneshot::Receiver<Result<(), ShareError>>;

/// Why a share partition serves no more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Closed {
    /// It was idle, its leader epoch is over, or its offsets were reset. It may be loaded again at once.
    Outdated,
    Failed(ShareError),
}

impl Closed {
    /// The error for acknowledgements. With NOT_LEADER_OR_FOLLOWER clients forget what they hold.
    fn error(&self) -> ShareError {
        match self {
            Closed::Outdated => ErrorCode::NotLeaderOrFollower.into(),
            Closed::Failed(error) => error.clone(),
        }
    }
}

/// A fetch that waits for records.
#[derive(Debug, Clone)]
pub(super) struct WaitingFetch {
    pub wake: Arc<Notify>,
    /// False if it may leave records to others, as they are fewer than its `min_bytes`, or as it reads
    /// sleepers.
    pub takes_any: bool,
}

/// Why dead letters are not written.
#[derive(Debug, Clone)]
pub(super) struct LetterTrouble {
    pub since: Monotonic,
    pub reason: String,
}

#[derive(Debug, Default)]
pub(super) struct State {
    /// None while it is loading.
    pub queue: Option<ShareQueue>,
    pub state_epoch: StateEpoch,
    pub closed: Option<Closed>,
    /// The number of sessions that have it.
    pub sessions: usize,
    /// Each session that comes has the durable state read once more: the group may have been empty, and its
    /// offsets reset. These count the reads that were asked for, and those that were made.
    pub reads_wanted: u64,
    pub reads_done: u64,
    /// The requests that wait for the next write.
    pub unconfirmed: Vec<oneshot::Sender<Result<(), ShareError>>>,
    /// The coordinator's last error, while it fails. Nothing is acquired meanwhile.
    pub coordinator_error: Option<ErrorCode>,
    pub letter_trouble: Option<LetterTrouble>,
    /// The last errors in reading the log ahead of the window, and in reading pages, while they last.
    pub scan_error: Option<ErrorCode>,
    pub paging_error: Option<ErrorCode>,
    pub notices: Notices,
    /// The first and the last time that due records did not come from remote storage, since any has.
    pub remote_late: Option<(Monotonic, Monotonic)>,
    pub pending_leases: PendingLeases,
    /// The longest waiting comes first.
    pub fetches: BTreeMap<u64, WaitingFetch>,
    /// The dead records for which the writer of letters was last woken.
    dead_announced: u64,
}

impl State {
    /// Wakes only as many fetches as it takes for one to acquire records. That one wakes the next when
    /// it leaves.
    pub fn wake_next_fetch(&self) {
        for fetch in self.fetches.values() {
            fetch.wake.notify_one();
            if fetch.takes_any {
                break;
            }
        }
    }

    pub fn wake_all_fetches(&self) {
        self.fetches.values().for_each(|fetch| fetch.wake.notify_one());
    }
}

/// One share partition.
#[derive(Debug)]
pub(crate) struct SharePartition {
    pub(super) key: SharePartitionKey,
    pub(super) replica: Arc<Partition>,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) clock: Arc<dyn Clock>,
    state: Mutex<State>,
    /// Held by whoever reads pages of sleepers, so that none is removed meanwhile.
    pub(super) paging: tokio::sync::Mutex<()>,
    /// Wakes the requests that wait until there is nothing to scan.
    pub(super) scans_ended: Notify,
    /// These wake the parts of its task.
    pub(super) wake_scanning: Notify,
    pub(super) wake_sleepers: Notify,
    pub(super) wake_paging: Notify,
    pub(super) wake_storing: Notify,
    pub(super) wake_letters: Notify,
    pub(super) wake_expiry: Notify,
}

impl SharePartition {
    pub(super) fn new(
        key: SharePartitionKey,
        replica: Arc<Partition>,
        leader_epoch: LeaderEpoch,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self {
            key,
            replica,
            leader_epoch,
            clock,
            state: Mutex::default(),
            paging: tokio::sync::Mutex::default(),
            scans_ended: Notify::new(),
            wake_scanning: Notify::new(),
            wake_sleepers: Notify::new(),
            wake_paging: Notify::new(),
            wake_storing: Notify::new(),
            wake_letters: Notify::new(),
            wake_expiry: Notify::new(),
        }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// The offsets that bound what the group may read.
    pub(super) fn ends(&self, settings: &ShareSettings) -> LogEnds {
        let readable = readable_end(&self.replica.log(), settings);
        LogEnds { readable, delays: self.replica.delays_end() }
    }

    /// Applies a member's acknowledgements.
    ///
    /// # Errors
    /// The member does not hold all the records. Nothing has changed.
    pub(super) fn acknowledge(
        &self,
        state: &mut State,
        member: &str,
        acknowledgements: &[Acknowledgement],
        settings: &ShareSettings,
        now: Now,
    ) -> Result<Stored, ShareError> {
        if let Some(closed) = &state.closed {
            return Err(closed.error());
        }
        let acknowledge = |queue: &mut ShareQueue| {
            queue.acknowledge(member, acknowledgements, rules(settings), now)
        };
        self.change(state, settings, acknowledge).unwrap_or_else(|| Err(nothing_held()))?;
        // Even if nothing has changed: the records may be complete by a write that is still under way.
        Ok(self.once_stored(state))
    }

    /// Tells when the window as it is now is durable.
    pub(super) fn once_stored(&self, state: &mut State) -> Stored {
        let (confirm, stored) = oneshot::channel();
        if let Some(closed) = &state.closed {
            // The receiver is still here.
            let _ = confirm.send(Err(closed.error()));
            return stored;
        }
        if state.unconfirmed.len() >= PRUNE_FROM && state.coordinator_error.is_some() {
            state.unconfirmed.retain(|waiting| !waiting.is_closed());
        }
        state.unconfirmed.push(confirm);
        self.wake_storing.notify_one();
        stored
    }

    /// Returns once the window and the sleepers as they are now are durable.
    pub(super) async fn stored(&self) -> Result<(), ShareError> {
        let stored = self.once_stored(&mut self.state());
        stored.await.unwrap_or_else(|_| Err(Closed::Outdated.error()))
    }

    /// Lets `change` alter the window or the sleepers, and wakes whoever has work then. Returns none while it
    /// is loading, and once it is closed.
    pub(super) fn change<T>(
        &self,
        state: &mut State,
        settings: &ShareSettings,
        change: impl FnOnce(&mut ShareQueue) -> T,
    ) -> Option<T> {
        let queue = state.queue.as_mut().filter(|_| state.closed.is_none())?;
        let (rules, delays_end) = (rules(settings), self.replica.delays_end());
        let (expiry, supply) = (queue.next_expiry(), queue.supply(delays_end, rules));
        let (wake, scan) = (queue.sleepers.next_wake(rules), queue.scan_offset(delays_end, rules));
        let is_outdated = queue.is_outdated(rules);
        let result = change(queue);
        queue.advance(rules, self.clock.wall());
        if is_outdated {
            // What was looked at above was judged by the new settings already.
            self.wake_sleepers.notify_one();
            self.wake_scanning.notify_one();
        }
        if queue.has_unwritten() {
            self.wake_storing.notify_one();
        }
        if queue.next_expiry() != expiry {
            self.wake_expiry.notify_one();
        }
        if queue.sleepers.next_wake(rules).is_some_and(|now| wake.is_none_or(|before| now < before))
        {
            self.wake_sleepers.notify_one();
        }
        if queue.sleepers.take_paging_hint() {
            self.wake_paging.notify_one();
        }
        if queue.scan_offset(delays_end, rules).is_some_and(|now| scan != Some(now)) {
            self.wake_scanning.notify_one();
        }
        let dead = queue.totals().dead;
        if std::mem::replace(&mut state.dead_announced, dead) != dead {
            self.wake_letters.notify_one();
        }
        // Records were released or have woken, or there is room again.
        if is_outdated || queue.supply(delays_end, rules).exceeds(supply) {
            state.wake_next_fetch();
        }
        Some(result)
    }

    /// Ends its service. Whatever is not stored yet is lost, and nobody was told otherwise.
    pub(super) fn close(&self, closed: Closed) {
        let mut state = self.state();
        let error = state.closed.get_or_insert(closed).error();
        for waiting in state.unconfirmed.drain(..) {
            // The request may have given up.
            let _ = waiting.send(Err(error.clone()));
        }
        state.wake_all_fetches();
    }
}

/// A session's use of a share partition. It stays loaded while it has any.
#[derive(Debug)]
pub(super) struct Attachment {
    pub partition: Arc<SharePartition>,
    /// The read of the durable state that must be done before this session acquires anything.
    pub read: u64,
}

impl Attachment {
    /// Returns none if the share partition is closed.
    pub fn new(partition: &Arc<SharePartition>) -> Option<Attachment> {
        let mut state = partition.state();
        if state.closed.is_some() {
            return None;
        }
        state.sessions += 1;
        state.reads_wanted += 1;
        partition.wake_storing.notify_one();
        Some(Attachment { partition: Arc::clone(partition), read: state.reads_wanted })
    }
}

impl Drop for Attachment {
    fn drop(&mut self) {
        self.partition.state().sessions -= 1;
        self.partition.wake_storing.notify_one();
    }
}

/// The refusal of acknowledgements where this leader has delivered nothing.
pub(super) fn nothing_held() -> ShareError {
    let message = "The member holds no records of this partition: their locks have expired, or the \
                   partition has a new leader.";
    ShareError::new(ErrorCode::InvalidRecordState, message)
}

/// The end of what a group with these settings may read.
pub(super) fn readable_end(log: &Log, settings: &ShareSettings) -> Offset {
    if settings.read_committed { log.last_stable_offset() } else { log.high_watermark() }
}

pub(super) fn rules(settings: &ShareSettings) -> DeliveryRules {
    DeliveryRules {
        lock_duration: settings.lock_duration,
        delivery_count_limit: settings.delivery_count_limit,
        max_record_locks: settings.max_record_locks,
        allows_renewal: settings.allows_renewal,
        has_dead_letters: settings.dead_letters.is_some(),
        backoff: settings.backoff,
        orders_keys: settings.orders_keys,
    }
}

/// What a coordinator's error means for the share partition; none if it will pass.
pub(super) fn refusal(code: ErrorCode) -> Option<Closed> {
    match code {
        ErrorCode::FencedStateEpoch => Some(Closed::Outdated),
        ErrorCode::FencedLeaderEpoch => Some(Closed::Failed(ErrorCode::NotLeaderOrFollower.into())),
        ErrorCode::InvalidRequest | ErrorCode::GroupIdNotFound => {
            let message = "The share group has no state for this partition. A member gets the partition \
                           from its group's coordinator first, by ShareGroupHeartbeat.";
            Some(Closed::Failed(ShareError::new(ErrorCode::UnknownTopicOrPartition, message)))
        }
        _ => None,
    }
}
