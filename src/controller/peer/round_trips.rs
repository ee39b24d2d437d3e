//! Estimates how long other nodes take to answer, as TCP does (RFC 6298): the mean of the round
//! trips plus four times their mean deviation. Time limits for answers depend on it, so that a
//! quorum works over long and narrow links as it does in one room.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use ottla_types::{Monotonic, NodeId};

/// A node that was not heard for this long does not count. It may be dead, or no voter, and nothing corrects its estimate.
/// That would slow this node's elections alone, and a candidate with a shorter log would always be a term ahead.
const SILENT: Duration = Duration::from_secs(2);

/// After this time the estimate of a silent node begins anew.
const FORGOTTEN: Duration = Duration::from_secs(30);

/// If no answer comes for this long, the connection was cut or one of the nodes was paused.
/// Requests sent during that time say nothing about the network, however late they are answered.
const CUT: Duration = Duration::from_millis(300);

/// Assumed until a node has answered.
const UNKNOWN: Duration = Duration::from_millis(250);

/// The round trips to all nodes that this one asks regularly.
#[derive(Debug)]
pub struct RoundTrips {
    to: Mutex<BTreeMap<NodeId, Estimate>>,
    longest_us: AtomicU64,
}

#[derive(Debug, Clone, Copy)]
struct Estimate {
    mean: Duration,
    deviation: Duration,
    /// Time of the first answer.
    first_at: Monotonic,
    /// Time of the last answer.
    at: Monotonic,
    /// Time at which answers came again after the last cut.
    whole_since: Monotonic,
}

impl Estimate {
    fn first(took: Duration, at: Monotonic) -> Estimate {
        Estimate {
            mean: took,
            deviation: took / 2,
            first_at: at,
            at,
            whole_since: Monotonic::default(),
        }
    }

    fn note(&mut self, sent: Monotonic, at: Monotonic) {
        if at.since(self.at) > CUT {
            self.whole_since = at;
        }
        self.at = at;
        let took = at.since(sent);
        // The first answer may have come at the end of a cut. Of those that were under way with it, the quickest is right.
        if sent < self.first_at {
            if took < self.mean {
                (self.mean, self.deviation) = (took, took / 2);
            }
            return;
        }
        if sent < self.whole_since {
            return;
        }
        self.deviation = self.deviation * 3 / 4 + self.mean.abs_diff(took) / 4;
        self.mean = self.mean * 7 / 8 + took / 8;
    }

    fn most(&self) -> Duration {
        self.mean + self.deviation * 4
    }
}

impl Default for RoundTrips {
    fn default() -> Self {
        let longest_us = AtomicU64::new(micros(UNKNOWN));
        Self { to: Mutex::default(), longest_us }
    }
}

impl RoundTrips {
    /// Records that the node has answered a request sent at `sent`.
    pub fn note(&self, node: NodeId, sent: Monotonic, now: Monotonic) {
        let mut to = self.to.lock();
        to.retain(|_, known| now.since(known.at) < FORGOTTEN);
        to.entry(node)
            .and_modify(|known| known.note(sent, now))
            .or_insert_with(|| Estimate::first(now.since(sent), now));
        let answering = to.values().filter(|known| now.since(known.at) < SILENT);
        let longest = answering.map(Estimate::most).max().unwrap_or(UNKNOWN);
        self.longest_us.store(micros(longest), Ordering::Relaxed);
    }

    /// Returns the time that hardly any answer exceeds, whichever node gives it.
    pub fn longest(&self) -> Duration {
        Duration::from_micros(self.longest_us.load(Ordering::Relaxed))
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn longest_round_trip_counts_and_one_late_response_is_soon_forgotten() {
        let trips = RoundTrips::default();
        assert_eq!(trips.longest(), UNKNOWN);
        let ms = Duration::from_millis;
        let note =
            |node, took, at| trips.note(NodeId(node), Monotonic(ms(at - took)), Monotonic(ms(at)));
        for at in 20..120 {
            note(1, 1, at * 50);
            note(2, 100, at * 50);
        }
        assert!((ms(100)..ms(105)).contains(&trips.longest()), "{:?}", trips.longest());
        note(2, 600, 6_000);
        assert!(trips.longest() > ms(500));
        for at in 121..151 {
            note(2, 100, at * 50);
        }
        assert!(trips.longest() < ms(120), "{:?}", trips.longest());
        note(1, 1, 40_000);
        assert!(trips.longest() < ms(5), "node 2 is gone: {:?}", trips.longest());
    }

    #[test]
    fn slow_node_counts_only_while_it_answers() {
        let (trips, ms) = (RoundTrips::default(), |ms| Monotonic(Duration::from_millis(ms)));
        let longest_at = |at| {
            trips.note(NodeId(1), ms(at - 1), ms(at));
            trips.longest().as_millis()
        };
        trips.note(NodeId(2), ms(200), ms(1_000));
        assert_eq!([1_000, 2_900, 3_000].map(longest_at), [2_400, 2_400, 2]);
        trips.note(NodeId(2), ms(1_000), ms(9_000));
        assert_eq!(longest_at(9_000), 2_400, "the estimate has outlasted the cut");
    }

    #[test]
    fn first_responses_tell_a_partition_from_a_long_link() {
        let longest = |answered_at: fn(u64) -> u64| {
            let (trips, ms) = (RoundTrips::default(), |ms| Monotonic(Duration::from_millis(ms)));
            for sent in (0..1_000).step_by(50) {
                trips.note(NodeId(1), ms(sent), ms(answered_at(sent)));
            }
            trips.longest().as_millis()
        };
        assert_eq!((longest(|_| 1_000), longest(|sent| sent + 1_000)), (150, 3_000));
    }

    #[test]
    fn responses_delayed_by_a_partition_do_not_raise_the_round_trip() {
        let trips = RoundTrips::default();
        let ms = |ms| Monotonic(Duration::from_millis(ms));
        (20..120).for_each(|at| trips.note(NodeId(1), ms(at * 50 - 1), ms(at * 50)));
        let near = trips.longest();
        // All requests of three seconds are answered at once.
        (120..180).for_each(|at| trips.note(NodeId(1), ms(at * 50), ms(9_000)));
        assert_eq!(trips.longest(), near);
        trips.note(NodeId(1), ms(9_050), ms(9_250));
        assert!(trips.longest() > near, "that is how long it takes now");
    }
}
