//! WriteTxnMarkers (key 27), versions 1-2: a transaction's coordinator tells the leaders how it
//! ended (KIP-98).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Writes the markers of ended transactions.
    pub request WriteTxnMarkersRequest: ApiKey::WriteTxnMarkers, (1..=2, flexible 1) => WriteTxnMarkersResponse {
        markers: Vec<WritableTxnMarker> [0..];
    }

    /// One transaction's marker.
    pub struct WritableTxnMarker {
        producer_id: i64 [0..];
        producer_epoch: i16 [0..];
        /// True if the transaction was committed.
        transaction_result: bool [0..];
        topics: Vec<WritableTxnMarkerTopic> [0..];
        /// The leader epoch in which the coordinator ended the transaction.
        coordinator_epoch: i32 [0..];
        /// With 2, the epoch is above that of the transaction's records (KIP-1228).
        transaction_version: i8 [2..; ignorable];
    }

    /// One topic's partitions.
    pub struct WritableTxnMarkerTopic {
        name: Str [0..];
        partition_indexes: Vec<i32> [0..];
    }

    /// The result for each partition.
    pub message WriteTxnMarkersResponse (flexible 1) {
        markers: Vec<WritableTxnMarkerResult> [0..];
    }

    /// One transaction's results.
    pub struct WritableTxnMarkerResult {
        producer_id: i64 [0..];
        topics: Vec<WritableTxnMarkerTopicResult> [0..];
    }

    /// One topic's results.
    pub struct WritableTxnMarkerTopicResult {
        name: Str [0..];
        partitions: Vec<WritableTxnMarkerPartitionResult> [0..];
    }

    /// One partition's result.
    pub struct WritableTxnMarkerPartitionResult {
        partition_index: i32 [0..];
        error_code: i16 [0..];
    }
}
