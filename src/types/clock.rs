//! The source of time: a monotonic clock for intervals, a wall clock for timestamps. Pure modules
//! take the time as an argument; the code around them holds a [`Clock`].

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A reading of a monotonic clock: the time since some fixed moment in this process's life.
/// Readings of different processes cannot be compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Monotonic(pub Duration);

impl Monotonic {
    /// The time since `earlier`; zero if that lies ahead.
    pub fn since(self, earlier: Monotonic) -> Duration {
        self.0.saturating_sub(earlier.0)
    }

    /// The moment `after` later.
    pub fn plus(self, after: Duration) -> Monotonic {
        Monotonic(self.0.saturating_add(after))
    }

    /// The reading in whole milliseconds, for atomics.
    pub fn millis(self) -> u64 {
        u64::try_from(self.0.as_millis()).unwrap_or(u64::MAX)
    }
}

const DAY_MS: i64 = 86_400_000;

/// Milliseconds since the Unix epoch, as in record timestamps. -1 means "none" on the wire.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct TimestampMs(pub i64);

impl TimestampMs {
    /// "No timestamp" on the wire and in batches.
    pub const NONE: TimestampMs = TimestampMs(-1);

    /// The day in UTC, as in `2024-02-29`.
    pub fn date(self) -> String {
        // Counted from March, a year has its leap day last. 400 years have 146,097 days.
        let days = self.0.div_euclid(DAY_MS) + 719_468;
        let (era, day) = (days.div_euclid(146_097), days.rem_euclid(146_097));
        let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
        let day = day - (365 * year + year / 4 - year / 100);
        let month = (5 * day + 2) / 153;
        let day = day - (153 * month + 2) / 5 + 1;
        let (month, next) = if month < 10 { (month + 3, 0) } else { (month - 9, 1) };
        format!("{:04}-{month:02}-{day:02}", era * 400 + year + next)
    }

    /// The time of the day in UTC, as in `12:03:04.530`.
    pub fn time_of_day(self) -> String {
        let ms = self.0.rem_euclid(DAY_MS);
        let (hours, minutes, seconds) = (ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60);
        format!("{hours:02}:{minutes:02}:{seconds:02}.{:03}", ms % 1000)
    }
}

impl fmt::Display for TimestampMs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Both clocks of one node. In simulation each node has its own, with its own drift and jumps.
pub trait Clock: Send + Sync + fmt::Debug + 'static {
    /// For intervals, timeouts and sessions. Never goes back.
    fn monotonic(&self) -> Monotonic;
    /// For timestamps that people and clients see. May jump.
    fn wall(&self) -> TimestampMs;

    /// Like [`Self::monotonic`], but it goes on while the machine is suspended. So it tells a jump of the wall
    /// clock from a laptop's night. Its readings have an origin of their own.
    fn uptime(&self) -> Monotonic {
        self.monotonic()
    }

    /// The time by which data expires. A node's is earlier than [`Self::wall`] if that is ahead of the cluster's
    /// time, and none while that is unknown.
    fn expiry_time(&self) -> Option<TimestampMs> {
        Some(self.wall())
    }

    /// For the timestamps from which an expiry counts. A node's is later than [`Self::wall`] if that is known to be
    /// behind.
    fn stamp_time(&self) -> TimestampMs {
        self.wall()
    }
}

/// The machine's clocks. The monotonic one is tokio's, so that a paused or simulated runtime
/// moves it.
#[derive(Debug)]
pub struct SystemClock {
    start: tokio::time::Instant,
}

impl SystemClock {
    #[allow(clippy::new_without_default)]
    pub fn new() -> Self {
        Self { start: tokio::time::Instant::now() }
    }
}

impl Clock for SystemClock {
    fn monotonic(&self) -> Monotonic {
        Monotonic(self.start.elapsed())
    }

    fn wall(&self) -> TimestampMs {
        let since_epoch =
            std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
        TimestampMs(i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX))
    }

    fn uptime(&self) -> Monotonic {
        #[cfg(target_os = "linux")]
        let clock = rustix::time::ClockId::Boottime;
        // On macOS this one counts sleep, and that of `Instant` does not.
        #[cfg(not(target_os = "linux"))]
        let clock = rustix::time::ClockId::Monotonic;
        Monotonic(rustix::time::clock_gettime(clock).try_into().unwrap_or_default())
    }
}

/// A clock that stands still until it is moved: for tests and simulation.
#[derive(Debug, Default)]
pub struct ManualClock {
    reading: parking_lot::Mutex<(Monotonic, TimestampMs)>,
}

impl ManualClock {
    /// A clock whose wall time is `wall`.
    pub fn at(wall: TimestampMs) -> Self {
        Self { reading: parking_lot::Mutex::new((Monotonic::default(), wall)) }
    }

    /// Moves both clocks on by `step`.
    pub fn advance(&self, step: Duration) {
        let mut reading = self.reading.lock();
        reading.0 = reading.0.plus(step);
        reading.1.0 += i64::try_from(step.as_millis()).unwrap_or(i64::MAX);
    }
}

impl Clock for ManualClock {
    fn monotonic(&self) -> Monotonic {
        self.reading.lock().0
    }

    fn wall(&self) -> TimestampMs {
        self.reading.lock().1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn uptime_goes_on_while_the_monotonic_clock_stands_still() {
        let clock = SystemClock::new();
        let before = (clock.monotonic(), clock.uptime());
        std::thread::sleep(Duration::from_millis(2));
        assert_eq!(clock.monotonic(), before.0);
        assert!(clock.uptime().since(before.1) >= Duration::from_millis(2));
    }

    #[test]
    fn timestamps_are_shown_in_utc() {
        for (ms, date, time) in [
            (0, "1970-01-01", "00:00:00.000"),
            (-1, "1969-12-31", "23:59:59.999"),
            (951_782_400_000, "2000-02-29", "00:00:00.000"),
            (951_868_800_000, "2000-03-01", "00:00:00.000"),
            (1_709_208_184_530, "2024-02-29", "12:03:04.530"),
            (1_735_689_599_999, "2024-12-31", "23:59:59.999"),
            (4_107_542_400_000, "2100-03-01", "00:00:00.000"),
        ] {
            let timestamp = TimestampMs(ms);
            assert_eq!((&*timestamp.date(), &*timestamp.time_of_day()), (date, time));
        }
    }
}
