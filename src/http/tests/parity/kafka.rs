//! A Kafka client that authenticates by itself, and sends the requests that `routes.txt` names.

use std::sync::Arc;
use std::time::Duration;

use crate::tests::Served;
use ottla_metadata::ConfigResource;
use ottla_net::HostPort;
use ottla_net::client::{ClientOptions, Connection};
use ottla_net::secure::{ClientSecurity, SecureNetwork};
use ottla_net::transport::Network;
use ottla_protocol::codec::{Message, Reader, Writer};
use ottla_protocol::messages::*;
use ottla_protocol::{Request, own};
use ottla_types::ErrorCode;

/// A message with these fields, and the defaults of the others.
macro_rules! new {
    ($($kind:ident)::+ $(, $field:ident: $value:expr)* $(,)?) => {{
        #[allow(clippy::needless_update)]
        let message = $($kind)::+ { $($field: $value.into(),)* ..Default::default() };
        message
    }};
}

pub(super) const SASL: &str = "listeners=PLAINTEXT://1:9092,CONTROLLER://1:9093,SASL_PLAINTEXT://1:9094\n\
    sasl.enabled.mechanisms=SCRAM-SHA-256\n";

pub(super) fn network_of(served: &Served, user: &str) -> Arc<dyn Network> {
    let settings = |key: &str| match key {
        "security.protocol" => Some("SASL_PLAINTEXT".to_owned()),
        "sasl.mechanism" => Some("SCRAM-SHA-256".to_owned()),
        "sasl.jaas.config" => Some(format!(
            "org.apache.kafka.common.security.scram.ScramLoginModule required \
             username=\"{user}\" password=\"secret\";"
        )),
        _ => None,
    };
    let security = ClientSecurity::read(&settings).unwrap();
    SecureNetwork::of_program(Arc::clone(&served.broker.seams.network), &security).unwrap()
}

pub(super) struct KafkaUser(pub Connection);

pub(super) struct Verdict {
    pub is_denied: bool,
    pub throttle_time: Duration,
}

impl KafkaUser {
    pub async fn connect(network: &dyn Network) -> KafkaUser {
        let address = HostPort::new("1", 9094);
        KafkaUser(Connection::connect(network, &address, ClientOptions::default()).await.unwrap())
    }

    /// Sends a request such as `OffsetCommit:GROUP:TOPIC`. Only deletions and commits have an effect.
    pub async fn send(&self, request: &str) -> Verdict {
        match request.split(':').collect::<Vec<_>>()[..] {
            [api] => self.about_cluster(api).await,
            [api, name] => self.about_one(api, name).await,
            [api, first, second] => self.about_two(api, first, second).await,
            _ => panic!("no such request: {request}"),
        }
    }

    async fn about_cluster(&self, api: &str) -> Verdict {
        use alter_partition_reassignments::AlterPartitionReassignmentsRequest;
        use list_partition_reassignments::ListPartitionReassignmentsRequest;
        match api {
            "DescribeCluster" => self.call(new!(describe_cluster::DescribeClusterRequest), 0).await,
            "DescribeLogDirs" => {
                self.call(new!(describe_log_dirs::DescribeLogDirsRequest), 3).await
            }
            "DescribeQuorum" => self.call(new!(describe_quorum::DescribeQuorumRequest), 0).await,
            "DescribeTimeline" => {
                self.call(new!(own::describe_timeline::DescribeTimelineRequest), 0).await
            }
            "DescribeActivity" => {
                self.call(new!(own::describe_activity::DescribeActivityRequest), 0).await
            }
            "DescribeMirrors" => {
                self.call(new!(own::describe_mirrors::DescribeMirrorsRequest), 0).await
            }
            "AlterMirrors" => {
                self.call(new!(own::alter_mirrors::AlterMirrorsRequest, action: -1_i8), 0).await
            }
            "AlterSchemas" => {
                let change = bytes::Bytes::from("no change");
                self.call(new!(own::alter_schemas::AlterSchemasRequest, change: change), 0).await
            }
            "UnregisterBroker" => {
                self.call(new!(unregister_broker::UnregisterBrokerRequest, broker_id: 9), 0).await
            }
            "ListPartitionReassignments" => {
                self.call(new!(ListPartitionReassignmentsRequest), 0).await
            }
            "AlterPartitionReassignments" => {
                self.call(new!(AlterPartitionReassignmentsRequest), 0).await
            }
            _ => self.about_access(api).await,
        }
    }

    async fn about_access(&self, api: &str) -> Verdict {
        match api {
            "DescribeAcls" => {
                // 1 stands for any.
                let request = new!(describe_acls::DescribeAclsRequest, resource_type_filter: 1_i8,
                    pattern_type_filter: 1_i8, operation: 1_i8, permission_type: 1_i8);
                self.call(request, 3).await
            }
            "CreateAcls" => {
                let acl = new!(create_acls::AclCreation);
                self.call(new!(create_acls::CreateAclsRequest, creations: [acl]), 3).await
            }
            "DeleteAcls" => {
                let filter = new!(delete_acls::DeleteAclsFilter);
                self.call(new!(delete_acls::DeleteAclsRequest, filters: [filter]), 3).await
            }
            "DescribeUserScramCredentials" => {
                use describe_user_scram_credentials::*;
                self.call(new!(DescribeUserScramCredentialsRequest), 0).await
            }
            "AlterUserScramCredentials" => {
                use alter_user_scram_credentials::*;
                let deletion = new!(ScramCredentialDeletion);
                self.call(new!(AlterUserScramCredentialsRequest, deletions: [deletion]), 0).await
            }
            "DescribeClientQuotas" => {
                self.call(new!(describe_client_quotas::DescribeClientQuotasRequest), 1).await
            }
            "AlterClientQuotas" => {
                use alter_client_quotas::*;
                let entry = new!(AlterClientQuotasEntry);
                self.call(new!(AlterClientQuotasRequest, entries: [entry]), 1).await
            }
            _ => panic!("no such request: {api}"),
        }
    }

