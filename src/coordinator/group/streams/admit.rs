//! Checks that the member of a heartbeat, and its topology, belong to the group.

use std::sync::Arc;
use std::time::Duration;

use crate::group::ids::MemberId;
use crate::group::rebalance::RebalanceCause;
use crate::group::record::StreamsRecord;
use crate::group::refusal::GroupRefusal;
use crate::group::stored_streams::StreamsGroupTopologyValue;
use crate::group::streams::edit::Edit;
use crate::group::streams::member::{Current, JOIN_EPOCH, STATIC_LEAVE_EPOCH};
use crate::group::streams::state::Soft;
use crate::group::streams::target;
use crate::group::streams::task::Assignment;
use crate::group::streams::topology::Topology;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsTopology,
};
use ottla_types::ErrorCode;

/// An instance that is started again and again with another topology renews this time.
const REFUSAL_SHOWN_FOR: Duration = Duration::from_secs(600);

/// Checks the member. A static member that is back under a new id gets the place of the old one.
pub(super) fn member(
    edit: &mut Edit<'_>,
    request: &StreamsGroupHeartbeatRequest,
    owned: Option<&Assignment>,
) -> Result<(), GroupRefusal> {
    if request.member_epoch != JOIN_EPOCH {
        let id = known_member(edit, request)?;
        return check_epoch(&edit.member(&id).current, request.member_epoch, owned);
    }
    let id = request.member_id.as_str();
    if let Some(instance) = request.instance_id.as_deref()
        && let Some((owner, member)) = edit.group.static_member(instance)
    {
        let owner = owner.clone();
        return match member.current.epoch {
            _ if *owner != *id && edit.group.members.contains_key(id) => {
                Err(GroupRefusal::unreleased_instance(id, instance, &owner))
            }
            STATIC_LEAVE_EPOCH => {
                take_over(edit, &owner, request);
                Ok(())
            }
            // The response to its first heartbeat was lost, or it was fenced.
            _ if *owner == *id => Ok(()),
            _ => Err(GroupRefusal::unreleased_instance(id, instance, &owner)),
        };
    }
    let max = edit.defaults.max_size;
    if edit.group.members.len() >= max && !edit.group.members.contains_key(id) {
        let message =
            format!("The streams group has reached its maximum capacity of {max} members.");
        return Err(GroupRefusal::new(ErrorCode::GroupMaxSizeReached, message));
    }
    Ok(())
}

/// Returns the id of a member that does not join.
pub(super) fn known_member(
    edit: &Edit<'_>,
    request: &StreamsGroupHeartbeatRequest,
) -> Result<MemberId, GroupRefusal> {
    let id = request.member_id.as_str();
    let Some(instance) = request.instance_id.as_deref() else {
        let known = edit.group.members.get_key_value(id).map(|(id, _)| id.clone());
        return known.ok_or_else(|| GroupRefusal::unknown_member(id, &edit.id));
    };
    match edit.group.static_member(instance) {
        None => Err(GroupRefusal::unknown_instance(instance)),
        Some((owner, _)) if **owner != *id => {
            Err(GroupRefusal::fenced_instance(id, instance, owner))
        }
        Some((owner, _)) => Ok(owner.clone()),
    }
}

fn take_over(edit: &mut Edit<'_>, old: &MemberId, request: &StreamsGroupHeartbeatRequest) {
    let (member, new) = (edit.member(old), &MemberId::from(request.member_id.as_str()));
    // The new member has had its tasks since epoch 0, when it joined.
    let mut current = Current::default();
    // In another process, a thread that came back earlier may have copies of them. Then it gets each
    // task of its target when that is free.
    if request.process_id.as_deref().is_none_or(|id| *id == *member.metadata.process_id) {
        current.assigned = member.current.assigned.clone();
        current.state = member.current.state;
    }
    edit.remove_member(old);
    edit.record(StreamsRecord::Member(new.clone(), Some(member.metadata.to_stored())));
    if let Some(target) = &member.target {
        edit.record(StreamsRecord::Target(new.clone(), Some(target.to_stored())));
    }
    edit.set_current(new, &current);
}

/// The previous epoch is accepted too if the member has only tasks that it may have, since the
/// response with the new epoch may have been lost.
fn check_epoch(
    current: &Current,
    epoch: i32,
    owned: Option<&Assignment>,
) -> Result<(), GroupRefusal> {
    let known = current.epoch;
    let may_have = |owned: &Assignment| {
        owned.active.iter().all(|task| current.runs(task))
            && owned.all().all(|task| current.holds(task))
    };
    let missed_response =
        epoch < known && epoch == current.previous_epoch && owned.is_some_and(may_have);
    match epoch == known || missed_response {
        true => Ok(()),
        false => Err(GroupRefusal::fenced_epoch("streams", epoch, known)),
    }
}

/// Compares the topology of a joining member with the group's. A group without running members
/// takes it.
///
/// # Errors
/// The member cannot work with the others. The error is a clause about the difference.
pub(super) fn topology(edit: &mut Edit<'_>, requested: &StreamsTopology) -> Result<(), String> {
    let theirs = Topology::new(requested.epoch, &requested.subtopologies);
    match edit.group.topology.as_deref() {
        Some(ours) if *ours == theirs => Ok(()),
        Some(ours) if !edit.group.are_all_away() => match ours.epoch() > theirs.epoch() {
            // It learns that it is stale from a status.
            true => Ok(()),
            false => Err(theirs.difference(ours)),
        },
        _ => {
            let away: Vec<MemberId> = edit.group.members.keys().cloned().collect();
            if !away.is_empty() {
                target::fence(edit, &away, RebalanceCause::MemberLeft);
            }
            edit.record(StreamsRecord::Topology(Some(StreamsGroupTopologyValue {
                epoch: theirs.epoch(),
                subtopologies: theirs.to_stored(),
                description: None,
            })));
            edit.group.soft = Soft::default();
            Ok(())
        }
    }
}

/// Keeps a sentence about a refused topology for tools, and returns Kafka's error.
pub(super) fn refuse_topology(edit: &mut Edit<'_>, host: &str, difference: &str) -> GroupRefusal {
    let host = host.trim_start_matches('/');
    let sentence = format!(
        "An instance at {host} was refused because it has another topology: {difference}. Stop all \
         instances before you start the new version, or give it another application.id."
    );
    let until = edit.now.monotonic.plus(REFUSAL_SHOWN_FOR);
    edit.group.soft.refused_topology = Some((Arc::from(sentence), until));
    GroupRefusal::new(ErrorCode::InvalidRequest, "Topology updates are not supported yet.")
}
