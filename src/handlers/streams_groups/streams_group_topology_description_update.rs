//! StreamsGroupTopologyDescriptionUpdate (key 93), version 0.
//!
//! Kafka needs a plug-in to store descriptions. Here they are stored with the group, unless
//! `ottla.streams.topology.description.enable` is false.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use crate::streams_groups::switches::Switches;
use ottla_coordinator::group::check_description_update;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_protocol::Str;
use ottla_protocol::messages::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest as UpdateRequest,
    StreamsGroupTopologyDescriptionUpdateResponse as UpdateResponse,
};
use ottla_types::ErrorCode::{self, UnsupportedVersion};

pub(super) struct StreamsGroupTopologyDescriptionUpdate {
    pub groups: Arc<GroupCoordinator>,
    pub switches: Switches,
}

impl Handler for StreamsGroupTopologyDescriptionUpdate {
    type Request = UpdateRequest;

    async fn handle(self: Arc<Self>, call: Call<UpdateRequest>) -> Outcome<UpdateResponse> {
        let Call { context, version, request, .. } = call;
        let (error, message) = if !self.switches.serves_groups() {
            (UnsupportedVersion, None)
        } else if let Err((error, message)) =
            check_description_update(&request, self.switches.stores_descriptions())
        {
            (error, Some(message))
        } else {
            let response =
                self.groups.update_topology_description(caller(&context, version), request);
            return Outcome::later(async move {
                response.await.unwrap_or_else(|error| refused(error, None))
            });
        };
        Outcome::Now(refused(error, message))
    }
}

fn refused(error: ErrorCode, message: Option<&'static str>) -> UpdateResponse {
    let error_message = message.map(Str::from_static);
    UpdateResponse { error_code: error.code(), error_message, ..Default::default() }
}
