//! Lets a request wait while this broker takes over as its coordinator (`coordinator::takeovers`).
//!
//! The wait belongs to phase one. So a connection's requests are decided in their order, and each
//! connection has only one that waits. It comes before all else, because the size of a response can
//! only be estimated once the shard is loaded.

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;

use crate::dispatch::{DispatchRow, decode};
use ottla_coordinator::remote::command::shard_key;
use ottla_coordinator::shard::ShardMachine;
use ottla_coordinator::shards::Coordinator;
use ottla_protocol::messages::{
    add_offsets_to_txn::AddOffsetsToTxnRequest, add_partitions_to_txn::AddPartitionsToTxnRequest,
    alter_share_group_offsets::AlterShareGroupOffsetsRequest,
    consumer_group_describe::ConsumerGroupDescribeRequest,
    consumer_group_heartbeat::ConsumerGroupHeartbeatRequest, delete_groups::DeleteGroupsRequest,
    delete_share_group_offsets::DeleteShareGroupOffsetsRequest,
    describe_groups::DescribeGroupsRequest,
    describe_share_group_offsets::DescribeShareGroupOffsetsRequest,
    describe_transactions::DescribeTransactionsRequest, end_txn::EndTxnRequest,
    heartbeat::HeartbeatRequest, init_producer_id::InitProducerIdRequest,
    join_group::JoinGroupRequest, leave_group::LeaveGroupRequest,
    offset_commit::OffsetCommitRequest, offset_delete::OffsetDeleteRequest,
    offset_fetch::OffsetFetchRequest, share_group_describe::ShareGroupDescribeRequest,
    share_group_heartbeat::ShareGroupHeartbeatRequest, sync_group::SyncGroupRequest,
    txn_offset_commit::TxnOffsetCommitRequest,
};
use ottla_protocol::messages::{
    delete_share_group_state::DeleteShareGroupStateRequest,
    initialize_share_group_state::InitializeShareGroupStateRequest,
    read_share_group_state::ReadShareGroupStateRequest,
    read_share_group_state_summary::ReadShareGroupStateSummaryRequest,
    write_share_group_state::WriteShareGroupStateRequest,
};
use ottla_protocol::messages::{
    streams_group_describe::StreamsGroupDescribeRequest,
    streams_group_heartbeat::StreamsGroupHeartbeatRequest,
    streams_group_topology_description_update::StreamsGroupTopologyDescriptionUpdateRequest,
};
use ottla_protocol::own::remote_log_metadata::RemoteLogMetadataRequest;
use ottla_protocol::{ApiKey, Request, Str};
use ottla_types::share::SharePartitionKey;
use ottla_types::{PartitionId, TopicId};

/// A larger request waits for all shards: its keys could take much memory meanwhile.
const MAX_DECODED_BYTES: usize = 64 << 10;
/// A request waits only for its first share partitions, because each key repeats the group's id.
const MAX_SHARE_PARTITIONS: usize = 64;

/// Returns the same rows, whose requests wait for their shards of `coordinator`.
pub(super) fn after_takeover<M: ShardMachine>(
    coordinator: &Arc<Coordinator<M>>,
    rows: Vec<DispatchRow>,
) -> Vec<DispatchRow> {
    rows.into_iter().map(|row| waiting(row, coordinator)).collect()
}

fn waiting<M: ShardMachine>(
    mut row: DispatchRow,
    coordinator: &Arc<Coordinator<M>>,
) -> DispatchRow {
    let (api, run, coordinator) = (row.api, row.run, Arc::clone(coordinator));
    row.run = Arc::new(move |context, header, body, mut bounds| {
        if !coordinator.may_be_taking_over() {
            return run(context, header, body, bounds);
        }
        let (run, coordinator) = (Arc::clone(&run), Arc::clone(&coordinator));
        async move {
            match keys(api, &body, header.api_version) {
                Some(keys) => coordinator.await_takeover(&keys).await,
                None => coordinator.await_all_takeovers().await,
            }
            if let Some(charge) = &mut bounds.charge {
                charge.begin_again();
            }
            run(context, header, body, bounds).await
        }
        .boxed()
    });
    row
}

/// Makes the function that returns the keys of the share partitions in a request of that type.
macro_rules! shares {
    ($request:ty) => {
        |request: $request| {
            let group: Arc<str> = request.group_id.as_str().into();
            let partitions = request.topics.iter().flat_map(|topic| {
                topic
                    .partitions
                    .iter()
                    .map(|it| (TopicId(topic.topic_id), PartitionId(it.partition)))
            });
            let keys = partitions.take(MAX_SHARE_PARTITIONS).map(|(topic_id, partition)| {
                SharePartitionKey { group: Arc::clone(&group), topic_id, partition }
            });
            keys.map(|key| Str::from(key.to_string())).collect()
        }
    };
}

