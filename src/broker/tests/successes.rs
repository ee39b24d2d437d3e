//! Requests that succeed only after others, or with real contents: each in every one of its versions.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use uuid::Uuid;

use super::versions::errors;
use ottla_metadata::topic_name::REMOTE_LOG_METADATA;
use ottla_net::client::Connection;
use ottla_protocol::messages::*;
use ottla_protocol::{ApiKey, Request, Str, own};
use ottla_record::BatchBuilder;
use ottla_types::{ErrorCode, Offset, TimestampMs};

/// The highest version of all these APIs: that of Produce.
const LAST_ROUND: i16 = 13;
pub(super) const TIMEOUT_MS: i32 = 30_000;

/// One pass through all dialogues. Each request has the version that is nearest to the round's number.
pub(super) struct Round<'a> {
    connection: &'a Connection,
    pub number: i16,
    /// The name of the round's topic, groups, transactional id and user.
    pub name: Str,
    succeeded: &'a mut BTreeSet<(i16, i16)>,
}

/// Returns the APIs and versions that have succeeded.
pub async fn in_each_version(connection: &Connection) -> BTreeSet<(i16, i16)> {
    let mut succeeded = BTreeSet::new();
    for number in 0..=LAST_ROUND {
        let name = format!("round-{number}").into();
        let mut round = Round { connection, number, name, succeeded: &mut succeeded };
        let topic_id = round.topic().await;
        if number <= 6 {
            round.groups().await;
            round.transaction(topic_id).await;
            round.access().await;
        }
        if number <= 2 {
            round.share_group(topic_id).await;
            round.share_state(topic_id).await;
            round.streams_group().await;
        }
        if number == 0 {
            round.remote_metadata(topic_id).await;
        }
        let name = round.name.clone();
        let state =
            delete_topics::DeleteTopicState { name: Some(name.clone()), ..Default::default() };
        let (topics, topic_names) =
            if number < 6 { (vec![], vec![name]) } else { (vec![state], vec![]) };
        round
            .call(delete_topics::DeleteTopicsRequest {
                topics,
                topic_names,
                timeout_ms: TIMEOUT_MS,
            })
            .await;
    }
    succeeded
}

