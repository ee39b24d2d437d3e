//! DeleteShareGroupOffsets (key 92), version 0: a group without members forgets its progress in
//! topics. A topic that is named twice has one result.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use crate::large::keep_first;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_metadata::MetadataSource;
use ottla_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
};
use ottla_types::ErrorCode;

pub(crate) struct DeleteShareGroupOffsets {
    pub groups: Arc<GroupCoordinator>,
    pub metadata: Arc<dyn MetadataSource>,
}

impl Handler for DeleteShareGroupOffsets {
    type Request = DeleteShareGroupOffsetsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DeleteShareGroupOffsetsRequest>,
    ) -> Outcome<DeleteShareGroupOffsetsResponse> {
        let Call { context, version, mut request, .. } = call;
        if self.metadata.image().share_version() == 0 {
            return Outcome::Now(refused(ErrorCode::UnsupportedVersion));
        }
        if request.group_id.is_empty() {
            return Outcome::Now(refused(ErrorCode::InvalidGroupId));
        }
        keep_first(&mut request.topics, |topic| topic.topic_name.clone());
        let response = self.groups.delete_share_offsets(caller(&context, version), request);
        Outcome::later(async move { response.await.unwrap_or_else(refused) })
    }
}

fn refused(error: ErrorCode) -> DeleteShareGroupOffsetsResponse {
    DeleteShareGroupOffsetsResponse {
        error_code: error.code(),
        error_message: Some(error.message().into()),
        ..Default::default()
    }
}
