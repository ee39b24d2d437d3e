//! JoinGroup (key 11), versions 0-9. Answered when the group's next generation begins.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};
use ottla_types::ErrorCode;

pub(crate) struct JoinGroup {
    pub groups: Arc<GroupCoordinator>,
}

impl Handler for JoinGroup {
    type Request = JoinGroupRequest;

    async fn handle(self: Arc<Self>, call: Call<JoinGroupRequest>) -> Outcome<JoinGroupResponse> {
        let Call { context, version, request, .. } = call;
        // The answer may wait for long: it must not keep the whole request.
        let member_id = request.member_id.to_owned_copy();
        let refused = move |error: ErrorCode| JoinGroupResponse {
            error_code: error.code(),
            member_id,
            ..Default::default()
        };
        if request.group_id.is_empty() {
            return Outcome::Now(refused(ErrorCode::InvalidGroupId));
        }
        let joined = self.groups.join(caller(&context, version), request);
        Outcome::later(async move { joined.await.unwrap_or_else(refused) })
    }
}
