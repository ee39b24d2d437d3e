//! The witnesses of a node, which are the quorum's other voters, while the voters change. The active
//! controller may give a broker up once all witnesses that the broker names have disowned it. So the
//! names always include each witness on which the broker relies: a new one is named for a while before
//! its answers count, and a former one for a while after.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_types::{Monotonic, NodeId};

/// Longer than any session of a broker with the controller.
pub(super) const SETTLED: Duration = Duration::from_secs(10);

/// The nodes that are or were witnesses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Witnesses {
    /// Time from which the answers of each present one count.
    present: BTreeMap<NodeId, Monotonic>,
    /// Time until which each former one is named.
    former: BTreeMap<NodeId, Monotonic>,
}

impl Witnesses {
    /// Takes over the voters that are known now. `depends` is true if the node already relies on its
    /// witnesses.
    pub fn change(&mut self, now: Monotonic, voters: &[NodeId], depends: bool) {
        let from = if depends { now.plus(SETTLED) } else { now };
        let gone = self.present.extract_if(.., |node, _| !voters.contains(node));
        self.former.extend(gone.map(|(node, _)| (node, now.plus(SETTLED))));
        for voter in voters {
            self.present.entry(*voter).or_insert(from);
            self.former.remove(voter);
        }
        self.former.retain(|_, until| *until > now);
    }

    /// Returns the witnesses to ask.
    pub fn polled(&self) -> impl Iterator<Item = NodeId> {
        self.present.keys().copied()
    }

    /// Returns the witnesses whose answers count.
    pub fn settled(&self, now: Monotonic) -> impl Iterator<Item = NodeId> {
        self.present.iter().filter(move |(_, from)| **from <= now).map(|(node, _)| *node)
    }

    /// Returns the witnesses to name.
    pub fn named(&self, now: Monotonic) -> Vec<NodeId> {
        let former = self.former.iter().filter(|(_, until)| **until > now).map(|(node, _)| node);
        self.present.keys().chain(former).copied().collect()
    }

    /// True if all present witnesses are among `nodes`.
    pub fn are_all_in(&self, nodes: &std::collections::BTreeSet<NodeId>) -> bool {
        self.present.keys().all(|node| nodes.contains(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(100 + seconds))
    }

    fn nodes(ids: &[i32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    #[test]
    fn witness_is_named_before_and_after_the_time_in_which_it_counts() {
        let mut witnesses = Witnesses::default();
        witnesses.change(at(0), &nodes(&[1, 2]), false);
        witnesses.change(at(20), &nodes(&[2, 3]), true);
        for (second, settled, named) in [
            (0, nodes(&[2]), nodes(&[2, 3, 1])),
            (20, nodes(&[2]), nodes(&[2, 3, 1])),
            (29, nodes(&[2]), nodes(&[2, 3, 1])),
            (30, nodes(&[2, 3]), nodes(&[2, 3])),
        ] {
            assert_eq!(witnesses.settled(at(second)).collect::<Vec<_>>(), settled, "at {second} s");
            assert_eq!(witnesses.named(at(second)), named, "at {second} s");
        }
    }

    /// Whatever happens to the voters, no witness is relied on that was not named long before.
    #[test]
    fn every_settled_witness_was_named_for_a_whole_session() {
        use ottla_types::Random;
        use ottla_types::random::SeededRandom;
        for seed in 0..200 {
            let random = SeededRandom::new(seed);
            let random: &dyn Random = &random;
            let mut witnesses = Witnesses::default();
            witnesses.change(at(0), &nodes(&[1, 2, 3]), false);
            let mut history: Vec<Vec<NodeId>> = Vec::new();
            for second in 0..100 {
                if random.below(4) == 0 {
                    let voters: Vec<i32> = (1..=5).filter(|_| random.below(2) == 0).collect();
                    witnesses.change(at(second), &nodes(&voters), true);
                }
                history.push(witnesses.named(at(second)));
                for node in witnesses.settled(at(second)) {
                    let lately = history.iter().rev().take(9);
                    assert!(lately.clone().all(|named| named.contains(&node)), "seed {seed}");
                }
            }
        }
    }
}
