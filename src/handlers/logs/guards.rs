//! The rights that requests about data directories and their logs need.

use crate::guards::{CLUSTER_DENIED, Guarded, Needs, Verdict, whole};
use ottla_node::security::Rights;
use ottla_protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};
use ottla_protocol::messages::describe_log_dirs::DescribeLogDirsRequest;
use ottla_protocol::own::verify_logs::VerifyLogsRequest;
use ottla_security::acl::Operation::Alter;
use ottla_security::acl::ResourceType::Cluster;

whole! {
    DescribeLogDirsRequest, Describe Cluster, ClusterAuthorizationFailed;
    VerifyLogsRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
}

impl Guarded for AlterReplicaLogDirsRequest {
    const NEEDS: Needs = &[&[(Alter, Cluster)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        Verdict::of(rights.cluster(Alter), || {
            let partition = |index: &i32| AlterReplicaLogDirPartitionResult {
                partition_index: *index,
                error_code: CLUSTER_DENIED,
            };
            let topics = self.dirs.iter().flat_map(|directory| &directory.topics);
            let results = topics.map(|topic| AlterReplicaLogDirTopicResult {
                topic_name: topic.name.clone(),
                partitions: topic.partitions.iter().map(partition).collect(),
            });
            AlterReplicaLogDirsResponse { throttle_time_ms: 0, results: results.collect() }
        })
    }
}
