//! One request of each API, in the form that each of its versions has.

use uuid::Uuid;

use ottla_handlers::guards::Guarded;
use ottla_protocol::messages::*;
use ottla_protocol::own;
use ottla_types::ErrorCode;

/// What is made of the requests.
pub trait Table {
    /// Takes the error for clients without any right, if there is one, and makes the request in a version.
    fn row<R: Guarded + Sync>(
        &mut self,
        expected: Option<ErrorCode>,
        request: impl Fn(i16) -> R + Send + Sync + 'static,
    );
}

/// Fills a table with requests about the topic `t` with that id, the group `g` and the transactional id `x`. What is
/// deleted is the topic `gone`, which is not there.
pub fn fill(table: &mut impl Table, topic_id: Uuid) {
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| produce::ProduceRequest {
        acks: -1,
        topic_data: vec![produce::TopicProduceData {
            name: "t".into(),
            partition_data: vec![Default::default()],
            ..Default::default()
        }],
        ..Default::default()
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| list_offsets::ListOffsetsRequest {
        topics: vec![list_offsets::ListOffsetsTopic {
            name: "t".into(),
            partitions: vec![Default::default()],
        }],
        ..Default::default()
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| metadata::MetadataRequest {
        topics: Some(vec![metadata::MetadataRequestTopic {
            name: Some("t".into()),
            ..Default::default()
        }]),
        allow_auto_topic_creation: false,
        ..Default::default()
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), move |_| {
        offset_commit::OffsetCommitRequest {
            group_id: "g".into(),
            topics: vec![offset_commit::OffsetCommitRequestTopic {
                name: "t".into(),
                topic_id,
                partitions: vec![Default::default()],
            }],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), |version| {
        let group =
            offset_fetch::OffsetFetchRequestGroup { group_id: "g".into(), ..Default::default() };
        let topic =
            offset_fetch::OffsetFetchRequestTopic { name: "t".into(), partition_indexes: vec![0] };
        match version {
            ..8 => offset_fetch::OffsetFetchRequest {
                group_id: "g".into(),
                topics: Some(vec![topic]),
                ..Default::default()
            },
            _ => offset_fetch::OffsetFetchRequest { groups: vec![group], ..Default::default() },
        }
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), |_| offset_delete::OffsetDeleteRequest {
        group_id: "g".into(),
        topics: vec![offset_delete::OffsetDeleteRequestTopic {
            name: "t".into(),
            partitions: vec![Default::default()],
        }],
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), |version| match version {
        ..4 => find_coordinator::FindCoordinatorRequest { key: "g".into(), ..Default::default() },
        _ => find_coordinator::FindCoordinatorRequest {
            coordinator_keys: vec!["g".into()],
            ..Default::default()
        },
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), |version| join_group::JoinGroupRequest {
        // Each alone in its group, so that nobody waits for others.
        group_id: format!("g{version}").into(),
        session_timeout_ms: 10_000,
        group_instance_id: (version > 4).then(|| "i".into()),
        protocol_type: "consumer".into(),
        protocols: vec![join_group::JoinGroupRequestProtocol {
            name: "range".into(),
            ..Default::default()
        }],
        ..Default::default()
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), |_| sync_group::SyncGroupRequest {
        group_id: "g".into(),
        ..Default::default()
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), |_| heartbeat::HeartbeatRequest {
        group_id: "g".into(),
        ..Default::default()
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), |version| {
        leave_group::LeaveGroupRequest {
            group_id: "g".into(),
            members: if version < 3 { vec![] } else { vec![Default::default()] },
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), |_| {
        describe_groups::DescribeGroupsRequest { groups: vec!["g".into()], ..Default::default() }
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), |_| delete_groups::DeleteGroupsRequest {
        groups_names: vec!["g".into()],
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), |_| {
        consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
            group_id: "g".into(),
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::GroupAuthorizationFailed), |_| {
        consumer_group_describe::ConsumerGroupDescribeRequest {
            group_ids: vec!["g".into()],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| create_topics::CreateTopicsRequest {
        topics: vec![create_topics::CreatableTopic { name: "t".into(), ..Default::default() }],
        ..Default::default()
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |version| {
        delete_topics::DeleteTopicsRequest {
            topics: match version {
                ..6 => vec![],
                _ => vec![delete_topics::DeleteTopicState {
                    name: Some("gone".into()),
                    ..Default::default()
                }],
            },
            topic_names: vec!["gone".into()],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| {
        create_partitions::CreatePartitionsRequest {
            topics: vec![create_partitions::CreatePartitionsTopic {
                name: "t".into(),
                ..Default::default()
            }],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| {
        delete_records::DeleteRecordsRequest {
            topics: vec![delete_records::DeleteRecordsTopic {
                name: "t".into(),
                partitions: vec![Default::default()],
            }],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| {
        describe_topic_partitions::DescribeTopicPartitionsRequest {
            topics: vec![describe_topic_partitions::TopicRequest { name: "t".into() }],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| {
        offset_for_leader_epoch::OffsetForLeaderEpochRequest {
            topics: vec![offset_for_leader_epoch::OffsetForLeaderTopic {
                topic: "t".into(),
                partitions: vec![Default::default()],
            }],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::TransactionalIdAuthorizationFailed), |_| {
        init_producer_id::InitProducerIdRequest {
            transactional_id: Some("x".into()),
            transaction_timeout_ms: 10_000,
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |version| {
        let topic = add_partitions_to_txn::AddPartitionsToTxnTopic {
            name: "t".into(),
            partitions: vec![0],
        };
        match version {
            ..4 => add_partitions_to_txn::AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: "x".into(),
                v3_and_below_topics: vec![topic],
                ..Default::default()
            },
            _ => add_partitions_to_txn::AddPartitionsToTxnRequest {
                transactions: vec![add_partitions_to_txn::AddPartitionsToTxnTransaction {
                    transactional_id: "x".into(),
                    topics: vec![topic],
                    ..Default::default()
                }],
                ..Default::default()
            },
        }
    });
    table.row(Some(ErrorCode::TransactionalIdAuthorizationFailed), |_| {
        add_offsets_to_txn::AddOffsetsToTxnRequest {
            transactional_id: "x".into(),
            group_id: "g".into(),
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::TransactionalIdAuthorizationFailed), |_| end_txn::EndTxnRequest {
        transactional_id: "x".into(),
        ..Default::default()
    });
    table.row(Some(ErrorCode::TransactionalIdAuthorizationFailed), move |_| {
        txn_offset_commit::TxnOffsetCommitRequest {
            transactional_id: "x".into(),
            group_id: "g".into(),
            topics: vec![txn_offset_commit::TxnOffsetCommitRequestTopic {
                name: "t".into(),
                topic_id,
                partitions: vec![Default::default()],
            }],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        write_txn_markers::WriteTxnMarkersRequest {
            markers: vec![write_txn_markers::WritableTxnMarker {
                topics: vec![write_txn_markers::WritableTxnMarkerTopic {
                    name: "t".into(),
                    partition_indexes: vec![0],
                }],
                ..Default::default()
            }],
        }
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| {
        describe_producers::DescribeProducersRequest {
            topics: vec![describe_producers::DescribeProducersTopicRequest {
                name: "t".into(),
                partition_indexes: vec![0],
            }],
        }
    });
    table.row(Some(ErrorCode::TransactionalIdAuthorizationFailed), |_| {
        describe_transactions::DescribeTransactionsRequest { transactional_ids: vec!["x".into()] }
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| {
        describe_configs::DescribeConfigsRequest {
            resources: vec![describe_configs::DescribeConfigsResource {
                resource_type: 2,
                resource_name: "t".into(),
                ..Default::default()
            }],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| alter_configs::AlterConfigsRequest {
        resources: vec![alter_configs::AlterConfigsResource {
            resource_type: 2,
            resource_name: "t".into(),
            ..Default::default()
        }],
        ..Default::default()
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| {
        incremental_alter_configs::IncrementalAlterConfigsRequest {
            resources: vec![incremental_alter_configs::AlterConfigsResource {
                resource_type: 2,
                resource_name: "t".into(),
                ..Default::default()
            }],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        list_config_resources::ListConfigResourcesRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        let (feature, max_version_level) = ("group.version".into(), 1);
        let update =
            update_features::FeatureUpdateKey { feature, max_version_level, ..Default::default() };
        update_features::UpdateFeaturesRequest {
            feature_updates: vec![update],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        elect_leaders::ElectLeadersRequest {
            topic_partitions: Some(vec![elect_leaders::TopicPartitions {
                topic: "t".into(),
                partitions: vec![0],
            }]),
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        list_partition_reassignments::ListPartitionReassignmentsRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        use alter_partition_reassignments::*;
        let partitions =
            vec![ReassignablePartition { partition_index: 0, replicas: Some(vec![1]) }];
        let topics = vec![ReassignableTopic { name: "t".into(), partitions }];
        AlterPartitionReassignmentsRequest { topics, ..Default::default() }
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        unregister_broker::UnregisterBrokerRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        add_raft_voter::AddRaftVoterRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        remove_raft_voter::RemoveRaftVoterRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        unregister_controller::UnregisterControllerRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        alter_replica_log_dirs::AlterReplicaLogDirsRequest {
            dirs: vec![alter_replica_log_dirs::AlterReplicaLogDir {
                topics: vec![alter_replica_log_dirs::AlterReplicaLogDirTopic {
                    name: "t".into(),
                    partitions: vec![0],
                }],
                ..Default::default()
            }],
        }
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        describe_log_dirs::DescribeLogDirsRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        describe_quorum::DescribeQuorumRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        describe_acls::DescribeAclsRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| create_acls::CreateAclsRequest {
        creations: vec![Default::default()],
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| delete_acls::DeleteAclsRequest {
        filters: vec![Default::default()],
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        describe_user_scram_credentials::DescribeUserScramCredentialsRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        alter_user_scram_credentials::AlterUserScramCredentialsRequest {
            deletions: vec![Default::default()],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        describe_client_quotas::DescribeClientQuotasRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        alter_client_quotas::AlterClientQuotasRequest {
            entries: vec![Default::default()],
            ..Default::default()
        }
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        own::verify_logs::VerifyLogsRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        own::describe_timeline::DescribeTimelineRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        own::describe_activity::DescribeActivityRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        own::describe_mirrors::DescribeMirrorsRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        own::alter_mirrors::AlterMirrorsRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        own::verify_mirror::VerifyMirrorRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        own::restore_cluster::RestoreClusterRequest::default()
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| {
        use own::describe_remote_logs::{DescribeRemoteLogsRequest, RequestedRemoteLog};
        let partitions = vec![RequestedRemoteLog { topic: "t".into(), ..Default::default() }];
        DescribeRemoteLogsRequest { partitions }
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        own::verify_remote_log::VerifyRemoteLogRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        own::confirm_leadership::ConfirmLeadershipRequest::default()
    });
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), |_| {
        own::append_audit_events::AppendAuditEventsRequest { events: vec!["{}".into()] }
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| {
        own::search_records::SearchRecordsRequest { topic: "t".into(), ..Default::default() }
    });
    table.row(Some(ErrorCode::TopicAuthorizationFailed), |_| {
        own::alter_schemas::AlterSchemasRequest { change: Some(bytes::Bytes::new()) }
    });
    table.row(Some(ErrorCode::DelegationTokenAuthorizationFailed), |version| {
        create_delegation_token::CreateDelegationTokenRequest {
            // Before, the owner is the client.
            owner_principal_type: (version > 2).then(|| "User".into()),
            owner_principal_name: (version > 2).then(|| "ada".into()),
            ..Default::default()
        }
    });
    table.row(None, |_| renew_delegation_token::RenewDelegationTokenRequest::default());
    table.row(None, |_| expire_delegation_token::ExpireDelegationTokenRequest::default());
    table.row(None, |_| describe_delegation_token::DescribeDelegationTokenRequest::default());
    table.row(None, |_| list_groups::ListGroupsRequest::default());
    table.row(None, |_| list_transactions::ListTransactionsRequest::default());
    table.row(None, |_| describe_cluster::DescribeClusterRequest::default());
    table.row(None, move |_| fetch::FetchRequest {
        max_bytes: 1024,
        session_epoch: 0,
        topics: vec![fetch::FetchTopic {
            topic: "t".into(),
            topic_id,
            partitions: vec![fetch::FetchPartition {
                partition_max_bytes: 1024,
                ..Default::default()
            }],
        }],
        ..Default::default()
    });
    table.row(None, |_| api_versions::ApiVersionsRequest::default());
    table.row(None, |_| sasl_handshake::SaslHandshakeRequest::default());
    table.row(None, |_| sasl_authenticate::SaslAuthenticateRequest::default());
    table.row(Some(ErrorCode::ClusterAuthorizationFailed), move |_| {
        own::remote_log_metadata::RemoteLogMetadataRequest { topic_id, ..Default::default() }
    });
    super::share_requests::fill(table, topic_id);
    super::streams_requests::fill(table);
}
