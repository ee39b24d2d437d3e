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
/// this node's own clock. Voters that accepted them elect no other leader for a lease of their own. Each
/// node stretches that by its own round trips, so only the unstretched length is a promise.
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

impl LeaderTerm {
    /// True if the leader and the voters that `counts` accepts are a majority.
    fn has_majority(&self, counts: impl Fn(DirectoryId) -> bool) -> bool {
        let counts = |voter: &&DirectoryId| **voter == self.itself || counts(**voter);
        // While the voters change there are two configurations, and a majority of each is needed.
        let configurations = self.membership.membership().get_joint_config();
        configurations.iter().all(|voters| voters.iter().filter(counts).count() > voters.len() / 2)
    }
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

    /// Waits until this voter's promise to its leader has run out. Returns false if it has given a new one.
    pub async fn outwait_promise(&self) -> bool {
        let left = self.length.saturating_sub(self.contacts.leaderless());
        if !left.is_zero() {
            tokio::time::sleep(left).await;
        }
        self.contacts.leaderless() >= self.length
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
        leader_term.has_majority(|voter| {
            let followed = self.contacts.followed(voter);
            let last = followed.map_or(leader_term.since, |at| at.max(leader_term.since));
            now.since(last) <= length
        })
    }

    /// Returns true once it is certain that the leader of `term` had no successor at `at`, and false if that takes
    /// longer than a lease. It has to wait only where round trips take longer than the voters' promise lasts.
    pub async fn was_certain_at(&self, term: u64, at: Monotonic) -> bool {
        let has_promised =
            |voter| self.contacts.followed(voter).is_some_and(|sent| at.since(sent) <= self.length);
        let is_promised = || {
            let leader_term = self.leader_term.lock();
            leader_term
                .as_ref()
                .filter(|it| it.term == term)
                .map(|it| it.has_majority(has_promised))
        };
        let promised = async {
            loop {
                let next = self.contacts.next_followed();
                match is_promised() {
                    Some(false) => next.await,
                    outcome => return outcome.is_some(),
                }
            }
        };
        tokio::time::timeout(self.length(), promised).await.unwrap_or(false)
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

    #[tokio::test(start_paused = true)]
    async fn a_stretched_lease_is_no_promise_of_the_voters() {
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let contacts = Arc::new(Contacts::new(clock.clone()));
        let trips = Arc::<RoundTrips>::default();
        trips.note(NodeId(2), Monotonic::default(), Monotonic(Duration::from_millis(200)));
        let pace = Arc::new(Pace::new(trips));
        pace.now();
        let lease =
            Lease::new(clock.clone(), Duration::from_millis(300), pace, Arc::clone(&contacts));
        lease.observe(&leader(vec![BTreeSet::from([1, 2, 3].map(member))]));
        assert!(!lease.was_certain_at(3, clock.monotonic()).await, "nobody has answered yet");
        contacts.follows(member(2), clock.monotonic());
        clock.advance(Duration::from_millis(300));
        assert!(lease.was_certain_at(3, clock.monotonic()).await);
        clock.advance(Duration::from_secs(1));
        let came = clock.monotonic();
        assert!(lease.is_held());
        assert!(!lease.was_certain_at(3, came).await, "the others' leases may be short");
        let answer = async {
            tokio::time::sleep(Duration::from_millis(400)).await;
            clock.advance(Duration::from_millis(400));
            contacts.follows(member(3), came);
        };
        assert!(tokio::join!(lease.was_certain_at(3, came), answer).0, "a late answer proves it");
        assert!(!lease.was_certain_at(2, came).await, "but not for an earlier term");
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
