//! AddRaftVoter (key 80), versions 0-1 (KIP-853, KIP-1186): a controller gets a vote in the quorum.

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The controller, by its node id and metadata directory.
    pub request AddRaftVoterRequest: ApiKey::AddRaftVoter, (0..=1, flexible 0) => AddRaftVoterResponse {
        cluster_id: Option<Str> [0..];
        timeout_ms: i32 [0..];
        voter_id: i32 [0..];
        voter_directory_id: Uuid [0..];
        listeners: Vec<Listener> [0..];
        ack_when_committed: bool [1..] = true;
    }

    /// An address of the controller.
    pub struct Listener {
        name: Str [0..];
        host: Str [0..];
        port: u16 [0..];
    }

    /// The result.
    pub message AddRaftVoterResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
