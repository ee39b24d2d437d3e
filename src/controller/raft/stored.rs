//! The raft group's on-disk data as versioned messages, and conversions from and to openraft's
//! types.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use uuid::Uuid;

use crate::raft::types::{LogId, MemberNode, Membership, SnapshotMeta, StoredMembership, log_id};
use ottla_metadata::timeline::{LastSign, Occasion};
use ottla_protocol::codec::{Message, Reader, Str, Writer};
use ottla_types::{DirectoryId, NodeId, TimestampMs};

ottla_protocol::message! {
    /// A position in the metadata log.
    pub struct StoredLogId {
        term: i64 [0..];
        index: i64 [0..];
    }

    /// A slot of `quorum-state`.
    pub message QuorumStateBody (flexible 0) {
        /// False if this node never voted.
        has_vote: bool [0..];
        vote_term: i64 [0..];
        /// All zero if the vote is for nobody.
        voted_for: Uuid [0..];
        /// True if a majority granted the vote.
        vote_committed: bool [0..];
        committed: Option<StoredLogId> [0..];
        purged: Option<StoredLogId> [0..];
        synced_end: i64 [0..];
    }

    /// A member of the raft group.
    pub struct StoredMember {
        directory_id: Uuid [0..];
        node_id: i32 [0..];
        host: Str [0..];
        port: u16 [0..];
    }

    /// The voters of one configuration. There are two configurations while the voters change.
    pub struct StoredVoters {
        directory_ids: Vec<Uuid> [0..];
    }

    /// The raft group's voters and members.
    pub message MembershipBody (flexible 0) {
        configurations: Vec<StoredVoters> [0..];
        members: Vec<StoredMember> [0..];
    }

    /// The time at which a broker was last known to be alive.
    pub struct StoredLastSign {
        node_id: i32 [0..];
        at_ms: i64 [0..];
    }

    /// The time of a decision and the controller that made it.
    pub struct StoredOccasion {
        at_ms: i64 [0..];
        controller: i32 [0..];
        last_signs: Vec<StoredLastSign> [0..];
        /// The client that requested the change. Null if there was none, or if the entry is older
        /// than this field.
        asked_by: Option<Str> [0.., tag 0];
    }

    /// An entry that carries metadata.
    pub message EntryBody (flexible 0) {
        decided_in_term: i64 [0..];
        decided_on_version: i64 [0..];
        /// Metadata records, each with its own type and version.
        records: Vec<Bytes> [0..];
        /// Null in entries from before there was a timeline.
        occasion: Option<StoredOccasion> [0.., tag 0];
    }

    /// The header of a snapshot: the entries that it covers, and the membership.
    pub message SnapshotHeader (flexible 0) {
        snapshot_id: Str [0..];
        last: Option<StoredLogId> [0..];
        membership_at: Option<StoredLogId> [0..];
        membership: Bytes [0..];
    }
}

/// Stored data that cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what} cannot be read: {reason}")]
pub struct StoredError {
    /// The kind of data.
    pub what: &'static str,
    pub reason: String,
}

/// A message of the raft group, which has only one version so far.
pub trait Stored: Message {
    /// The version that is written.
    const VERSION: i16 = 0;
    /// The message's name in errors.
    const WHAT: &'static str;

    /// Encodes the message in [`Stored::VERSION`].
    fn to_bytes(&self) -> Bytes {
        let mut writer = Writer::new();
        match self.encode(&mut writer, Self::VERSION) {
            Ok(()) => writer.into_bytes(),
            // Every field exists in every version, and lengths are far below their limits.
            Err(error) => unreachable!("{} cannot be written: {error}", Self::WHAT),
        }
    }

    /// Decodes a message; no bytes may be left over.
    fn from_bytes(bytes: Bytes, version: i16) -> Result<Self, StoredError> {
        let failed = |reason: String| StoredError { what: Self::WHAT, reason };
        if version != Self::VERSION {
            return Err(failed(format!("its version {version} is not known here")));
        }
        let mut reader = Reader::new(bytes);
        let message =
            Self::decode(&mut reader, version).map_err(|error| failed(error.to_string()))?;
        match reader.remaining() {
            0 => Ok(message),
            left => Err(failed(format!("{left} bytes are left over"))),
        }
    }
}

impl Stored for QuorumStateBody {
    const WHAT: &'static str = "the quorum's state";
}

impl Stored for MembershipBody {
    const WHAT: &'static str = "the quorum's membership";
}

impl Stored for EntryBody {
    const WHAT: &'static str = "a metadata entry";
}

impl Stored for SnapshotHeader {
    const WHAT: &'static str = "the header of a metadata snapshot";
}

impl From<&Occasion> for StoredOccasion {
    fn from(occasion: &Occasion) -> Self {
        let signs = occasion.last_signs.iter();
        let last_signs =
            signs.map(|sign| StoredLastSign { node_id: sign.node_id.0, at_ms: sign.at.0 });
        Self {
            at_ms: occasion.at.0,
            controller: occasion.controller.0,
            last_signs: last_signs.collect(),
            asked_by: occasion.asked_by.as_deref().map(Str::from),
        }
    }
}

