//! The leader lease, which a leader holds only as long as a majority of the voters follows it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use crate::raft::contacts::Contacts;
use crate::raft::pace::Pace;
use crate::raft::types::{Metrics, StoredMembership, leads};
use ottla_types::{Clock, DirectoryId, Monotonic};

/// The leader's lease. It runs from the send time of the messages that a majority has accepted, by
/// this node's own clock: voters that accepted them elect no other leader for as long.
#[derive(Debug)]
pub struct Lease {
    clock: Arc<dyn Clock>,
    length: Duration,
    pace: Arc<Pace>,
    contacts: Arc<Contacts>,
    leader_term: Mutex<Option<LeaderTerm>>,
    /// True while this node may not lead, whoever follows it.
    is_waived: AtomicBool,
}

#[derive(Debug, Clone)]
struct LeaderTerm {
    term: u64,
    itself: DirectoryId,
    /// Time of the election. The lease of a leader that nobody has answered yet begins here.
    since: Monotonic,
    membership: Arc<StoredMembership>,
}

impl Lease {
    /// `length` is in openraft's time. After that long the others may have elected another leader.
    pub fn new(
        clock: Arc<dyn Clock>,
        length: Duration,
        pace: Arc<Pace>,
        contacts: Arc<Contacts>,
    ) -> Lease {
        let is_waived = AtomicBool::new(false);
        Lease { clock, length, pace, contacts, leader_term: Mutex::new(None), is_waived }
    }

    /// Gives up the right to lead, or takes it back. Without it a leader sends the others nothing more,
    /// so they elect another one: openraft 0.9 cannot hand its leadership on.
    pub fn waive(&self, is_waived: bool) {
        self.is_waived.store(is_waived, Ordering::Release);
    }

    /// True while this node may not lead.
    pub fn is_waived(&self) -> bool {
        self.is_waived.load(Ordering::Acquire)
    }

    /// Updates the lease from the raft node's metrics.
    pub fn observe(&self, metrics: &Metrics) {
        let now = self.clock.monotonic();
        let mut leader_term = self.leader_term.lock();
        if !leads(metrics) {
            *leader_term = None;
            return;
        }
        let before =
            leader_term.as_ref().filter(|leader_term| leader_term.term == metrics.current_term);
        *leader_term = Some(LeaderTerm {
            term: metrics.current_term,
            itself: metrics.id,
            since: before.map_or(now, |leader_term| leader_term.since),
            membership: Arc::clone(&metrics.membership_config),
        });
    }

    /// Returns the lease's length in real time.
    pub fn length(&self) -> Duration {
        self.pace.real(self.length)
    }

    /// Returns false only for a leader that has waived its lease, or that no majority has answered for a
    /// whole one.
    pub fn is_held(&self) -> bool {
        let now = self.clock.monotonic();
        let leader_term = self.leader_term.lock();
        let Some(leader_term) = &*leader_term else { return true };
        if self.is_waived() {
            return false;
        }
        let length = self.length();
        let hears = |voter: &DirectoryId| {
            let followed = self.contacts.followed(*voter);
            let last = followed.map_or(leader_term.since, |at| at.max(leader_term.since));
            *voter == leader_term.itself || now.since(last) <= length
        };
        // While the voters change there are two configurations, and a majority of each is needed.
        leader_term
            .membership
            .membership()
            .get_joint_config()
            .iter()
            .all(|voters| voters.iter().filter(|voter| hears(voter)).count() > voters.len() / 2)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::collections::BTreeSet;

    use openraft::ServerState;

    use super::*;
    use crate::peer::RoundTrips;
    use crate::raft::types::Membership;
    use ottla_types::clock::ManualClock;
    use ottla_types::{NodeId, TimestampMs};

    fn member(number: u64) -> DirectoryId {
        DirectoryId::from(number)
    }

    fn leader(configurations: Vec<BTreeSet<DirectoryId>>) -> Metrics {
        let mut metrics = Metrics::new_initial(member(1));
        metrics.state = ServerState::Leader;
        metrics.current_term = 3;
        let membership = Membership::new(configurations, ());
        metrics.membership_config = Arc::new(StoredMembership::new(None, membership));
        metrics
    }

    fn near() -> Arc<Pace> {
        let trips = Arc::<RoundTrips>::default();
        let at = |ms| Monotonic(Duration::from_millis(ms));
        (1..100).for_each(|ms| trips.note(NodeId(2), at(ms - 1), at(ms)));
        Arc::new(Pace::new(trips))
    }

    #[tokio::test]
    async fn a_leader_whom_no_majority_follows_loses_its_lease() {
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let contacts = Arc::new(Contacts::new(clock.clone()));
        let length = Duration::from_millis(300);
        let lease = Lease::new(clock.clone(), length, near(), Arc::clone(&contacts));
        clock.advance(Duration::from_secs(1));
        assert!(lease.is_held(), "a follower has no lease to lose");
        let three = BTreeSet::from([1, 2, 3].map(member));
        let metrics = leader(vec![three.clone()]);
        lease.observe(&metrics);
        clock.advance(Duration::from_millis(200));
        lease.observe(&metrics);
        assert!(lease.is_held());
        clock.advance(Duration::from_millis(200));
        lease.observe(&metrics);
        assert!(!lease.is_held(), "nobody has answered since its election");
        let sent = clock.monotonic();
        clock.advance(Duration::from_millis(250));
        contacts.follows(member(2), sent);
        assert!(lease.is_held());
        clock.advance(Duration::from_millis(51));
        assert!(!lease.is_held(), "the lease is as old as the question, not as the answer");

        lease.waive(true);
        contacts.follows(member(2), clock.monotonic());
        assert!(!lease.is_held(), "it has resigned");
        lease.waive(false);
        assert!(lease.is_held());

        lease.observe(&leader(vec![three, BTreeSet::from([1, 4, 5].map(member))]));
        assert!(!lease.is_held(), "of the voters to come none has answered");
        contacts.follows(member(5), clock.monotonic());
        assert!(lease.is_held());
        clock.advance(Duration::from_secs(1));
        lease.observe(&leader(vec![BTreeSet::from([member(1)])]));
        assert!(lease.is_held(), "a single voter needs nobody");
        lease.observe(&Metrics::new_initial(member(1)));
        assert!(lease.is_held());
    }
}
