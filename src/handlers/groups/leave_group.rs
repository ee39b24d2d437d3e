//! LeaveGroup (key 13), versions 0-5; several members at once from version 3 (KIP-345).

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_protocol::messages::leave_group::{
    LeaveGroupRequest, LeaveGroupResponse, MemberIdentity,
};
use ottla_types::ErrorCode;

pub(crate) struct LeaveGroup {
    pub groups: Arc<GroupCoordinator>,
}

/// The first version with several members.
const BATCHED: i16 = 3;

impl Handler for LeaveGroup {
    type Request = LeaveGroupRequest;

    async fn handle(self: Arc<Self>, call: Call<LeaveGroupRequest>) -> Outcome<LeaveGroupResponse> {
        let Call { context, version, mut request, .. } = call;
        if request.group_id.is_empty() {
            return Outcome::Now(refused(ErrorCode::InvalidGroupId));
        }
        if version < BATCHED {
            let member_id = request.member_id.clone();
            request.members = vec![MemberIdentity { member_id, ..Default::default() }];
        }
        let left = self.groups.leave(caller(&context, version), request);
        Outcome::later(async move {
            let response = left.await.unwrap_or_else(refused);
            if version < BATCHED { of_one(&response) } else { response }
        })
    }
}

/// Moves the error of the only member to the top of the answer.
fn of_one(response: &LeaveGroupResponse) -> LeaveGroupResponse {
    let member = response.members.first().map_or(0, |member| member.error_code);
    let error_code = if response.error_code == 0 { member } else { response.error_code };
    LeaveGroupResponse { error_code, ..Default::default() }
}

fn refused(error: ErrorCode) -> LeaveGroupResponse {
    LeaveGroupResponse { error_code: error.code(), ..Default::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_protocol::messages::leave_group::MemberResponse;

    #[test]
    fn leave_group_of_one_member_reports_its_error_at_top_level() {
        let unknown = ErrorCode::UnknownMemberId.code();
        for (top, member, expected_code) in [(0, 0, 0), (0, unknown, unknown), (16, 0, 16)] {
            let members = vec![MemberResponse { error_code: member, ..Default::default() }];
            let response = LeaveGroupResponse { error_code: top, members, ..Default::default() };
            let expected = LeaveGroupResponse { error_code: expected_code, ..Default::default() };
            assert_eq!(of_one(&response), expected);
        }
    }
}