/// Returns the groups or transactional ids that a request is about; none if it may be about any.
fn keys(api: ApiKey, body: &Bytes, version: i16) -> Option<Vec<Str>> {
    if body.len() > MAX_DECODED_BYTES {
        return None;
    }
    let body = Body { bytes: body, version };
    Some(match api {
        ApiKey::JoinGroup => body.keys(|it: JoinGroupRequest| vec![it.group_id]),
        ApiKey::SyncGroup => body.keys(|it: SyncGroupRequest| vec![it.group_id]),
        ApiKey::Heartbeat => body.keys(|it: HeartbeatRequest| vec![it.group_id]),
        ApiKey::LeaveGroup => body.keys(|it: LeaveGroupRequest| vec![it.group_id]),
        ApiKey::OffsetCommit => body.keys(|it: OffsetCommitRequest| vec![it.group_id]),
        ApiKey::OffsetDelete => body.keys(|it: OffsetDeleteRequest| vec![it.group_id]),
        ApiKey::TxnOffsetCommit => body.keys(|it: TxnOffsetCommitRequest| vec![it.group_id]),
        ApiKey::OffsetFetch => body.keys(|it: OffsetFetchRequest| match it.groups.is_empty() {
            true => vec![it.group_id],
            false => it.groups.into_iter().map(|group| group.group_id).collect(),
        }),
        ApiKey::DescribeGroups => body.keys(|it: DescribeGroupsRequest| it.groups),
        ApiKey::DeleteGroups => body.keys(|it: DeleteGroupsRequest| it.groups_names),
        ApiKey::ConsumerGroupHeartbeat => {
            body.keys(|it: ConsumerGroupHeartbeatRequest| vec![it.group_id])
        }
        ApiKey::ConsumerGroupDescribe => body.keys(|it: ConsumerGroupDescribeRequest| it.group_ids),
        ApiKey::ShareGroupHeartbeat => {
            body.keys(|it: ShareGroupHeartbeatRequest| vec![it.group_id])
        }
        ApiKey::ShareGroupDescribe => body.keys(|it: ShareGroupDescribeRequest| it.group_ids),
        ApiKey::DescribeShareGroupOffsets => body.keys(|it: DescribeShareGroupOffsetsRequest| {
            it.groups.into_iter().map(|group| group.group_id).collect()
        }),
        ApiKey::AlterShareGroupOffsets => {
            body.keys(|it: AlterShareGroupOffsetsRequest| vec![it.group_id])
        }
        ApiKey::DeleteShareGroupOffsets => {
            body.keys(|it: DeleteShareGroupOffsetsRequest| vec![it.group_id])
        }
        ApiKey::StreamsGroupHeartbeat => {
            body.keys(|it: StreamsGroupHeartbeatRequest| vec![it.group_id])
        }
        ApiKey::StreamsGroupDescribe => body.keys(|it: StreamsGroupDescribeRequest| it.group_ids),
        ApiKey::StreamsGroupTopologyDescriptionUpdate => {
            body.keys(|it: StreamsGroupTopologyDescriptionUpdateRequest| vec![it.group_id])
        }
        ApiKey::InitProducerId => {
            body.keys(|it: InitProducerIdRequest| Vec::from_iter(it.transactional_id))
        }
        ApiKey::AddPartitionsToTxn => {
            body.keys(|it: AddPartitionsToTxnRequest| match it.transactions.is_empty() {
                true => vec![it.v3_and_below_transactional_id],
                false => it.transactions.into_iter().map(|it| it.transactional_id).collect(),
            })
        }
        ApiKey::AddOffsetsToTxn => {
            body.keys(|it: AddOffsetsToTxnRequest| vec![it.transactional_id])
        }
        ApiKey::EndTxn => body.keys(|it: EndTxnRequest| vec![it.transactional_id]),
        ApiKey::DescribeTransactions => {
            body.keys(|it: DescribeTransactionsRequest| it.transactional_ids)
        }
        ApiKey::InitializeShareGroupState => body.keys(shares!(InitializeShareGroupStateRequest)),
        ApiKey::ReadShareGroupState => body.keys(shares!(ReadShareGroupStateRequest)),
        ApiKey::WriteShareGroupState => body.keys(shares!(WriteShareGroupStateRequest)),
        ApiKey::DeleteShareGroupState => body.keys(shares!(DeleteShareGroupStateRequest)),
        ApiKey::ReadShareGroupStateSummary => body.keys(shares!(ReadShareGroupStateSummaryRequest)),
        ApiKey::RemoteLogMetadata => body
            .keys(|it: RemoteLogMetadataRequest| vec![shard_key(it.topic_id_partition()).into()]),
        _ => return None,
    })
}

/// A request that is not decoded yet.
struct Body<'a> {
    bytes: &'a Bytes,
    version: i16,
}

impl Body<'_> {
    /// A request that cannot be read has no keys. Its row reports the error.
    fn keys<R: Request>(&self, of: impl FnOnce(R) -> Vec<Str>) -> Vec<Str> {
        decode(self.bytes.clone(), self.version).map(of).unwrap_or_default()
    }
}
