//! Values and waits for the tests of all crates.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::ops::Range;
use std::time::{Duration, Instant};

use uuid::Uuid;

use crate::remote::{RemoteSegment, RemoteSegmentId, RemoteSegmentState};
use crate::{DirectoryId, LeaderEpoch, NodeId, Offset, TimestampMs};

/// How a test waits for something that sends no notice. A wait panics when its time is up, and says what it was for.
#[derive(Debug, Clone, Copy)]
pub struct Polling {
    pub patience: Duration,
    /// The pause between two attempts.
    pub pause: Duration,
}

impl Polling {
    /// Enough for any step, even on a busy machine.
    pub const DEFAULT: Polling = Polling::every_ms(5);

    pub const fn every_ms(pause_ms: u64) -> Polling {
        Polling { patience: Duration::from_secs(60), pause: Duration::from_millis(pause_ms) }
    }

    pub const fn within(self, patience: Duration) -> Polling {
        Polling { patience, ..self }
    }

    /// Repeats `attempt` until it returns something; none if the time is up first. The time is tokio's, which may be paused.
    pub async fn try_until<T>(self, mut attempt: impl AsyncFnMut() -> Option<T>) -> Option<T> {
        let polling = async {
            loop {
                if let Some(found) = attempt().await {
                    return found;
                }
                tokio::time::sleep(self.pause).await;
            }
        };
        tokio::time::timeout(self.patience, polling).await.ok()
    }

    pub async fn until<T>(self, what: &str, attempt: impl AsyncFnMut() -> Option<T>) -> T {
        let found = self.try_until(attempt).await;
        found.unwrap_or_else(|| panic!("waited {:?} for {what}", self.patience))
    }

    pub async fn eventually(self, what: &str, mut condition: impl FnMut() -> bool) {
        self.until(what, move || std::future::ready(condition().then_some(()))).await;
    }

    /// As [`Polling::until`], for a test without a runtime.
    pub fn until_blocking<T>(self, what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
        let deadline = Instant::now() + self.patience;
        loop {
            if let Some(found) = attempt() {
                return found;
            }
            assert!(Instant::now() < deadline, "waited {:?} for {what}", self.patience);
            std::thread::sleep(self.pause);
        }
    }
}

/// Repeats `attempt` until it returns something.
pub async fn until<T>(what: &str, attempt: impl AsyncFnMut() -> Option<T>) -> T {
    Polling::DEFAULT.until(what, attempt).await
}

/// Waits until `condition` holds.
pub async fn eventually(what: &str, condition: impl FnMut() -> bool) {
    Polling::DEFAULT.eventually(what, condition).await;
}

pub fn epochs(pairs: &[(i32, i64)]) -> Vec<(LeaderEpoch, Offset)> {
    pairs.iter().map(|&(epoch, start)| (LeaderEpoch(epoch), Offset(start))).collect()
}

/// A finished segment of 100 bytes of batches. Its id follows from its offsets and its last epoch.
pub fn segment(offsets: Range<i64>, written_in: &[(i32, i64)]) -> RemoteSegment {
    let epoch = written_in.last().map_or(0, |(epoch, _)| *epoch);
    let high = (offsets.start.unsigned_abs() << 16) + u64::from(epoch.unsigned_abs());
    RemoteSegment {
        id: RemoteSegmentId(Uuid::from_u64_pair(high, offsets.end.unsigned_abs())),
        state: RemoteSegmentState::CopyFinished,
        start_offset: Offset(offsets.start),
        next_offset: Offset(offsets.end),
        max_timestamp: TimestampMs(offsets.end),
        broker: NodeId(1),
        leader_epoch: LeaderEpoch(epoch),
        epochs: epochs(written_in).into(),
        data_bytes: 100,
        footer_bytes: 10,
        footer_crc: 7,
        upload_id: None,
    }
}

/// openraft's own tests name their nodes by number.
impl From<u64> for DirectoryId {
    fn from(number: u64) -> DirectoryId {
        DirectoryId(Uuid::from_u128(u128::from(number)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn wait_ends_with_the_first_result_or_with_its_patience() {
        let polling = Polling::every_ms(400).within(Duration::from_secs(1));
        for (needed, expected, took_ms) in [(1, Some(1), 0), (3, Some(3), 800), (4, None, 1_000)] {
            let (begun, mut attempts) = (tokio::time::Instant::now(), 0);
            let attempt = async || {
                attempts += 1;
                (attempts == needed).then_some(attempts)
            };
            assert_eq!(polling.try_until(attempt).await, expected);
            assert_eq!(begun.elapsed(), Duration::from_millis(took_ms));
        }
    }

    #[tokio::test(start_paused = true)]
    #[should_panic(expected = "waited 60s for a leader")]
    async fn wait_in_vain_says_what_it_was_for() {
        eventually("a leader", || false).await;
    }

    #[test]
    #[should_panic(expected = "waited 3ms for a leader")]
    fn blocking_wait_in_vain_says_what_it_was_for() {
        Polling::every_ms(1)
            .within(Duration::from_millis(3))
            .until_blocking("a leader", || None::<()>);
    }
}
