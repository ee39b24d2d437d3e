//! The pure state of a partition's follower: makes fetches, handles the leader's answers, and
//! decides where to truncate (rules `stale`, `cuts`, `divergence` and `tiering`).

#[cfg(test)]
mod tests;

use super::epochs::{EPOCH_GIVEN_TWICE, EpochEnd, FetchPosition, truncation_point};
use ottla_types::{ErrorCode, ExponentialBackoff, LeaderEpoch, Monotonic, NodeId, Offset};

/// The first pause is short, since a follower often learns of a new leader before that leader does.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(5, 1_000);

/// The phase of a follower.
///
/// | phase      | answer: records | answer: diverging | answer: out of range | answer: moved | done       | new epoch |
/// |------------|-----------------|-------------------|----------------------|---------------|------------|-----------|
/// | Fetching   | Fetching        | Truncating        | Locating             | Restoring     |            | Fetching  |
/// | Truncating | (dropped)       | (dropped)         | (dropped)            | (dropped)     | Fetching   | Fetching  |
/// | Locating   | (dropped)       | (dropped)         | (dropped)            | (dropped)     | Truncating¹| Fetching  |
/// | Restoring  | (dropped)       | (dropped)         | (dropped)            | (dropped)     | Fetching   | Fetching  |
///
/// ¹ or Fetching, if the leader's log does contain our end after all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// The log is a prefix of the leader's, as far as is known. The follower fetches at its end.
    Fetching,
    /// The logs have diverged, and this truncation is under way.
    Truncating(Cut),
    /// The leader's log does not contain our end. The leader is asked for the start and end of its
    /// log.
    Locating,
    /// The leader has our end only in remote storage. The log will begin anew behind an object.
    Restoring,
}

/// A truncation of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cut {
    /// Removes everything from this offset on.
    To(Offset),
    /// Removes everything. The log starts anew at this offset, and so does the high watermark
    /// (KAFKA-9491).
    FullyAndStartAt(Offset),
}

/// The follower's log at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogView {
    /// The first offset in the log.
    pub start: Offset,
    /// One past the last record.
    pub end: Offset,
    /// The epoch of the last record, or [`LeaderEpoch::NONE`].
    pub latest_epoch: LeaderEpoch,
}

/// One partition's part of a fetch request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FetchParams {
    /// The leader epoch that the follower knows.
    pub leader_epoch: LeaderEpoch,
    /// The offset to fetch from, and the epoch before it.
    pub position: FetchPosition,
    /// The start of the follower's log.
    pub log_start: Offset,
}

/// The leader's answer, without the records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowerFetchResponse {
    /// The error, or [`ErrorCode::None`].
    pub error: ErrorCode,
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// The start of the leader's log.
    pub log_start: Offset,
    /// The point where the logs diverge, if they do.
    pub diverging: Option<EpochEnd>,
}

/// The next step after an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Append the records, if there are any, then follow the leader's bounds.
    Append {
        /// The leader's high watermark.
        high_watermark: Offset,
        /// The leader's log start.
        log_start: Offset,
    },
    /// Truncate, then call [`FollowerState::truncated`]. The answer's high watermark must not be
    /// applied (KAFKA-14704).
    Truncate(Cut),
    /// Ask the leader for its log's start and end, then call [`FollowerState::located`].
    Locate,
    /// Begin the log anew behind an object in remote storage, then call [`FollowerState::restored`].
    Restore,
    /// Do nothing, and ask again after the pause.
    Pause,
    /// Drop the answer, as our state has changed since the fetch (KAFKA-18991).
    Stale,
}

/// A follower during one leader epoch.
#[derive(Debug, Clone)]
pub struct FollowerState {
    leader: Option<NodeId>,
    leader_epoch: LeaderEpoch,
    phase: Phase,
    in_flight: Option<FetchParams>,
    failures: u32,
    not_before: Monotonic,
    /// That of the last response.
    leader_high_watermark: Option<Offset>,
    has_caught_up: bool,
    has_diverged: bool,
    /// True if it is in the ISR, the ELR or the last known ELR.
    pub(crate) is_eligible: bool,
    has_cut_empty_epochs: bool,
    /// True if the log was written under metadata that is lost. Any of its records may have been committed then.
    pub(crate) is_forked: bool,
}

impl FollowerState {
    /// Follows `leader` in its epoch; without a leader it only waits.
    pub fn new(leader: Option<NodeId>, leader_epoch: LeaderEpoch) -> Self {
        Self {
            leader,
            leader_epoch,
            phase: Phase::Fetching,
            in_flight: None,
            failures: 0,
            not_before: Monotonic::default(),
            leader_high_watermark: None,
            has_caught_up: false,
            has_diverged: false,
            is_eligible: false,
            has_cut_empty_epochs: false,
            is_forked: false,
        }
    }

