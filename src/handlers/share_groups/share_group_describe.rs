//! ShareGroupDescribe (key 77), version 1.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use crate::large::{Describe, keep_first};
use crate::operations::GROUP_OPERATIONS;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_metadata::MetadataSource;
use ottla_protocol::messages::share_group_describe::{
    ShareGroupDescribeRequest, ShareGroupDescribeResponse, ShareGroupDescribedGroup,
};
use ottla_protocol::{Estimate, Str};
use ottla_types::ErrorCode;

pub(crate) struct ShareGroupDescribe {
    pub groups: Arc<GroupCoordinator>,
    pub metadata: Arc<dyn MetadataSource>,
}

impl Handler for ShareGroupDescribe {
    type Request = ShareGroupDescribeRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ShareGroupDescribeRequest>,
    ) -> Outcome<ShareGroupDescribeResponse> {
        let Call { context, version, request, .. } = call;
        if self.metadata.image().share_version() == 0 {
            let group_ids = request.group_ids.into_iter();
            let groups =
                group_ids.map(|group| refused(group, ErrorCode::UnsupportedVersion)).collect();
            return Outcome::Now(ShareGroupDescribeResponse { groups, ..Default::default() });
        }
        let wants_operations = request.include_authorized_operations;
        let (named, nameless): (Vec<_>, Vec<_>) =
            request.group_ids.into_iter().partition(|group| !group.is_empty());
        Outcome::in_turn(async move {
            let mut groups = self.groups.share_describe(&caller(&context, version), named).await;
            for group in groups.iter_mut().filter(|it| wants_operations && it.error_code == 0) {
                group.authorized_operations = GROUP_OPERATIONS;
            }
            let nameless = nameless.into_iter();
            groups.extend(nameless.map(|group| refused(group, ErrorCode::InvalidGroupId)));
            ShareGroupDescribeResponse { groups, ..Default::default() }
        })
    }
}

impl Describe for ShareGroupDescribe {
    fn estimate(&self, request: &ShareGroupDescribeRequest, _: i16, size: &mut Estimate) {
        size.add_each(&request.group_ids, |size, id| self.groups.estimate_description(id, size));
    }

    fn drop_repeats(request: &mut ShareGroupDescribeRequest) {
        keep_first(&mut request.group_ids, Clone::clone);
    }
}

pub(super) fn refused(group_id: Str, error: ErrorCode) -> ShareGroupDescribedGroup {
    ShareGroupDescribedGroup { error_code: error.code(), group_id, ..Default::default() }
}
