//! ListOffsets (key 2), versions 1-11: offsets by time.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;
use crate::own::offset_lookups::OffsetLookup;

message! {
    /// Looks up offsets.
    pub request ListOffsetsRequest: ApiKey::ListOffsets, (1..=11, flexible 6) => ListOffsetsResponse {
        /// The follower that asks; -1 for a client.
        replica_id: i32 [0..];
        isolation_level: i8 [2..];
        topics: Vec<ListOffsetsTopic> [0..];
        timeout_ms: i32 [10..; ignorable];
        /// Ottla's own: offsets in the partitions above, for the timestamp of the first record from each on.
        lookups: Vec<OffsetLookup> [6.., tag 10_000; ignorable];
        /// Ottla's own: true for the outcomes of those records' transactions instead.
        looks_up_outcomes: bool [6.., tag 10_001; ignorable];
    }

    /// One topic to look up.
    pub struct ListOffsetsTopic {
        name: Str [0..];
        partitions: Vec<ListOffsetsPartition> [0..];
    }

    /// One partition to look up.
    pub struct ListOffsetsPartition {
        partition_index: i32 [0..];
        current_leader_epoch: i32 [4..; ignorable] = -1;
        /// A time, or -1 latest, -2 earliest, -3 greatest timestamp, -4 earliest local, -5 latest
        /// tiered, -6 earliest pending upload.
        timestamp: i64 [0..];
    }

    /// The offsets found.
    pub message ListOffsetsResponse (flexible 6) {
        throttle_time_ms: i32 [2..; ignorable];
        topics: Vec<ListOffsetsTopicResponse> [0..];
        /// Ottla's own: the answers to the lookups.
        lookups: Vec<OffsetLookup> [6.., tag 10_000; ignorable];
    }

    /// One topic's offsets.
    pub struct ListOffsetsTopicResponse {
        name: Str [0..];
        partitions: Vec<ListOffsetsPartitionResponse> [0..];
    }

    /// One partition's offset; -1 if there is none.
    pub struct ListOffsetsPartitionResponse {
        partition_index: i32 [0..];
        error_code: i16 [0..];
        timestamp: i64 [1..; ignorable] = -1;
        offset: i64 [1..; ignorable] = -1;
        leader_epoch: i32 [4..; ignorable] = -1;
    }
}
