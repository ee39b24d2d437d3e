//! Follows the leader: makes the fetcher's requests, and appends the records that it brings back.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

use super::{Partition, Role};
use crate::follower::{Cut, FetchParams, FollowerFetchResponse, FollowerState, LogView, Step};
use crate::throttle::Side;
use ottla_log::{
    AppendError, CompactionBasis, EpochFingerprint, Log, ReadError, RemoteStart, RemovedTombstones,
    TruncateError,
};
use ottla_meters::Flow;
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset};

/// The interval at which a replica with a full disk checks for room.
const LOOK_FOR_ROOM: Duration = Duration::from_millis(500);

/// Records from a leader, with the rest of its answer.
#[derive(Debug)]
pub(crate) struct FollowedRecords {
    pub(crate) response: FollowerFetchResponse,
    pub(crate) records: Bytes,
    pub(crate) removed_tombstones: RemovedTombstones,
    pub(crate) compaction_basis: CompactionBasis,
}

/// A leader's log whose records cannot simply be appended here (rules `tombstones` and `cuts`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CopySource {
    leader_epoch: LeaderEpoch,
    log_start: Offset,
    removed: RemovedTombstones,
    basis: CompactionBasis,
}

/// A leader's records whose first batch spans the start of an empty log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FirstRecords {
    records: Bytes,
    leader_epoch: LeaderEpoch,
    /// The leader does not tell it again while the partition is idle.
    high_watermark: Offset,
}

/// The fetcher's next step after an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Followed {
    /// Nothing; `appended` is true if there were records.
    Done { appended: bool },
    /// Truncate with [`Partition::cut`], off the async workers.
    Cut(Cut),
    /// Ask the leader for its log's bounds, then call [`Partition::located`].
    Locate,
    /// Find out where the log begins anew, then call [`Partition::restore`].
    Restore,
    /// Begin the empty log with [`Partition::begin_with`], off the async workers.
    BeginWith(FirstRecords),
    /// Call [`Partition::prepare_to_copy`], off the async workers.
    PrepareToCopy(CopySource),
    /// Move the log's start with [`Partition::follow_log_start`], off the async workers.
    AdvanceStart { appended: bool, log_start: Offset },
}

/// The fingerprint of the epoch of a log's last record.
pub(super) fn last_fingerprint(log: &Log) -> Option<EpochFingerprint> {
    log.fingerprint_of(log.epoch_at(log.log_end_offset().plus(-1))?)
}

impl Partition {
    /// The leader that this replica follows, if it does.
    pub(crate) fn followed_leader(&self) -> Option<NodeId> {
        match &self.role.read().role {
            Role::Follower(state) => state.lock().leader(),
            Role::Waiting | Role::Elected | Role::Leader(_) | Role::Offline | Role::Closed => None,
        }
    }

    /// True if there is no room for a leader's records. Then nothing is fetched: a fetch would tell
    /// the leader that this replica keeps up.
    pub(crate) fn lacks_room(&self) -> bool {
        self.log().lacks_room()
    }

    /// The next fetch from `leader`, if it may be sent now.
    pub(crate) fn next_fetch(&self, leader: NodeId) -> Option<FetchParams> {
        if self.lacks_room() {
            return None;
        }
        let now = self.node.clock.monotonic();
        self.with_follower(|state, log| {
            (state.leader() == Some(leader)).then(|| state.next_fetch(log, now)).flatten()
        })
        .flatten()
    }

    /// The fingerprint of the last record's epoch, until this leader has accepted the log (rule `divergence`).
    pub(crate) fn uncompared_fingerprint(&self) -> Option<EpochFingerprint> {
        self.with_follower(|state, _| state.is_compared()).filter(|is_compared| !is_compared)?;
        last_fingerprint(&self.log())
    }

    /// True if this replica is in the ISR.
    pub(crate) fn is_in_sync(&self) -> bool {
        self.in_isr.load(Ordering::Acquire)
    }

