//! The times at which this node last had answers from the quorum's members, and messages from its leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use ottla_types::{Clock, DirectoryId, Monotonic};

/// Each member's last answer to an RPC of this node.
#[derive(Debug)]
pub struct Contacts {
    clock: Arc<dyn Clock>,
    last: Mutex<BTreeMap<DirectoryId, Monotonic>>,
    /// Send time of the last entries or heartbeat that each member accepted from this node as
    /// leader.
    followed: Mutex<BTreeMap<DirectoryId, Monotonic>>,
    has_followed: Notify,
    /// Members whose last RPC failed.
    silent: Mutex<BTreeSet<DirectoryId>>,
    /// Time of the last message that this node got from a leader, or at which it was the active
    /// controller itself.
    led: Mutex<Monotonic>,
    /// Number of messages from a leader on which this node is working.
    messages: AtomicUsize,
    /// Time of this node's start.
    began: Monotonic,
}

/// A message from a leader, for as long as this node works on it. On a slow disk that may take seconds, in
/// which the leader sends nothing else.
#[derive(Debug)]
pub struct Led<'a>(&'a Contacts);

impl Drop for Led<'_> {
    fn drop(&mut self) {
        self.0.note_led();
        self.0.messages.fetch_sub(1, Ordering::AcqRel);
    }
}

impl Contacts {
    pub fn new(clock: Arc<dyn Clock>) -> Contacts {
        let began = clock.monotonic();
        Contacts {
            clock,
            last: Mutex::default(),
            followed: Mutex::default(),
            has_followed: Notify::new(),
            silent: Mutex::default(),
            led: Mutex::new(began),
            messages: AtomicUsize::new(0),
            began,
        }
    }

    /// Returns the time of this node's start.
    pub fn began(&self) -> Monotonic {
        self.began
    }

    /// Records a message from a leader.
    pub fn led(&self) -> Led<'_> {
        self.messages.fetch_add(1, Ordering::AcqRel);
        Led(self)
    }

    /// Records that this node hears a leader, or is the active controller.
    pub fn note_led(&self) {
        *self.led.lock() = self.clock.monotonic();
    }

    /// Returns for how long no leader has sent this node anything, at most since its start.
    pub fn leaderless(&self) -> Duration {
        match self.messages.load(Ordering::Acquire) {
            0 => self.clock.monotonic().since(*self.led.lock()),
            _ => Duration::ZERO,
        }
    }

    /// Returns when the member last answered.
    pub fn last(&self, member: DirectoryId) -> Option<Monotonic> {
        self.last.lock().get(&member).copied()
    }

    /// Returns the send time of the last message that the member accepted from this leader.
    pub fn followed(&self, member: DirectoryId) -> Option<Monotonic> {
        self.followed.lock().get(&member).copied()
    }

    /// Records an answer. Returns true if it ends a silence.
    pub(super) fn answered(&self, member: DirectoryId) -> bool {
        self.last.lock().insert(member, self.clock.monotonic());
        self.silent.lock().remove(&member)
    }

    /// Records that the member accepted a message that this leader sent at `sent`.
    pub(super) fn follows(&self, member: DirectoryId, sent: Monotonic) {
        let mut followed = self.followed.lock();
        let known = followed.entry(member).or_insert(sent);
        *known = sent.max(*known);
        self.has_followed.notify_waiters();
    }

    /// Returns a future that ends when any member next accepts a message of this leader.
    pub(super) fn next_followed(&self) -> Notified<'_> {
        self.has_followed.notified()
    }

    /// Records a failed RPC. Returns true if a silence begins with it.
    pub(super) fn failed(&self, member: DirectoryId) -> bool {
        self.silent.lock().insert(member)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::TimestampMs;
    use ottla_types::clock::ManualClock;

    #[test]
    fn member_failure_and_recovery_are_each_reported_once() {
        let contacts = Contacts::new(Arc::new(ManualClock::at(TimestampMs(0))));
        let member = DirectoryId(uuid::Uuid::from_u128(1));
        assert!(!contacts.answered(member), "it was never silent");
        assert!(contacts.failed(member));
        assert!(!contacts.failed(member));
        assert!(contacts.answered(member));
        assert!(!contacts.answered(member));
    }

    #[test]
    fn node_is_not_leaderless_while_it_handles_a_leaders_message() {
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let contacts = Contacts::new(clock.clone());
        let pass = |seconds| clock.advance(Duration::from_secs(seconds));
        pass(3);
        assert_eq!(contacts.leaderless(), Duration::from_secs(3));
        let message = contacts.led();
        pass(30);
        assert_eq!(contacts.leaderless(), Duration::ZERO);
        drop(message);
        pass(1);
        assert_eq!(contacts.leaderless(), Duration::from_secs(1));
    }
}
