//! The in-sync replicas as the leader sees them: the members that the controller has confirmed, and
//! the one change that may be under way.

use std::collections::BTreeSet;

use ottla_types::{BrokerEpoch, LeaderEpoch, NodeId, PartitionEpoch};

/// The ISR. An unconfirmed change is a variant, never a flag.
///
/// | state         | proposal to add | proposal to remove | confirmed | refused¹  | metadata  |
/// |---------------|-----------------|--------------------|-----------|-----------|-----------|
/// | Committed     | PendingExpand   | PendingShrink      | (ignored) | (ignored) | Committed |
/// | PendingExpand | (not made)      | (not made)         | Committed | Committed | Committed |
/// | PendingShrink | (not made)      | (not made)         | Committed | Committed | Committed |
///
/// ¹ with INELIGIBLE_REPLICA or OPERATION_NOT_ATTEMPTED; any other refusal leaves the change
/// pending until metadata arrives (rule `proposals`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IsrState {
    /// The ISR is as in the metadata.
    Committed {
        /// The in-sync replicas.
        isr: BTreeSet<NodeId>,
    },
    /// A follower that has caught up is proposed as a member. It already counts for the high
    /// watermark, since the controller may elect it before we hear of it.
    PendingExpand {
        /// The members as last confirmed.
        isr: BTreeSet<NodeId>,
        /// The newcomer.
        adding: NodeId,
        /// The change under way.
        proposal: ProposalId,
    },
    /// Followers that lag are proposed to leave. They count for the high watermark until that is
    /// confirmed, since the controller may elect them until then.
    PendingShrink {
        /// The members as last confirmed.
        isr: BTreeSet<NodeId>,
        /// The lagging members.
        removing: BTreeSet<NodeId>,
        /// The change under way.
        proposal: ProposalId,
    },
}

/// Identifies a change among those that one leader proposes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProposalId(pub u64);

/// A change of the ISR for the controller to decide.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsrProposal {
    /// Matches the answer with the proposal.
    pub id: ProposalId,
    /// The leader epoch in which it is proposed.
    pub leader_epoch: LeaderEpoch,
    /// The version of the partition that it is based on.
    pub partition_epoch: PartitionEpoch,
    /// The new members, each with the incarnation that was seen in sync (KIP-903).
    pub isr: Vec<IsrMember>,
}

/// A proposed member of the ISR.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IsrMember {
    pub node: NodeId,
    /// The incarnation of that node which was seen in sync.
    pub broker_epoch: BrokerEpoch,
}

/// The partition's state after the controller has confirmed a proposal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsrConfirmed {
    pub leader_epoch: LeaderEpoch,
    /// The partition's version.
    pub partition_epoch: PartitionEpoch,
    /// The in-sync replicas.
    pub isr: Vec<NodeId>,
    /// The eligible leaders outside the ISR.
    pub elr: Vec<NodeId>,
}

impl IsrState {
    /// The members that the controller has confirmed.
    pub fn committed(&self) -> &BTreeSet<NodeId> {
        match self {
            IsrState::Committed { isr }
            | IsrState::PendingExpand { isr, .. }
            | IsrState::PendingShrink { isr, .. } => isr,
        }
    }

    /// True if `node` may be a member for the controller (rule `watermark`): it is confirmed or
    /// proposed.
    pub fn maximal_contains(&self, node: NodeId) -> bool {
        match self {
            IsrState::Committed { isr } | IsrState::PendingShrink { isr, .. } => {
                isr.contains(&node)
            }
            IsrState::PendingExpand { isr, adding, .. } => *adding == node || isr.contains(&node),
        }
    }

    /// The size of the maximal ISR.
    pub fn maximal_len(&self) -> usize {
        match self {
            IsrState::Committed { isr } | IsrState::PendingShrink { isr, .. } => isr.len(),
            IsrState::PendingExpand { isr, adding, .. } => {
                isr.len() + usize::from(!isr.contains(adding))
            }
        }
    }

    /// The change under way, if there is one.
    pub fn pending(&self) -> Option<ProposalId> {
        match self {
            IsrState::Committed { .. } => None,
            IsrState::PendingExpand { proposal, .. } | IsrState::PendingShrink { proposal, .. } => {
                Some(*proposal)
            }
        }
    }

    /// The members as they would be if the change under way were confirmed.
    pub fn proposed(&self) -> BTreeSet<NodeId> {
        match self {
            IsrState::Committed { isr } => isr.clone(),
            IsrState::PendingExpand { isr, adding, .. } => {
                isr.iter().copied().chain([*adding]).collect()
            }
            IsrState::PendingShrink { isr, removing, .. } => {
                isr.difference(removing).copied().collect()
            }
        }
    }
}