    /// The time for which this replica gets nothing, as it is throttled and behind.
    pub(crate) fn catch_up_throttle_time(&self) -> Option<Duration> {
        let time = (!self.is_in_sync()).then(|| self.throttle_time(Side::GETTING)).flatten();
        time.filter(|_| self.with_follower(|state, _| state.has_caught_up()) != Some(true))
    }

    /// True if the replica could fetch now.
    pub(crate) fn may_fetch(&self) -> bool {
        let now = self.node.clock.monotonic();
        !self.lacks_room() && self.with_follower(|state, _| state.may_fetch(now)) == Some(true)
    }

    /// True if the last fetch has failed.
    pub(crate) fn has_fetch_failed(&self) -> bool {
        self.with_follower(|state, _| state.has_failed()) == Some(true)
    }

    /// True if a fetch is under way.
    pub(crate) fn is_fetching(&self) -> bool {
        self.with_follower(|state, _| state.is_in_flight()) == Some(true)
    }

    /// True if a fetch is under way that asks for just what the next one would ask for.
    pub(crate) fn waits_for(&self, params: &FetchParams) -> bool {
        self.with_follower(|state, log| state.waits_for(params, log)) == Some(true)
    }

    /// The rest of the pause after a failure, or the time until the next check for room.
    pub(crate) fn pause_left(&self) -> Option<Duration> {
        if self.lacks_room() {
            return Some(LOOK_FOR_ROOM);
        }
        let now = self.node.clock.monotonic();
        let until = self.with_follower(|state, _| state.paused_until(now)).flatten();
        until.map(|until| until.since(now))
    }

    /// True if a fetch may report the log's end to the leader, which relies on it. If nothing may
    /// be acknowledged unsynced, nothing unsynced is reported.
    pub(crate) fn is_synced_to_report(&self) -> bool {
        !self.flushes_before_ack() || self.log().flushed_offset() >= self.log().log_end_offset()
    }

    /// Runs `run` on the follower's state and its present log, while the role is held.
    pub(super) fn with_follower<T>(
        &self,
        run: impl FnOnce(&mut FollowerState, LogView) -> T,
    ) -> Option<T> {
        let standing = self.role.read();
        let Role::Follower(state) = &standing.role else { return None };
        Some(run(&mut state.lock(), self.log_view()))
    }

    fn log_view(&self) -> LogView {
        let log = self.log.load();
        LogView {
            start: log.log_start_offset(),
            end: log.log_end_offset(),
            latest_epoch: log.latest_epoch().unwrap_or(LeaderEpoch::NONE),
        }
    }

    /// Handles a fetch that will not be answered. `pause` is false if that is nobody's fault.
    pub(crate) fn fetch_lost(&self, params: &FetchParams, pause: bool) {
        let now = self.node.clock.monotonic();
        let lost = self.with_follower(|state, _| {
            if pause { state.lost(params, now) } else { state.withdraw(params) }
        });
        lost.unwrap_or_default();
    }

    /// Handles the leader's answer. The records are appended here, while the role is held, so that
    /// a replica that has become leader appends nothing from another leader.
    pub(crate) fn followed(&self, params: &FetchParams, followed: FollowedRecords) -> Followed {
        let standing = self.role.read();
        let Role::Follower(state) = &standing.role else {
            return Followed::Done { appended: false };
        };
        let now = self.node.clock.monotonic();
        let our_end_of = |epoch| self.log().end_offset_for_epoch(epoch);
        let view = self.log_view();
        let step = state.lock().on_response(params, followed.response, view, our_end_of, now);
        let step = state.lock().drop_uncompared(step, view, self.log().high_watermark());
        match step {
            Step::Append { high_watermark, log_start } => {
                self.is_doubtful.store(false, Ordering::Relaxed);
                let (removed, basis) = (followed.removed_tombstones, followed.compaction_basis);
                if !followed.records.is_empty() && !self.log().may_copy(removed, basis) {
                    let leader_epoch = params.leader_epoch;
                    let source = CopySource { leader_epoch, log_start, removed, basis };
                    return Followed::PrepareToCopy(source);
                }
                self.append_followed(state, params, followed.records, high_watermark, log_start)
            }
            Step::Truncate(cut) => Followed::Cut(cut),
            Step::Locate => Followed::Locate,
            Step::Restore => Followed::Restore,
            Step::Pause => {
                let error = followed.response.error;
                tracing::debug!(partition = %self.topic_partition, %error, "the leader refused");
                Followed::Done { appended: false }
            }
            Step::Stale => Followed::Done { appended: false },
        }
    }

