//! Only brokers may read and change the lists of objects.

use crate::guards::{Guarded, Needs, Verdict};
use ottla_node::security::Rights;
use ottla_protocol::own::remote_log_metadata::{
    RemoteLogMetadataRequest, RemoteLogMetadataResponse,
};
use ottla_security::acl::Operation::ClusterAction;
use ottla_security::acl::ResourceType::Cluster;
use ottla_types::ErrorCode;

impl Guarded for RemoteLogMetadataRequest {
    const NEEDS: Needs = &[&[(ClusterAction, Cluster)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        Verdict::of(rights.cluster(ClusterAction), || RemoteLogMetadataResponse {
            error_code: ErrorCode::ClusterAuthorizationFailed.code(),
            ..Default::default()
        })
    }

    /// A quota for all clients would keep a new leader from reading its remote records.
    fn is_exempt_from_quotas(&self, _: i16, rights: Option<&Rights>) -> bool {
        rights.is_none_or(|rights| rights.sees_cluster(ClusterAction))
    }
}
