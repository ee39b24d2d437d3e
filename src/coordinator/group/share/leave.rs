//! Members leave, or are removed because they were silent for too long.

use crate::group::draft::Draft;
use crate::group::ids::{GroupId, MemberId};
use crate::group::share::edit::Edit;
use crate::group::share::refusal::ShareGroupRefusal;
use crate::group::share::state::{ShareGroup, Soft};
use crate::group::share::{jobs, target};
use ottla_protocol::messages::share_group_heartbeat::{
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};

/// More than a member's tombstone takes without its group's id.
const TOMBSTONE_BYTES: usize = 256;

/// ShareGroupHeartbeat with epoch -1.
pub(super) fn leave(
    draft: &mut Draft<'_>,
    request: &ShareGroupHeartbeatRequest,
) -> Result<ShareGroupHeartbeatResponse, ShareGroupRefusal> {
    let (group, member) = (request.group_id.as_str(), MemberId::from(request.member_id.as_str()));
    let mut edit = Edit::open(draft, group)?.ok_or_else(|| ShareGroupRefusal::not_found(group))?;
    if !edit.group.members.contains_key(&member) {
        return Err(ShareGroupRefusal::unknown_member(&member, group));
    }
    let response = ShareGroupHeartbeatResponse {
        member_id: Some((&*member).into()),
        member_epoch: request.member_epoch,
        ..ShareGroupHeartbeatResponse::default()
    };
    remove(&mut edit, &[member]);
    edit.finish(draft);
    Ok(response)
}

/// Removes members. The others get their partitions with the next heartbeats.
fn remove(edit: &mut Edit<'_>, members: &[MemberId]) {
    if !members.is_empty() {
        members.iter().for_each(|member| edit.remove_member(member));
        let hash = target::metadata_hash(&edit.group, edit.image);
        edit.raise_epoch_above(edit.group.epoch, hash);
    }
    let sessions = edit.group.members.values().filter_map(|member| member.session);
    edit.group.soft.next_session_end = sessions.min();
}

/// Removes the members whose sessions have ended, and tries again what has failed.
pub(in crate::group) fn expire(draft: &mut Draft<'_>, id: &GroupId, group: &ShareGroup) {
    let mut edit = Edit::new(draft, id, group.clone());
    let now = edit.now.monotonic;
    let silent = group.members.iter().filter(|(_, it)| it.session.is_some_and(|end| end <= now));
    // Members that do not fit in are removed with the next tick.
    let most = 1 + draft.room() / (3 * (TOMBSTONE_BYTES + id.len()));
    let silent: Vec<MemberId> = silent.take(most).map(|(id, _)| id.clone()).collect();
    remove(&mut edit, &silent);
    jobs::begin_if_due(&mut edit);
    edit.finish(draft);
}

/// Gives every member a full session timeout after the group was read from the log. A job that the
/// failover has interrupted begins again with the first tick, when the cluster's metadata is known.
pub(in crate::group) fn loaded(draft: &mut Draft<'_>, id: &GroupId, group: &ShareGroup) {
    let mut edit = Edit::new(draft, id, group.clone());
    let retry_at = jobs::has_work(group).then_some(edit.now.monotonic);
    edit.group.soft = Soft { retry_at, ..Soft::default() };
    group.members.keys().for_each(|member| edit.heard(member));
    edit.finish(draft);
}
