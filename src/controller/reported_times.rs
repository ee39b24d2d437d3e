//! The times that nodes tell the active controller, and the cluster's time that follows from them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use crate::clock_jumps::{Reading, carried_on};
use ottla_types::{Monotonic, NodeId, TimestampMs};

/// A node's time counts for so long after it was told. A new controller waits as long for the times that it lacks.
pub(super) const MEMORY: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(super) struct ReportedTimes {
    times: BTreeMap<NodeId, Reading>,
    /// Since when there has always been a time that counts.
    since: Monotonic,
}

impl ReportedTimes {
    pub fn note(&mut self, node: NodeId, time: TimestampMs, now: Monotonic) {
        self.times.retain(|_, (_, at)| now.since(*at) < MEMORY);
        if self.times.is_empty() {
            self.since = now;
        }
        self.times.insert(node, (time, now));
    }

    pub fn count(&self) -> usize {
        self.times.len()
    }

    /// Returns the latest time that more than half of the clocks are known to have reached.
    ///
    /// The first nodes that are heard may be the few whose clocks are wrong, so at first the silent ones of the
    /// running `brokers` count too. Not for ever: those of 0.3.0 never tell their time.
    pub fn reached_by_most(
        &self,
        brokers: impl Iterator<Item = NodeId>,
        now: Monotonic,
    ) -> Option<TimestampMs> {
        let is_new = now.since(self.since) < MEMORY;
        let silent = brokers.filter(|node| is_new && !self.times.contains_key(node)).count();
        let mut times: Vec<_> = self.times.values().map(|time| carried_on(*time, now)).collect();
        times.sort_unstable_by_key(|time| Reverse(*time));
        times.get((times.len() + silent) / 2).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nodes from 1 on tell `times` at each of `seconds`. Returns the cluster's time then.
    fn agreed(times: &[i64], brokers: i32, seconds: &[u64]) -> Option<i64> {
        let (mut reported, mut now) = (ReportedTimes::default(), Monotonic::default());
        for second in seconds {
            now = Monotonic(Duration::from_secs(*second));
            for (node, time) in (1..).zip(times) {
                reported.note(NodeId(node), TimestampMs(*time), now);
            }
        }
        reported.reached_by_most((1..=brokers).map(NodeId), now).map(|time| time.0)
    }

    #[test]
    fn one_wrong_clock_of_three_does_not_count_and_of_two_the_earlier_does() {
        for (times, expected) in [
            (vec![900, 50, 51], 51),
            (vec![50, 1, 51], 50),
            (vec![900, 50], 50),
            (vec![900, 900, 50, 51], 51),
        ] {
            assert_eq!(agreed(&times, 0, &[100]), Some(expected));
        }
    }

    #[test]
    fn two_wrong_clocks_of_five_do_not_count_even_if_they_are_heard_first() {
        assert_eq!(agreed(&[900, 900], 5, &[100]), None);
        assert_eq!(agreed(&[900, 900, 50], 5, &[100]), Some(50));
        assert_eq!(agreed(&[900, 900, 900], 5, &[100]), Some(900));
    }

    #[test]
    fn brokers_that_never_tell_their_time_are_waited_for_once_in_each_term() {
        assert_eq!(agreed(&[900, 50], 5, &[100, 120]), None);
        assert_eq!(agreed(&[900, 50], 5, &[100, 120, 130]), Some(50));
        assert_eq!(agreed(&[900, 50], 5, &[100, 120, 130, 500]), None);
    }
}
