//! DescribeProducers (key 61), version 0: the producers that a partition's leader remembers
//! (KIP-664).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for the producers of partitions.
    pub request DescribeProducersRequest: ApiKey::DescribeProducers, (0..=0, flexible 0) => DescribeProducersResponse {
        topics: Vec<DescribeProducersTopicRequest> [0..];
    }

    /// One topic.
    pub struct DescribeProducersTopicRequest {
        name: Str [0..];
        partition_indexes: Vec<i32> [0..];
    }

    /// The producers of each partition.
    pub message DescribeProducersResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        topics: Vec<DescribeProducersTopicResponse> [0..];
    }

    /// One topic.
    pub struct DescribeProducersTopicResponse {
        name: Str [0..];
        partitions: Vec<DescribeProducersPartitionResponse> [0..];
    }

    /// One partition's producers.
    pub struct DescribeProducersPartitionResponse {
        partition_index: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        active_producers: Vec<DescribedProducer> [0..];
    }

    /// One producer.
    pub struct DescribedProducer {
        producer_id: i64 [0..];
        producer_epoch: i32 [0..];
        last_sequence: i32 [0..] = -1;
        last_timestamp: i64 [0..] = -1;
        /// The epoch of the coordinator that wrote the producer's last marker; -1: none did.
        coordinator_epoch: i32 [0..];
        /// The first offset of the open transaction; -1: none is open.
        current_txn_start_offset: i64 [0..] = -1;
    }
}
