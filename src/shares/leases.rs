//! Locks that outlast their share session, for workers over HTTP.
//!
//! A node fetches under a new [`Lease`] each time, and gives its worker a receipt for each record. Any node can
//! bring that receipt here. So the leader alone knows who holds what.
//!
//! The node reports when its worker has the receipts. Until then the lease is *pending*, and its end counts no
//! delivery. If the node's session ends first, nobody may have them, and the window would fill up behind those
//! records. So they are soon given to the next fetch.

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;
use uuid::fmt::{Hyphenated, Simple};

use super::partition::{SharePartition, State, Stored, rules};
use super::partitions::SharePartitions;
use super::session::ShareSession;
use crate::in_flight::{AcknowledgeType, Acknowledgement, ShareError};
use ottla_metadata::share_settings::ShareSettings;
use ottla_security::lease::Lease;
use ottla_types::machine::Now;
use ottla_types::share::SharePartitionKey;
use ottla_types::{ErrorCode, Offset, TopicIdPartition};

/// The time after a session's end in which a receipt can still show that its lease has reached a worker.
const GRACE: Duration = Duration::from_secs(1);

/// Returns the name under which a lease holds records. It is longer than any member's id.
pub fn holder(lease: Lease, principal: &str, member: &str) -> Arc<str> {
    format!("{}{}{member}", lease.0.hyphenated(), lease.owner(principal).simple()).into()
}

/// Takes apart what [`holder`] has made; none for a member's id.
fn split(holder: &str) -> Option<(Lease, Uuid, &str)> {
    let (lease, rest) = holder.split_at_checked(Hyphenated::LENGTH)?;
    let (owner, member) = rest.split_at_checked(Simple::LENGTH)?;
    Some((Lease(lease.parse().ok()?), owner.parse().ok()?, member))
}

/// The member that has fetched for a holder. Show only this: the rest is secret.
pub(super) fn member_of(holder: &str) -> &str {
    split(holder).map_or(holder, |(_, _, member)| member)
}

/// A worker's claim to hold a record.
#[derive(Debug, Clone, Copy)]
pub struct Receipt<'a> {
    pub offset: Offset,
    pub proof: Uuid,
    pub principal: &'a str,
}

impl SharePartitions {
    /// Acknowledges the record of a receipt.
    ///
    /// # Errors
    /// This broker does not lead the partition, or the record is not locked under this receipt for this user.
    pub fn acknowledge_receipt(
        &self,
        key: &SharePartitionKey,
        Receipt { offset, proof, principal }: Receipt<'_>,
        kind: AcknowledgeType,
        settings: &ShareSettings,
    ) -> Result<Stored, ShareError> {
        let stale = |reason| ShareError::new(ErrorCode::InvalidRecordState, reason);
        let partition = self.serving(key)?.ok_or_else(|| stale(NOT_LOCKED))?;
        let mut state = partition.state();
        let holder = state.queue.as_ref().and_then(|queue| queue.holder_at(offset));
        let holder = Arc::clone(holder.ok_or_else(|| stale(NOT_LOCKED))?);
        let id = TopicIdPartition { topic_id: key.topic_id, partition: key.partition };
        // As numbers they are compared in constant time.
        let is_proved = |lease: Lease| lease.proof(id, offset).as_u128() == proof.as_u128();
        let proved = split(&holder).filter(|(lease, _, _)| is_proved(*lease));
        let (lease, owner, _) = proved.ok_or_else(|| stale(OTHER_DELIVERY))?;
        if lease.owner(principal) != owner {
            return Err(ShareError::new(ErrorCode::GroupAuthorizationFailed, OTHER_USER));
        }
        let (was_pending, now) = (state.pending_leases.remove(&holder), self.context.now());
        let acknowledgement = Acknowledgement { offsets: offset..offset.plus(1), kind };
        let stored = partition.acknowledge(&mut state, &holder, &[acknowledgement], settings, now);
        drop(state);
        if was_pending {
            self.note_handed_out(&key.group, &holder);
        }
        stored
    }

    /// Notes that a worker has the receipts of a lease.
    pub fn note_handed_out(&self, group: &Arc<str>, holder: &str) {
        for partition in self.of_group(group) {
            partition.state().pending_leases.remove(holder);
        }
    }

    pub(super) fn end_session(&self, session: &ShareSession) {
        // First, so that it acquires no more.
        session.end();
        let deadline = self.context.clock.monotonic().plus(GRACE);
        for partition in self.of_group(&session.group) {
            partition.state().pending_leases.shorten(&session.member, deadline);
        }
    }
}

const NOT_LOCKED: &str = "its record is not locked in this group: the receipt was used already, its lock \
                          has expired, the offsets were reset, or the partition has a new leader";
const OTHER_DELIVERY: &str =
    "its record is locked under another receipt, or it is for another group";
const OTHER_USER: &str = "another user has fetched this record, and only that user can settle it";

impl SharePartition {
    /// Makes the records of overdue pending leases available. No delivery is counted: most of them have reached
    /// nobody, and must not die of that.
    pub(super) fn end_pending_leases(&self, state: &mut State, settings: &ShareSettings) {
        let monotonic = self.clock.monotonic();
        for holder in state.pending_leases.take_overdue(monotonic) {
            let now = Now { monotonic, wall: self.clock.wall() };
            self.change(state, settings, |queue| {
                let undelivered =
                    |offsets| Acknowledgement { offsets, kind: AcknowledgeType::Undelivered };
                let all = Vec::from_iter(queue.held_by(&holder).into_iter().map(undelivered));
                let released = queue.acknowledge(&holder, &all, rules(settings), now);
                debug_assert_eq!(released, Ok(()), "it holds them");
            });
        }
    }
}
