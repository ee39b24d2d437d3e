//! Tells the timeline of changes of the voters. Raft's own entries about them carry no records. So
//! the active controller compares the voters with those that it has last written down, whoever has
//! changed them.

use std::collections::BTreeSet;

use crate::raft::types::Membership;
use ottla_metadata::timeline::{Voters, lost_vote, voter_changes};
use ottla_types::{DirectoryId, NodeId};

/// The voters as the timeline knows them, for one term of this node's leadership.
#[derive(Debug, Default)]
pub struct VoterNotices {
    /// A change that is half done when the term begins counts as not written down.
    written: Voters,
    /// The voters when notices were last made.
    seen: Voters,
}

impl VoterNotices {
    /// For a term that begins with these members.
    pub fn begin(membership: &Membership) -> VoterNotices {
        let first = membership.get_joint_config().first();
        let written = first.map(|ids| voters(membership, ids)).unwrap_or_default();
        VoterNotices { seen: written.clone(), written }
    }

    /// Returns the notices that are due. `predecessor` is the former active controller, as long as
    /// the timeline names no other. If it has given up its own vote, it could not say so any more.
    pub fn due(&mut self, membership: &Membership, predecessor: Option<NodeId>) -> Vec<String> {
        let [ids] = &membership.get_joint_config()[..] else { return Vec::new() };
        self.seen = voters(membership, ids);
        let has_left = |node: &NodeId| !self.written.contains_key(node) && !self.is_voter(*node);
        let handed_over = predecessor.filter(has_left).map(|node| lost_vote(node, &self.seen));
        handed_over.into_iter().chain(voter_changes(&self.written, &self.seen)).collect()
    }

    /// True if the node was a voter when notices were last made.
    pub fn is_voter(&self, node: NodeId) -> bool {
        self.seen.contains_key(&node)
    }

    /// Notes that the last notices are committed.
    pub fn committed(&mut self) {
        self.written.clone_from(&self.seen);
    }
}

fn voters(membership: &Membership, ids: &BTreeSet<DirectoryId>) -> Voters {
    let voter = |id: &DirectoryId| {
        let node = membership.get_node(id).filter(|node| !node.is_given_up())?;
        Some((node.node_id, *id))
    };
    ids.iter().filter_map(voter).collect()
}
