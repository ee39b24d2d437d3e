//! openraft's clock. openraft reads its intervals and timeouts only when it starts, and they suit
//! nodes in the same room. Where round trips take longer the clock runs slower, so that heartbeats,
//! leases and elections keep their proportion to them.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant as RealInstant;

use crate::peer::RoundTrips;

/// Longest round trip at which openraft's clock keeps real time: an election timeout of 150 ms has
/// room for it.
const NEAR: Duration = Duration::from_millis(100);

/// The clock is slowed by this factor at most.
const MOST: f64 = 30.0;

/// Smaller relative changes of the speed are ignored.
const STEP: f64 = 0.25;

/// The clock of one node's openraft.
#[derive(Debug)]
pub struct Pace {
    round_trips: Arc<RoundTrips>,
    beat: Mutex<Beat>,
}

/// The clock's current speed, and the moment at which it was set, in both times.
#[derive(Debug, Clone, Copy)]
struct Beat {
    real: RealInstant,
    raft: RealInstant,
    /// Everything takes this many times as long.
    slowness: f64,
}

impl Beat {
    fn raft_at(&self, now: RealInstant) -> RealInstant {
        self.raft + now.saturating_duration_since(self.real).div_f64(self.slowness)
    }
}

impl Pace {
    /// Creates a clock that adapts to these round trips.
    pub fn new(round_trips: Arc<RoundTrips>) -> Pace {
        let now = RealInstant::now();
        Pace { round_trips, beat: Mutex::new(Beat { real: now, raft: now, slowness: 1.0 }) }
    }

    /// Returns the factor by which openraft's intervals are stretched. Only openraft itself changes it,
    /// by reading the clock: others may ask from elsewhere, where a simulated time is not known.
    pub fn slowness(&self) -> f64 {
        self.beat.lock().slowness
    }

    /// Returns the real time that a span of openraft's time takes.
    pub fn real(&self, span: Duration) -> Duration {
        span.mul_f64(self.slowness())
    }

    fn beat(&self, now: RealInstant) -> Beat {
        let wanted = self.round_trips.longest().div_duration_f64(NEAR).clamp(1.0, MOST);
        let mut beat = self.beat.lock();
        let is_other = (wanted - beat.slowness).abs() > beat.slowness * STEP;
        if is_other || (wanted == 1.0 && beat.slowness > 1.0) {
            *beat = Beat { real: now, raft: beat.raft_at(now), slowness: wanted };
        }
        *beat
    }

    pub(super) fn now(&self) -> RealInstant {
        let now = RealInstant::now();
        self.beat(now).raft_at(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::{Monotonic, NodeId};

    #[tokio::test(start_paused = true)]
    async fn raft_clock_slows_with_long_round_trips_and_never_goes_back() {
        let trips = Arc::<RoundTrips>::default();
        let at = |ms| Monotonic(Duration::from_millis(ms));
        (1..100).for_each(|ms| trips.note(NodeId(2), at(ms - 1), at(ms)));
        let pace = Pace::new(Arc::clone(&trips));
        let begun = pace.now();
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(pace.now() - begun, Duration::from_secs(1));
        for ms in 300..400 {
            trips.note(NodeId(2), at(ms - 200), at(ms));
            assert!(pace.now() - begun >= Duration::from_secs(1));
        }
        assert!((1.9..2.2).contains(&pace.slowness()), "{}", pace.slowness());
        let far = pace.now();
        tokio::time::advance(Duration::from_secs(2)).await;
        let passed = pace.now() - far;
        assert!((900..1_100).contains(&passed.as_millis()), "{passed:?}");
        assert!(pace.real(passed).abs_diff(Duration::from_secs(2)) < Duration::from_millis(50));
    }
}
