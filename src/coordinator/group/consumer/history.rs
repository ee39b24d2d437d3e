//! The cause of a rebalance, kept from the rise of the group's epoch until the new target
//! assignment.

use std::sync::Arc;

use crate::group::assignor::Partitions;
use crate::group::ids::MemberId;
use crate::group::rebalance::RebalanceCause;
use ottla_types::TimestampMs;

/// The reason why a group's epoch rose above its target's.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Pending {
    /// The time of the first rise.
    pub at: TimestampMs,
    /// The cause of the first rise.
    pub cause: RebalanceCause,
    /// The member that caused it, if any.
    pub member: Option<MemberId>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The reason that the member gave, or empty.
    pub reason: Arc<str>,
    /// The members that left since the last target, with their target assignments.
    pub departed: imbl::Vector<(MemberId, Arc<Partitions>)>,
}
