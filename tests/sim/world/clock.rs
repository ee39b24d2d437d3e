//! The clocks of one process.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use ottla_types::{Clock, Monotonic, TimestampMs};
use parking_lot::Mutex;

use super::pause::Pause;
use crate::trace::Trace;

/// The start of every simulation by the wall clocks: 2026-01-01.
pub const EPOCH_MS: i64 = 1_767_225_600_000;

/// The errors of a machine's clocks. Outlives the processes.
#[derive(Debug, Default)]
pub struct Skew {
    /// The time by which the wall clock is ahead.
    pub wall_ms: AtomicI64,
    drift: Mutex<Drift>,
}

/// The rate of both clocks.
#[derive(Debug, Default)]
struct Drift {
    /// The rate by which they are too fast, in parts per million.
    ppm: i64,
    /// The time when that began.
    since: Duration,
    /// The time by which they were ahead then, in microseconds. It stays, as no monotonic clock
    /// goes back.
    gained_us: i64,
}

impl Drift {
    fn at(&self, time: Duration) -> Duration {
        let micros = |time: Duration| i64::try_from(time.as_micros()).unwrap_or(i64::MAX);
        let gained = micros(time.saturating_sub(self.since)) / 1_000 * self.ppm / 1_000;
        let seen = micros(time) + self.gained_us + gained;
        Duration::from_micros(u64::try_from(seen).unwrap_or_default())
    }
}

impl Skew {
    pub fn set_wall(&self, ahead_ms: i64) {
        self.wall_ms.store(ahead_ms, Ordering::Relaxed);
    }

    /// Returns the time by which the wall clock is ahead `now`.
    pub fn ahead_ms(&self, now: Duration) -> i64 {
        let millis = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
        millis(self.drift.lock().at(now)) - millis(now) + self.wall_ms.load(Ordering::Relaxed)
    }

    /// Makes both clocks too fast by `ppm` parts per million, from `now` on.
    pub fn set_drift(&self, ppm: i64, now: Duration) {
        let mut drift = self.drift.lock();
        let seen = i64::try_from(drift.at(now).as_micros()).unwrap_or(i64::MAX);
        let gained_us = seen - i64::try_from(now.as_micros()).unwrap_or(i64::MAX);
        *drift = Drift { ppm, since: now, gained_us };
    }
}

/// The clocks of one process: simulated time with small errors.
#[derive(Debug)]
pub struct SimClock {
    /// tokio's time when the process began: it moves with the simulation.
    origin: tokio::time::Instant,
    /// The simulated time then.
    since_start: Duration,
    /// The time by the machine's clock then.
    began: Duration,
    trace: Arc<Trace>,
    skew: Arc<Skew>,
    pause: Arc<Pause>,
}

impl SimClock {
    /// Makes the clocks of a process that begins now.
    pub fn begin(trace: Arc<Trace>, skew: Arc<Skew>, pause: Arc<Pause>) -> Self {
        let (origin, since_start) = (tokio::time::Instant::now(), trace.now());
        let began = skew.drift.lock().at(since_start);
        Self { origin, since_start, began, trace, skew, pause }
    }

    /// Returns the time since the simulation began, as far as the process has seen it. Calls from
    /// outside, between two steps, have no tokio runtime.
    fn seen(&self) -> Duration {
        let is_within = tokio::runtime::Handle::try_current().is_ok();
        self.pause.seen(match is_within {
            true => self.since_start + self.origin.elapsed(),
            false => self.trace.now(),
        })
    }

    /// Returns the time by the machine's clock.
    fn said(&self) -> Duration {
        self.skew.drift.lock().at(self.seen())
    }
}

impl Clock for SimClock {
    fn monotonic(&self) -> Monotonic {
        Monotonic(self.said().saturating_sub(self.began))
    }

    fn wall(&self) -> TimestampMs {
        let elapsed_ms = i64::try_from(self.said().as_millis()).unwrap_or(i64::MAX);
        TimestampMs(EPOCH_MS + elapsed_ms + self.skew.wall_ms.load(Ordering::Relaxed))
    }
}

#[test]
fn a_clock_that_was_too_fast_does_not_go_back() {
    let skew = Skew::default();
    let at = |ms| skew.drift.lock().at(Duration::from_millis(ms)).as_micros();
    assert_eq!(at(1_000), 1_000_000);
    skew.set_drift(20_000, Duration::from_millis(1_000));
    assert_eq!((at(1_000), at(2_000)), (1_000_000, 2_020_000));
    skew.set_drift(0, Duration::from_millis(2_000));
    assert_eq!((at(2_000), at(3_000)), (2_020_000, 3_020_000));
    skew.set_drift(-20_000, Duration::from_millis(3_000));
    assert_eq!((at(3_000), at(4_000)), (3_020_000, 4_000_000));
}