    /// Applies newer metadata. A higher leader epoch (or another leader) starts everything anew:
    /// the next fetch compares the logs again, however many leader epochs were missed (KAFKA-7164).
    /// Nothing else does (rule `stale`). Returns true if it started anew.
    pub fn follow(&mut self, leader: Option<NodeId>, leader_epoch: LeaderEpoch) -> bool {
        let newer = leader_epoch > self.leader_epoch
            || (leader_epoch == self.leader_epoch && leader != self.leader);
        if newer {
            *self = Self::new(leader, leader_epoch);
        }
        newer
    }

    /// Returns the next fetch; `None` while something else is under way or during a pause. At most
    /// one fetch is in flight.
    pub fn next_fetch(&mut self, log: LogView, now: Monotonic) -> Option<FetchParams> {
        if !self.may_fetch(now) {
            return None;
        }
        let params = FetchParams {
            leader_epoch: self.leader_epoch,
            position: FetchPosition { fetch_offset: log.end, last_fetched_epoch: log.latest_epoch },
            log_start: log.start,
        };
        self.in_flight = Some(params);
        Some(params)
    }

    /// True if the last fetch may have made the leader's high watermark wait for this replica (rule `watermark`).
    pub(crate) fn has_caught_up(&self) -> bool {
        self.has_caught_up
    }

    /// True from a failure until the leader accepts a fetch again.
    pub(crate) fn has_failed(&self) -> bool {
        self.failures > 0
    }

    /// True while the log has records that the leader lacks, and their truncation is still to succeed.
    pub(crate) fn has_diverged(&self) -> bool {
        self.has_diverged
    }

    /// True once the leader has answered without a divergence.
    pub(crate) fn is_compared(&self) -> bool {
        self.leader_high_watermark.is_some()
    }

    /// True if the follower could fetch now.
    pub fn may_fetch(&self, now: Monotonic) -> bool {
        self.leader.is_some()
            && self.phase == Phase::Fetching
            && self.in_flight.is_none()
            && now >= self.not_before
    }

    /// True if a fetch is under way that asks for just what the next one would ask for.
    pub fn waits_for(&self, params: &FetchParams, log: LogView) -> bool {
        self.in_flight.as_ref() == Some(params)
            && self.describes(params, log)
            && params.log_start == log.start
    }

    /// Handles a fetch that will not be answered, as its connection broke.
    pub fn lost(&mut self, params: &FetchParams, now: Monotonic) {
        if self.in_flight.as_ref() == Some(params) {
            self.in_flight = None;
            self.pause(now);
        }
    }

    /// Handles a fetch that was taken back before it was answered. The next one may follow at once.
    pub fn withdraw(&mut self, params: &FetchParams) {
        if self.in_flight.as_ref() == Some(params) {
            self.in_flight = None;
        }
    }

    /// Gives up the fetch in flight, if there is one: it has timed out.
    pub fn time_out(&mut self, now: Monotonic) {
        if let Some(params) = self.in_flight {
            self.lost(&params, now);
        }
    }

    /// Handles an answer. `our_end_of` returns where an epoch ends in our own log.
    pub fn on_response(
        &mut self,
        params: &FetchParams,
        response: FollowerFetchResponse,
        log: LogView,
        our_end_of: impl FnOnce(LeaderEpoch) -> EpochEnd,
        now: Monotonic,
    ) -> Step {
        if self.in_flight.as_ref() != Some(params) {
            return Step::Stale;
        }
        self.in_flight = None;
        if !self.describes(params, log) {
            ottla_types::reached!("replication: a stale fetch response is dropped");
            return Step::Stale;
        }
        match (response.error, response.diverging) {
            (ErrorCode::None, Some(leader_end)) => {
                ottla_types::reached!("replication: a follower's log has diverged");
                let ours = our_end_of(leader_end.epoch);
                self.cut(truncation_point(leader_end, ours, log.end), log)
            }
            (ErrorCode::None, None) => {
                (self.failures, self.has_diverged) = (0, false);
                let before = self.leader_high_watermark.replace(response.high_watermark);
                // A high watermark that waits for this replica stands still.
                let is_awaited = self.has_caught_up && before == Some(response.high_watermark);
                self.has_caught_up = is_awaited || before.is_some_and(|before| log.end >= before);
                Step::Append {
                    high_watermark: response.high_watermark,
                    log_start: response.log_start,
                }
            }
            (EPOCH_GIVEN_TWICE, _) => {
                ottla_types::reached!("replication: a leader epoch was given twice");
                self.is_forked = true;
                let before = our_end_of(LeaderEpoch(log.latest_epoch.0 - 1));
                self.cut(before.end_offset.max(Offset::ZERO), log)
            }
            (ErrorCode::OffsetOutOfRange, _) => {
                self.phase = Phase::Locating;
                Step::Locate
            }
            (ErrorCode::OffsetMovedToTieredStorage, _) => {
                self.phase = Phase::Restoring;
                Step::Restore
            }
            (_error, _) => {
                self.pause(now);
                Step::Pause
            }
        }
    }