    /// Does the same as [`Partition::followed`] on a thread that may wait for the disk. A change of the role waits for its
    /// turn meanwhile, and not for the role's lock, which would hold up an async worker.
    pub(crate) fn followed_blocking(
        &self,
        params: &FetchParams,
        followed: FollowedRecords,
    ) -> Followed {
        let Ok(_changing) = self.changing.try_lock() else {
            self.fetch_lost(params, false);
            return Followed::Done { appended: false };
        };
        self.log().open_for_append_blocking();
        self.followed(params, followed)
    }

    fn append_followed(
        &self,
        state: &Mutex<FollowerState>,
        params: &FetchParams,
        records: Bytes,
        high_watermark: Offset,
        leader_log_start: Offset,
    ) -> Followed {
        let appended = !records.is_empty();
        // A mirror's leader empties its log before a gap that may hide markers, and so must this replica.
        // Else a producer's next marker would decide its open transaction (rule `mirrors`).
        // Nor may a batch at the leader's start pass for the first of its epoch (rule `divergence`).
        let own_end = self.log().log_end_offset();
        if appended
            && leader_log_start >= own_end
            && self.log().log_start_offset() < own_end
            && (self.log().latest_epoch() != Some(params.leader_epoch)
                || !self.log().open_transactions().is_empty())
        {
            return Followed::AdvanceStart { appended: false, log_start: own_end };
        }
        if appended {
            match self.log().append_as_follower(records.clone(), params.leader_epoch) {
                Ok(_) => {
                    self.pass(Flow::Followed, records.len());
                    if !self.is_in_sync() {
                        self.pace(Side::GETTING, records.len());
                    }
                }
                Err(AppendError::AroundStart { .. }) => {
                    let leader_epoch = params.leader_epoch;
                    let first = FirstRecords { records, leader_epoch, high_watermark };
                    return Followed::BeginWith(first);
                }
                Err(error) => {
                    self.cannot_append(&error);
                    state.lock().failed(self.node.clock.monotonic());
                    return Followed::Done { appended: false };
                }
            }
        }
        let next = self.follow_high_watermark(high_watermark);
        if leader_log_start > self.log().log_start_offset() && leader_log_start <= next {
            return Followed::AdvanceStart { appended, log_start: leader_log_start };
        }
        Followed::Done { appended }
    }

    /// Takes over the leader's high watermark, as far as this log reaches. Returns the own one.
    fn follow_high_watermark(&self, leaders: Offset) -> Offset {
        let before = self.log().high_watermark();
        let next = FollowerState::next_high_watermark(before, leaders, self.log().log_end_offset());
        if next > before {
            self.log().set_high_watermark(next);
            self.waiters.wake_committed(next);
        }
        next
    }

    fn cannot_append(&self, error: &AppendError) {
        tracing::warn!(partition = %self.topic_partition, %error, "cannot append as follower");
    }

