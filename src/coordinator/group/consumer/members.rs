//! Finds the group and the member of a request, and checks that the member may continue.

use std::sync::Arc;

use crate::group::assignor::Partitions;
use crate::group::consumer::edit::Edit;
use crate::group::consumer::member::{Current, JOIN_EPOCH, Member, Metadata, STATIC_LEAVE_EPOCH};
use crate::group::consumer::migrate;
use crate::group::consumer::state::ConsumerGroup;
use crate::group::draft::Draft;
use crate::group::ids::{GroupId, MemberId};
use crate::group::refusal::GroupRefusal;
use crate::group::state::Group;
use ottla_types::ErrorCode;

/// Returns the group: an existing one, a new one, or a classic one that is converted.
pub(super) fn open<'a>(
    draft: &mut Draft<'a>,
    group_id: &str,
    joins: bool,
) -> Result<Edit<'a>, GroupRefusal> {
    let id = GroupId::from(group_id);
    let known = draft.group(group_id).cloned();
    match known.as_deref() {
        Some(Group::Consumer(group)) => Ok(Edit::new(draft, id, group.clone())),
        Some(Group::Classic(group)) if joins => migrate::upgrade(draft, id, group),
        Some(Group::Classic(_) | Group::Share(_) | Group::Streams(_)) => Err(GroupRefusal::new(
            ErrorCode::GroupIdNotFound,
            format!("Group {group_id} is not a consumer group."),
        )),
        None if joins => Ok(Edit::new(draft, id, ConsumerGroup::default())),
        None => Err(GroupRefusal::new(
            ErrorCode::GroupIdNotFound,
            format!("Consumer group {group_id} not found."),
        )),
    }
}

pub(super) fn refuse_if_full(edit: &Edit<'_>, member: &str) -> Result<(), GroupRefusal> {
    let max = edit.config.consumer_max_size;
    if edit.group.members.len() >= max && edit.member(member).is_none() {
        return Err(GroupRefusal::new(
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
) -> Result<Member, GroupRefusal> {
    match edit.member(id) {
        Some(member) => {
            check_epoch(member, epoch, owned)?;
            Ok((**member).clone())
        }
        None if epoch == JOIN_EPOCH => Ok(newcomer()),
        None => Err(GroupRefusal::unknown_member(id, &edit.id)),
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
) -> Result<Member, GroupRefusal> {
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
        return Err(GroupRefusal::unreleased_instance(id, instance, &owner));
    }
    Ok(take_over(edit, &owner, id, &member))
}

/// Returns the static member with this instance id, and checks its member id.
pub(super) fn known_static(
    edit: &Edit<'_>,
    id: &str,
    instance: &str,
) -> Result<(MemberId, Arc<Member>), GroupRefusal> {
    let Some((owner, member)) = edit.group.static_member(instance) else {
        return Err(GroupRefusal::unknown_instance(instance));
    };
    if **owner != *id {
        return Err(GroupRefusal::fenced_instance(id, instance, owner));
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
) -> Result<(), GroupRefusal> {
    let known = member.current.epoch;
    if epoch == JOIN_EPOCH || epoch == known {
        return Ok(());
    }
    let owns_its_own = owned.is_some_and(|owned| owned.is_subset(&member.current.assigned));
    if epoch < known && epoch == member.current.previous_epoch && owns_its_own {
        return Ok(());
    }
    Err(GroupRefusal::fenced_epoch("consumer", epoch, known))
}
