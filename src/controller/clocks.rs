//! Compares this node's wall clock with the active controller's. Leadership and sessions do not
//! depend on it, but retention, the checks of timestamps, tokens and certificates do.

use std::fmt;
use std::sync::Weak;
use std::time::Duration;

use crate::controller::handle::Controller;
use crate::types::{NodeId, TimestampMs};

/// The time between two comparisons.
const INTERVAL: Duration = Duration::from_secs(10);

/// The time limit for one comparison, and the pause after one that has failed. Half of it is the
/// largest error of the result.
const PATIENCE: Duration = Duration::from_secs(1);

/// Clocks that differ by this much are reported.
const WRONG_MS: u64 = 5_000;

/// What a wrong clock does, and the mend.
pub const WRONG_CLOCK_ADVICE: &str = "Retention, the checks of records' timestamps, tokens and \
                                      certificates go by each node's own clock: check the time service \
                                      (NTP) of the machine";

/// How far a clock is ahead of another, in milliseconds; negative if it is behind. It is shown as
/// `2 h 0 min behind`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AheadMs(pub i64);

impl fmt::Display for AheadMs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = (self.0.unsigned_abs() + 500) / 1_000;
        let minutes = (seconds + 30) / 60;
        match minutes {
            0..2 => write!(f, "{seconds} s")?,
            2..60 => write!(f, "{minutes} min")?,
            60..2_880 => write!(f, "{} h {} min", minutes / 60, minutes % 60)?,
            _ => write!(f, "{} days", (minutes + 720) / 1_440)?,
        }
        f.write_str(if self.0 < 0 { " behind" } else { " ahead of" })
    }
}

/// The result of a comparison. Either of the two clocks may be the wrong one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockOffset {
    /// How far this node's clock is ahead.
    pub ahead: AheadMs,
    /// The active controller at that time.
    pub controller: NodeId,
}

impl ClockOffset {
    /// True if the clocks differ so much that somebody should know.
    pub fn is_large(&self) -> bool {
        self.ahead.0.unsigned_abs() >= WRONG_MS
    }
}

impl fmt::Display for ClockOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ClockOffset { ahead, controller } = self;
        write!(f, "this node's clock is {ahead} that of the active controller, node {controller}")
    }
}

impl Controller {
    /// Returns the result of the last comparison; none before the first.
    pub fn clock_offset(&self) -> Option<ClockOffset> {
        let (ahead_ms, controller, _) = (*self.clock_offset.lock())?;
        Some(ClockOffset { ahead: AheadMs(ahead_ms), controller })
    }

    /// The time from which retention counts the age of records. Followers adopt their leader's log start, so one
    /// clock that is ahead would delete on all replicas. The active controller has only its own clock to go by.
    pub fn retention_time(&self) -> TimestampMs {
        let (compared, wall) = (*self.clock_offset.lock(), self.clock.wall());
        match compared {
            Some((_, controller, _)) if controller == self.itself.node_id => wall,
            // By the monotonic clock, so that a jump since the comparison does not count.
            Some((_, _, origin)) => {
                let theirs = origin.saturating_add_unsigned(self.clock.monotonic().millis());
                let is_ahead = wall.0 >= theirs.saturating_add_unsigned(WRONG_MS);
                if is_ahead { TimestampMs(theirs) } else { wall }
            }
            None if self.is_active() => wall,
            // Nothing is old before the first comparison.
            None => TimestampMs(0),
        }
    }

    /// Compares the clocks for as long as the controller lives, and logs when they part or meet.
    pub(super) async fn watch_clocks(this: Weak<Self>) {
        let mut pause = PATIENCE;
        loop {
            tokio::time::sleep(pause).await;
            let Some(controller) = this.upgrade() else { return };
            let Some(offset) = controller.compare_clocks().await else {
                pause = PATIENCE;
                continue;
            };
            pause = INTERVAL;
            let was_large = controller.clock_offset().is_some_and(|before| before.is_large());
            let theirs = controller.clock.wall().0.saturating_sub(offset.ahead.0);
            let origin = theirs.saturating_sub_unsigned(controller.clock.monotonic().millis());
            *controller.clock_offset.lock() = Some((offset.ahead.0, offset.controller, origin));
            match (was_large, offset.is_large()) {
                (false, true) => tracing::warn!("{offset}. {WRONG_CLOCK_ADVICE} that is wrong"),
                (true, false) => {
                    tracing::info!("this node's clock agrees with the active controller's again");
                }
                (false, false) | (true, true) => {}
            }
        }
    }

    /// The leader of the quorum has always just heard itself, so its description of the quorum
    /// tells its time. That holds for every release.
    async fn compare_clocks(&self) -> Option<ClockOffset> {
        self.active_controller()?;
        let sent = self.clock.monotonic();
        let quorum = self.describe_quorum(sent.plus(PATIENCE)).await.ok()?;
        let (round_trip, wall) = (self.clock.monotonic().since(sent), self.clock.wall());
        let controller = quorum.leader.filter(|_| round_trip <= PATIENCE)?;
        let theirs = quorum.voters.iter().find(|voter| voter.node_id == controller)?.last_fetch;
        let ours = wall.0.saturating_sub(i64::try_from(round_trip.as_millis() / 2).ok()?);
        let ahead = AheadMs(ours.saturating_sub(theirs.0));
        (theirs.0 >= 0).then_some(ClockOffset { ahead, controller })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_offsets_are_rounded_to_what_people_say() {
        for (ahead_ms, expected) in [
            (-7_200_013, "2 h 0 min behind"),
            (-7_197_000, "2 h 0 min behind"),
            (5_400, "5 s ahead of"),
            (89_000, "89 s ahead of"),
            (-300_000, "5 min behind"),
            (3_599_000, "1 h 0 min ahead of"),
            (-365 * 86_400_000, "365 days behind"),
        ] {
            assert_eq!(AheadMs(ahead_ms).to_string(), expected);
        }
    }
}
