//! RemoveRaftVoter (key 81), version 0 (KIP-853): a controller loses its vote in the quorum.

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The controller, by its node id and metadata directory.
    pub request RemoveRaftVoterRequest: ApiKey::RemoveRaftVoter, (0..=0, flexible 0) => RemoveRaftVoterResponse {
        cluster_id: Option<Str> [0..];
        voter_id: i32 [0..];
        voter_directory_id: Uuid [0..];
    }

    /// The result.
    pub message RemoveRaftVoterResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
