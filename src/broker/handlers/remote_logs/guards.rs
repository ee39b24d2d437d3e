//! The rights that requests about remote storage need.

use crate::broker::handlers::guards::{Guarded, Needs, TOPIC_DENIED, Verdict, take_out, whole};
use crate::broker::security::Rights;
use crate::protocol::own::describe_remote_logs::{
    DescribeRemoteLogsRequest, DescribeRemoteLogsResponse, DescribedRemoteLog, StoreUsage,
};
use crate::protocol::own::verify_remote_log::VerifyRemoteLogRequest;
use crate::security::acl::Operation::{ClusterAction, Describe};
use crate::security::acl::ResourceType::{Cluster, Topic};

whole! {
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
