//! The quorum's members and their addresses, as connections need them.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use crate::raft::types::{MemberNode, Raft, StoredMembership, address};
use ottla_net::HostPort;
use ottla_types::{DirectoryId, NodeId};

type CurrentMembership = Box<dyn Fn() -> Arc<StoredMembership> + Send + Sync>;

#[derive(Default)]
pub struct Members {
    /// `controller.quorum.voters`
    listed: Vec<MemberNode>,
    /// Raft starts after its network is made.
    current: OnceLock<CurrentMembership>,
}

impl Members {
    pub fn new(listed: &[MemberNode]) -> Members {
        Members { listed: listed.to_vec(), current: OnceLock::new() }
    }

    pub fn follow(&self, raft: &Raft) {
        let metrics = raft.metrics();
        self.current
            .get_or_init(|| Box::new(move || Arc::clone(&metrics.borrow().membership_config)));
    }

    fn current(&self) -> Arc<StoredMembership> {
        self.current.get().map(|current| current()).unwrap_or_default()
    }

    /// The voters, then the observers.
    pub fn all(&self) -> impl Iterator<Item = (DirectoryId, MemberNode)> + use<> {
        self.voters().into_iter().chain(self.observers())
    }

    pub fn voters(&self) -> BTreeMap<DirectoryId, MemberNode> {
        self.with_vote(true)
    }

    /// The members without a vote.
    pub fn observers(&self) -> BTreeMap<DirectoryId, MemberNode> {
        self.with_vote(false)
    }

    fn with_vote(&self, has_vote: bool) -> BTreeMap<DirectoryId, MemberNode> {
        let current = self.current();
        let such =
            current.nodes().filter(|(id, _)| current.voter_ids().any(|it| it == **id) == has_vote);
        such.filter(|(_, node)| !node.is_given_up()).map(|(id, node)| (*id, node.clone())).collect()
    }

    /// True if `found` answers at the address of another node. DNS may have given a stale answer.
    pub fn is_misdirected(&self, target: &HostPort, found: NodeId) -> bool {
        let current = self.current();
        let all = self.listed.iter().chain(current.nodes().map(|(_, node)| node));
        let expected: Vec<NodeId> =
            all.filter(|it| address(it) == *target).map(|it| it.node_id).collect();
        !expected.is_empty() && !expected.contains(&found)
    }
}
