//! The quorum's members as the leader sees them, and the limits for changes.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::raft::types::MemberNode;
use ottla_types::{DirectoryId, Monotonic, NodeId};

/// The limits for changes of the members.
#[derive(Debug, Clone, Copy)]
pub struct MembershipOptions {
    /// Time for which the old directory must have been silent.
    pub replace_after: Duration,
    /// Minimum time between two replacements.
    pub between_replacements: Duration,
    /// A voter that answered within this time is healthy; a directory that did is alive.
    pub healthy: Duration,
    /// Time limit for one change.
    pub patience: Duration,
}

impl Default for MembershipOptions {
    fn default() -> Self {
        Self {
            replace_after: Duration::from_secs(60),
            between_replacements: Duration::from_secs(600),
            healthy: Duration::from_secs(2),
            patience: Duration::from_secs(5),
        }
    }
}

/// A learner that is at most this far behind may become a voter.
const CLOSE_ENTRIES: u64 = 100;

/// A member as the leader sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) node: MemberNode,
    pub(super) voter: bool,
    pub(super) itself: bool,
    pub(super) last_response: Option<Monotonic>,
    pub(super) matching: Option<u64>,
}

impl Member {
    /// True if the member is this leader or has answered it a moment ago.
    pub(super) fn is_healthy(&self, options: &MembershipOptions, now: Monotonic) -> bool {
        self.itself || self.last_response.is_some_and(|at| now.since(at) <= options.healthy)
    }
}

/// The state on which changes are decided.
#[derive(Debug, Clone)]
pub(super) struct View {
    pub(super) members: BTreeMap<DirectoryId, Member>,
    pub(super) last_index: u64,
    pub(super) leader_since: Monotonic,
    /// Time at which the node that asks to join did so first.
    pub(super) claimed_at: Monotonic,
    pub(super) last_replacement: Option<Monotonic>,
}

impl View {
    /// True if the member has to catch up before it may vote.
    pub(super) fn lags(&self, member: &Member) -> bool {
        member.matching.is_none_or(|index| index + CLOSE_ENTRIES < self.last_index)
    }

    /// Returns the members with that `node.id`, but for directories that were given up.
    pub(super) fn of_node(&self, node: NodeId) -> impl Iterator<Item = (&DirectoryId, &Member)> {
        let is_it =
            move |member: &Member| member.node.node_id == node && !member.node.is_given_up();
        self.members.iter().filter(move |(_, member)| is_it(member))
    }
}
