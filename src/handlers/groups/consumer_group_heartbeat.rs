//! ConsumerGroupHeartbeat (key 68), versions 0-1 (KIP-848): members join, report, and leave by it.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::consumer_protocol::ConsumerProtocol;
use crate::groups::lookup::caller;
use ottla_coordinator::group::command::Describable;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::ErrorCode;

pub(crate) struct ConsumerGroupHeartbeat {
    pub groups: Arc<GroupCoordinator>,
    pub protocol: ConsumerProtocol,
}

impl Handler for ConsumerGroupHeartbeat {
    type Request = ConsumerGroupHeartbeatRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ConsumerGroupHeartbeatRequest>,
    ) -> Outcome<ConsumerGroupHeartbeatResponse> {
        let Call { context, version, request, rights } = call;
        if !self.protocol.is_enabled() {
            let error_code = ErrorCode::UnsupportedVersion.code();
            return Outcome::Now(ConsumerGroupHeartbeatResponse {
                error_code,
                ..Default::default()
            });
        }
        if request.group_id.trim().is_empty() {
            let message = "GroupId can't be empty.";
            return Outcome::Now(refused(ErrorCode::InvalidRequest, message));
        }
        let mut caller = caller(&context, version);
        if let Some(rights) = rights {
            let is_allowed =
                move |topic: &str| rights.sees(Operation::Describe, ResourceType::Topic, topic);
            caller.describable = Describable::only(is_allowed);
        }
        let response = self.groups.consumer_heartbeat(caller, request);
        Outcome::later(async move {
            response.await.unwrap_or_else(|error| refused(error, error.message()))
        })
    }
}

fn refused(error: ErrorCode, message: &str) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse {
        error_code: error.code(),
        error_message: Some(message.into()),
        ..Default::default()
    }
}
