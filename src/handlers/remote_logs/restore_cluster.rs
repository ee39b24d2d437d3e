//! RestoreCluster (key 10018), version 0, Ottla's own and not advertised: this empty cluster takes what a lost one has
//! left in the store.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_node::controller_link::ControllerLink;
use ottla_protocol::own::restore_cluster::{RestoreClusterRequest, RestoreClusterResponse};
use ottla_tiering::Tiering;
use ottla_types::ErrorCode;

pub(crate) struct RestoreCluster {
    pub tiering: Option<Arc<Tiering>>,
    pub link: Arc<ControllerLink>,
}

impl Handler for RestoreCluster {
    type Request = RestoreClusterRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<RestoreClusterRequest>,
    ) -> Outcome<RestoreClusterResponse> {
        let Some(tiering) = self.tiering.clone() else {
            let message = "this broker has no store: start the brokers with the lost cluster's ottla.remote.storage.url";
            return Outcome::Now(RestoreClusterResponse {
                error_code: ErrorCode::InvalidRequest.code(),
                error_message: Some(message.into()),
                ..Default::default()
            });
        };
        Outcome::in_turn(
            async move { tiering.restore(&self.link, &call.context, &call.request).await },
        )
    }
}
