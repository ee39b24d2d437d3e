//! RemoteLogMetadata (key 10012), version 0, Ottla's own and not advertised.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_coordinator::remote::command::{MAX_SEGMENTS, Operation, RemoteResult, Response};
use ottla_coordinator::remote_coordinator::RemoteCoordinator;
use ottla_protocol::own::remote_log_metadata::{
    CHANGE, CLAIM, IS_KNOWN, RemoteLogMetadataRequest, RemoteLogMetadataResponse, SegmentInState,
};
use ottla_types::remote::RemoteSegmentId;
use ottla_types::{ErrorCode, LeaderEpoch};

pub(super) struct RemoteLogMetadata {
    pub coordinator: Arc<RemoteCoordinator>,
}

impl Handler for RemoteLogMetadata {
    type Request = RemoteLogMetadataRequest;

    /// Decides in phase one, so the connection's next request does not wait for this one's commit.
    async fn handle(
        self: Arc<Self>,
        Call { request, .. }: Call<RemoteLogMetadataRequest>,
    ) -> Outcome<RemoteLogMetadataResponse> {
        let Some(operation) = operation(&request) else {
            return Outcome::Now(response(Err(ErrorCode::InvalidRequest)));
        };
        let submitted = self.coordinator.submit(request.topic_id_partition(), operation);
        Outcome::later(async move { response(submitted.await) })
    }
}

/// None if the request makes no sense.
fn operation(request: &RemoteLogMetadataRequest) -> Option<Operation> {
    let leader_epoch = LeaderEpoch(request.leader_epoch);
    match request.action {
        CLAIM => {
            let after = request.after.first().copied().map(RemoteSegmentId);
            Some(Operation::Claim { leader_epoch, after })
        }
        CHANGE if request.changes.len() <= MAX_SEGMENTS => {
            let changes = request.changes.iter().map(SegmentInState::to_change);
            Some(Operation::Change(leader_epoch, changes.collect::<Option<_>>()?))
        }
        IS_KNOWN => Some(Operation::IsKnown),
        _ => None,
    }
}

fn response(result: RemoteResult) -> RemoteLogMetadataResponse {
    let mut response = RemoteLogMetadataResponse::default();
    match result {
        Ok(Response::Done) => {}
        Ok(Response::IsKnown(is_known)) => response.is_known = is_known,
        Ok(Response::Page(page)) => {
            response.deleted_below = page.deleted_below.0;
            response.segments = page.segments.iter().map(SegmentInState::from_segment).collect();
            response.has_more = page.has_more;
        }
        Err(error) => response.error_code = error.code(),
    }
    response
}
