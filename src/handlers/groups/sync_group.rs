//! SyncGroup (key 14), versions 0-5. Answered once the group's leader has sent the assignment.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};
use ottla_types::ErrorCode;

pub(crate) struct SyncGroup {
    pub groups: Arc<GroupCoordinator>,
}

/// The first version that must name the protocol (KIP-559).
const PROTOCOL_REQUIRED: i16 = 5;

impl Handler for SyncGroup {
    type Request = SyncGroupRequest;

    async fn handle(self: Arc<Self>, call: Call<SyncGroupRequest>) -> Outcome<SyncGroupResponse> {
        let Call { context, version, request, .. } = call;
        let says_protocol = request.protocol_type.is_some() && request.protocol_name.is_some();
        if version >= PROTOCOL_REQUIRED && !says_protocol {
            return Outcome::Now(refused(ErrorCode::InconsistentGroupProtocol));
        }
        if request.group_id.is_empty() {
            return Outcome::Now(refused(ErrorCode::InvalidGroupId));
        }
        let synced = self.groups.sync(caller(&context, version), request);
        Outcome::later(async move { synced.await.unwrap_or_else(refused) })
    }
}

/// A member that asks while the group is being loaded has to join again: the generation that it
/// joined is not in the log, and the Java client stops at COORDINATOR_LOAD_IN_PROGRESS here.
fn refused(error: ErrorCode) -> SyncGroupResponse {
    let error = match error {
        ErrorCode::CoordinatorLoadInProgress => ErrorCode::RebalanceInProgress,
        other => other,
    };
    SyncGroupResponse { error_code: error.code(), ..Default::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sync_group_during_coordinator_load_gets_rebalance_in_progress() {
        let again = ErrorCode::RebalanceInProgress.code();
        assert_eq!(refused(ErrorCode::CoordinatorLoadInProgress).error_code, again);
        let moved = ErrorCode::NotCoordinator;
        assert_eq!(refused(moved).error_code, moved.code());
    }
}
