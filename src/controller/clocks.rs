//! Compares this node's wall clock with the active controller's, and finds the time that most nodes
//! agree on. Leadership and sessions do not depend on it, but retention, the checks of timestamps, tokens and
//! certificates do.

use std::fmt;
use std::sync::Weak;
use std::time::Duration;

use crate::clock_jumps::carried_on;
use crate::handle::Controller;
use crate::peer::message::{PeerRequest, PeerResponse};
use crate::reported_times::MEMORY;
use ottla_types::{ErrorCode, Monotonic, NodeId, TimestampMs};

/// The time between two comparisons.
const INTERVAL: Duration = Duration::from_secs(10);

/// The time limit for one comparison, and the pause after one that has failed. Half of it is the
/// largest error of the result.
const PATIENCE: Duration = Duration::from_secs(1);

/// Clocks that differ by this much are reported.
const WRONG_MS: u64 = 5_000;

/// What a wrong clock does, and the mend.
pub const WRONG_CLOCK_ADVICE: &str = "Tokens, certificates and delayed records go by each node's own clock: \
                                      check the time service (NTP) of the machine";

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

/// How far this node's clock has jumped while it ran.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockJump(AheadMs);

impl fmt::Display for ClockJump {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the clock has jumped {} the elapsed time. Retention ignores a jump for its first 24 hours, or until most \
             nodes have restarted. Then it deletes records by the new time: if that is wrong, correct it first",
            self.0
        )
    }
}

impl Controller {
    /// Returns the result of the last comparison; none before the first.
    pub fn clock_offset(&self) -> Option<ClockOffset> {
        let (ahead_ms, controller) = (*self.clock_offset.lock())?;
        Some(ClockOffset { ahead: AheadMs(ahead_ms), controller })
    }

    /// The time from which retention counts the age of records. Followers adopt their leader's log start, so one
    /// clock that is ahead would delete on all replicas. It is never later than this node's own clock, which
    /// stamps records too.
    pub fn retention_time(&self) -> TimestampMs {
        let (wall, _) = self.trusted_wall();
        if self.is_only_member() {
            return wall;
        }
        // Nothing is old before the first comparison.
        let Some(learned) = *self.agreed_time.lock() else { return TimestampMs(0) };
        let agreed = carried_on(learned, self.clock.monotonic());
        if wall.0 >= agreed.0.saturating_add_unsigned(WRONG_MS) { agreed } else { wall }
    }

    /// Returns the jump of this node's clock that retention ignores for now.
    pub fn clock_jump(&self) -> Option<ClockJump> {
        self.trusted_wall().1
    }

    /// Returns this node's time without a doubted jump, and that jump.
    fn trusted_wall(&self) -> (TimestampMs, Option<ClockJump>) {
        // The clocks are read under the lock, so that the guard sees them in order.
        let mut guard = self.jump_guard.lock();
        let wall = self.clock.wall();
        let trusted = guard.check(wall, self.clock.uptime());
        let jump = ClockJump(AheadMs(wall.0.saturating_sub(trusted.0)));
        (trusted, (trusted < wall).then_some(jump))
    }

    /// The time from which an expiry counts. A clock that is behind would stamp things as old already. It is
    /// never earlier than this node's own clock.
    pub fn stamp_time(&self) -> TimestampMs {
        let wall = self.clock.wall();
        let learned = *self.agreed_time.lock();
        match learned.map(|it| carried_on(it, self.clock.monotonic())) {
            Some(agreed) if agreed.0 >= wall.0.saturating_add_unsigned(WRONG_MS) => agreed,
            Some(_) => wall,
            None if self.is_only_member() => wall,
            // A broker serves before its first comparison, but not before it has seen its registration.
            None => self.metadata().image().timeline.newest_time().max(wall),
        }
    }

    fn is_only_member(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        let members = metrics.membership_config.membership().nodes();
        members.filter(|(_, node)| !node.is_given_up()).map(|(id, _)| *id).eq([metrics.id])
    }

