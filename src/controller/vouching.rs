//! The answers of a witness. A broker answers clients only while one of its witnesses has vouched
//! for it a moment ago. So a broker that nobody hears has stopped answering by itself, and others
//! may take over as soon as all its witnesses agree, long before its session with the controller
//! ends.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::peer::message::{Disown, Vouch};
use crate::witnesses::SETTLED;
use ottla_types::{IncarnationId, Monotonic, NodeId};

/// The promises that this node has made as a witness.
#[derive(Debug, Default)]
pub struct Vouching {
    nodes: BTreeMap<NodeId, Known>,
    since: Monotonic,
    /// The log index of the quorum's membership, and the time at which it replaced another.
    membership: Option<u64>,
    membership_changed: Monotonic,
}

/// A node that asks to be vouched for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Known {
    /// Its last request.
    pub last_request: Vouch,
    /// The time of that request.
    pub heard: Monotonic,
    /// Time until which it may rely on the answers that it got.
    until: Monotonic,
    /// Time before which this node does not vouch for it.
    disowned_until: Monotonic,
    /// The term of the last controller that changed that.
    term: u64,
}

/// Time after its start for which a witness does not know what the process before it has promised.
const FORGETFUL: Duration = Duration::from_secs(1);

impl Vouching {
    /// Creates the state of a process that starts now.
    pub fn begin(now: Monotonic) -> Vouching {
        Vouching { since: now, ..Vouching::default() }
    }

    /// Takes in the log index of the quorum's membership. The voters would not do: they are the same
    /// again after one has lost its vote and got it back.
    pub fn note_membership(&mut self, now: Monotonic, index: Option<u64>) {
        let before = std::mem::replace(&mut self.membership, index);
        if before.is_some() && before != index {
            self.membership_changed = now;
        }
    }

    /// Takes in a node's request. Returns true if this witness vouches for it.
    pub fn vouch(&mut self, now: Monotonic, node: NodeId, request: Vouch) -> bool {
        let reliance = now.plus(Duration::from_millis(request.for_ms.into()));
        let known = self.nodes.entry(node).or_insert_with(|| Known::new(request.clone()));
        if known.last_request.process != request.process {
            // A refusal to vouch for its predecessor does not apply to it.
            *known = Known::new(request.clone());
        }
        (known.last_request, known.heard) = (request, now);
        let is_vouched_for = now >= known.disowned_until;
        if is_vouched_for {
            known.until = reliance.max(known.until);
        }
        is_vouched_for
    }

    /// Stops vouching for a broker that the active controller no longer hears. Returns the time for
    /// which the broker may still rely on this witness; none if it was heard here more recently, has
    /// said here that it does not depend on witnesses, or this witness cannot promise anything.
    pub fn disown(&mut self, now: Monotonic, request: &Disown) -> Option<Duration> {
        let vouch = Vouch { process: request.process, ..Vouch::default() };
        let known = self.nodes.entry(request.node_id).or_insert_with(|| Known::new(vouch));
        if request.term < known.term {
            return None;
        }
        known.term = request.term;
        if request.for_ms == 0 {
            known.disowned_until = Monotonic::default();
            return None;
        }
        if now.since(self.since) < FORGETFUL {
            return None;
        }
        let silence = Duration::from_millis(request.silent_ms.into());
        let has_requested = known.heard != Monotonic::default();
        let is_heard = has_requested && now.since(known.heard) < silence;
        // The controller may have missed that, as only the voters of the time are told.
        let is_free = has_requested && !known.depends_on_witnesses();
        if is_heard || is_free || known.last_request.process != request.process {
            return None;
        }
        known.disowned_until = now.plus(Duration::from_millis(request.for_ms.into()));
        Some(known.until.since(now))
    }

    /// True if that process of a node is being given up, so that nobody vouches for it any more.
    pub fn has_disowned(&self, now: Monotonic, node: NodeId, process: IncarnationId) -> bool {
        let known = self.nodes.get(&node);
        known.is_some_and(|it| it.last_request.process == process && now < it.disowned_until)
    }

    /// True if a node that has asked has not done so for longer than that.
    pub fn is_any_silent(&self, now: Monotonic, span: Duration) -> bool {
        self.nodes.values().any(|known| now.since(known.heard) > span)
    }

    /// Returns the state of that node, if it has asked.
    pub fn known(&self, node: NodeId) -> Option<&Known> {
        self.nodes.get(&node).filter(|known| known.heard != Monotonic::default())
    }

    /// The same, if the node depends on no other witnesses than it has named here. An old request does
    /// not show that: the node may have others by now, or none, and tells no node that has lost its vote.
    pub fn dependent(&self, now: Monotonic, node: NodeId) -> Option<&Known> {
        self.known(node).filter(|known| {
            known.depends_on_witnesses()
                && known.heard > self.membership_changed
                && now.since(known.heard) < SETTLED
        })
    }
}

