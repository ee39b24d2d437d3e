//! Locks that outlast their share session, for workers over HTTP.
//!
//! A node fetches under a new [`Lease`] each time, and gives its worker a receipt for each record. Any node can
//! bring that receipt here. So the leader alone knows who holds what.
//!
//! The node reports when its worker has the receipts. If its session ends before, nobody may have them, and the
//! window would fill up behind those records. So they are *in doubt*, and are soon given to the next fetch.

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;
use uuid::fmt::{Hyphenated, Simple};

use super::partition::{SharePartition, State, Stored, rules};
use super::partitions::SharePartitions;
use super::session::PendingLeases;
use crate::in_flight::{AcknowledgeType, Acknowledgement, ShareError, ShareQueue};
use ottla_metadata::share_settings::ShareSettings;
use ottla_security::lease::Lease;
use ottla_types::machine::Now;
use ottla_types::share::SharePartitionKey;
use ottla_types::{ErrorCode, Offset, TopicIdPartition};

/// The time in which a receipt can still show that records in doubt have reached their worker.
const DOUBT: Duration = Duration::from_secs(1);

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
        let (lease, owner, member) = proved.ok_or_else(|| stale(OTHER_DELIVERY))?;
        if lease.owner(principal) != owner {
            return Err(ShareError::new(ErrorCode::GroupAuthorizationFailed, OTHER_USER));
        }
        let (was_in_doubt, now) = (state.leases_in_doubt.contains_key(&holder), self.context.now());
        let acknowledgement = Acknowledgement { offsets: offset..offset.plus(1), kind };
        let stored = partition.acknowledge(&mut state, &holder, &[acknowledgement], settings, now);
        drop(state);
        // The worker has all receipts of this lease.
        if was_in_doubt {
            self.of_group(&key.group)
                .iter()
                .for_each(|it| _ = it.state().leases_in_doubt.remove(&holder));
        } else if let Some(session) =
            self.sessions.lock().get(&(Arc::clone(&key.group), member.into()))
        {
            session.note_handed_out(&holder);
        }
        stored
    }

    /// Puts the pending leases of a session that has ended in doubt.
    pub(super) fn doubt_leases(&self, group: &Arc<str>, PendingLeases(pending): PendingLeases) {
        if pending.is_empty() {
            return;
        }
        let until = self.context.clock.monotonic().plus(DOUBT);
        for partition in self.of_group(group) {
            let mut state = partition.state();
            let holders = state.queue.as_ref().map(ShareQueue::holders).unwrap_or_default();
            let doubted = holders.into_iter().filter(|it| pending.contains(&it.member));
            state.leases_in_doubt.extend(doubted.map(|it| (it.member, until)));
        }
    }
}

const NOT_LOCKED: &str = "its record is not locked in this group: the receipt was used already, its lock \
                          has expired, the offsets were reset, or the partition has a new leader";
const OTHER_DELIVERY: &str =
    "its record is locked under another receipt, or it is for another group";
const OTHER_USER: &str = "another user has fetched this record, and only that user can settle it";

impl SharePartition {
    /// Makes the records available that have been in doubt for long enough. No delivery is counted: most of them
    /// have reached nobody, and must not die of that.
    pub(super) fn end_doubts(&self, state: &mut State, settings: &ShareSettings) {
        if state.leases_in_doubt.is_empty() {
            return;
        }
        let now = Now { monotonic: self.clock.monotonic(), wall: self.clock.wall() };
        let ended = state.leases_in_doubt.extract_if(.., |_, until| *until <= now.monotonic);
        for (holder, _) in Vec::from_iter(ended) {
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
