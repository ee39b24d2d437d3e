//! Notices that the wall clock leaps ahead of the uptime. No comparison of nodes shows that if a node runs
//! alone, or if all follow one wrong time server.

use std::collections::VecDeque;
use std::time::Duration;

use ottla_types::{Monotonic, TimestampMs};

/// The smallest jump that is doubted. A time service steps by less, and so does a virtual machine's migration.
const DOUBTED_MS: i64 = 5 * 60_000;

/// The time that an operator has to correct the clock. A jump that lasts so long is accepted.
const DOUBTED_FOR: Duration = Duration::from_secs(24 * 3_600);

/// Bounds the memory for a clock that keeps jumping. A further jump replaces the latest.
const MOST_DOUBTED: usize = 100;

/// A time, and when it was read.
pub(super) type Reading = (TimestampMs, Monotonic);

#[derive(Debug, Default)]
pub(super) struct JumpGuard {
    accepted: Option<Reading>,
    /// The first reading after each jump since then. Each has its own day.
    doubted: VecDeque<Reading>,
}

impl JumpGuard {
    /// Returns `time`, or during a doubt the time without the jump. A jump back counts at once: it may correct a wrong
    /// start, whose time must not vouch for a later jump.
    pub fn check(&mut self, time: TimestampMs, now: Monotonic) -> TimestampMs {
        while let Some(lasting) = self.doubted.pop_front_if(|it| now.since(it.1) >= DOUBTED_FOR) {
            self.accepted = Some(lasting);
        }
        let has_jumped = |it: &Reading| time.0.saturating_sub(carried_on(*it, now).0) >= DOUBTED_MS;
        // What has been taken back must not be accepted later.
        while self
            .doubted
            .pop_back_if(|it| carried_on(*it, now).0.saturating_sub(time.0) >= DOUBTED_MS)
            .is_some()
        {}
        let Some(accepted) = self.accepted.filter(has_jumped) else {
            self.accept(time, now);
            return time;
        };
        if self.doubted.back().is_none_or(has_jumped) {
            self.doubted.truncate(MOST_DOUBTED - 1);
            self.doubted.push_back((time, now));
        }
        carried_on(accepted, now)
    }

    /// Takes `time` for right.
    pub fn accept(&mut self, time: TimestampMs, now: Monotonic) {
        self.accepted = Some((time, now));
        self.doubted.clear();
    }
}

/// Returns what a clock shows `now` that showed `time` at `at`. A jump since then does not count.
pub(super) fn carried_on((time, at): Reading, now: Monotonic) -> TimestampMs {
    TimestampMs(time.0.saturating_add_unsigned(now.millis().saturating_sub(at.millis())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jump_ahead_counts_only_after_a_day() {
        // In hours: the uptime, the wall clock, and the time that counts.
        for (case, readings) in [
            ("a long suspend", [(0, 100, 100), (70, 170, 170), (71, 171, 171), (72, 172, 172)]),
            ("a wrong time zone", [(0, 100, 100), (1, 102, 101), (2, 103, 102), (3, 103, 103)]),
            (
                "the same wrong time again",
                [(0, 102, 102), (1, 101, 101), (2, 104, 102), (3, 105, 103)],
            ),
            ("partly taken back", [(0, 100, 100), (1, 900, 101), (2, 104, 102), (25, 924, 125)]),
            ("a corrected jump", [(0, 100, 100), (1, 125, 101), (2, 900, 102), (3, 103, 103)]),
            ("a jump that lasts", [(0, 100, 100), (1, 900, 101), (24, 923, 124), (25, 924, 924)]),
            ("two jumps", [(0, 100, 100), (1, 102, 101), (23, 900, 123), (46, 923, 147)]),
            ("a late jump", [(0, 100, 100), (50, 150, 150), (51, 900, 151), (73, 922, 173)]),
            ("a wrong start", [(0, 900, 900), (1, 101, 101), (50, 150, 150), (51, 800, 151)]),
        ] {
            let mut guard = JumpGuard::default();
            for (now, wall, expected) in readings {
                let now = Monotonic(Duration::from_secs(now * 3_600));
                let time = guard.check(TimestampMs(wall * 3_600_000), now);
                assert_eq!(time.0, expected * 3_600_000, "{case}, at {now:?}");
            }
        }
    }
}