impl Known {
    fn new(request: Vouch) -> Known {
        let never = Monotonic::default();
        Known { last_request: request, heard: never, until: never, disowned_until: never, term: 0 }
    }

    /// True if the node answers nobody once its witnesses have disowned it.
    pub fn depends_on_witnesses(&self) -> bool {
        !self.last_request.witnesses.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    const BROKER: NodeId = NodeId(2);

    fn at(ms: u64) -> Monotonic {
        Monotonic(Duration::from_secs(10) + Duration::from_millis(ms))
    }

    fn request(process: u128) -> Vouch {
        let process = IncarnationId(Uuid::from_u128(process));
        Vouch { process, for_ms: 300, witnesses: vec![NodeId(1), NodeId(3)] }
    }

    fn lost(silent_ms: u32, for_ms: u32) -> Disown {
        Disown { node_id: BROKER, process: request(1).process, term: 1, silent_ms, for_ms }
    }

    #[test]
    fn disowned_broker_keeps_earlier_vouches_and_gets_no_new_ones() {
        let mut book = Vouching::default();
        assert!(book.vouch(at(0), BROKER, request(1)));
        assert_eq!(book.disown(at(100), &lost(200, 2_000)), None, "it was heard a moment ago");
        assert!(book.vouch(at(150), BROKER, request(1)));
        let left = book.disown(at(400), &lost(200, 2_000));
        assert_eq!(left, Some(Duration::from_millis(50)));
        assert!(!book.vouch(at(500), BROKER, request(1)), "others may answer in its place");
        assert_eq!(book.disown(at(800), &lost(200, 2_000)), Some(Duration::ZERO));
        assert!(book.vouch(at(900), BROKER, request(2)), "another process is none of theirs");
        assert_eq!(book.disown(at(9_000), &lost(200, 2_000)), None, "and is not lost with them");
    }

    #[test]
    fn a_broker_is_vouched_for_again_when_it_was_found_or_its_session_is_over() {
        let mut book = Vouching::default();
        assert_eq!(book.disown(at(0), &lost(200, 2_000)), Some(Duration::ZERO), "never heard here");
        assert!(!book.vouch(at(10), BROKER, request(1)));
        assert_eq!(book.disown(at(20), &lost(0, 0)), None);
        assert!(book.vouch(at(30), BROKER, request(1)));
        assert!(book.disown(at(500), &lost(200, 2_000)).is_some());
        assert!(book.vouch(at(2_500), BROKER, request(1)));
    }

    #[test]
    fn disown_request_of_an_older_term_is_ignored() {
        let mut book = Vouching::default();
        let later = Disown { term: 2, ..lost(200, 2_000) };
        assert_eq!(book.disown(at(0), &later), Some(Duration::ZERO));
        assert_eq!(book.disown(at(10), &lost(0, 0)), None);
        assert!(!book.vouch(at(20), BROKER, request(1)), "the later one has given its place away");
        assert_eq!(book.disown(at(500), &lost(200, 2_000)), None);
    }

    #[test]
    fn broker_that_no_longer_depends_on_witnesses_is_not_disowned() {
        let mut book = Vouching::default();
        assert!(book.vouch(at(0), BROKER, Vouch { witnesses: Vec::new(), ..request(1) }));
        assert_eq!(book.disown(at(500), &lost(200, 2_000)), None, "it would answer on");
        assert!(book.vouch(at(600), BROKER, request(1)));
        assert_eq!(book.disown(at(1_000), &lost(200, 2_000)), Some(Duration::ZERO));
    }

    #[test]
    fn named_witnesses_count_only_for_a_while_and_in_one_membership() {
        let mut book = Vouching::default();
        assert!(book.vouch(at(0), BROKER, request(1)));
        book.note_membership(at(10), Some(0));
        book.note_membership(at(20), Some(0));
        assert!(book.dependent(at(300), BROKER).is_some());
        book.note_membership(at(400), Some(7));
        assert!(book.dependent(at(400), BROKER).is_none(), "this node may have been no voter");
        assert!(book.vouch(at(500), BROKER, request(1)));
        assert!(book.dependent(at(800), BROKER).is_some());
        assert!(book.dependent(at(500).plus(SETTLED), BROKER).is_none(), "it may ask others");
    }

    #[test]
    fn witness_that_has_just_started_refuses_to_disown() {
        let mut book = Vouching::begin(at(0));
        assert_eq!(book.disown(at(900), &lost(200, 2_000)), None);
        assert_eq!(book.disown(at(1_000), &lost(200, 2_000)), Some(Duration::ZERO));
    }
}
