//! DescribeGroups (key 15), versions 0-6.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use crate::large::{Describe, keep_first};
use crate::operations::{GROUP_OPERATIONS, NOT_REQUESTED};
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_protocol::Estimate;
use ottla_protocol::messages::describe_groups::{DescribeGroupsRequest, DescribeGroupsResponse};

pub(crate) struct DescribeGroups {
    pub groups: Arc<GroupCoordinator>,
}

impl Handler for DescribeGroups {
    type Request = DescribeGroupsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeGroupsRequest>,
    ) -> Outcome<DescribeGroupsResponse> {
        let Call { context, version, request, .. } = call;
        let wants_operations = request.include_authorized_operations;
        Outcome::in_turn(async move {
            let described = self.groups.describe(&caller(&context, version), request.groups);
            let mut groups = described.await;
            for group in &mut groups {
                let has_operations = wants_operations && group.error_code == 0;
                group.authorized_operations =
                    if has_operations { GROUP_OPERATIONS } else { NOT_REQUESTED };
            }
            DescribeGroupsResponse { groups, ..Default::default() }
        })
    }
}

impl Describe for DescribeGroups {
    fn estimate(&self, request: &DescribeGroupsRequest, _: i16, size: &mut Estimate) {
        size.add_each(&request.groups, |size, id| self.groups.estimate_description(id, size));
    }

    fn drop_repeats(request: &mut DescribeGroupsRequest) {
        keep_first(&mut request.groups, Clone::clone);
    }
}
