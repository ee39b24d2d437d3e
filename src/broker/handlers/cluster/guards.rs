//! The rights that requests about the cluster and its nodes need.

use crate::broker::handlers::guards::{Guarded, Needs, Verdict, open_to_all, whole};
use crate::broker::handlers::operations::NOT_REQUESTED;
use crate::broker::security::Rights;
use crate::protocol::messages::add_raft_voter::AddRaftVoterRequest;
use crate::protocol::messages::api_versions::ApiVersionsRequest;
use crate::protocol::messages::describe_cluster::DescribeClusterRequest;
use crate::protocol::messages::describe_quorum::DescribeQuorumRequest;
use crate::protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use crate::protocol::messages::sasl_authenticate::SaslAuthenticateRequest;
use crate::protocol::messages::sasl_handshake::SaslHandshakeRequest;
use crate::protocol::messages::unregister_broker::UnregisterBrokerRequest;
use crate::protocol::messages::unregister_controller::UnregisterControllerRequest;
use crate::protocol::own::describe_activity::DescribeActivityRequest;
use crate::protocol::own::describe_timeline::DescribeTimelineRequest;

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
