//! Only brokers may read and change the state of share partitions.

use crate::guards::{Guarded, Needs, Verdict};
use crate::share_state::apis::StateApi;
use ottla_coordinator::share::command::StateError;
use ottla_node::security::Rights;
use ottla_protocol::messages::{
    delete_share_group_state::DeleteShareGroupStateRequest,
    initialize_share_group_state::InitializeShareGroupStateRequest,
    read_share_group_state::ReadShareGroupStateRequest,
    read_share_group_state_summary::ReadShareGroupStateSummaryRequest,
    write_share_group_state::WriteShareGroupStateRequest,
};
use ottla_security::acl::Operation::ClusterAction;
use ottla_security::acl::ResourceType::Cluster;
use ottla_types::ErrorCode;

macro_rules! for_brokers {
    ($($request:ident)*) => {
        $(impl Guarded for $request {
            const NEEDS: Needs = &[&[(ClusterAction, Cluster)]];

            fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
                Verdict::of(rights.cluster(ClusterAction), || denied(std::mem::take(self)))
            }

            /// A quota for all clients would make one broker's consumers wait for each other.
            fn is_exempt_from_quotas(&self, _: i16, rights: Option<&Rights>) -> bool {
                rights.is_none_or(|rights| rights.sees_cluster(ClusterAction))
            }
        })*
    };
}

for_brokers! {
    InitializeShareGroupStateRequest
    ReadShareGroupStateRequest
    WriteShareGroupStateRequest
    DeleteShareGroupStateRequest
    ReadShareGroupStateSummaryRequest
}

fn denied<R: StateApi>(request: R) -> R::Response {
    let error = StateError::from(ErrorCode::ClusterAuthorizationFailed);
    let (_, topics) = request.into_partitions();
    let results = topics.into_iter().map(|(topic_id, partitions)| {
        (topic_id, partitions.into_iter().map(|(partition, _)| (partition, Err(error))).collect())
    });
    R::response(results.collect())
}
