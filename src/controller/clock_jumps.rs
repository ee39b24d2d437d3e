//! Notices that the wall clock leaps ahead of the monotonic one. No comparison of nodes shows that if a node runs
//! alone, or if all follow one wrong time server.

use std::time::Duration;

use ottla_types::{Monotonic, TimestampMs};

/// The smallest jump that is doubted. The monotonic clock stands still in a suspend, so a laptop's night is a jump too.
const DOUBTED_MS: i64 = 24 * 3_600_000;

/// The time that an operator has to correct the clock. A jump that lasts so long is accepted.
const DOUBTED_FOR: Duration = Duration::from_secs(24 * 3_600);

#[derive(Debug, Default)]
pub(super) struct JumpGuard {
    /// The last accepted time, and when it was read.
    accepted: Option<(TimestampMs, Monotonic)>,
}

impl JumpGuard {
    /// Returns `time`, or during a doubt the time without the jump.
    pub fn check(&mut self, time: TimestampMs, now: Monotonic) -> TimestampMs {
        let accepted = *self.accepted.get_or_insert((time, now));
        let expected = carried_on(accepted, now);
        if time.0.saturating_sub(expected.0) >= DOUBTED_MS && now.since(accepted.1) < DOUBTED_FOR {
            return expected;
        }
        self.accepted = Some((time, now));
        time
    }
}

/// Returns what a clock shows `now` that showed `time` at `at`. A jump since then does not count.
pub(super) fn carried_on((time, at): (TimestampMs, Monotonic), now: Monotonic) -> TimestampMs {
    TimestampMs(time.0.saturating_add_unsigned(now.millis().saturating_sub(at.millis())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jump_of_a_day_counts_only_after_a_day() {
        // In hours: the monotonic clock, the wall clock, and the time that counts.
        for (case, readings) in [
            ("a night's suspend", [(0, 100, 100), (1, 124, 124), (2, 125, 125), (3, 126, 126)]),
            ("a corrected jump", [(0, 100, 100), (1, 125, 101), (2, 900, 102), (3, 103, 103)]),
            ("a jump that lasts", [(0, 100, 100), (23, 900, 123), (24, 901, 901), (25, 902, 902)]),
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