    async fn about_one(&self, api: &str, name: &str) -> Verdict {
        let (some, list) = (Some(name.into()), vec![name.into()]);
        match api {
            "Metadata" => {
                let topics =
                    Some(vec![metadata::MetadataRequestTopic { name: some, ..Default::default() }]);
                self.call(new!(metadata::MetadataRequest, topics: topics, allow_auto_topic_creation: false), 9).await
            }
            "Produce" => {
                let partition = new!(produce::PartitionProduceData);
                let topic =
                    new!(produce::TopicProduceData, name: name, partition_data: [partition]);
                self.call(new!(produce::ProduceRequest, acks: 1_i16, topic_data: [topic]), 9).await
            }
            "Fetch" => {
                let partition = new!(fetch::FetchPartition, fetch_offset: i64::MAX);
                let topic = new!(fetch::FetchTopic, topic: name, partitions: [partition]);
                self.call(new!(fetch::FetchRequest, topics: [topic]), 12).await
            }
            "SearchRecords" => {
                self.call(new!(own::search_records::SearchRecordsRequest, topic: name), 0).await
            }
            "DescribeProducers" => {
                use describe_producers::*;
                let topic = new!(DescribeProducersTopicRequest, name: name, partition_indexes: [0]);
                self.call(new!(DescribeProducersRequest, topics: [topic]), 0).await
            }
            "CreateTopics" => {
                let topic = new!(create_topics::CreatableTopic, name: name);
                self.call(new!(create_topics::CreateTopicsRequest, topics: [topic]), 7).await
            }
            "CreatePartitions" => {
                let topic = new!(create_partitions::CreatePartitionsTopic, name: name);
                self.call(new!(create_partitions::CreatePartitionsRequest, topics: [topic]), 3)
                    .await
            }
            "DeleteRecords" => {
                let partition = new!(delete_records::DeleteRecordsPartition);
                let topic =
                    new!(delete_records::DeleteRecordsTopic, name: name, partitions: [partition]);
                self.call(new!(delete_records::DeleteRecordsRequest, topics: [topic]), 2).await
            }
            "DeleteTopics" => {
                let request = delete_topics::DeleteTopicsRequest {
                    topic_names: list,
                    timeout_ms: 30_000,
                    ..Default::default()
                };
                self.call(request, 5).await
            }
            "FindCoordinator" => {
                self.call(new!(find_coordinator::FindCoordinatorRequest, key: name), 3).await
            }
            "DescribeGroups" => {
                self.call(new!(describe_groups::DescribeGroupsRequest, groups: list), 5).await
            }
            "DeleteGroups" => {
                self.call(new!(delete_groups::DeleteGroupsRequest, groups_names: list), 2).await
            }
            "Heartbeat" => self.call(new!(heartbeat::HeartbeatRequest, group_id: name), 4).await,
            "ShareFetch" => {
                self.call(new!(share_fetch::ShareFetchRequest, group_id: some), 1).await
            }
            _ => panic!("no such request: {api}"),
        }
    }

    async fn about_two(&self, api: &str, first: &str, name: &str) -> Verdict {
        let kind = match first {
            "topic" => ConfigResource::TOPIC,
            "group" => ConfigResource::GROUP,
            _ => ConfigResource::BROKER,
        };
        match api {
            "DescribeConfigs" => {
                use describe_configs::*;
                let it = new!(DescribeConfigsResource, resource_type: kind, resource_name: name);
                self.call(new!(DescribeConfigsRequest, resources: [it]), 4).await
            }
            "AlterConfigs" => {
                use incremental_alter_configs::*;
                let it = new!(AlterConfigsResource, resource_type: kind, resource_name: name);
                self.call(new!(IncrementalAlterConfigsRequest, resources: [it]), 1).await
            }
            "OffsetCommit" => {
                use offset_commit::*;
                let partition = new!(OffsetCommitRequestPartition);
                let topic = new!(OffsetCommitRequestTopic, name: name, partitions: [partition]);
                self.call(new!(OffsetCommitRequest, group_id: first, topics: [topic]), 8).await
            }
            "DescribeSleepers" => {
                use own::describe_sleepers::DescribeSleepersRequest;
                self.call(new!(DescribeSleepersRequest, group_id: first, topic: name), 0).await
            }
            "AlterSleepers" => {
                use own::alter_sleepers::AlterSleepersRequest;
                self.call(new!(AlterSleepersRequest, group_id: first, topic: name), 0).await
            }
            _ => panic!("no such request: {api}"),
        }
    }

    /// The codec finds the errors and the throttle time, wherever a response has them.
    async fn call<R: Request>(&self, request: R, version: i16) -> Verdict {
        let mut writer = Writer::new();
        self.0.call_at(version, &request).await.unwrap().encode(&mut writer, version).unwrap();
        let mut errors = writer.errors().iter().filter_map(|(code, _)| ErrorCode::from_code(*code));
        let is_denied = errors.any(|code| code.name().ends_with("_AUTHORIZATION_FAILED"));
        let mut reader = Reader::new(writer.into_bytes());
        R::Response::decode(&mut reader, version).unwrap();
        Verdict { is_denied, throttle_time: reader.throttle_time() }
    }
}