    /// Begins an empty log with a batch that spans its start.
    pub(crate) async fn begin_with(self: &Arc<Self>, first: FirstRecords) {
        let FirstRecords { records, leader_epoch, high_watermark } = first;
        let _changing = self.changing.lock().await;
        let follows = |state: &mut FollowerState, _| state.leader_epoch() == leader_epoch;
        if self.with_follower(follows) != Some(true) {
            return;
        }
        match self.log().append_around_start(records, leader_epoch).await {
            Ok(_) => _ = self.follow_high_watermark(high_watermark),
            Err(error) => {
                self.cannot_append(&error);
                let now = self.node.clock.monotonic();
                self.with_follower(|state, _| state.failed(now)).unwrap_or_default();
            }
        }
    }

    /// Makes the log fit for the leader's records, which may empty it. Returns false if that has to be tried again later.
    pub(crate) async fn prepare_to_copy(self: &Arc<Self>, source: CopySource) -> bool {
        let CopySource { leader_epoch, log_start, removed, basis } = source;
        let _changing = self.changing.lock().await;
        if self.with_follower(|state, _| state.leader_epoch()) != Some(leader_epoch) {
            return true;
        }
        // It may be elected, so it keeps its records. It lags, so its leader will drop it from the ISR.
        if self.is_in_sync() && self.log().log_end_offset() < removed.end {
            return false;
        }
        let prepared = self.log().prepare_to_copy(removed, basis, log_start).await;
        if let Err(error) = &prepared {
            tracing::error!(partition = %self.topic_partition, %error, "cannot begin to copy the leader's compacted log");
        }
        prepared.is_ok()
    }

    /// Truncates the log, if that is still wanted. Among the remote records it needs the `state` at that offset.
    /// Without that, the follower asks its leader again after a pause.
    pub(crate) async fn cut(self: &Arc<Self>, cut: Cut, state: Option<RemoteStart>) {
        let _changing = self.changing.lock().await;
        if self.with_follower(|state, _| state.is_to_make(cut)) != Some(true) {
            return;
        }
        if state.is_none() && self.among_remote(cut).is_some() {
            let now = self.node.clock.monotonic();
            return self.with_follower(|state, _| state.failed(now)).unwrap_or_default();
        }
        let made = self.truncate_as_follower(cut, state).await;
        let now = self.node.clock.monotonic();
        let done = self.with_follower(|state, _| match &made {
            Ok(()) => state.truncated(cut),
            Err(_) => state.failed(now),
        });
        if let (Err(error), Some(())) = (made, done) {
            tracing::error!(partition = %self.topic_partition, %error, "cannot truncate the log");
        }
    }

    /// The caller holds the turn to change the role.
    pub(super) async fn truncate_as_follower(
        &self,
        cut: Cut,
        state: Option<RemoteStart>,
    ) -> Result<(), TruncateError> {
        tracing::debug!(partition = %self.topic_partition, ?cut, "truncates as follower");
        let (Cut::To(offset) | Cut::FullyAndStartAt(offset)) = cut;
        let high_watermark = self.log().high_watermark();
        let is_doubtful = self.is_doubtful.load(Ordering::Relaxed)
            || self.with_follower(|state, _| state.is_forked) == Some(true);
        if self.is_saved_from(offset) {
            ottla_types::reached!("replication: a follower truncates what a reversal has saved");
        } else if is_doubtful && offset < self.log().log_end_offset() {
            self.log().set_aside_from(offset).await?;
            tracing::warn!(
                partition = %self.topic_partition,
                "this log was written under metadata that is lost, so it is fetched again from offset \
                 {offset} on. What the leader lacks is lost to consumers: `ottla dump-log` reads it from the files that \
                 were set aside"
            );
        } else if offset < high_watermark {
            // After an unclean election, a leader's start on an old disk, or a takeover without this broker.
            self.log().set_aside_from(offset).await?;
            ottla_types::reached!("replication: a follower truncates committed records");
            tracing::warn!(
                partition = %self.topic_partition,
                "the leader lacks committed records among those from {offset} up to {high_watermark}: they are \
                 lost to consumers, unless compaction had replaced them. `ottla dump-log` reads them from the files that were set aside"
            );
        }
        // The log may have stopped being tiered meanwhile.
        let state = state.filter(|it| it.producers.is_some() && self.among_remote(cut).is_some());
        match (cut, state) {
            (Cut::To(_), Some(state)) => {
                let log_start = self.log().log_start_offset();
                self.log().start_behind_remote(RemoteStart { log_start, ..state }).await
            }
            (Cut::To(offset), None) => self.truncate_or_empty(offset).await,
            (Cut::FullyAndStartAt(offset), _) => {
                self.log().truncate_fully_and_start_at(offset).await
            }
        }
    }

