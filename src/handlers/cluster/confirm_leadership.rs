//! ConfirmLeadership (key 10015), version 0, Ottla's own and not advertised: tells another broker what this one's metadata
//! says about it (rule `outage`).

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_protocol::own::confirm_leadership::{
    ConfirmLeadershipRequest, ConfirmLeadershipResponse,
};
use ottla_replication::Replicas;

pub(crate) struct ConfirmLeadership {
    pub replicas: Arc<Replicas>,
}

impl Handler for ConfirmLeadership {
    type Request = ConfirmLeadershipRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ConfirmLeadershipRequest>,
    ) -> Outcome<ConfirmLeadershipResponse> {
        Outcome::Now(self.replicas.confirm_leadership(&call.request))
    }
}
