//! The list of all APIs, for tests that cover each of them.

/// Passes every API to `$then!`, with its versions at the level of Kafka 4.4.
macro_rules! every_api {
    ($then:ident) => {
        every_api! { $then, and
            streams_group_describe:
                StreamsGroupDescribeRequest => StreamsGroupDescribeResponse, 0..=1;
            streams_group_heartbeat:
                StreamsGroupHeartbeatRequest => StreamsGroupHeartbeatResponse, 0..=1;
            streams_group_topology_description_update:
                StreamsGroupTopologyDescriptionUpdateRequest
                    => StreamsGroupTopologyDescriptionUpdateResponse, 0..=0;
        }
    };
    // The APIs that the oracle knows, and then `$more`.
    ($then:ident, and $($more:tt)*) => {
        $then! {
            add_offsets_to_txn: AddOffsetsToTxnRequest => AddOffsetsToTxnResponse, 0..=4;
            add_partitions_to_txn: AddPartitionsToTxnRequest => AddPartitionsToTxnResponse, 0..=5;
            add_raft_voter: AddRaftVoterRequest => AddRaftVoterResponse, 0..=1;
            alter_client_quotas: AlterClientQuotasRequest => AlterClientQuotasResponse, 0..=1;
            alter_configs: AlterConfigsRequest => AlterConfigsResponse, 0..=2;
            alter_partition_reassignments:
                AlterPartitionReassignmentsRequest => AlterPartitionReassignmentsResponse, 0..=1;
            alter_replica_log_dirs:
                AlterReplicaLogDirsRequest => AlterReplicaLogDirsResponse, 1..=2;
            alter_user_scram_credentials:
                AlterUserScramCredentialsRequest => AlterUserScramCredentialsResponse, 0..=0;
            api_versions: ApiVersionsRequest => ApiVersionsResponse, 0..=5;
            consumer_group_describe:
                ConsumerGroupDescribeRequest => ConsumerGroupDescribeResponse, 0..=1;
            consumer_group_heartbeat:
                ConsumerGroupHeartbeatRequest => ConsumerGroupHeartbeatResponse, 0..=1;
            create_acls: CreateAclsRequest => CreateAclsResponse, 1..=3;
            create_delegation_token:
                CreateDelegationTokenRequest => CreateDelegationTokenResponse, 1..=3;
            create_partitions: CreatePartitionsRequest => CreatePartitionsResponse, 0..=3;
            create_topics: CreateTopicsRequest => CreateTopicsResponse, 2..=7;
            delete_acls: DeleteAclsRequest => DeleteAclsResponse, 1..=3;
            delete_groups: DeleteGroupsRequest => DeleteGroupsResponse, 0..=3;
            delete_records: DeleteRecordsRequest => DeleteRecordsResponse, 0..=2;
            delete_topics: DeleteTopicsRequest => DeleteTopicsResponse, 1..=6;
            describe_acls: DescribeAclsRequest => DescribeAclsResponse, 1..=3;
            describe_client_quotas:
                DescribeClientQuotasRequest => DescribeClientQuotasResponse, 0..=1;
            describe_cluster: DescribeClusterRequest => DescribeClusterResponse, 0..=2;
            describe_configs: DescribeConfigsRequest => DescribeConfigsResponse, 1..=4;
            describe_delegation_token:
                DescribeDelegationTokenRequest => DescribeDelegationTokenResponse, 1..=3;
            describe_groups: DescribeGroupsRequest => DescribeGroupsResponse, 0..=6;
            describe_log_dirs: DescribeLogDirsRequest => DescribeLogDirsResponse, 1..=5;
            describe_producers: DescribeProducersRequest => DescribeProducersResponse, 0..=0;
            describe_quorum: DescribeQuorumRequest => DescribeQuorumResponse, 0..=2;
            describe_topic_partitions:
                DescribeTopicPartitionsRequest => DescribeTopicPartitionsResponse, 0..=0;
            describe_transactions:
                DescribeTransactionsRequest => DescribeTransactionsResponse, 0..=0;
            describe_user_scram_credentials:
                DescribeUserScramCredentialsRequest => DescribeUserScramCredentialsResponse, 0..=0;
            elect_leaders: ElectLeadersRequest => ElectLeadersResponse, 0..=2;
            end_txn: EndTxnRequest => EndTxnResponse, 0..=5;
            expire_delegation_token:
                ExpireDelegationTokenRequest => ExpireDelegationTokenResponse, 1..=2;
            fetch: FetchRequest => FetchResponse, 4..=18;
            find_coordinator: FindCoordinatorRequest => FindCoordinatorResponse, 0..=6;
            heartbeat: HeartbeatRequest => HeartbeatResponse, 0..=4;
            incremental_alter_configs:
                IncrementalAlterConfigsRequest => IncrementalAlterConfigsResponse, 0..=1;
            init_producer_id: InitProducerIdRequest => InitProducerIdResponse, 0..=5;
            join_group: JoinGroupRequest => JoinGroupResponse, 0..=9;
            leave_group: LeaveGroupRequest => LeaveGroupResponse, 0..=5;
            list_config_resources:
                ListConfigResourcesRequest => ListConfigResourcesResponse, 0..=1;
            list_groups: ListGroupsRequest => ListGroupsResponse, 0..=5;
            list_offsets: ListOffsetsRequest => ListOffsetsResponse, 1..=11;
            list_partition_reassignments:
                ListPartitionReassignmentsRequest => ListPartitionReassignmentsResponse, 0..=0;
            list_transactions: ListTransactionsRequest => ListTransactionsResponse, 0..=2;
            metadata: MetadataRequest => MetadataResponse, 0..=13;
            offset_commit: OffsetCommitRequest => OffsetCommitResponse, 2..=10;
            offset_delete: OffsetDeleteRequest => OffsetDeleteResponse, 0..=0;
            offset_fetch: OffsetFetchRequest => OffsetFetchResponse, 1..=10;
            offset_for_leader_epoch:
                OffsetForLeaderEpochRequest => OffsetForLeaderEpochResponse, 2..=4;
            produce: ProduceRequest => ProduceResponse, 3..=13;
            remove_raft_voter: RemoveRaftVoterRequest => RemoveRaftVoterResponse, 0..=0;
            renew_delegation_token:
                RenewDelegationTokenRequest => RenewDelegationTokenResponse, 1..=2;
            sasl_authenticate: SaslAuthenticateRequest => SaslAuthenticateResponse, 0..=2;
            sasl_handshake: SaslHandshakeRequest => SaslHandshakeResponse, 0..=1;
            sync_group: SyncGroupRequest => SyncGroupResponse, 0..=5;
            txn_offset_commit: TxnOffsetCommitRequest => TxnOffsetCommitResponse, 0..=6;
            unregister_broker: UnregisterBrokerRequest => UnregisterBrokerResponse, 0..=0;
            update_features: UpdateFeaturesRequest => UpdateFeaturesResponse, 0..=2;
            write_txn_markers: WriteTxnMarkersRequest => WriteTxnMarkersResponse, 1..=2;
            // The fuzzer's corpus names an API by its place here, so later ones go to the end.
            alter_share_group_offsets:
                AlterShareGroupOffsetsRequest => AlterShareGroupOffsetsResponse, 0..=0;
            delete_share_group_offsets:
                DeleteShareGroupOffsetsRequest => DeleteShareGroupOffsetsResponse, 0..=0;
            delete_share_group_state:
                DeleteShareGroupStateRequest => DeleteShareGroupStateResponse, 0..=0;
            describe_share_group_offsets:
                DescribeShareGroupOffsetsRequest => DescribeShareGroupOffsetsResponse, 0..=1;
            initialize_share_group_state:
                InitializeShareGroupStateRequest => InitializeShareGroupStateResponse, 0..=0;
            read_share_group_state:
                ReadShareGroupStateRequest => ReadShareGroupStateResponse, 0..=0;
            read_share_group_state_summary:
                ReadShareGroupStateSummaryRequest => ReadShareGroupStateSummaryResponse, 0..=1;
            share_acknowledge: ShareAcknowledgeRequest => ShareAcknowledgeResponse, 1..=2;
            share_fetch: ShareFetchRequest => ShareFetchResponse, 1..=2;
            share_group_describe: ShareGroupDescribeRequest => ShareGroupDescribeResponse, 1..=1;
            share_group_heartbeat: ShareGroupHeartbeatRequest => ShareGroupHeartbeatResponse, 1..=1;
            write_share_group_state:
                WriteShareGroupStateRequest => WriteShareGroupStateResponse, 0..=1;
            $($more)*
        }
    };
}
