//! AddRaftVoter (key 80), versions 0-1, RemoveRaftVoter (key 81), version 0, and UnregisterController
//! (key 94), version 0: changes of the metadata quorum (KIP-853, KIP-1312).
//!
//! - The quorum knows where a controller is reached, because only one that has joined can get a vote:
//!   the listeners in AddRaftVoter are ignored.
//! - AddRaftVoter waits until the controller has caught up, and is answered after the commit, whatever
//!   `AckWhenCommitted` says.

use std::sync::Arc;
use std::time::Duration;

use crate::dispatch::{Call, Handler, Outcome};
use crate::refusals::code_and_message;
use ottla_controller::QuorumChange;
use ottla_controller::machine::ControllerRefusal;
use ottla_metadata::MetadataSource;
use ottla_net::server::RequestContext;
use ottla_node::controller_link::{ControllerLink, timeout};
use ottla_protocol::codec::Str;
use ottla_protocol::messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};
use ottla_protocol::messages::remove_raft_voter::{
    RemoveRaftVoterRequest, RemoveRaftVoterResponse,
};
use ottla_protocol::messages::unregister_controller::{
    UnregisterControllerRequest, UnregisterControllerResponse,
};
use ottla_types::{DirectoryId, ErrorCode, NodeId};

/// The longest wait where the request does not say one, as in Kafka.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(30);

/// The same for a node that may have been stopped a moment ago. A running one is refused after that.
const STOPPED: Duration = Duration::from_secs(4);

/// Passes changes on to the quorum's leader.
pub(crate) struct QuorumChanges {
    pub link: Arc<ControllerLink>,
    pub metadata: Arc<dyn MetadataSource>,
}

impl QuorumChanges {
    async fn make(
        &self,
        cluster_id: Option<&Str>,
        change: QuorumChange,
        context: &RequestContext,
        max_wait: Duration,
    ) -> Result<(), ControllerRefusal> {
        let image = self.metadata.image();
        if let (Some(requested), Some(ours)) = (cluster_id, &image.cluster_id)
            && **requested != **ours
        {
            let message = format!("this is cluster {ours}, not {}", &**requested);
            return Err(ControllerRefusal::new(ErrorCode::InconsistentClusterId, message));
        }
        self.link.change_quorum(change, context, max_wait).await
    }
}

pub(crate) struct AddRaftVoter(pub Arc<QuorumChanges>);

impl Handler for AddRaftVoter {
    type Request = AddRaftVoterRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AddRaftVoterRequest>,
    ) -> Outcome<AddRaftVoterResponse> {
        Outcome::later(async move {
            let request = &call.request;
            let change = QuorumChange::AddVoter {
                node_id: NodeId(request.voter_id),
                directory_id: DirectoryId(request.voter_directory_id),
            };
            // The client waits for the answer no longer than this.
            let max_wait = timeout(request.timeout_ms).min(CONTROLLER_TIMEOUT) * 4 / 5;
            let made =
                self.0.make(request.cluster_id.as_ref(), change, &call.context, max_wait).await;
            let (error_code, error_message) = code_and_message(made);
            AddRaftVoterResponse { throttle_time_ms: 0, error_code, error_message }
        })
    }
}

pub(crate) struct RemoveRaftVoter(pub Arc<QuorumChanges>);

impl Handler for RemoveRaftVoter {
    type Request = RemoveRaftVoterRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<RemoveRaftVoterRequest>,
    ) -> Outcome<RemoveRaftVoterResponse> {
        Outcome::later(async move {
            let request = &call.request;
            let change = QuorumChange::RemoveVoter {
                node_id: NodeId(request.voter_id),
                directory_id: DirectoryId(request.voter_directory_id),
            };
            let made = self
                .0
                .make(request.cluster_id.as_ref(), change, &call.context, CONTROLLER_TIMEOUT)
                .await;
            let (error_code, error_message) = code_and_message(made);
            RemoveRaftVoterResponse { throttle_time_ms: 0, error_code, error_message }
        })
    }
}

pub(crate) struct UnregisterController(pub Arc<QuorumChanges>);

impl Handler for UnregisterController {
    type Request = UnregisterControllerRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<UnregisterControllerRequest>,
    ) -> Outcome<UnregisterControllerResponse> {
        Outcome::later(async move {
            let change = QuorumChange::Forget { node_id: NodeId(call.request.controller_id) };
            let made = self.0.make(None, change, &call.context, STOPPED).await;
            // It still runs, and clients would go on asking after a timeout.
            let made = made.map_err(|refusal| match refusal.code {
                ErrorCode::RequestTimedOut => {
                    ControllerRefusal::new(ErrorCode::InvalidRequest, refusal.message)
                }
                _ => refusal,
            });
            let (error_code, error_message) = code_and_message(made);
            UnregisterControllerResponse { throttle_time_ms: 0, error_code, error_message }
        })
    }
}
