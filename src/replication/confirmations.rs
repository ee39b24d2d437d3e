//! What the other brokers have last said about this one (rule `outage`), and whether they reach it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use ottla_types::{LeaderEpoch, Monotonic, NodeId, Offset, TopicIdPartition};

/// Orders waiters and requests: a request answers those that began to wait before it was sent. Clocks are too coarse.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ticket(u64);

/// The partitions that this broker leads by another's metadata, among that one's replicas.
pub(super) type LedPartitions = BTreeMap<TopicIdPartition, LeaderEpoch>;

/// Another broker's word that this one is not fenced.
#[derive(Debug, Clone)]
pub(super) struct Confirmation {
    /// The last one that was given out before the request.
    pub(super) ticket: Ticket,
    /// A session after the request.
    pub(super) expires: Monotonic,
    pub(super) partitions: Arc<LedPartitions>,
}

#[derive(Debug, Default)]
struct Peer {
    /// Has the next request sent at once.
    hurry: Arc<Notify>,
    confirmation: Option<Confirmation>,
    /// The first and the last of its responses since a gap.
    responded: Option<(Monotonic, Monotonic)>,
    /// The last time that its machine refused a connection: it does not run.
    refused: Option<Monotonic>,
    /// Its last request to this process.
    heard: Option<Monotonic>,
}

#[derive(Debug, Default)]
struct State {
    last_ticket: Ticket,
    peers: BTreeMap<NodeId, Peer>,
    /// The other brokers in service, by this one's metadata.
    unfenced: Vec<NodeId>,
    /// All other registered brokers if access can be revoked; else empty.
    registered: Vec<NodeId>,
    /// The offset of metadata that this broker lacks, and must not serve without.
    missed: Option<Offset>,
}

impl State {
    fn given_by(&self, nodes: &[NodeId]) -> impl Iterator<Item = &Confirmation> {
        nodes.iter().filter_map(|node| self.peers.get(node)?.confirmation.as_ref())
    }
}

#[derive(Debug, Default)]
pub(super) struct Confirmations {
    state: Mutex<State>,
    changed: Notify,
}

impl Confirmations {
    /// Has these brokers asked at once.
    pub(super) fn request(&self, nodes: &[NodeId]) -> Ticket {
        let mut state = self.state.lock();
        state.last_ticket.0 += 1;
        for node in nodes {
            state.peers.entry(*node).or_default().hurry.notify_one();
        }
        state.last_ticket
    }

    pub(super) fn last_ticket(&self) -> Ticket {
        self.state.lock().last_ticket
    }

    pub(super) fn hurry(&self, node: NodeId) -> Arc<Notify> {
        Arc::clone(&self.state.lock().peers.entry(node).or_default().hurry)
    }

    pub(super) fn has_missed(&self) -> bool {
        self.state.lock().missed.is_some()
    }

    /// Counts those of `nodes` whose last confirmation is `such`; none while this broker has missed something.
    pub(super) fn count(
        &self,
        nodes: &[NodeId],
        such: impl Fn(&Confirmation) -> bool,
    ) -> Option<usize> {
        let state = self.state.lock();
        state.missed.is_none().then(|| state.given_by(nodes).filter(|it| such(it)).count())
    }

    /// Looks again after each response. The future may be dropped.
    pub(super) async fn until(&self, is_done: impl Fn() -> bool) {
        loop {
            let changed = self.changed.notified();
            if is_done() {
                return;
            }
            changed.await;
        }
    }

    /// Takes in a response. One that comes more than `gap` after the last begins a new run.
    pub(super) fn responded(
        &self,
        node: NodeId,
        confirmation: Option<Confirmation>,
        (now, gap): (Monotonic, Duration),
    ) {
        let mut state = self.state.lock();
        let peer = state.peers.entry(node).or_default();
        let run = peer.responded.filter(|(_, last)| now.since(*last) <= gap);
        peer.responded = Some((run.map_or(now, |(first, _)| first), now));
        peer.confirmation = confirmation;
        drop(state);
        self.changed.notify_waiters();
    }

    /// Notes that nothing counts until this broker has the metadata up to `offset`. Returns true if that is news.
    pub(super) fn note_missed(&self, offset: Offset) -> bool {
        let mut state = self.state.lock();
        let before = state.missed;
        state.missed = before.max(Some(offset));
        before.is_none()
    }

