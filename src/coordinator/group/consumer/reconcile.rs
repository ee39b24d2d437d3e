//! The steps of a member towards its target, one per heartbeat: it gives up partitions, then gets
//! those that are free.
//!
//! | state | waits for | next |
//! |---|---|---|
//! | stable | a new target | any |
//! | unrevoked partitions | the member to give up its revoked partitions | any |
//! | unreleased partitions | other members to give up partitions of this one's target | any |
//!
//! A member enters the target's epoch as soon as it has given up everything; until then it stays in
//! its own. A partition is given only when no member owns it or has yet to give it up.

use std::sync::Arc;

use crate::group::assignor::Partitions;
use crate::group::consumer::edit::Edit;
use crate::group::consumer::member::{Current, Member, MemberState};
use crate::group::consumer::state::ConsumerGroup;
use crate::group::ids::MemberId;
use crate::group::refusal::GroupRefusal;
use ottla_metadata::Image;
use ottla_types::{ErrorCode, TopicId};

/// Returns a member's next assignment. `owned`: the partitions that the member reports, if it does.
/// `resubscribed`: true if its subscription has just changed, so that it must give up topics that
/// it left.
pub(super) fn next(
    edit: &Edit<'_>,
    id: &MemberId,
    owned: Option<&Partitions>,
    resubscribed: bool,
) -> Result<Current, GroupRefusal> {
    let Some(member) = edit.member(id) else {
        return Err(GroupRefusal::unknown_member(id, &edit.id));
    };
    let step = Step { group: &edit.group, image: edit.image, id, member, owned };
    let current = &member.current;
    if !resubscribed && current.is_reconciled_to(edit.group.target_epoch) {
        return Ok(current.clone());
    }
    match current.state {
        MemberState::Stable if current.epoch != edit.group.target_epoch => {
            Ok(step.towards_target())
        }
        MemberState::UnrevokedPartitions if !step.still_owns(&current.revoking) => {
            Ok(step.towards_target())
        }
        MemberState::UnreleasedPartitions => Ok(step.towards_target()),
        MemberState::Stable | MemberState::UnrevokedPartitions if resubscribed => {
            Ok(step.within_subscription())
        }
        MemberState::Stable | MemberState::UnrevokedPartitions => Ok(current.clone()),
        MemberState::Unknown if owned.is_some_and(Partitions::is_empty) => {
            Ok(step.towards_target())
        }
        MemberState::Unknown => Err(GroupRefusal::new(
            ErrorCode::FencedMemberEpoch,
            "The consumer group member is in a unknown state. The member must abandon all its \
             partitions and rejoin.",
        )),
    }
}

/// True if another member owns a partition of `member`'s target, or has yet to give it up.
pub(super) fn waits_for_others(group: &ConsumerGroup, id: &MemberId, member: &Member) -> bool {
    let target = member.target.clone().unwrap_or_default();
    let missing = target.difference(&member.current.assigned);
    free_of(group, id, &missing) != missing
}

/// The `partitions` that no member except `id` owns or has yet to give up.
fn free_of(group: &ConsumerGroup, id: &MemberId, partitions: &Partitions) -> Partitions {
    let own = group.members.get(id).map(|it| it.current.held()).unwrap_or_default();
    partitions.filter(|topic, partition| {
        let holders = group.holders.get(&(topic, partition)).copied().unwrap_or(0);
        holders == u32::from(own.contains(topic, partition))
    })
}

struct Step<'a> {
    group: &'a ConsumerGroup,
    image: &'a Image,
    id: &'a MemberId,
    member: &'a Member,
    owned: Option<&'a Partitions>,
}

impl Step<'_> {
    fn subscribes(&self, topic: TopicId) -> bool {
        let name = self.image.topic_name(topic);
        name.is_some_and(|name| self.group.subscribes(&self.member.metadata, name))
    }

    /// True if the member may still own one of these partitions. A member that reports nothing may.
    fn still_owns(&self, partitions: &Partitions) -> bool {
        self.owned.is_none_or(|owned| owned.overlaps(partitions))
    }

    fn towards_target(&self) -> Current {
        let current = &self.member.current;
        let target = self.member.target.clone().unwrap_or_default();
        let target = target.filter(|topic, _| self.subscribes(topic));
        let kept = current.assigned.intersection(&target);
        let revoking = current.assigned.difference(&kept);
        if !revoking.is_empty() && self.still_owns(&revoking) {
            return Current {
                state: MemberState::UnrevokedPartitions,
                assigned: Arc::new(kept),
                revoking: Arc::new(revoking),
                ..current.clone()
            };
        }
        let missing = target.difference(&kept);
        let free = free_of(self.group, self.id, &missing);
        let state =
            if free == missing { MemberState::Stable } else { MemberState::UnreleasedPartitions };
        Current {
            state,
            assigned: Arc::new(kept.union(&free)),
            revoking: Arc::default(),
            ..current.in_epoch(self.group.target_epoch)
        }
    }

    /// Takes away the topics that the member no longer subscribes to, without a change of its
    /// epoch.
    fn within_subscription(&self) -> Current {
        let current = &self.member.current;
        let kept = current.assigned.filter(|topic, _| self.subscribes(topic));
        let left = current.assigned.difference(&kept);
        if left.is_empty() {
            return current.clone();
        }
        let revoking = current.revoking.union(&left);
        let assigned = Arc::new(kept);
        if self.still_owns(&revoking) {
            let (state, revoking) = (MemberState::UnrevokedPartitions, Arc::new(revoking));
            Current { state, assigned, revoking, ..current.clone() }
        } else {
            Current { assigned, ..current.clone() }
        }
    }
}
