//! A follower's progress, as its fetches show it.

use std::time::Duration;

use ottla_types::{BrokerEpoch, Monotonic, Offset};

/// A follower that waits for records fetches several times a second. One that is silent for this
/// long has stopped, as a follower does when its disk is full.
const SILENT_AFTER: Duration = Duration::from_secs(10);

/// One follower's progress within one leader epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FollowerProgress {
    log_start: Offset,
    log_end: Offset,
    broker_epoch: Option<BrokerEpoch>,
    last_fetch: Option<LastFetch>,
    caught_up_at: Option<Monotonic>,
    /// The time of its last fetch, or the time from which on one was expected.
    heard_at: Monotonic,
    /// The time when the controller removed it from the ISR.
    left_at: Option<Monotonic>,
    /// True if it has everything, and its fetches leave this partition out until the log grows.
    is_idle: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LastFetch {
    at: Monotonic,
    leader_log_end: Offset,
}

impl FollowerProgress {
    /// The progress at the start of a leader epoch, when nothing is known of the follower's log. A
    /// member of the ISR counts as caught up now. Others do not, so that they do not hold the high
    /// watermark back.
    pub fn unknown(in_isr: bool, now: Monotonic) -> Self {
        Self {
            log_start: Offset::UNKNOWN,
            log_end: Offset::UNKNOWN,
            broker_epoch: None,
            last_fetch: None,
            caught_up_at: in_isr.then_some(now),
            heard_at: now,
            left_at: None,
            is_idle: false,
        }
    }

    /// Notes that the controller has removed the follower from the ISR. It may have stopped
    /// following, as its disk is full. Until its next fetch it counts for nothing, however little
    /// it lacks.
    pub(super) fn leave_isr(&mut self, now: Monotonic) {
        self.caught_up_at = None;
        self.last_fetch = None;
        self.left_at = Some(now);
        self.is_idle = false;
    }

    pub(super) fn starts_at(&mut self, log_start: Offset) {
        self.log_start = self.log_start.max(log_start);
    }

    pub(super) fn set_idle(&mut self) {
        self.is_idle = true;
    }

    /// Rule `lag`: an idle follower was caught up until the log grew, however long ago it last fetched.
    pub(super) fn note_log_end(&mut self, leader_log_end: Offset, now: Monotonic) {
        if self.is_idle && self.log_end < leader_log_end {
            self.is_idle = false;
            self.caught_up_at = Some(now);
        }
    }

    /// True if a fetch that came at `since`, and may have waited for records from then on, is older
    /// than the follower's removal from the ISR.
    pub(super) fn has_left_since(&self, since: Monotonic) -> bool {
        self.left_at.is_some_and(|left_at| since <= left_at)
    }

    /// True if the follower has stopped fetching.
    pub(super) fn is_silent(&self, now: Monotonic) -> bool {
        now.since(self.heard_at) >= SILENT_AFTER
    }

    /// Handles a fetch at `fetch_offset`, which proves that the follower has everything below. Rule
    /// `lag`: it is caught up now if that is the present log end. It was caught up at its previous
    /// fetch if that was the log end then.
    pub(super) fn fetched(
        &mut self,
        fetch_offset: Offset,
        log_start: Offset,
        broker_epoch: BrokerEpoch,
        leader_log_end: Offset,
        now: Monotonic,
    ) {
        let credited = match self.last_fetch {
            _ if fetch_offset >= leader_log_end => Some(now),
            Some(last) if fetch_offset >= last.leader_log_end => Some(last.at),
            Some(_) | None => None,
        };
        self.caught_up_at = self.caught_up_at.max(credited);
        self.last_fetch = Some(LastFetch { at: now, leader_log_end });
        self.heard_at = now;
        self.is_idle = false;
        self.log_start = log_start;
        self.log_end = fetch_offset;
        self.broker_epoch = Some(broker_epoch);
    }

    /// True if the follower has everything, or had so within the last `lag_max`.
    pub fn is_caught_up(&self, leader_log_end: Offset, now: Monotonic, lag_max: Duration) -> bool {
        self.log_end == leader_log_end
            || self.caught_up_at.is_some_and(|at| now.since(at) <= lag_max)
    }

    /// Everything below this offset is in the follower's log; unknown before its first fetch.
    pub fn log_end(&self) -> Offset {
        self.log_end
    }

    /// The start of the follower's log; unknown before its first fetch.
    pub fn log_start(&self) -> Offset {
        self.log_start
    }

    /// The incarnation that fetched last.
    pub fn broker_epoch(&self) -> Option<BrokerEpoch> {
        self.broker_epoch
    }

    /// The time when the follower last had everything.
    pub fn caught_up_at(&self) -> Option<Monotonic> {
        self.caught_up_at
    }

    /// The time of the follower's last fetch.
    pub fn last_fetch_at(&self) -> Option<Monotonic> {
        self.last_fetch.map(|last| last.at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAG_MAX: Duration = Duration::from_secs(30);

    fn second(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    fn fetch(progress: &mut FollowerProgress, offset: i64, leader_log_end: i64, at: u64) {
        let (offset, leader_log_end) = (Offset(offset), Offset(leader_log_end));
        progress.fetched(offset, Offset(0), BrokerEpoch(1), leader_log_end, second(at));
    }

    #[test]
    fn rule_lag_caught_up_by_the_log_end_now_or_at_the_previous_fetch() {
        let mut progress = FollowerProgress::unknown(false, second(0));
        assert_eq!(progress.caught_up_at(), None);
        fetch(&mut progress, 0, 10, 1); // behind
        assert_eq!(progress.caught_up_at(), None);
        fetch(&mut progress, 10, 20, 3); // has what was there at second 1
        assert_eq!(progress.caught_up_at(), Some(second(1)));
        fetch(&mut progress, 19, 30, 5); // misses one of what was there at second 3
        assert_eq!(progress.caught_up_at(), Some(second(1)));
        fetch(&mut progress, 30, 30, 7); // has everything
        assert_eq!(progress.caught_up_at(), Some(second(7)));
    }

    #[test]
    fn rule_lag_a_follower_that_stays_at_the_log_end_is_caught_up_for_ever() {
        let mut progress = FollowerProgress::unknown(true, second(0));
        fetch(&mut progress, 10, 10, 1);
        assert!(progress.is_caught_up(Offset(10), second(1_000), LAG_MAX));
        assert!(progress.is_caught_up(Offset(11), second(31), LAG_MAX));
        assert!(!progress.is_caught_up(Offset(11), second(32), LAG_MAX));
    }

    #[test]
    fn rule_lag_the_credited_time_never_goes_back() {
        let mut progress = FollowerProgress::unknown(true, second(8));
        fetch(&mut progress, 0, 10, 5);
        fetch(&mut progress, 10, 20, 9);
        assert_eq!(progress.caught_up_at(), Some(second(8)));
    }
}
