//! ReadShareGroupStateSummary (key 87), versions 0-1: a group coordinator asks the share coordinator how
//! far share partitions have come (KIP-932).

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for the state of share partitions without its ranges. Fences nobody.
    pub request ReadShareGroupStateSummaryRequest: ApiKey::ReadShareGroupStateSummary, (0..=1, flexible 0) => ReadShareGroupStateSummaryResponse {
        group_id: Str [0..];
        topics: Vec<ReadStateSummaryTopic> [0..];
    }

    /// One topic.
    pub struct ReadStateSummaryTopic {
        topic_id: Uuid [0..];
        partitions: Vec<ReadStateSummaryPartition> [0..];
    }

    /// One partition.
    pub struct ReadStateSummaryPartition {
        partition: i32 [0..];
        leader_epoch: i32 [0..];
    }

    /// The result for each partition.
    pub message ReadShareGroupStateSummaryResponse (flexible 0) {
        results: Vec<ReadStateSummaryTopicResult> [0..];
    }

    /// One topic's results.
    pub struct ReadStateSummaryTopicResult {
        topic_id: Uuid [0..];
        partitions: Vec<ReadStateSummaryPartitionResult> [0..];
    }

    /// One partition's result.
    pub struct ReadStateSummaryPartitionResult {
        partition: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        state_epoch: i32 [0..];
        leader_epoch: i32 [0..];
        /// -1: not chosen yet.
        start_offset: i64 [0..];
        /// The complete records from the start offset on; -1: not known (KIP-1226).
        delivery_complete_count: i32 [1..; ignorable] = -1;
        /// Ottla's own: the sleepers whose time has not come.
        sleeping: i64 [0.., tag 10_000];
        /// Ottla's own: the sleepers whose records were gone when they woke.
        lost_sleepers: i64 [0.., tag 10_001];
        /// Ottla's own: the unfinished records outside the window that wait for no time.
        due_sleepers: i64 [0.., tag 10_002];
        /// Ottla's own: no unfinished record outside the window has a lower offset.
        lowest_sleeper_offset: i64 [0.., tag 10_003];
    }
}
