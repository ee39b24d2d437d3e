//! DescribeCluster (key 60), versions 0-2: brokers (fenced ones too where asked, KIP-1073) or the
//! controllers (KIP-919), and the cluster's id.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::operations::{CLUSTER_OPERATIONS, NOT_REQUESTED};
use ottla_controller::Controller;
use ottla_metadata::MetadataSource;
use ottla_protocol::messages::describe_cluster::{
    DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse,
};
use ottla_types::ErrorCode;

/// The endpoint type that asks for brokers.
const BROKERS: i8 = 1;
/// The endpoint type that asks for controllers.
const CONTROLLERS: i8 = 2;

pub(crate) struct DescribeCluster {
    pub metadata: Arc<dyn MetadataSource>,
    pub controller: Arc<Controller>,
    /// The type of this listener: it answers only for its own.
    pub endpoint_type: EndpointType,
}

/// The kind of node that a listener belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EndpointType {
    Broker,
    Controller,
}

impl EndpointType {
    fn number(self) -> i8 {
        match self {
            EndpointType::Broker => BROKERS,
            EndpointType::Controller => CONTROLLERS,
        }
    }
}

impl Handler for DescribeCluster {
    type Request = DescribeClusterRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeClusterRequest>,
    ) -> Outcome<DescribeClusterResponse> {
        let requested_type = match call.version {
            0 => BROKERS,
            _ => call.request.endpoint_type,
        };
        if requested_type != self.endpoint_type.number() {
            return Outcome::Now(self.mismatch(requested_type));
        }
        let image = self.metadata.image();
        let active = self.controller.active_controller();
        let brokers: Vec<_> = match self.endpoint_type {
            EndpointType::Broker => {
                let with_fenced = call.version >= 2 && call.request.include_fenced_brokers;
                let listed = image.brokers.values().filter(|b| with_fenced || !b.fenced);
                let listed = listed.filter_map(|broker| {
                    let endpoint = broker.endpoint(&call.context.listener)?;
                    Some(DescribeClusterBroker {
                        broker_id: broker.node_id.0,
                        host: endpoint.host.as_str().into(),
                        port: endpoint.port.into(),
                        rack: broker.rack.as_deref().map(Into::into),
                        is_fenced: broker.fenced,
                    })
                });
                listed.collect()
            }
            EndpointType::Controller => {
                let voters = self.controller.quorum().voters;
                let listed = voters.into_iter().map(|voter| DescribeClusterBroker {
                    broker_id: voter.node_id.0,
                    host: voter.host.as_str().into(),
                    port: voter.port.into(),
                    ..Default::default()
                });
                listed.collect()
            }
        };
        let active = active.map_or(-1, |node| node.0);
        let controller_id = match brokers.iter().any(|broker| broker.broker_id == active) {
            true => active,
            false => brokers.first().map_or(-1, |broker| broker.broker_id),
        };
        Outcome::Now(DescribeClusterResponse {
            error_code: ErrorCode::None.code(),
            endpoint_type: requested_type,
            cluster_id: image.cluster_id.as_deref().unwrap_or_default().into(),
            controller_id,
            brokers,
            cluster_authorized_operations: match call.request.include_cluster_authorized_operations
            {
                true => CLUSTER_OPERATIONS,
                false => NOT_REQUESTED,
            },
            ..Default::default()
        })
    }
}

impl DescribeCluster {
    fn mismatch(&self, requested_type: i8) -> DescribeClusterResponse {
        let (error, message) = match requested_type {
            // In Kafka's words; its tools name the options.
            BROKERS | CONTROLLERS => (
                ErrorCode::MismatchedEndpointType,
                match requested_type {
                    BROKERS => {
                        "The request was sent to an endpoint of type CONTROLLER, but we wanted an \
                         endpoint of type BROKER"
                    }
                    _ => {
                        "The request was sent to an endpoint of type BROKER, but we wanted an \
                         endpoint of type CONTROLLER"
                    }
                },
            ),
            _ => (ErrorCode::UnsupportedEndpointType, "This endpoint type is not known."),
        };
        DescribeClusterResponse {
            error_code: error.code(),
            error_message: Some(message.into()),
            endpoint_type: requested_type,
            ..Default::default()
        }
    }
}