impl From<StoredOccasion> for Occasion {
    fn from(stored: StoredOccasion) -> Self {
        let signs = stored.last_signs.into_iter();
        let last_signs = signs
            .map(|sign| LastSign { node_id: NodeId(sign.node_id), at: TimestampMs(sign.at_ms) });
        Self {
            at: TimestampMs(stored.at_ms),
            controller: NodeId(stored.controller),
            last_signs: last_signs.collect(),
            asked_by: stored.asked_by.map(|by| by.as_str().to_owned()),
        }
    }
}

impl StoredLogId {
    /// True if such a position can exist, and another one after it.
    fn is_sound(&self) -> bool {
        self.term >= 0 && (0..i64::MAX).contains(&self.index)
    }
}

impl QuorumStateBody {
    /// True if all positions in the message can exist.
    pub fn is_sound(&self) -> bool {
        let mut positions = self.committed.iter().chain(&self.purged);
        self.vote_term >= 0 && self.synced_end >= 0 && positions.all(StoredLogId::is_sound)
    }
}

impl From<&LogId> for StoredLogId {
    fn from(id: &LogId) -> Self {
        Self { term: id.leader_id.term as i64, index: id.index as i64 }
    }
}

impl From<&StoredLogId> for LogId {
    fn from(stored: &StoredLogId) -> Self {
        log_id(stored.term as u64, stored.index as u64)
    }
}

impl From<&Membership> for MembershipBody {
    fn from(membership: &Membership) -> Self {
        let configurations = membership.get_joint_config().iter().map(|voters| StoredVoters {
            directory_ids: voters.iter().map(|directory_id| directory_id.0).collect(),
        });
        let members = membership.nodes().map(|(directory_id, node)| StoredMember {
            directory_id: directory_id.0,
            node_id: node.node_id.0,
            host: Str::from(node.host.as_str()),
            port: node.port,
        });
        Self { configurations: configurations.collect(), members: members.collect() }
    }
}

impl From<&MembershipBody> for Membership {
    fn from(body: &MembershipBody) -> Self {
        let configurations = body.configurations.iter().map(|voters| {
            voters.directory_ids.iter().map(|id| DirectoryId(*id)).collect::<BTreeSet<_>>()
        });
        let members = body.members.iter().map(|member| {
            let node = MemberNode {
                node_id: NodeId(member.node_id),
                host: member.host.as_str().to_owned(),
                port: member.port,
            };
            (DirectoryId(member.directory_id), node)
        });
        Membership::new(configurations.collect(), members.collect::<BTreeMap<_, _>>())
    }
}

impl From<&SnapshotMeta> for SnapshotHeader {
    fn from(meta: &SnapshotMeta) -> Self {
        Self {
            snapshot_id: Str::from(meta.snapshot_id.as_str()),
            last: meta.last_log_id.as_ref().map(StoredLogId::from),
            membership_at: meta.last_membership.log_id().as_ref().map(StoredLogId::from),
            membership: MembershipBody::from(meta.last_membership.membership()).to_bytes(),
        }
    }
}

impl SnapshotHeader {
    /// Returns openraft's description of the snapshot.
    ///
    /// # Errors
    /// The membership cannot be read, or a position cannot exist.
    pub fn to_meta(&self) -> Result<SnapshotMeta, StoredError> {
        if let Some(id) =
            self.last.iter().chain(&self.membership_at).find(|position| !position.is_sound())
        {
            let reason = format!("there is no position {} of term {}", id.index, id.term);
            return Err(StoredError { what: Self::WHAT, reason });
        }
        let membership =
            MembershipBody::from_bytes(self.membership.clone(), MembershipBody::VERSION)?;
        Ok(SnapshotMeta {
            last_log_id: self.last.as_ref().map(LogId::from),
            last_membership: StoredMembership::new(
                self.membership_at.as_ref().map(LogId::from),
                Membership::from(&membership),
            ),
            snapshot_id: self.snapshot_id.as_str().to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn entries_have_the_bytes_that_they_were_released_with() {
        let before = EntryBody {
            decided_in_term: 3,
            decided_on_version: 2,
            records: vec![Bytes::from_static(b"r")],
            occasion: None,
        };
        let last_signs = vec![StoredLastSign { node_id: 2, at_ms: 4 }];
        let occasion = StoredOccasion { at_ms: 5, controller: 1, last_signs, asked_by: None };
        let now = EntryBody { occasion: Some(occasion), ..before.clone() };
        let fields =
            [&[0, 0, 0, 0, 0, 0, 0, 3][..], &[0, 0, 0, 0, 0, 0, 0, 2, 2, 2, b'r']].concat();
        let sign = [0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 4, 0];
        let occasion = [&[1, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 1, 2][..], &sign, &[0]].concat();
        for (body, tags) in [(before, vec![0]), (now, [&[1, 0, 28][..], &occasion].concat())] {
            let bytes = Bytes::from([&fields[..], &tags].concat());
            assert_eq!(body.to_bytes(), bytes);
            assert_eq!(EntryBody::from_bytes(bytes, 0).unwrap(), body);
        }
    }
}
