//! The rights that requests about remote storage need.

use crate::guards::{Guarded, Needs, TOPIC_DENIED, Verdict, take_out, whole};
use ottla_node::security::Rights;
use ottla_protocol::own::describe_remote_logs::{
    DescribeRemoteLogsRequest, DescribeRemoteLogsResponse, DescribedRemoteLog, StoreUsage,
};
use ottla_protocol::own::restore_cluster::RestoreClusterRequest;
use ottla_protocol::own::verify_remote_log::VerifyRemoteLogRequest;
use ottla_security::acl::Operation::{ClusterAction, Describe};
use ottla_security::acl::ResourceType::{Cluster, Topic};

whole! {
    RestoreClusterRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
    VerifyRemoteLogRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
}

impl Guarded for DescribeRemoteLogsRequest {
    const NEEDS: Needs = &[&[(Describe, Topic), (ClusterAction, Cluster)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        if rights.sees_cluster(ClusterAction) {
            return Verdict::Pass;
        }
        // Only brokers report as followers.
        for partition in &mut self.partitions {
            partition.follower_id = -1;
        }
        let denied = take_out(&mut self.partitions, |it| rights.topic(Describe, &it.topic));
        let sees_store = rights.sees_cluster(Describe);
        Verdict::amend(move |response: &mut DescribeRemoteLogsResponse| {
            if !sees_store {
                (response.store_url, response.usage) = (None, StoreUsage::default());
            }
            response.partitions.extend(denied.map(|it| DescribedRemoteLog {
                topic: it.topic,
                partition: it.partition,
                error_code: TOPIC_DENIED,
                ..Default::default()
            }));
        })
    }
}
