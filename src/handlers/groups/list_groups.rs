//! ListGroups (key 16), versions 0-5; by state from version 4 (KIP-518), by type from 5 (KIP-848).
//! Lists only the groups that this broker coordinates: tools ask every broker.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use crate::large::Describe;
use ottla_coordinator::group::command::ListFilter;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_protocol::Estimate;
use ottla_protocol::messages::list_groups::{ListGroupsRequest, ListGroupsResponse};

pub(crate) struct ListGroups {
    pub groups: Arc<GroupCoordinator>,
}

impl Handler for ListGroups {
    type Request = ListGroupsRequest;

    async fn handle(self: Arc<Self>, call: Call<ListGroupsRequest>) -> Outcome<ListGroupsResponse> {
        let Call { context, version, request, .. } = call;
        let filter = ListFilter { states: request.states_filter, types: request.types_filter };
        Outcome::in_turn(async move {
            match self.groups.list(&caller(&context, version), &filter).await {
                Ok(groups) => ListGroupsResponse { groups, ..Default::default() },
                Err(error) => ListGroupsResponse { error_code: error.code(), ..Default::default() },
            }
        })
    }
}

impl Describe for ListGroups {
    fn estimate(&self, _: &ListGroupsRequest, _: i16, size: &mut Estimate) {
        self.groups.estimate_list(size);
    }
}
