//! ConsumerGroupDescribe (key 69), versions 0-1 (KIP-848).

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::consumer_protocol::ConsumerProtocol;
use crate::groups::lookup::caller;
use crate::large::{Describe, keep_first};
use crate::operations::{GROUP_OPERATIONS, NOT_REQUESTED};
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_protocol::Estimate;
use ottla_protocol::codec::Str;
use ottla_protocol::messages::consumer_group_describe::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupDescribedGroup,
};
use ottla_types::ErrorCode;

pub(crate) struct ConsumerGroupDescribe {
    pub groups: Arc<GroupCoordinator>,
    pub protocol: ConsumerProtocol,
}

impl Handler for ConsumerGroupDescribe {
    type Request = ConsumerGroupDescribeRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ConsumerGroupDescribeRequest>,
    ) -> Outcome<ConsumerGroupDescribeResponse> {
        let Call { context, version, request, .. } = call;
        if !self.protocol.is_enabled() {
            let group_ids = request.group_ids.into_iter();
            let groups =
                group_ids.map(|group| refused(group, ErrorCode::UnsupportedVersion)).collect();
            return Outcome::Now(ConsumerGroupDescribeResponse { groups, ..Default::default() });
        }
        let wants_operations = request.include_authorized_operations;
        let (named, nameless): (Vec<_>, Vec<_>) =
            request.group_ids.into_iter().partition(|group| !group.is_empty());
        Outcome::in_turn(async move {
            let described = self.groups.consumer_describe(&caller(&context, version), named);
            let mut groups = described.await;
            let nameless = nameless.into_iter();
            groups.extend(nameless.map(|group| refused(group, ErrorCode::InvalidGroupId)));
            for group in &mut groups {
                let has_operations = wants_operations && group.error_code == 0;
                group.authorized_operations =
                    if has_operations { GROUP_OPERATIONS } else { NOT_REQUESTED };
            }
            ConsumerGroupDescribeResponse { groups, ..Default::default() }
        })
    }
}

impl Describe for ConsumerGroupDescribe {
    fn estimate(&self, request: &ConsumerGroupDescribeRequest, _: i16, size: &mut Estimate) {
        size.add_each(&request.group_ids, |size, id| self.groups.estimate_description(id, size));
    }

    fn drop_repeats(request: &mut ConsumerGroupDescribeRequest) {
        keep_first(&mut request.group_ids, Clone::clone);
    }
}

fn refused(group_id: Str, error: ErrorCode) -> ConsumerGroupDescribedGroup {
    ConsumerGroupDescribedGroup { error_code: error.code(), group_id, ..Default::default() }
}
