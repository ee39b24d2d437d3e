//! The rights that requests about the cluster and its nodes need.

use crate::guards::{Guarded, Needs, Verdict, open_to_all, whole};
use crate::operations::NOT_REQUESTED;
use ottla_node::security::Rights;
use ottla_protocol::messages::add_raft_voter::AddRaftVoterRequest;
use ottla_protocol::messages::api_versions::ApiVersionsRequest;
use ottla_protocol::messages::describe_cluster::DescribeClusterRequest;
use ottla_protocol::messages::describe_quorum::DescribeQuorumRequest;
use ottla_protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use ottla_protocol::messages::sasl_authenticate::SaslAuthenticateRequest;
use ottla_protocol::messages::sasl_handshake::SaslHandshakeRequest;
use ottla_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use ottla_protocol::messages::unregister_controller::UnregisterControllerRequest;
use ottla_protocol::own::confirm_leadership::{
    ConfirmLeadershipRequest, ConfirmLeadershipResponse,
};
use ottla_protocol::own::describe_activity::DescribeActivityRequest;
use ottla_protocol::own::describe_timeline::DescribeTimelineRequest;
use ottla_security::acl::Operation::ClusterAction;
use ottla_security::acl::ResourceType::Cluster;
use ottla_types::ErrorCode;

open_to_all! { ApiVersionsRequest SaslHandshakeRequest SaslAuthenticateRequest }

whole! {
    DescribeQuorumRequest, Describe Cluster, ClusterAuthorizationFailed;
    UnregisterBrokerRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
    AddRaftVoterRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
    RemoveRaftVoterRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
    UnregisterControllerRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
    DescribeTimelineRequest, Describe Cluster, ClusterAuthorizationFailed + error_message;
    DescribeActivityRequest, Describe Cluster, ClusterAuthorizationFailed;
}

impl Guarded for DescribeClusterRequest {
    const NEEDS: Needs = &[];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            if response.cluster_authorized_operations != NOT_REQUESTED {
                response.cluster_authorized_operations = rights.cluster_operations();
            }
        })
    }
}

impl Guarded for ConfirmLeadershipRequest {
    const NEEDS: Needs = &[&[(ClusterAction, Cluster)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        Verdict::of(rights.cluster(ClusterAction), || ConfirmLeadershipResponse {
            error_code: ErrorCode::ClusterAuthorizationFailed.code(),
            ..Default::default()
        })
    }

    /// A quota for all clients would stop the partitions of a broker without a controller.
    fn is_exempt_from_quotas(&self, _: i16, rights: Option<&Rights>) -> bool {
        rights.is_none_or(|rights| rights.sees_cluster(ClusterAction))
    }
}
