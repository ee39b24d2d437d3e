//! UnregisterBroker (key 64), version 0.

use std::sync::Arc;
use std::time::Duration;

use crate::dispatch::{Call, Handler, Outcome};
use crate::refusals::code_and_message;
use ottla_controller::QuorumChange;
use ottla_controller::machine::{Command, Reply};
use ottla_node::controller_link::ControllerLink;
use ottla_protocol::messages::unregister_broker::{
    UnregisterBrokerRequest, UnregisterBrokerResponse,
};
use ottla_types::{ErrorCode, NodeId};

/// The longest wait for the controller, as in Kafka.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(30);

/// The quorum notices within this time that a broker was stopped.
const STOPPED: Duration = Duration::from_secs(3);

pub(crate) struct UnregisterBroker {
    pub link: Arc<ControllerLink>,
}

impl Handler for UnregisterBroker {
    type Request = UnregisterBrokerRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<UnregisterBrokerRequest>,
    ) -> Outcome<UnregisterBrokerResponse> {
        Outcome::later(async move {
            let node_id = NodeId(call.request.broker_id);
            let command = Command::UnregisterBroker { node_id };
            let result = match self.link.submit(command, &call.context, CONTROLLER_TIMEOUT).await {
                Ok(Reply::Done) => {
                    self.link
                        .await_image(CONTROLLER_TIMEOUT, |image| image.broker(node_id).is_none())
                        .await;
                    // The quorum need not wait for it any more. It is refused for a node that is a
                    // controller too, or still runs.
                    let forget = QuorumChange::Forget { node_id };
                    if let Err(refusal) =
                        self.link.change_quorum(forget, &call.context, STOPPED).await
                    {
                        tracing::debug!("node {node_id} stays in the quorum: {refusal}");
                    }
                    Ok(())
                }
                Ok(Reply::Refused(refusal)) => Err(refusal),
                Ok(_) => Err(ErrorCode::UnknownServerError.into()),
                Err(error) => Err(error.into()),
            };
            let (error_code, error_message) = code_and_message(result);
            UnregisterBrokerResponse { throttle_time_ms: 0, error_code, error_message }
        })
    }
}
