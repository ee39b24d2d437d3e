//! AlterShareGroupOffsets (key 91), version 0: sets the start offsets of a group without members, and
//! makes the group if there is none. What was in flight or complete beyond them is forgotten.
//!
//! Unlike in Kafka, each reset has a new state epoch, and members cannot join until it is done.

use std::sync::Arc;

use crate::broker::handlers::dispatch::{Call, Handler, Outcome};
use crate::broker::handlers::groups::lookup::caller;
use crate::coordinator::group_coordinator::GroupCoordinator;
use crate::metadata::MetadataSource;
use crate::protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
};
use crate::types::ErrorCode;

pub(crate) struct AlterShareGroupOffsets {
    pub groups: Arc<GroupCoordinator>,
    pub metadata: Arc<dyn MetadataSource>,
}

impl Handler for AlterShareGroupOffsets {
    type Request = AlterShareGroupOffsetsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AlterShareGroupOffsetsRequest>,
    ) -> Outcome<AlterShareGroupOffsetsResponse> {
        let Call { context, version, request, .. } = call;
        if self.metadata.image().share_version() == 0 {
            return Outcome::Now(refused(ErrorCode::UnsupportedVersion));
        }
        if request.group_id.is_empty() {
            return Outcome::Now(refused(ErrorCode::InvalidGroupId));
        }
        let response = self.groups.alter_share_offsets(caller(&context, version), request);
        Outcome::later(async move { response.await.unwrap_or_else(refused) })
    }
}

fn refused(error: ErrorCode) -> AlterShareGroupOffsetsResponse {
    AlterShareGroupOffsetsResponse {
        error_code: error.code(),
        error_message: Some(error.message().into()),
        ..Default::default()
    }
}
