//! DeleteGroups (key 42), versions 0-2. A group that is named twice is deleted once, and has one
//! result. A share group loses its durable state first.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_protocol::messages::delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse};

pub(crate) struct DeleteGroups {
    pub groups: Arc<GroupCoordinator>,
}

impl Handler for DeleteGroups {
    type Request = DeleteGroupsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DeleteGroupsRequest>,
    ) -> Outcome<DeleteGroupsResponse> {
        let Call { context, version, request, .. } = call;
        let names: BTreeSet<_> = request.groups_names.into_iter().collect();
        let deleted = self.groups.delete(&caller(&context, version), names.into_iter().collect());
        Outcome::later(async move {
            DeleteGroupsResponse { results: deleted.await, ..Default::default() }
        })
    }
}
