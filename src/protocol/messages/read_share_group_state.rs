//! ReadShareGroupState (key 84), version 0: a partition's leader loads the state of share partitions from
//! their share coordinator (KIP-932).

use bytes::Bytes;
use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;
use ottla_types::Offset;
use ottla_types::share::{DeliveryState, StateBatch};

message! {
    /// Asks for the whole state of share partitions.
    pub request ReadShareGroupStateRequest: ApiKey::ReadShareGroupState, (0..=0, flexible 0) => ReadShareGroupStateResponse {
        group_id: Str [0..];
        topics: Vec<ReadStateTopic> [0..];
    }

    /// One topic.
    pub struct ReadStateTopic {
        topic_id: Uuid [0..];
        partitions: Vec<ReadStatePartition> [0..];
    }

    /// One partition.
    pub struct ReadStatePartition {
        partition: i32 [0..];
        /// Fences the writes of earlier leaders.
        leader_epoch: i32 [0..];
        /// Ottla's own: if there are any, these pages of sleepers are read instead of the state.
        page_ids: Vec<i64> [0.., tag 10_000];
        /// Ottla's own: the state epoch of those pages.
        state_epoch: i32 [0.., tag 10_001];
    }

    /// The result for each partition.
    pub message ReadShareGroupStateResponse (flexible 0) {
        results: Vec<ReadStateTopicResult> [0..];
    }

    /// One topic's results.
    pub struct ReadStateTopicResult {
        topic_id: Uuid [0..];
        partitions: Vec<ReadStatePartitionResult> [0..];
    }

    /// One partition's result.
    pub struct ReadStatePartitionResult {
        partition: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        state_epoch: i32 [0..];
        /// -1: not chosen yet.
        start_offset: i64 [0..];
        state_batches: Vec<ShareStateBatch> [0..];
        /// Ottla's own: the loose sleepers and the headers of the pages, encoded. Empty: none.
        sleepers: Bytes [0.., tag 10_000];
        /// Ottla's own: the requested pages, encoded. Then no other field says anything about the state.
        pages: Bytes [0.., tag 10_001];
    }

    /// A range of offsets with one state.
    pub struct ShareStateBatch {
        first_offset: i64 [0..];
        /// Inclusive.
        last_offset: i64 [0..];
        /// 0 available, 2 acknowledged, 3 archiving, 4 archived.
        delivery_state: i8 [0..];
        delivery_count: i16 [0..];
    }
}

impl ShareStateBatch {
    pub fn of(batch: &StateBatch) -> ShareStateBatch {
        ShareStateBatch {
            first_offset: batch.first_offset.0,
            last_offset: batch.last_offset.0,
            delivery_state: batch.state.code(),
            delivery_count: batch.delivery_count,
        }
    }

    /// Returns none if its state is not one that is stored.
    pub fn parse(&self) -> Option<StateBatch> {
        Some(StateBatch {
            first_offset: Offset(self.first_offset),
            last_offset: Offset(self.last_offset),
            state: DeliveryState::from_code(self.delivery_state)?,
            delivery_count: self.delivery_count,
        })
    }
}
