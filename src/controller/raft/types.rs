//! Ottla's choices for openraft's type parameters, and short names for the resulting types.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::raft::runtime::SeededRuntime;
use ottla_metadata::timeline::Occasion;
use ottla_net::transport::HostPort;
use ottla_types::{DirectoryId, NodeId};

openraft::declare_raft_types!(
    /// openraft's type parameters, set to Ottla's types.
    pub TypeConfig:
        D            = EntryData,
        R            = EntryOutcome,
        NodeId       = DirectoryId,
        Node         = MemberNode,
        Entry        = openraft::Entry<TypeConfig>,
        SnapshotData = std::io::Cursor<Vec<u8>>,
        AsyncRuntime = SeededRuntime,
);

/// A member's `node.id` and the address of its CONTROLLER listener.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberNode {
    pub node_id: NodeId,
    pub host: String,
    pub port: u16,
}

impl MemberNode {
    /// Returns the placeholder for a voter whose directory was given up with `--unsafe-recover`. It
    /// has no address: nobody connects to that directory again. It stays in the membership, so that
    /// every member knows which directory to refuse, and that the node with this id may vote again
    /// once it comes back with an empty disk.
    pub fn given_up(node_id: NodeId) -> MemberNode {
        MemberNode { node_id, host: String::new(), port: 0 }
    }

    /// True if this is the placeholder for a directory that was given up.
    pub fn is_given_up(&self) -> bool {
        self.host.is_empty() && self.port == 0
    }
}

/// Returns where a member is reached.
pub fn address(node: &MemberNode) -> HostPort {
    HostPort::new(node.host.clone(), node.port)
}

/// One decided batch: the records of one or more commands, proposed as one entry.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryData {
    /// Metadata records, each encoded separately.
    pub records: Vec<Bytes>,
    /// The term in which the records were decided. In another term the entry changes nothing.
    pub decided_in_term: u64,
    /// The version of the image on which the records were decided. On another one the entry changes
    /// nothing.
    pub decided_on_version: u64,
    /// The time and the author of the decision; none in entries from before there was a timeline.
    pub occasion: Option<Occasion>,
}

/// The result of applying one entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum EntryOutcome {
    /// The entry carries no metadata: a leader's blank or a membership.
    #[default]
    NoRecords,
    /// The records were applied.
    Applied {
        /// The image's new version.
        version: u64,
    },
    /// The entry was decided on another image or in another term, and changed nothing.
    Outdated {
        /// The image's version, which is unchanged.
        version: u64,
    },
}

/// The ends of a member's log, for its leader to compare.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogMarks {
    /// The last entry that the member has acted on.
    pub applied: Option<EntryMark>,
    pub last: Option<EntryMark>,
}

/// Identifies an entry, also among those of a term that was used twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryMark {
    pub log_id: LogId,
    /// The checksum of its content; none if the entry is purged.
    pub checksum: Option<u32>,
}

pub type Raft = openraft::Raft<TypeConfig>;
pub type Entry = openraft::Entry<TypeConfig>;
/// A term and an index.
pub type LogId = openraft::LogId<DirectoryId>;
pub type Vote = openraft::Vote<DirectoryId>;
/// Voters and learners.
pub type Membership = openraft::Membership<DirectoryId, MemberNode>;
/// Voters and learners, with the id of the entry that set them.
pub type StoredMembership = openraft::StoredMembership<DirectoryId, MemberNode>;
/// A snapshot's id, the last entry that it covers, and the membership.
pub type SnapshotMeta = openraft::SnapshotMeta<DirectoryId, MemberNode>;
/// A snapshot and its bytes.
pub type Snapshot = openraft::Snapshot<TypeConfig>;
/// The raft node's report on its own state.
pub type Metrics = openraft::RaftMetrics<DirectoryId, MemberNode>;
/// A failed read or write of the store; it stops the raft node.
pub type StorageError = openraft::StorageError<DirectoryId>;
/// The part of a [`StorageError`] that says what was being done.
pub type StorageIoError = openraft::StorageIOError<DirectoryId>;

/// True if the node leads. One that has lost its vote goes on as leader for openraft, but not for the
/// cluster.
pub fn leads(metrics: &Metrics) -> bool {
    metrics.state == openraft::ServerState::Leader
        && metrics.membership_config.voter_ids().any(|voter| voter == metrics.id)
}

/// True if the node leads, and the loss of its vote is committed: then the others have to elect.
pub fn has_to_resign(metrics: &Metrics) -> bool {
    let applied = metrics.last_applied.as_ref() >= metrics.membership_config.log_id().as_ref();
    metrics.state == openraft::ServerState::Leader && !leads(metrics) && applied
}

/// Returns the log id of `term` and `index`. A term has only one leader (feature
/// `single-term-leader`), so the term alone identifies it.
pub fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(openraft::CommittedLeaderId::new(term, DirectoryId::ZERO), index)
}

/// The vote with which a group's first snapshot is installed: openraft takes snapshots only from a leader.
/// It names no node, and is less than every vote that is ever given.
pub fn founding_vote() -> Vote {
    Vote::new_committed(0, DirectoryId::ZERO)
}
