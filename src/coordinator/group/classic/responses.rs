//! Responses to classic members.

use crate::group::classic::group::ClassicGroup;
use crate::group::classic::member::Member;
use crate::group::command::GroupResponse;
use crate::group::draft::Draft;
use crate::shard::RequestId;
use ottla_protocol::Str;
use ottla_protocol::messages::join_group::{JoinGroupResponse, JoinGroupResponseMember};
use ottla_protocol::messages::sync_group::SyncGroupResponse;
use ottla_types::ErrorCode;

/// Refuses a JoinGroup. `member` is the member id that the client shall use from now on.
pub(super) fn refuse_join(draft: &mut Draft<'_>, join: RequestId, member: &str, error: ErrorCode) {
    let response = JoinGroupResponse {
        error_code: error.code(),
        member_id: Str::from(member),
        ..JoinGroupResponse::default()
    };
    draft.reply(join, GroupResponse::Join(response));
}

pub(super) fn refuse_sync(draft: &mut Draft<'_>, request_id: RequestId, error: ErrorCode) {
    let response = SyncGroupResponse { error_code: error.code(), ..SyncGroupResponse::default() };
    draft.reply(request_id, GroupResponse::Sync(response));
}

/// Refuses the requests that a member has parked. `member` is the member id for its next JoinGroup.
pub(super) fn refuse_parked(
    draft: &mut Draft<'_>,
    parked: &Member,
    member: &str,
    error: ErrorCode,
) {
    if let Some(join) = parked.join {
        refuse_join(draft, join, member, error);
    }
    if let Some(sync) = parked.sync {
        refuse_sync(draft, sync, error);
    }
}

impl ClassicGroup {
    /// The response to a member that has joined. Only the leader's lists all members.
    pub(super) fn joined_response(&self, member: &str) -> JoinGroupResponse {
        let is_leader = self.leader.as_deref() == Some(member);
        JoinGroupResponse {
            members: if is_leader { self.members_for_leader() } else { Vec::new() },
            ..self.generation_response(member)
        }
    }

    /// The response about the generation, without the members.
    pub(super) fn generation_response(&self, member: &str) -> JoinGroupResponse {
        JoinGroupResponse {
            generation_id: self.generation,
            protocol_type: self.protocol_type().map(Str::from),
            protocol_name: self.protocol().map(Str::from),
            leader: Str::from(self.leader.as_deref().unwrap_or_default()),
            member_id: Str::from(member),
            ..JoinGroupResponse::default()
        }
    }

    fn members_for_leader(&self) -> Vec<JoinGroupResponseMember> {
        let members = self.members().map(|member| JoinGroupResponseMember {
            member_id: Str::from(&*member.id),
            group_instance_id: member.instance.as_deref().map(Str::from),
            metadata: member.metadata(self.protocol()),
        });
        members.collect()
    }

    /// The response to a member that has synced.
    pub(super) fn synced_response(&self, member: &Member) -> SyncGroupResponse {
        SyncGroupResponse {
            protocol_type: self.protocol_type().map(Str::from),
            protocol_name: self.protocol().map(Str::from),
            assignment: member.assignment.clone(),
            ..SyncGroupResponse::default()
        }
    }

    /// Refuses every parked request; used when the group changes to the other protocol.
    pub fn refuse_all_parked(&self, draft: &mut Draft<'_>, error: ErrorCode) {
        for member in self.members() {
            refuse_parked(draft, member, &member.id, error);
        }
    }
}