    /// Notes a node's time, as the active controller, and returns the cluster's.
    pub(super) fn agree_on_time(
        &self,
        node: NodeId,
        wall: TimestampMs,
    ) -> Result<Option<TimestampMs>, ErrorCode> {
        if !self.is_active() {
            return Err(ErrorCode::NotController);
        }
        let (now, is_only_member) = (self.clock.monotonic(), self.is_only_member());
        let (own, image) = (self.trusted_wall().0, self.metadata().image());
        let brokers = image.brokers.iter().filter(|(_, it)| !it.fenced).map(|(id, _)| *id);
        let mut reported = self.reported_times.lock();
        reported.note(node, wall, now);
        reported.note(self.itself.node_id, own, now);
        Ok(reported
            .reached_by_most(brokers, now)
            .filter(|_| reported.count() > 1 || is_only_member))
    }

    /// Compares the clocks for as long as the controller lives, and logs when they part, meet or jump.
    pub(super) async fn watch_clocks(this: Weak<Self>) {
        let (mut pause, mut alone_since, mut had_jumped) = (PATIENCE, None, false);
        loop {
            tokio::time::sleep(pause).await;
            pause = PATIENCE;
            let Some(controller) = this.upgrade() else { return };
            let jump = controller.clock_jump();
            match (std::mem::replace(&mut had_jumped, jump.is_some()), jump) {
                (false, Some(jump)) => tracing::warn!("{jump}"),
                (true, None) => tracing::info!("retention goes by the clock again"),
                (false, None) | (true, Some(_)) => {}
            }
            let Some(offset) = controller.compare_clocks().await else { continue };
            let theirs = TimestampMs(controller.clock.wall().0.saturating_sub(offset.ahead.0));
            let theirs = (theirs, controller.clock.monotonic());
            if let Some(agreed) = controller.ask_for_time(theirs, &mut alone_since).await {
                *controller.agreed_time.lock() = Some(agreed);
                pause = INTERVAL;
            }
            let was_large = controller.clock_offset().is_some_and(|before| before.is_large());
            *controller.clock_offset.lock() = Some((offset.ahead.0, offset.controller));
            match (was_large, offset.is_large()) {
                (false, true) => tracing::warn!("{offset}. {WRONG_CLOCK_ADVICE} that is wrong"),
                (true, false) => {
                    tracing::info!("this node's clock agrees with the active controller's again");
                }
                (false, false) | (true, true) => {}
            }
        }
    }

    /// Tells the active controller this node's time, and returns the cluster's. That is `theirs`, the
    /// controller's own, if its release is too old or no other node tells it a time.
    async fn ask_for_time(
        &self,
        theirs: (TimestampMs, Monotonic),
        alone_since: &mut Option<Monotonic>,
    ) -> Option<(TimestampMs, Monotonic)> {
        let node_id = self.itself.node_id;
        // Without a doubted jump: a node that restarts meanwhile must not find it confirmed.
        let request =
            |_: Duration| PeerRequest::AgreeOnTime { node_id, wall: self.trusted_wall().0 };
        let response = self.call_active(self.clock.monotonic().plus(PATIENCE), request).await;
        let now = self.clock.monotonic();
        match response {
            Ok(PeerResponse::AgreedTime(Ok(Some(agreed)))) => {
                *alone_since = None;
                // This node's clock was behind, and has been corrected. Or most nodes have accepted the jump.
                if self.clock_jump().is_some() && self.clock.wall().0.abs_diff(agreed.0) < WRONG_MS
                {
                    self.jump_guard.lock().accept(agreed, self.clock.uptime());
                }
                Some((agreed, now))
            }
            Ok(PeerResponse::AgreedTime(Ok(None))) => {
                (now.since(*alone_since.get_or_insert(now)) >= MEMORY).then_some(theirs)
            }
            Err(ErrorCode::UnsupportedVersion) => Some(theirs),
            Ok(_) | Err(_) => None,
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
