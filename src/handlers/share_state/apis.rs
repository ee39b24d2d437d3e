//! Reads each API's partitions as operations, and writes their results.

use std::sync::Arc;

use uuid::Uuid;

use ottla_coordinator::share::command::{StateError, StateOperation, StateResponse, StateResult};
use ottla_coordinator::share::sleeper_codec;
use ottla_protocol::Request;
use ottla_protocol::messages::delete_share_group_state::{
    DeleteShareGroupStateRequest, DeleteShareGroupStateResponse, DeleteStatePartition,
    DeleteStatePartitionResult, DeleteStateTopicResult,
};
use ottla_protocol::messages::initialize_share_group_state::{
    InitializeShareGroupStateRequest, InitializeShareGroupStateResponse, InitializeStatePartition,
    InitializeStatePartitionResult, InitializeStateTopicResult,
};
use ottla_protocol::messages::read_share_group_state::{
    ReadShareGroupStateRequest, ReadShareGroupStateResponse, ReadStatePartition,
    ReadStatePartitionResult, ReadStateTopicResult, ShareStateBatch,
};
use ottla_protocol::messages::read_share_group_state_summary::{
    ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse,
    ReadStateSummaryPartition, ReadStateSummaryPartitionResult, ReadStateSummaryTopicResult,
};
use ottla_protocol::messages::write_share_group_state::{
    WriteShareGroupStateRequest, WriteShareGroupStateResponse, WriteStatePartition,
    WriteStatePartitionResult, WriteStateTopicResult,
};
use ottla_types::share::{ShareStateWrite, StateEpoch};
use ottla_types::sleepers::PageId;
use ottla_types::{LeaderEpoch, Offset};

/// Something for each partition of each topic, in the order of the request.
pub(super) type Topics<T> = Vec<(Uuid, Vec<(i32, T)>)>;

type Operation = Result<StateOperation, StateError>;

const BAD_SLEEPERS: &str = "The delayed records are corrupt, or more than one write may have.";

/// A request to share coordinators.
pub(super) trait StateApi: Request {
    type Partition: Send;

    /// Returns the group, and what the request says about its partitions.
    fn into_partitions(self) -> (Arc<str>, Topics<Self::Partition>);

    /// Returns what is to be done with a partition. Decoded sleepers take many times their bytes, so
    /// this is done for one partition at a time.
    fn operation(partition: &Self::Partition) -> Operation;

    fn response(results: Topics<StateResult>) -> Self::Response;
}

/// Implements [`StateApi`] with a function that reads a partition, and one that fills its result.
macro_rules! state_api {
    ($request:ident, $partition:ident, $operation:expr => $response:ident, $topic:ident, $result:ident, $fill:expr) => {
        impl StateApi for $request {
            type Partition = $partition;

            fn into_partitions(self) -> (Arc<str>, Topics<$partition>) {
                let topics = self.topics.into_iter().map(|topic| {
                    let partitions = topic.partitions.into_iter();
                    (topic.topic_id, partitions.map(|it| (it.partition, it)).collect())
                });
                (self.group_id.as_str().into(), topics.collect())
            }

            fn operation(partition: &$partition) -> Operation {
                $operation(partition)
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

state_api!(InitializeShareGroupStateRequest, InitializeStatePartition, initialize
    => InitializeShareGroupStateResponse,
    InitializeStateTopicResult, InitializeStatePartitionResult, fill_nothing);
state_api!(ReadShareGroupStateRequest, ReadStatePartition, read => ReadShareGroupStateResponse,
    ReadStateTopicResult, ReadStatePartitionResult, fill_state);
state_api!(WriteShareGroupStateRequest, WriteStatePartition, write => WriteShareGroupStateResponse,
    WriteStateTopicResult, WriteStatePartitionResult, fill_nothing);
state_api!(DeleteShareGroupStateRequest, DeleteStatePartition, delete
    => DeleteShareGroupStateResponse, DeleteStateTopicResult, DeleteStatePartitionResult, fill_nothing);
state_api!(ReadShareGroupStateSummaryRequest, ReadStateSummaryPartition, summarize
    => ReadShareGroupStateSummaryResponse,
    ReadStateSummaryTopicResult, ReadStateSummaryPartitionResult, fill_summary);

fn initialize(partition: &InitializeStatePartition) -> Operation {
    let start_offset = (partition.start_offset >= 0).then_some(Offset(partition.start_offset));
    Ok(StateOperation::Initialize(StateEpoch(partition.state_epoch), start_offset))
}

fn read(partition: &ReadStatePartition) -> Operation {
    let leader_epoch = LeaderEpoch(partition.leader_epoch);
    if partition.page_ids.is_empty() {
        return Ok(StateOperation::Read(leader_epoch));
    }
    let ids = partition.page_ids.iter().copied().map(PageId).collect();
    Ok(StateOperation::ReadPages(leader_epoch, StateEpoch(partition.state_epoch), ids))
}

fn write(partition: &WriteStatePartition) -> Operation {
    let batches: Option<_> = partition.state_batches.iter().map(ShareStateBatch::parse).collect();
    let sleepers = (!partition.sleepers.is_empty())
        .then(|| sleeper_codec::decode_write(&partition.sleepers).map(Box::new));
    Ok(StateOperation::Write(ShareStateWrite {
        state_epoch: StateEpoch(partition.state_epoch),
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        start_offset: Offset(partition.start_offset),
        delivery_complete_count: partition.delivery_complete_count,
        batches: batches.ok_or(StateError::invalid("A delivery state must be 0, 2, 3 or 4."))?,
        sleepers: sleepers.transpose().map_err(|_| StateError::invalid(BAD_SLEEPERS))?,
    }))
}

fn delete(partition: &DeleteStatePartition) -> Operation {
    Ok(match partition.state_epoch {
        ..=0 => StateOperation::Delete,
        epoch => StateOperation::DeleteBefore(StateEpoch(epoch)),
    })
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
        result.sleepers = sleeper_codec::encode_stored(&state.sleepers);
    } else if let StateResponse::Pages(pages) = response {
        result.pages = sleeper_codec::encode_pages(&pages);
    }
}

fn fill_summary(result: &mut ReadStateSummaryPartitionResult, response: StateResponse) {
    if let StateResponse::Summary(summary) = response {
        result.state_epoch = summary.state_epoch.0;
        result.leader_epoch = summary.leader_epoch.0;
        result.start_offset = summary.start_offset.unwrap_or(Offset::UNKNOWN).0;
        result.delivery_complete_count = summary.delivery_complete_count.unwrap_or(-1);
        result.sleeping = summary.sleepers.sleeping;
        result.due_sleepers = summary.sleepers.due;
        result.lost_sleepers = summary.sleepers.lost;
        result.lowest_sleeper_offset = summary.sleepers.lowest_offset.0;
    }
}
