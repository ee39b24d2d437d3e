//! ShareFetch (key 78), versions 1-2: acquires records for a member of a share group, and takes its
//! acknowledgements of earlier ones (KIP-932).

use uuid::Uuid;

use super::share_acknowledge::{AcknowledgementBatch, ShareLeader, ShareNodeEndpoint};
use crate::ApiKey;
use crate::codec::{Records, Str};
use crate::message;

message! {
    /// Acknowledges records, and acquires more from the partitions of the share session.
    pub request ShareFetchRequest: ApiKey::ShareFetch, (1..=2, flexible 0) => ShareFetchResponse {
        group_id: Option<Str> [0..];
        member_id: Option<Str> [0..];
        /// 0 opens the session, -1 closes it; otherwise one more than in the last request.
        share_session_epoch: i32 [0..];
        /// The maximum time to wait for `min_bytes`.
        max_wait_ms: i32 [0..];
        min_bytes: i32 [0..];
        max_bytes: i32 [0..] = i32::MAX;
        max_records: i32 [1..];
        /// The preferred size of a range in `acquired_records`.
        batch_size: i32 [1..];
        /// 0: `max_records` may be passed to end at a batch's end, 1: it may not (KIP-1206).
        share_acquire_mode: i8 [2..; ignorable];
        /// True if locks are renewed. Nothing is acquired then (KIP-1222).
        is_renew_ack: bool [2..];
        /// The partitions to add to the session, and those with acknowledgements.
        topics: Vec<ShareFetchTopic> [0..];
        /// The partitions to remove from the session.
        forgotten_topics_data: Vec<ShareForgottenTopic> [0..];
        /// Ottla's: a random secret, under which the records are locked. They then outlast the session. With
        /// `max_records` 0, the fetch waits until `has_more`.
        lease: Uuid [0.., tag 10_000];
    }

    /// One topic to read.
    pub struct ShareFetchTopic {
        topic_id: Uuid [0..];
        partitions: Vec<ShareFetchPartition> [0..];
    }

    /// One partition to read.
    pub struct ShareFetchPartition {
        partition_index: i32 [0..];
        acknowledgement_batches: Vec<AcknowledgementBatch> [0..];
    }

    /// Partitions of one topic to remove from the session.
    pub struct ShareForgottenTopic {
        topic_id: Uuid [0..];
        partitions: Vec<i32> [0..];
    }

    /// The acquired records, or an error, for each partition.
    pub message ShareFetchResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// How long the member holds the acquired records.
        acquisition_lock_timeout_ms: i32 [1..];
        responses: Vec<ShareFetchTopicResponse> [0..];
        /// The addresses of the leaders in `current_leader`.
        node_endpoints: Vec<ShareNodeEndpoint> [0..];
        /// Ottla's, for a request with a lease: true if another fetch would find records now.
        has_more: bool [0.., tag 10_000];
    }

    /// One topic's records.
    pub struct ShareFetchTopicResponse {
        topic_id: Uuid [0..];
        partitions: Vec<ShareFetchPartitionResponse> [0..];
    }

    /// One partition's records, and what became of its acknowledgements.
    pub struct ShareFetchPartitionResponse {
        partition_index: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        acknowledge_error_code: i16 [0..];
        acknowledge_error_message: Option<Str> [0..];
        current_leader: ShareLeader [0..];
        /// Whole record batches, which may hold records that were not acquired. Never null on the wire.
        records: Option<Records> [0.., nullable 0..=0; emptied] = Some(Records::default());
        acquired_records: Vec<AcquiredRecords> [0..];
    }

    /// A range of offsets that the member now holds.
    pub struct AcquiredRecords {
        first_offset: i64 [0..];
        /// Inclusive.
        last_offset: i64 [0..];
        /// 1 for the first delivery.
        delivery_count: i16 [0..];
    }
}
