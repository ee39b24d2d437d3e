//! How fast partitions get their new replicas, from repeated looks at the sizes of their logs.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;

use ottla_types::{Monotonic, TopicPartition};

/// The rate is the average of this time.
const WINDOW: Duration = Duration::from_secs(30);
/// The sizes of logs are up to some seconds old, so a shorter time tells nothing about the rate.
const LEAST: Duration = Duration::from_secs(5);
/// The shortest time between two looks that are remembered.
const STEP: Duration = Duration::from_secs(1);

/// The copying for one partition, to all its new replicas.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Copying {
    pub total_bytes: u64,
    pub left_bytes: u64,
}

pub(super) type Copies = BTreeMap<TopicPartition, Copying>;

/// What repeated looks have shown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Estimate {
    /// The partitions that were completed since the first look.
    pub done: usize,
    /// The bytes that were copied, those of completed partitions too.
    pub copied_bytes: u64,
    pub left_bytes: u64,
    /// By how much `left_bytes` shrinks a second. New records make it grow.
    pub bytes_per_s: Option<u64>,
    pub time_left: Option<Duration>,
}

/// The looks of this node.
#[derive(Debug, Default)]
pub(crate) struct Pace(Mutex<Seen>);

#[derive(Debug, Default)]
struct Seen {
    last: Copies,
    done: usize,
    done_bytes: u64,
    /// By how much `left_bytes` has shrunk since the first look, without what was begun since.
    gone_bytes: i64,
    looks: VecDeque<(Monotonic, i64)>,
}

impl Pace {
    /// Compares the copying of now with that of earlier looks. Forgets everything once there is none.
    pub(super) fn look(&self, now: Monotonic, copies: Copies) -> Estimate {
        self.0.lock().look(now, copies)
    }
}

impl Seen {
    fn look(&mut self, now: Monotonic, copies: Copies) -> Estimate {
        if copies.is_empty() {
            *self = Seen::default();
            return Estimate::default();
        }
        for (name, was) in &self.last {
            let left_bytes = match copies.get(name) {
                Some(copying) => copying.left_bytes,
                None => {
                    self.done += 1;
                    self.done_bytes += was.total_bytes;
                    0
                }
            };
            self.gone_bytes += was.left_bytes.cast_signed() - left_bytes.cast_signed();
        }
        self.last = copies;
        self.remember(now);
        let sum = |of: fn(&Copying) -> u64| self.last.values().map(of).sum::<u64>();
        let (total_bytes, left_bytes) = (sum(|it| it.total_bytes), sum(|it| it.left_bytes));
        let rate = self.rate(now);
        Estimate {
            done: self.done,
            copied_bytes: self.done_bytes + total_bytes.saturating_sub(left_bytes),
            left_bytes,
            bytes_per_s: rate.map(|rate| rate as u64),
            time_left: match left_bytes {
                0 => Some(Duration::ZERO),
                _ => {
                    rate.and_then(|rate| Duration::try_from_secs_f64(left_bytes as f64 / rate).ok())
                }
            },
        }
    }

    fn remember(&mut self, now: Monotonic) {
        if self.looks.back().is_none_or(|(at, _)| now.since(*at) >= STEP) {
            self.looks.push_back((now, self.gone_bytes));
        }
        // One look is as old as the window, or older.
        while self.looks.get(1).is_some_and(|(at, _)| now.since(*at) >= WINDOW) {
            self.looks.pop_front();
        }
    }

    fn rate(&self, now: Monotonic) -> Option<f64> {
        let (at, gone_bytes) = self.looks.front()?;
        let time = now.since(*at);
        let shrunk = self.gone_bytes - gone_bytes;
        (time >= LEAST && shrunk > 0).then(|| shrunk as f64 / time.as_secs_f64())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copies(left: &[(&str, u64)]) -> Copies {
        let copying = |&(topic, left_bytes): &(&str, u64)| {
            (TopicPartition::new(topic, 0), Copying { total_bytes: 1_000, left_bytes })
        };
        left.iter().map(copying).collect()
    }

    #[test]
    fn reassignment_time_left_follows_the_recent_copy_rate() {
        let start = Monotonic(Duration::from_secs(100));
        let mut seen = Seen::default();
        for (after_s, left, done, copied, rate, time_left_s) in [
            (0, vec![("a", 1_000), ("b", 1_000)], 0, 0, None, None),
            // Too early to tell.
            (2, vec![("a", 800), ("b", 1_000)], 0, 200, None, None),
            (10, vec![("a", 0), ("b", 1_000)], 0, 1_000, Some(100), Some(10)),
            // One is completed, and another one begins.
            (20, vec![("b", 500), ("c", 1_000)], 1, 1_500, Some(75), Some(20)),
            // Nothing is copied any more, because a broker has stopped.
            (60, vec![("b", 500), ("c", 1_000)], 1, 1_500, None, None),
            (70, vec![("b", 0), ("c", 0)], 1, 3_000, Some(30), Some(0)),
            (71, vec![], 0, 0, None, None),
        ] {
            let at = start.plus(Duration::from_secs(after_s));
            let estimate = seen.look(at, copies(&left));
            assert_eq!((estimate.done, estimate.copied_bytes), (done, copied), "after {after_s} s");
            assert_eq!(estimate.bytes_per_s, rate, "after {after_s} s");
            let left_s = estimate.time_left.map(|left| left.as_secs());
            assert_eq!(left_s, time_left_s, "after {after_s} s");
        }
    }
}
