//! ShareAcknowledge (key 79), versions 1-2: a member of a share group says what became of records that
//! it holds (KIP-932).

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Acknowledges records, and acquires none.
    pub request ShareAcknowledgeRequest: ApiKey::ShareAcknowledge, (1..=2, flexible 0) => ShareAcknowledgeResponse {
        group_id: Option<Str> [0..];
        member_id: Option<Str> [0..];
        /// -1 closes the session; otherwise one more than in the last request. Only ShareFetch opens one.
        share_session_epoch: i32 [0..];
        /// True if locks are renewed (KIP-1222).
        is_renew_ack: bool [2..];
        topics: Vec<ShareAcknowledgeTopic> [0..];
        /// Ottla's: true if the released records have reached no worker, so that their acquisition does not
        /// count as a delivery.
        is_undelivered: bool [0.., tag 10_000];
        /// Ottla's: the lease under which the records are locked, if any.
        lease: Uuid [0.., tag 10_001];
        /// Ottla's: true if a worker has the receipts of all records that remain under `lease`.
        is_handed_out: bool [0.., tag 10_002];
    }

    /// One topic's acknowledgements.
    pub struct ShareAcknowledgeTopic {
        topic_id: Uuid [0..];
        partitions: Vec<ShareAcknowledgePartition> [0..];
    }

    /// One partition's acknowledgements.
    pub struct ShareAcknowledgePartition {
        partition_index: i32 [0..];
        acknowledgement_batches: Vec<AcknowledgementBatch> [0..];
    }

    /// What became of a range of offsets.
    pub struct AcknowledgementBatch {
        first_offset: i64 [0..];
        /// Inclusive.
        last_offset: i64 [0..];
        /// One for the whole range, or one for each offset: 0 gap, 1 accept, 2 release, 3 reject, 4 renew.
        acknowledge_types: Vec<i8> [0..];
    }

    /// The result for each partition.
    pub message ShareAcknowledgeResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// How long the member holds the records that it renewed.
        acquisition_lock_timeout_ms: i32 [2..; ignorable];
        responses: Vec<ShareAcknowledgeTopicResponse> [0..];
        /// The addresses of the leaders in `current_leader`.
        node_endpoints: Vec<ShareNodeEndpoint> [0..];
    }

    /// One topic's results.
    pub struct ShareAcknowledgeTopicResponse {
        topic_id: Uuid [0..];
        partitions: Vec<ShareAcknowledgePartitionResponse> [0..];
    }

    /// One partition's result.
    pub struct ShareAcknowledgePartitionResponse {
        partition_index: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        current_leader: ShareLeader [0..];
    }

    /// A partition's leader. Clients read it only beside an error which says that the leader changed.
    pub struct ShareLeader {
        /// -1: not known.
        leader_id: i32 [0..];
        leader_epoch: i32 [0..];
    }

    /// A broker's address.
    pub struct ShareNodeEndpoint {
        node_id: i32 [0..];
        host: Str [0..];
        port: i32 [0..];
        rack: Option<Str> [0..];
    }
}