    pub(super) fn note_own_metadata(
        &self,
        offset: Offset,
        unfenced: Vec<NodeId>,
        registered: Vec<NodeId>,
    ) {
        let mut state = self.state.lock();
        state.missed.take_if(|missed| *missed <= offset);
        (state.unfenced, state.registered) = (unfenced, registered);
    }

    pub(super) fn note_refused(&self, node: NodeId, now: Monotonic) {
        self.state.lock().peers.entry(node).or_default().refused = Some(now);
    }

    /// True if more brokers have been silent for `span` than are on this side. Then this is probably the side that is cut off.
    pub(super) fn is_outnumbered(&self, now: Monotonic, span: Duration) -> bool {
        let state = self.state.lock();
        let is_recent = |at: Option<Monotonic>| at.is_some_and(|at| now.since(at) <= span);
        let (mut here, mut silent) = (1, 0);
        for peer in state.unfenced.iter().map(|node| state.peers.get(node)) {
            match peer {
                Some(peer) if is_recent(peer.responded.map(|(_, last)| last)) => here += 1,
                Some(peer) if is_recent(peer.refused) => {}
                Some(_) | None => silent += 1,
            }
        }
        silent > here
    }

    /// True if a revocation may have succeeded without any broker on this side. Brokers that are fenced or refuse connections
    /// count against it: they may run behind a firewall.
    pub(super) fn lacks_majority(&self, now: Monotonic) -> bool {
        let state = self.state.lock();
        let confirming = state.given_by(&state.registered).filter(|it| now <= it.expires).count();
        confirming * 2 < state.registered.len()
    }

    pub(super) fn note_heard(&self, node: NodeId, now: Monotonic) {
        self.state.lock().peers.entry(node).or_default().heard = Some(now);
    }

    pub(super) fn has_heard(&self, node: NodeId) -> bool {
        self.state.lock().peers.get(&node).is_some_and(|peer| peer.heard.is_some())
    }

    /// Counts the brokers that have responded for a whole `span` in which no broker has sent a request here.
    pub(super) fn count_shut_out(&self, listening: Range<Monotonic>, span: Duration) -> usize {
        let state = self.state.lock();
        let heard = state.peers.values().filter_map(|it| it.heard).fold(listening.start, Ord::max);
        let runs = state.peers.values().filter_map(|peer| peer.responded);
        let runs = runs.filter(|(_, last)| listening.end.since(*last) <= span);
        runs.filter(|(first, last)| last.since(heard.max(*first)) > span).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_is_shut_out_only_after_a_whole_span_of_responses_without_a_request() {
        let (confirmations, second) = (Confirmations::default(), Duration::from_secs(1));
        let at = |seconds| Monotonic(second * seconds);
        let after = |times: &[u32]| {
            times.iter().for_each(|it| confirmations.responded(NodeId(2), None, (at(*it), second)));
            confirmations.count_shut_out(at(1)..at(*times.last().unwrap_or(&99)), second * 2)
        };
        assert_eq!(after(&[0, 1, 2, 3]), 0, "this broker did not listen at first");
        assert_eq!(after(&[4]), 1);
        assert_eq!(after(&[9, 10]), 0, "it stood still");
        assert_eq!(after(&[11, 12]), 1);
        assert_eq!(after(&[]), 0, "the peer has died since");
        confirmations.note_heard(NodeId(3), at(11));
        assert_eq!(after(&[13]), 0, "another broker reaches it");
    }

    #[test]
    fn rule_outage_minority_is_outnumbered_by_silent_brokers_but_not_by_dead_ones() {
        let (confirmations, span) = (Confirmations::default(), Duration::from_secs(2));
        let now = Monotonic(span);
        confirmations.note_own_metadata(Offset::ZERO, (2..=5).map(NodeId).collect(), Vec::new());
        confirmations.responded(NodeId(2), None, (now, span));
        assert!(confirmations.is_outnumbered(now, span));
        confirmations.note_refused(NodeId(3), now);
        assert!(!confirmations.is_outnumbered(now, span));
        assert!(confirmations.is_outnumbered(now.plus(span * 2), span));
    }
}
