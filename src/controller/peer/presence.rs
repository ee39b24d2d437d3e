//! Tracks which process holds each metadata directory, as far as this node has met it. Two
//! processes with the same directory are a node and a copy of it, made for a backup, for example.
//! Only one of them may count: the first, for as long as it is heard.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use ottla_types::{Clock, DirectoryId, IncarnationId, Monotonic, NodeId};

/// A process that was silent for this long no longer holds its directory: its machine may be gone
/// without a word, and its disk may be in another one. Nodes speak to the voters many times a
/// second.
const SILENCE: Duration = Duration::from_secs(1);

/// The processes with which this node is connected.
pub struct Presence {
    clock: Arc<dyn Clock>,
    began: Monotonic,
    sessions: AtomicU64,
    holders: Mutex<BTreeMap<DirectoryId, Holder>>,
}

#[derive(Debug)]
struct Holder {
    process: IncarnationId,
    node_id: NodeId,
    /// The time at which each open connection was last heard.
    connections: BTreeMap<u64, Monotonic>,
    heard: Monotonic,
}

impl Holder {
    fn is_present(&self, now: Monotonic) -> bool {
        !self.connections.is_empty() && now.since(self.heard) < SILENCE
    }

    /// Nodes of 0.1.0 do not name their process.
    fn is(&self, node_id: NodeId, process: IncarnationId) -> bool {
        self.node_id == node_id && [process, IncarnationId::ZERO].contains(&self.process)
    }
}

/// A connection with a process. It counts until it is dropped.
#[derive(Debug)]
pub struct PeerSession {
    presence: Arc<Presence>,
    directory: DirectoryId,
    process: IncarnationId,
    number: u64,
}

/// Another process holds the directory.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "metadata directory {directory} is in use by node {node_id}, which is alive: this is a copy of it. \
     `ottla storage new-cluster` makes a copied cluster one of its own"
)]
pub struct Taken {
    directory: DirectoryId,
    node_id: NodeId,
}

impl Taken {
    /// Returns the error for a directory that a process of `node_id` holds.
    pub fn by(node_id: NodeId, directory: DirectoryId) -> Taken {
        Taken { directory, node_id }
    }
}

impl Presence {
    pub fn new(clock: Arc<dyn Clock>) -> Presence {
        Presence {
            began: clock.monotonic(),
            sessions: AtomicU64::new(0),
            clock,
            holders: Mutex::default(),
        }
    }

    /// The time that other processes have had to connect.
    pub fn age(&self) -> Duration {
        self.clock.monotonic().since(self.began)
    }

    /// True if a process with that directory is connected, and was heard a moment ago.
    pub fn is_held(&self, directory: DirectoryId) -> bool {
        let now = self.clock.monotonic();
        self.holders.lock().get(&directory).is_some_and(|it| it.is_present(now))
    }

    /// True if a connection with that process is open. One that fell silent long before its others may be half-open.
    pub fn is_connected(&self, node_id: NodeId, process: IncarnationId) -> bool {
        let is_open = |it: &Holder| it.connections.values().any(|at| it.heard.since(*at) < SILENCE);
        self.holders.lock().values().any(|it| it.is(node_id, process) && is_open(it))
    }

    /// True if that process is the last with its directory that has been connected.
    pub fn has_met(&self, node_id: NodeId, process: IncarnationId) -> bool {
        self.holders.lock().values().any(|it| it.is(node_id, process))
    }

    /// Records a new connection with that process.
    ///
    /// # Errors
    /// Another process holds the directory.
    pub fn enter(
        self: &Arc<Self>,
        directory: DirectoryId,
        node_id: NodeId,
        process: IncarnationId,
    ) -> Result<PeerSession, Taken> {
        let heard = self.clock.monotonic();
        let mut holders = self.holders.lock();
        let newcomer = || Holder { process, node_id, connections: BTreeMap::new(), heard };
        let holder = holders.entry(directory).or_insert_with(newcomer);
        if holder.process != process {
            if holder.is_present(heard) {
                return Err(Taken { directory, node_id: holder.node_id });
            }
            *holder = newcomer();
        }
        let number = self.sessions.fetch_add(1, Ordering::Relaxed);
        holder.connections.insert(number, heard);
        holder.heard = heard;
        Ok(PeerSession { presence: Arc::clone(self), directory, process, number })
    }
}

impl PeerSession {
    /// Records that the process has sent something.
    pub fn note_heard(&self) {
        let now = self.presence.clock.monotonic();
        self.change(|holder| {
            holder.heard = now;
            holder.connections.insert(self.number, now);
        });
    }

    /// A process that has lost its directory in the meantime changes nothing.
    fn change(&self, change: impl FnOnce(&mut Holder)) {
        let mut holders = self.presence.holders.lock();
        if let Some(holder) = holders.get_mut(&self.directory)
            && holder.process == self.process
        {
            change(holder);
        }
    }
}

impl Drop for PeerSession {
    fn drop(&mut self) {
        self.change(|holder| _ = holder.connections.remove(&self.number));
    }
}

impl fmt::Debug for Presence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Presence").field("holders", &self.holders).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use uuid::Uuid;

    use super::*;
    use ottla_types::TimestampMs;
    use ottla_types::clock::ManualClock;

    #[test]
    fn first_process_holds_a_metadata_directory_while_it_is_heard() {
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let presence = Arc::new(Presence::new(clock.clone()));
        let enter = |process: u128| {
            presence.enter(DirectoryId::from(7), NodeId(1), IncarnationId(Uuid::from_u128(process)))
        };
        let (first, second) = (enter(1).unwrap(), enter(1).unwrap());
        let refused = enter(2).unwrap_err();
        assert!(refused.to_string().contains("in use by node 1"), "{refused}");
        drop(first);
        assert!(enter(2).is_err(), "one connection is left");
        clock.advance(SILENCE / 2);
        second.note_heard();
        clock.advance(SILENCE / 2);
        assert!(enter(2).is_err());
        clock.advance(SILENCE / 2);
        let successor = enter(2).unwrap();
        second.note_heard();
        drop(second);
        assert!(enter(1).is_err(), "who comes back late finds the place taken");
        drop(successor);
        assert!(enter(3).is_ok(), "a process that has ended holds nothing");
    }

    #[test]
    fn half_open_connection_does_not_hide_the_end_of_the_others() {
        let clock = Arc::new(ottla_types::clock::ManualClock::at(ottla_types::TimestampMs(0)));
        let presence = Arc::new(Presence::new(clock.clone()));
        let (node, process) = (NodeId(1), IncarnationId(uuid::Uuid::from_u128(1)));
        let enter = || presence.enter(DirectoryId::from(1), node, process).unwrap();
        let _half_open = enter();
        clock.advance(SILENCE);
        let working = enter();
        clock.advance(SILENCE * 5);
        assert!(presence.is_connected(node, process), "it may be paused");
        drop(working);
        assert!(!presence.is_connected(node, process));
    }
}