    /// Replaces an append by emptying the log, if the leader's log starts at our end and our last records are not known to
    /// be committed. The leader has forgotten their epochs, so it cannot report a divergence (rule `divergence`). Deleting
    /// them is not enough: their producers must go too, or a retry would be acknowledged and never written.
    pub(super) fn drop_uncompared(&mut self, step: Step, log: LogView, committed: Offset) -> Step {
        let is_doubtful = committed < log.end && log.latest_epoch != self.leader_epoch;
        if is_doubtful && matches!(step, Step::Append { log_start, .. } if log_start >= log.end) {
            ottla_types::reached!("replication: a follower drops an uncompared tail");
            return self.cut_at(Cut::FullyAndStartAt(log.end));
        }
        step
    }

    /// Handles a log with a later epoch than the leader's: the metadata has lost changes (rule `reigns`).
    fn give_up_epochs(&mut self, leader_start: Offset, log: LogView, now: Monotonic) -> Step {
        if self.is_eligible {
            // It may be elected, so it keeps its records. The controller compares the logs.
            self.failed(now);
            return Step::Pause;
        }
        // That is enough if the later epochs have no records.
        if !std::mem::replace(&mut self.has_cut_empty_epochs, true) {
            return self.cut_at(Cut::To(log.end));
        }
        // Epochs were given twice, so no part of the logs can be compared.
        self.is_forked = true;
        self.cut_at(Cut::FullyAndStartAt(leader_start.min(log.start)))
    }

    /// True if a fetch still matches this leader epoch and this log (KAFKA-18991).
    fn describes(&self, params: &FetchParams, log: LogView) -> bool {
        params.leader_epoch == self.leader_epoch
            && self.phase == Phase::Fetching
            && params.position.fetch_offset == log.end
            && params.position.last_fetched_epoch == log.latest_epoch
    }

    /// Begins a truncation. One below the log's start removes everything.
    fn cut(&mut self, to: Offset, log: LogView) -> Step {
        let cut = if to < log.start { Cut::FullyAndStartAt(to) } else { Cut::To(to) };
        self.cut_at(cut)
    }

    fn cut_at(&mut self, cut: Cut) -> Step {
        (self.phase, self.has_diverged) = (Phase::Truncating(cut), true);
        Step::Truncate(cut)
    }

    /// Handles a failure to append the records of an answer, or to truncate or restore the log.
    pub fn failed(&mut self, now: Monotonic) {
        self.phase = Phase::Fetching;
        self.pause(now);
    }

    /// True if that truncation is still wanted.
    pub fn is_to_make(&self, cut: Cut) -> bool {
        self.phase == Phase::Truncating(cut)
    }

    /// Ends a truncation, unless a new leader epoch has overtaken it. The next fetch compares the
    /// logs again.
    pub fn truncated(&mut self, cut: Cut) {
        if self.phase == Phase::Truncating(cut) {
            (self.phase, self.has_diverged) = (Phase::Fetching, false);
        }
    }

    /// True if the log still has to begin anew, as the leader of that epoch says.
    pub fn is_to_restore(&self, leader_epoch: LeaderEpoch) -> bool {
        leader_epoch == self.leader_epoch && self.phase == Phase::Restoring
    }

    /// Ends a restore, unless a new leader epoch has overtaken it.
    pub fn restored(&mut self, leader_epoch: LeaderEpoch) {
        if self.is_to_restore(leader_epoch) {
            self.phase = Phase::Fetching;
        }
    }

    /// Handles the bounds `start..end` of the leader's log, or the error instead of them.
    pub fn located(
        &mut self,
        leader_epoch: LeaderEpoch,
        bounds: Result<(Offset, Offset), ErrorCode>,
        log: LogView,
        now: Monotonic,
    ) -> Step {
        if leader_epoch != self.leader_epoch || self.phase != Phase::Locating {
            return Step::Stale;
        }
        match bounds {
            Ok((start, _)) if log.latest_epoch > leader_epoch => {
                self.give_up_epochs(start, log, now)
            }
            Ok((_, end)) if end < log.end => self.cut(end, log),
            Ok((start, _)) if start > log.end => self.cut_at(Cut::FullyAndStartAt(start)),
            Ok(_) | Err(_) => {
                self.phase = Phase::Fetching;
                self.pause(now);
                Step::Pause
            }
        }
    }

    fn pause(&mut self, now: Monotonic) {
        self.failures += 1;
        self.not_before = now.plus(BACKOFF.pause_after(self.failures));
    }

    /// The next high watermark: the leader's, as far as our log goes. It never goes back, since
    /// records that are committed once stay committed.
    pub fn next_high_watermark(current: Offset, leaders: Offset, log_end: Offset) -> Offset {
        current.max(leaders.min(log_end))
    }

    pub fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    pub fn phase(&self) -> Phase {
        self.phase
    }

    /// The end of the pause after a failure, if it lies ahead.
    pub fn paused_until(&self, now: Monotonic) -> Option<Monotonic> {
        (self.not_before > now).then_some(self.not_before)
    }

    /// True if a fetch is under way.
    pub fn is_in_flight(&self) -> bool {
        self.in_flight.is_some()
    }
}
