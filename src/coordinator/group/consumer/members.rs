//! Finds the group and the member of a request, and checks that the member may continue.

use std::sync::Arc;

use crate::coordinator::group::assignor::Partitions;
use crate::coordinator::group::consumer::edit::Edit;
use crate::coordinator::group::consumer::member::{
    Current, JOIN_EPOCH, Member, Metadata, STATIC_LEAVE_EPOCH,
};
use crate::coordinator::group::consumer::migrate;
use crate::coordinator::group::consumer::refusal::ConsumerGroupRefusal;
use crate::coordinator::group::consumer::state::ConsumerGroup;
use crate::coordinator::group::draft::Draft;
use crate::coordinator::group::ids::{GroupId, MemberId};
use crate::coordinator::group::state::Group;
use crate::types::ErrorCode;

/// Returns the group: an existing one, a new one, or a classic one that is converted.
pub(super) fn open<'a>(
    draft: &mut Draft<'a>,
    group_id: &str,
    joins: bool,
) -> Result<Edit<'a>, ConsumerGroupRefusal> {
    let id = GroupId::from(group_id);
    let known = draft.group(group_id).cloned();
    match known.as_deref() {
        Some(Group::Consumer(group)) => Ok(Edit::new(draft, id, group.clone())),
        Some(Group::Classic(group)) if joins => migrate::upgrade(draft, id, group),
        Some(Group::Classic(_) | Group::Share(_)) => Err(ConsumerGroupRefusal::new(
            ErrorCode::GroupIdNotFound,
            format!("Group {group_id} is not a consumer group."),
        )),
        None if joins => Ok(Edit::new(draft, id, ConsumerGroup::default())),
        None => Err(ConsumerGroupRefusal::new(
            ErrorCode::GroupIdNotFound,
            format!("Consumer group {group_id} not found."),
        )),
    }
}

pub(super) fn refuse_if_full(edit: &Edit<'_>, member: &str) -> Result<(), ConsumerGroupRefusal> {
    let max = edit.config.consumer_max_size;
    if edit.group.members.len() >= max && edit.member(member).is_none() {
        return Err(ConsumerGroupRefusal::new(
            ErrorCode::GroupMaxSizeReached,
            format!("The consumer group has reached its maximum capacity of {max} members."),
        ));
    }
    Ok(())
}

pub(super) fn dynamic_member(
    edit: &Edit<'_>,
    id: &MemberId,
    epoch: i32,
    owned: Option<&Partitions>,
) -> Result<Member, ConsumerGroupRefusal> {
    match edit.member(id) {
        Some(member) => {
            check_epoch(member, epoch, owned)?;
            Ok((**member).clone())
        }
        None if epoch == JOIN_EPOCH => Ok(newcomer()),
        None => Err(ConsumerGroupRefusal::unknown_member(id, &edit.id)),
    }
}

/// A member without any metadata yet.
pub(super) fn newcomer() -> Member {
    let metadata = Metadata { rebalance_timeout_ms: -1, ..Metadata::default() };
    Member { metadata: Arc::new(metadata), ..Member::default() }
}

pub(super) fn static_member(
    edit: &mut Edit<'_>,
    id: &MemberId,
    instance: &str,
    epoch: i32,
    owned: Option<&Partitions>,
) -> Result<Member, ConsumerGroupRefusal> {
    let known = edit.group.static_member(instance).map(|(id, member)| (id.clone(), member.clone()));
    if epoch != JOIN_EPOCH {
        let (_, member) = known_static(edit, id, instance)?;
        check_epoch(&member, epoch, owned)?;
        return Ok((*member).clone());
    }
    let Some((owner, member)) = known else {
        return dynamic_member(edit, id, epoch, owned);
    };
    if !member.is_classic() && member.current.epoch != STATIC_LEAVE_EPOCH {
        if owner == *id {
            // The response to its first heartbeat was lost, or it was fenced. The instance id is
            // still its own.
            return Ok((*member).clone());
        }
        return Err(ConsumerGroupRefusal::new(
            ErrorCode::UnreleasedInstanceId,
            format!(
                "Static member {id} with instance id {instance} cannot join the group because the \
                 instance id is owned by {owner} member."
            ),
        ));
    }
    Ok(take_over(edit, &owner, id, &member))
}

/// Returns the static member with this instance id, and checks its member id.
pub(super) fn known_static(
    edit: &Edit<'_>,
    id: &str,
    instance: &str,
) -> Result<(MemberId, Arc<Member>), ConsumerGroupRefusal> {
    let Some((owner, member)) = edit.group.static_member(instance) else {
        let message = format!("Instance id {instance} is unknown.");
        return Err(ConsumerGroupRefusal::new(ErrorCode::UnknownMemberId, message));
    };
    if **owner != *id {
        return Err(ConsumerGroupRefusal::new(
            ErrorCode::FencedInstanceId,
            format!("Static member {id} with instance id {instance} was fenced by member {owner}."),
        ));
    }
    Ok((owner.clone(), member.clone()))
}

/// Gives a static member that is back under a new id the assignment of the old one.
pub(super) fn take_over(
    edit: &mut Edit<'_>,
    old: &MemberId,
    new: &MemberId,
    member: &Member,
) -> Member {
    // The new member has had its partitions since epoch 0, when it joined. Commits that the old one
    // had on the way are not its own.
    let current = Current { epoch: 0, previous_epoch: 0, ..member.current.clone() }
        .after(&Current::default());
    edit.remove(old);
    edit.set_metadata(new, &member.metadata);
    edit.set_target(new, &member.target.clone().unwrap_or_default());
    edit.set_current(new, &current);
    Member { current, ..member.clone() }
}

/// Checks a member's epoch. The previous epoch is accepted too if the member owns only partitions
/// that it is assigned, since the response with the new epoch may have been lost.
fn check_epoch(
    member: &Member,
    epoch: i32,
    owned: Option<&Partitions>,
) -> Result<(), ConsumerGroupRefusal> {
    let known = member.current.epoch;
    let refused = |how: &str| {
        let message = format!(
            "The consumer group member has a {how} member epoch ({epoch}) than the one known by \
             the group coordinator ({known}). The member must abandon all its partitions and rejoin."
        );
        Err(ConsumerGroupRefusal::new(ErrorCode::FencedMemberEpoch, message))
    };
    if epoch == JOIN_EPOCH || epoch == known {
        return Ok(());
    }
    if epoch > known {
        return refused("greater");
    }
    let owns_its_own = owned.is_some_and(|owned| owned.is_subset(&member.current.assigned));
    if epoch == member.current.previous_epoch && owns_its_own {
        return Ok(());
    }
    refused("smaller")
}