    async fn truncate_or_empty(&self, offset: Offset) -> Result<(), TruncateError> {
        // A replica that may be elected keeps what it can. After an unclean election no follower is eligible.
        let may_empty = self.with_follower(|state, _| state.is_eligible) == Some(false);
        let truncated = match self.log().is_compacted_beyond(offset) {
            true => self.truncate_below_basis(offset, may_empty).await,
            false => self.log().truncate_to(offset).await,
        };
        match truncated {
            // A repair takes only committed records, so it may be waiting for this truncation.
            Err(TruncateError::Read(error @ ReadError::Corrupt { .. })) if may_empty => {
                tracing::warn!(partition = %self.topic_partition, %error, "the log cannot be truncated, so it is set aside and fetched again");
                let reason = "a corrupt batch hides where it has diverged";
                self.log().empty_to_copy_again(offset, reason).await
            }
            truncated => truncated,
        }
    }

    /// Compaction has removed values because of records that the leader lacks. The leader may still have those values.
    async fn truncate_below_basis(
        &self,
        offset: Offset,
        may_empty: bool,
    ) -> Result<(), TruncateError> {
        tracing::warn!(
            partition = %self.topic_partition,
            "an election has lost records, and compaction may have removed the older values of their keys. So this log is {}",
            if may_empty { "set aside and fetched again" } else { "repaired before it is read" }
        );
        let reason = "the leader lacks records that compaction has relied on";
        match may_empty {
            true => self.log().empty_to_copy_again(self.log().log_end_offset(), reason).await,
            false => self.log().truncate_and_repair(offset).await,
        }
    }

    /// Handles the bounds of the leader's log.
    pub(crate) fn located(
        &self,
        leader_epoch: LeaderEpoch,
        bounds: Result<(Offset, Offset), ErrorCode>,
    ) -> Followed {
        let now = self.node.clock.monotonic();
        let step = self.with_follower(|state, log| state.located(leader_epoch, bounds, log, now));
        match step {
            Some(Step::Truncate(cut)) => Followed::Cut(cut),
            Some(
                Step::Append { .. } | Step::Locate | Step::Restore | Step::Pause | Step::Stale,
            )
            | None => Followed::Done { appended: false },
        }
    }

    /// Does the same as [`Self::follow_log_start`] for a replica that has not fetched for a while.
    /// The leader's log may begin beyond the high watermark that is known here.
    pub(crate) async fn follow_far_log_start(self: &Arc<Self>, log_start: Offset) {
        let log_start = log_start.min(self.log().high_watermark());
        if log_start > self.log().log_start_offset() {
            self.follow_log_start(log_start).await;
        }
    }

    /// Drops the oldest records, as the leader has. Returns false if that fails.
    pub(crate) async fn follow_log_start(self: &Arc<Self>, log_start: Offset) -> bool {
        let moved = self.log().advance_log_start(log_start).await;
        if let Err(error) = &moved {
            tracing::warn!(partition = %self.topic_partition, %error, "cannot move the log start");
            // Pause: as long as our log start lies behind, the leader answers at once.
            let now = self.node.clock.monotonic();
            self.with_follower(|state, _| state.failed(now)).unwrap_or_default();
        }
        moved.is_ok()
    }
}