impl Round<'_> {
    /// Sends a request until it has no error that passes. It must have none then.
    pub async fn call<R: Request>(&mut self, request: R) -> R::Response {
        let version = self.number.clamp(*R::VERSIONS.start(), *R::VERSIONS.end());
        let passes = |code: &i16| {
            ErrorCode::from_code(*code).is_some_and(|code| {
                code.is_retriable() || code == ErrorCode::ConcurrentTransactions
            })
        };
        for _ in 0..6_000 {
            let response = self.connection.call_at(version, &request).await;
            let response =
                response.unwrap_or_else(|error| panic!("{:?} {version}: {error}", R::API));
            let mut errors = errors(&response, version).unwrap();
            if R::API == ApiKey::JoinGroup {
                errors.remove(&ErrorCode::MemberIdRequired.code());
            }
            if errors.is_empty() {
                self.succeeded.insert((R::API.code(), version));
                return response;
            }
            assert!(errors.iter().all(passes), "{:?} {version}: {errors:?}", R::API);
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("waited for {:?} {version} to succeed", R::API);
    }

    async fn topic(&mut self) -> Uuid {
        let name = self.name.clone();
        let topic = create_topics::CreatableTopic {
            name: name.clone(),
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        };
        self.call(create_topics::CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: TIMEOUT_MS,
            ..Default::default()
        })
        .await;
        let topics = Some(vec![metadata::MetadataRequestTopic {
            name: Some(name.clone()),
            ..Default::default()
        }]);
        let metadata = metadata::MetadataRequest { topics, ..Default::default() };
        let topic_id = self.connection.call(&metadata).await.unwrap().topics[0].topic_id;
        let more = create_partitions::CreatePartitionsTopic {
            name: name.clone(),
            count: 2,
            assignments: None,
        };
        self.call(create_partitions::CreatePartitionsRequest {
            topics: vec![more],
            timeout_ms: TIMEOUT_MS,
            validate_only: false,
        })
        .await;
        let mut batch = BatchBuilder::new(Offset::ZERO);
        batch.push(TimestampMs(1), None, Some(b"value"), &[]).unwrap();
        let partition_data =
            vec![produce::PartitionProduceData { index: 0, records: Some(batch.build().unwrap()) }];
        let topic_data =
            vec![produce::TopicProduceData { name: name.clone(), topic_id, partition_data }];
        self.call(produce::ProduceRequest {
            acks: -1,
            timeout_ms: TIMEOUT_MS,
            topic_data,
            ..Default::default()
        })
        .await;
        self.call(own::search_records::SearchRecordsRequest {
            topic: name,
            text: "value".into(),
            ..Default::default()
        })
        .await;
        self.call(api_versions::ApiVersionsRequest {
            client_software_name: "test".into(),
            client_software_version: "1".into(),
            ..Default::default()
        })
        .await;
        topic_id
    }

    async fn remote_metadata(&mut self, topic_id: Uuid) {
        // Asking for the topic creates it, as a leader's first claim would.
        let name = Some(REMOTE_LOG_METADATA.into());
        let topics = Some(vec![metadata::MetadataRequestTopic { name, ..Default::default() }]);
        self.call(metadata::MetadataRequest { topics, ..Default::default() }).await;
        self.call(own::remote_log_metadata::RemoteLogMetadataRequest {
            topic_id,
            ..Default::default()
        })
        .await;
    }

    async fn groups(&mut self) {
        let group_id: Str = format!("classic-{}", self.number).into();
        let protocols = vec![join_group::JoinGroupRequestProtocol {
            name: "range".into(),
            ..Default::default()
        }];
        let join = join_group::JoinGroupRequest {
            group_id: group_id.clone(),
            session_timeout_ms: TIMEOUT_MS,
            rebalance_timeout_ms: TIMEOUT_MS,
            protocol_type: "test".into(),
            protocols,
            ..Default::default()
        };
        let mut joined = self.call(join.clone()).await;
        if joined.error_code != 0 {
            // A member without an id is given one first (KIP-394).
            joined = self
                .call(join_group::JoinGroupRequest { member_id: joined.member_id, ..join })
                .await;
        }
        let (member_id, generation_id) = (joined.member_id, joined.generation_id);
        let names = |name: &str| (self.number >= 5).then(|| name.into());
        let (protocol_type, protocol_name) = (names("test"), names("range"));
        self.call(sync_group::SyncGroupRequest {
            group_id: group_id.clone(),
            generation_id,
            member_id: member_id.clone(),
            protocol_type,
            protocol_name,
            ..Default::default()
        })
        .await;
        self.call(heartbeat::HeartbeatRequest {
            group_id: group_id.clone(),
            generation_id,
            member_id: member_id.clone(),
            ..Default::default()
        })
        .await;
        self.call(describe_groups::DescribeGroupsRequest {
            groups: vec![group_id.clone()],
            ..Default::default()
        })
        .await;
        let leave =
            leave_group::LeaveGroupRequest { group_id: group_id.clone(), ..Default::default() };
        self.call(match self.number {
            ..3 => leave_group::LeaveGroupRequest { member_id, ..leave },
            _ => leave_group::LeaveGroupRequest {
                members: vec![leave_group::MemberIdentity { member_id, ..Default::default() }],
                ..leave
            },
        })
        .await;
        self.call(offset_delete::OffsetDeleteRequest {
            group_id: group_id.clone(),
            topics: vec![offset_delete::OffsetDeleteRequestTopic {
                name: self.name.clone(),
                partitions: vec![Default::default()],
            }],
        })
        .await;
        self.call(delete_groups::DeleteGroupsRequest { groups_names: vec![group_id] }).await;

        let group_id: Str = format!("consumer-{}", self.number).into();
        self.call(consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
            group_id: group_id.clone(),
            member_id: "member".into(),
            rebalance_timeout_ms: TIMEOUT_MS,
            subscribed_topic_names: Some(vec![self.name.clone()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        })
        .await;
        self.call(consumer_group_describe::ConsumerGroupDescribeRequest {
            group_ids: vec![group_id],
            ..Default::default()
        })
        .await;
    }

    async fn transaction(&mut self, topic_id: Uuid) {
        let name = self.name.clone();
        let begun = self
            .call(init_producer_id::InitProducerIdRequest {
                transactional_id: Some(name.clone()),
                transaction_timeout_ms: TIMEOUT_MS,
                ..Default::default()
            })
            .await;
        let (producer_id, producer_epoch) = (begun.producer_id, begun.producer_epoch);
        let topics = vec![add_partitions_to_txn::AddPartitionsToTxnTopic {
            name: name.clone(),
            partitions: vec![0],
        }];
        self.call(match self.number {
            ..4 => add_partitions_to_txn::AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: name.clone(),
                v3_and_below_producer_id: producer_id,
                v3_and_below_producer_epoch: producer_epoch,
                v3_and_below_topics: topics,
                ..Default::default()
            },
            _ => add_partitions_to_txn::AddPartitionsToTxnRequest {
                transactions: vec![add_partitions_to_txn::AddPartitionsToTxnTransaction {
                    transactional_id: name.clone(),
                    producer_id,
                    producer_epoch,
                    verify_only: false,
                    topics,
                }],
                ..Default::default()
            },
        })
        .await;
        self.call(add_offsets_to_txn::AddOffsetsToTxnRequest {
            transactional_id: name.clone(),
            producer_id,
            producer_epoch,
            group_id: name.clone(),
        })
        .await;
        let topic = txn_offset_commit::TxnOffsetCommitRequestTopic {
            name: name.clone(),
            topic_id,
            partitions: vec![Default::default()],
        };
        self.call(txn_offset_commit::TxnOffsetCommitRequest {
            transactional_id: name.clone(),
            group_id: name.clone(),
            producer_id,
            producer_epoch,
            topics: vec![topic],
            ..Default::default()
        })
        .await;
        self.call(end_txn::EndTxnRequest {
            transactional_id: name,
            producer_id,
            producer_epoch,
            committed: true,
        })
        .await;
    }

    async fn access(&mut self) {
        // Kafka's codes for a topic, for reading, for allowing, and for any of these.
        let (topic, read, allow, any) = (2, 3, 3, 1);
        let name = self.name.clone();
        let creation = create_acls::AclCreation {
            resource_type: topic,
            resource_name: name.clone(),
            principal: "User:bob".into(),
            host: "*".into(),
            operation: read,
            permission_type: allow,
            ..Default::default()
        };
        self.call(create_acls::CreateAclsRequest { creations: vec![creation] }).await;
        self.call(describe_acls::DescribeAclsRequest {
            resource_type_filter: any,
            resource_name_filter: None,
            principal_filter: None,
            host_filter: None,
            operation: any,
            permission_type: any,
            ..Default::default()
        })
        .await;
        let filter = delete_acls::DeleteAclsFilter {
            resource_type_filter: any,
            resource_name_filter: None,
            principal_filter: None,
            host_filter: None,
            operation: any,
            permission_type: any,
            ..Default::default()
        };
        self.call(delete_acls::DeleteAclsRequest { filters: vec![filter] }).await;

        let entity = vec![alter_client_quotas::QuotaEntity {
            entity_type: "user".into(),
            entity_name: Some(name.clone()),
        }];
        let ops = vec![alter_client_quotas::QuotaOp {
            key: "producer_byte_rate".into(),
            value: 1e6,
            remove: false,
        }];
        let entries = vec![alter_client_quotas::AlterClientQuotasEntry { entity, ops }];
        self.call(alter_client_quotas::AlterClientQuotasRequest { entries, validate_only: false })
            .await;
        self.call(describe_client_quotas::DescribeClientQuotasRequest::default()).await;
        let secret = Bytes::from_static(&[7; 32]);
        let user = alter_user_scram_credentials::ScramCredentialUpsertion {
            name,
            mechanism: 1,
            iterations: 4_096,
            salt: secret.clone(),
            salted_password: secret,
        };
        self.call(alter_user_scram_credentials::AlterUserScramCredentialsRequest {
            upsertions: vec![user],
            ..Default::default()
        })
        .await;

        let token = self
            .call(create_delegation_token::CreateDelegationTokenRequest {
                owner_principal_type: (self.number > 2).then(|| "User".into()),
                owner_principal_name: (self.number > 2).then(|| "ada".into()),
                ..Default::default()
            })
            .await;
        let hmac = token.hmac;
        self.call(renew_delegation_token::RenewDelegationTokenRequest {
            hmac: hmac.clone(),
            renew_period_ms: -1,
        })
        .await;
        let at_once = expire_delegation_token::ExpireDelegationTokenRequest {
            hmac,
            expiry_time_period_ms: -1,
        };
        let ended_at = self.call(at_once).await.expiry_timestamp_ms;
        let life = token.issue_timestamp_ms..token.expiry_timestamp_ms;
        assert!(life.contains(&ended_at), "a token that is ended at once expires now: {ended_at}");
    }
}
