//! ShareGroupHeartbeat (key 76), version 1: members join, report, and leave by it.
//!
//! Unlike in Kafka, a member that waits for partitions is given a short heartbeat interval.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_metadata::MetadataSource;
use ottla_protocol::messages::share_group_heartbeat::{
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};
use ottla_types::ErrorCode;

pub(crate) struct ShareGroupHeartbeat {
    pub groups: Arc<GroupCoordinator>,
    pub metadata: Arc<dyn MetadataSource>,
}

impl Handler for ShareGroupHeartbeat {
    type Request = ShareGroupHeartbeatRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ShareGroupHeartbeatRequest>,
    ) -> Outcome<ShareGroupHeartbeatResponse> {
        let Call { context, version, request, .. } = call;
        if self.metadata.image().share_version() == 0 {
            let error_code = ErrorCode::UnsupportedVersion.code();
            return Outcome::Now(ShareGroupHeartbeatResponse { error_code, ..Default::default() });
        }
        if request.group_id.trim().is_empty() {
            return Outcome::Now(refused(ErrorCode::InvalidRequest, "GroupId can't be empty."));
        }
        let response = self.groups.share_heartbeat(caller(&context, version), request);
        Outcome::later(async move {
            response.await.unwrap_or_else(|error| refused(error, error.message()))
        })
    }
}

pub(super) fn refused(error: ErrorCode, message: &str) -> ShareGroupHeartbeatResponse {
    ShareGroupHeartbeatResponse {
        error_code: error.code(),
        error_message: Some(message.into()),
        ..Default::default()
    }
}
