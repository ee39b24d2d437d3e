//! ConfirmLeadership (key 10015), version 0: a broker asks another what that one's metadata says about it. So it can
//! go on as leader without a controller. The request also shows that the sender reaches the receiver.

use uuid::Uuid;

use crate::ApiKey;
use crate::message;

message! {
    /// Asks about the sender.
    pub request ConfirmLeadershipRequest: ApiKey::ConfirmLeadership, (0..=0, flexible 0) => ConfirmLeadershipResponse {
        broker_id: i32 [0..];
        broker_epoch: i64 [0..];
        include_partitions: bool [0..];
        /// The `metadata_offset` of the last response with partitions.
        known_offset: i64 [0..] = -1;
    }

    /// What the receiver's metadata says, as of some time after the request came.
    pub message ConfirmLeadershipResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        /// The receiver's process.
        incarnation_id: Uuid [0..];
        metadata_offset: i64 [0..];
        /// True unless the sender is unfenced, with that broker epoch.
        is_fenced: bool [0..];
        /// The receiver's replicas that the sender leads. Null if they are not wanted, or known.
        partitions: Option<Vec<LedPartition>> [0..];
        /// Of the ACLs and the users' names. It comes with the partitions.
        access_checksum: i64 [0..];
    }

    /// A partition with its leader epoch.
    pub message LedPartition (flexible 0) {
        topic_id: Uuid [0..];
        partition: i32 [0..];
        leader_epoch: i32 [0..];
    }
}
