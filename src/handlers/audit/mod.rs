//! Puts changes into the audit log (see `security::audit`). [`with_audit`] says for every API whether it makes any.
//!
//! - `recording`: wraps a row of the dispatch table; `recorder`: what the next files write their events with
//! - `access`, `cluster`, `configs`, `groups`, `schemas`, `topics`: the changes that each request stands for
//! - `append_audit_events`: the leader of the topic takes the events of nodes

mod access;
mod append_audit_events;
mod cluster;
mod configs;
mod groups;
mod recorder;
mod recording;
mod schemas;
mod topics;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::parts::{BrokerWork, Parts};
use ottla_node::auto_create::AutoCreate;
use ottla_protocol::ApiKey;
use ottla_protocol::messages::*;
use ottla_protocol::own::{alter_mirrors, alter_schemas, alter_sleepers};

use append_audit_events::AppendAuditEvents;
use recording::recording;

pub(super) fn rows(
    parts: &Parts,
    work: &BrokerWork<'_>,
    auto_create: AutoCreate,
) -> Vec<DispatchRow> {
    vec![DispatchRow::new(AppendAuditEvents {
        replicas: Arc::clone(work.replicas),
        metadata: parts.metadata(),
        clock: Arc::clone(&parts.clock),
        auto_create,
    })]
}

/// Returns the same row, with its changes recorded. There is no wildcard: a new API has to choose.
pub(super) fn with_audit(row: DispatchRow, parts: &Parts) -> DispatchRow {
    use ApiKey::*;
    let Some(log) = parts.link.audit().cloned() else { return row };
    let wrap = match row.api {
        AddRaftVoter => recording::<add_raft_voter::AddRaftVoterRequest>,
        AlterClientQuotas => recording::<alter_client_quotas::AlterClientQuotasRequest>,
        AlterConfigs => recording::<alter_configs::AlterConfigsRequest>,
        AlterMirrors => recording::<alter_mirrors::AlterMirrorsRequest>,
        AlterPartitionReassignments => recording::<alter_partition_reassignments::AlterPartitionReassignmentsRequest>,
        AlterReplicaLogDirs => recording::<alter_replica_log_dirs::AlterReplicaLogDirsRequest>,
        AlterSchemas => recording::<alter_schemas::AlterSchemasRequest>,
        AlterShareGroupOffsets => recording::<alter_share_group_offsets::AlterShareGroupOffsetsRequest>,
        AlterSleepers => recording::<alter_sleepers::AlterSleepersRequest>,
        AlterUserScramCredentials => recording::<alter_user_scram_credentials::AlterUserScramCredentialsRequest>,
        CreateAcls => recording::<create_acls::CreateAclsRequest>,
        CreateDelegationToken => recording::<create_delegation_token::CreateDelegationTokenRequest>,
        CreatePartitions => recording::<create_partitions::CreatePartitionsRequest>,
        CreateTopics => recording::<create_topics::CreateTopicsRequest>,
        DeleteAcls => recording::<delete_acls::DeleteAclsRequest>,
        DeleteGroups => recording::<delete_groups::DeleteGroupsRequest>,
        DeleteRecords => recording::<delete_records::DeleteRecordsRequest>,
        DeleteShareGroupOffsets => recording::<delete_share_group_offsets::DeleteShareGroupOffsetsRequest>,
        DeleteTopics => recording::<delete_topics::DeleteTopicsRequest>,
        ElectLeaders => recording::<elect_leaders::ElectLeadersRequest>,
        ExpireDelegationToken => recording::<expire_delegation_token::ExpireDelegationTokenRequest>,
        IncrementalAlterConfigs => recording::<incremental_alter_configs::IncrementalAlterConfigsRequest>,
        LeaveGroup => recording::<leave_group::LeaveGroupRequest>,
        OffsetCommit => recording::<offset_commit::OffsetCommitRequest>,
        OffsetDelete => recording::<offset_delete::OffsetDeleteRequest>,
        RemoveRaftVoter => recording::<remove_raft_voter::RemoveRaftVoterRequest>,
        RenewDelegationToken => recording::<renew_delegation_token::RenewDelegationTokenRequest>,
        RestoreCluster => recording::<ottla_protocol::own::restore_cluster::RestoreClusterRequest>,
        UnregisterBroker => recording::<unregister_broker::UnregisterBrokerRequest>,
        UnregisterController => recording::<unregister_controller::UnregisterControllerRequest>,
        UpdateFeatures => recording::<update_features::UpdateFeaturesRequest>,
        WriteTxnMarkers => recording::<write_txn_markers::WriteTxnMarkersRequest>,
        // They only read. Topics that are created on first use are recorded by `ControllerLink`.
        ApiVersions | ConsumerGroupDescribe | DescribeAcls | DescribeActivity | DescribeClientQuotas | DescribeCluster
        | DescribeConfigs | DescribeDelegationToken | DescribeGroups | DescribeLogDirs | DescribeMirrors
        | DescribeProducers | DescribeQuorum | DescribeRemoteLogs | DescribeShareGroupOffsets | DescribeSharePartitions
        | DescribeSleepers | DescribeTimeline | DescribeTopicPartitions | DescribeTransactions
        | DescribeUserScramCredentials | Fetch | FindCoordinator | ListConfigResources | ListGroups | ListOffsets
        | ListPartitionReassignments | ListTransactions | Metadata | OffsetFetch | OffsetForLeaderEpoch | SearchRecords
        | ShareGroupDescribe | StreamsGroupDescribe | VerifyLogs | VerifyMirror | VerifyRemoteLog
        // The work of producers and consumers.
        | AcknowledgeReceipts | AddOffsetsToTxn | AddPartitionsToTxn | ConsumerGroupHeartbeat | EndTxn
        | GetTelemetrySubscriptions | Heartbeat | InitProducerId | JoinGroup | Produce | PushTelemetry | SaslAuthenticate | SaslHandshake | ShareAcknowledge
        | ShareFetch | ShareGroupHeartbeat | StreamsGroupHeartbeat | StreamsGroupTopologyDescriptionUpdate | SyncGroup
        | TxnOffsetCommit
        // Between nodes, or not served.
        | AllocateProducerIds | AlterPartition | AppendAuditEvents | AssignReplicasToDirs | BeginQuorumEpoch
        | BrokerHeartbeat | BrokerRegistration | ConfirmLeadership | ControllerRegistration | DeleteShareGroupState
        | EndQuorumEpoch | Envelope | FetchSnapshot | InitializeShareGroupState | ReadShareGroupState
        | ReadShareGroupStateSummary | RemoteLogMetadata | UpdateRaftVoter | Vote | WriteShareGroupState => return row,
    };
    wrap(row, log, parts.delegation.clone())
}
