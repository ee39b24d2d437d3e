//! Heartbeat (key 12), versions 0-4.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use ottla_types::ErrorCode;

pub(crate) struct Heartbeat {
    pub groups: Arc<GroupCoordinator>,
}

impl Handler for Heartbeat {
    type Request = HeartbeatRequest;

    async fn handle(self: Arc<Self>, call: Call<HeartbeatRequest>) -> Outcome<HeartbeatResponse> {
        let Call { context, version, request, .. } = call;
        if request.group_id.is_empty() {
            return Outcome::Now(refused(ErrorCode::InvalidGroupId));
        }
        let response = self.groups.heartbeat(caller(&context, version), request);
        Outcome::later(async move { response.await.unwrap_or_else(refused) })
    }
}

/// While a group is being loaded, every member counts as alive, as in Kafka: some clients stop at
/// any error that they do not know here. Once the group is loaded, each member has a full session.
fn refused(error: ErrorCode) -> HeartbeatResponse {
    let error = match error {
        ErrorCode::CoordinatorLoadInProgress => ErrorCode::None,
        other => other,
    };
    HeartbeatResponse { error_code: error.code(), ..Default::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heartbeat_succeeds_during_coordinator_load() {
        assert_eq!(refused(ErrorCode::CoordinatorLoadInProgress).error_code, 0);
        let moved = ErrorCode::NotCoordinator;
        assert_eq!(refused(moved).error_code, moved.code());
    }
}
