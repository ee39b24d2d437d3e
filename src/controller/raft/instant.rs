//! Moments by openraft's clock.

use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::time::Duration;

use openraft::Instant;
use tokio::time::Instant as RealInstant;

use crate::raft::seams;

/// A moment by openraft's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RaftInstant(RealInstant);

impl RaftInstant {
    /// Returns the real time until then.
    pub(super) fn real_wait(self) -> Duration {
        let span = self - Self::now();
        seams::pace().map_or(span, |pace| pace.real(span))
    }
}

impl Instant for RaftInstant {
    fn now() -> Self {
        RaftInstant(seams::pace().map_or_else(RealInstant::now, |pace| pace.now()))
    }
}

impl Add<Duration> for RaftInstant {
    type Output = Self;

    fn add(self, span: Duration) -> Self {
        RaftInstant(self.0 + span)
    }
}

impl AddAssign<Duration> for RaftInstant {
    fn add_assign(&mut self, span: Duration) {
        self.0 += span;
    }
}

impl Sub<Duration> for RaftInstant {
    type Output = Self;

    fn sub(self, span: Duration) -> Self {
        RaftInstant(self.0 - span)
    }
}

impl SubAssign<Duration> for RaftInstant {
    fn sub_assign(&mut self, span: Duration) {
        self.0 -= span;
    }
}

impl Sub for RaftInstant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0.saturating_duration_since(earlier.0)
    }
}
