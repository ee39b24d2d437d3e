//! Reads each API's partitions as operations, and writes their results.

use std::sync::Arc;

use uuid::Uuid;

use crate::coordinator::share::command::{StateError, StateOperation, StateResponse, StateResult};
use crate::protocol::Request;
use crate::protocol::messages::delete_share_group_state::{
    DeleteShareGroupStateRequest, DeleteShareGroupStateResponse, DeleteStatePartition,
    DeleteStatePartitionResult, DeleteStateTopicResult,
};
use crate::protocol::messages::initialize_share_group_state::{
    InitializeShareGroupStateRequest, InitializeShareGroupStateResponse, InitializeStatePartition,
    InitializeStatePartitionResult, InitializeStateTopicResult,
};
use crate::protocol::messages::read_share_group_state::{
    ReadShareGroupStateRequest, ReadShareGroupStateResponse, ReadStatePartition,
    ReadStatePartitionResult, ReadStateTopicResult, ShareStateBatch,
};
use crate::protocol::messages::read_share_group_state_summary::{
    ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse,
    ReadStateSummaryPartition, ReadStateSummaryPartitionResult, ReadStateSummaryTopicResult,
};
use crate::protocol::messages::write_share_group_state::{
    WriteShareGroupStateRequest, WriteShareGroupStateResponse, WriteStatePartition,
    WriteStatePartitionResult, WriteStateTopicResult,
};
use crate::types::share::{ShareStateWrite, StateEpoch};
use crate::types::{LeaderEpoch, Offset};

/// Something for each partition of each topic, in the order of the request.
pub(super) type Topics<T> = Vec<(Uuid, Vec<(i32, T)>)>;

type Operation = Result<StateOperation, StateError>;

/// A request to share coordinators.
pub(super) trait StateApi: Request {
    /// Returns the group, and what is to be done with its partitions.
    fn into_operations(self) -> (Arc<str>, Topics<Operation>);

    fn response(results: Topics<StateResult>) -> Self::Response;
}

/// Implements [`StateApi`] with a function that reads a partition, and one that fills its result.
macro_rules! state_api {
    ($request:ident, $operation:expr => $response:ident, $topic:ident, $result:ident, $fill:expr) => {
        impl StateApi for $request {
            fn into_operations(self) -> (Arc<str>, Topics<Operation>) {
                let topics = self.topics.into_iter().map(|topic| {
                    let partitions = topic.partitions.iter();
                    (topic.topic_id, partitions.map(|it| (it.partition, $operation(it))).collect())
                });
                (self.group_id.as_str().into(), topics.collect())
            }

            fn response(results: Topics<StateResult>) -> $response {
                let result = |(partition, outcome): (i32, StateResult)| {
                    let mut result = $result { partition, ..Default::default() };
                    match outcome {
                        Ok(response) => $fill(&mut result, response),
                        Err(error) => {
                            result.error_code = error.code.code();
                            result.error_message = Some(error.message.into());
                        }
                    }
                    result
                };
                let topics = results.into_iter().map(|(topic_id, partitions)| $topic {
                    topic_id,
                    partitions: partitions.into_iter().map(result).collect(),
                });
                $response { results: topics.collect() }
            }
        }
    };
}

state_api!(InitializeShareGroupStateRequest, initialize => InitializeShareGroupStateResponse,
    InitializeStateTopicResult, InitializeStatePartitionResult, fill_nothing);
state_api!(ReadShareGroupStateRequest, read => ReadShareGroupStateResponse,
    ReadStateTopicResult, ReadStatePartitionResult, fill_state);
state_api!(WriteShareGroupStateRequest, write => WriteShareGroupStateResponse,
    WriteStateTopicResult, WriteStatePartitionResult, fill_nothing);
state_api!(DeleteShareGroupStateRequest, delete => DeleteShareGroupStateResponse,
    DeleteStateTopicResult, DeleteStatePartitionResult, fill_nothing);
state_api!(ReadShareGroupStateSummaryRequest, summarize => ReadShareGroupStateSummaryResponse,
    ReadStateSummaryTopicResult, ReadStateSummaryPartitionResult, fill_summary);

fn initialize(partition: &InitializeStatePartition) -> Operation {
    let start_offset = (partition.start_offset >= 0).then_some(Offset(partition.start_offset));
    Ok(StateOperation::Initialize(StateEpoch(partition.state_epoch), start_offset))
}

fn read(partition: &ReadStatePartition) -> Operation {
    Ok(StateOperation::Read(LeaderEpoch(partition.leader_epoch)))
}

fn write(partition: &WriteStatePartition) -> Operation {
    let batches: Option<_> = partition.state_batches.iter().map(ShareStateBatch::parse).collect();
    Ok(StateOperation::Write(ShareStateWrite {
        state_epoch: StateEpoch(partition.state_epoch),
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        start_offset: Offset(partition.start_offset),
        delivery_complete_count: partition.delivery_complete_count,
        batches: batches.ok_or(StateError::invalid("A delivery state must be 0, 2, 3 or 4."))?,
    }))
}

fn delete(_: &DeleteStatePartition) -> Operation {
    Ok(StateOperation::Delete)
}

fn summarize(_: &ReadStateSummaryPartition) -> Operation {
    Ok(StateOperation::Summarize)
}

fn fill_nothing<T>(_: &mut T, _: StateResponse) {}

fn fill_state(result: &mut ReadStatePartitionResult, response: StateResponse) {
    if let StateResponse::State(state) = response {
        result.state_epoch = state.state_epoch.0;
        result.start_offset = state.start_offset.unwrap_or(Offset::UNKNOWN).0;
        result.state_batches = state.batches.iter().map(ShareStateBatch::of).collect();
    }
}

fn fill_summary(result: &mut ReadStateSummaryPartitionResult, response: StateResponse) {
    if let StateResponse::Summary(summary) = response {
        result.state_epoch = summary.state_epoch.0;
        result.leader_epoch = summary.leader_epoch.0;
        result.start_offset = summary.start_offset.unwrap_or(Offset::UNKNOWN).0;
        result.delivery_complete_count = summary.delivery_complete_count.unwrap_or(-1);
    }
}
