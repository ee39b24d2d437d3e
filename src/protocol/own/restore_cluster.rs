//! RestoreCluster (key 10018), version 0: has a broker of an empty cluster read what a lost one has left in the store.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for a restore, or for the handover after one. Both may be repeated.
    pub request RestoreClusterRequest: ApiKey::RestoreCluster, (0..=0, flexible 0) => RestoreClusterResponse {
        /// The store's URL, with or without the lost cluster's folder. It must be the broker's own store.
        url: Str [0..];
        /// The lost cluster's id or incarnation; null if the store has only one.
        cluster: Option<Str> [0..];
        /// True to change nothing.
        validate_only: bool [0..];
        /// True to let this cluster delete the objects from which it was restored.
        hands_over: bool [0..];
        /// True to go on although objects are missing, or the newest manifest is damaged.
        allows_missing: bool [0..];
        /// True to go on although this cluster would not enforce the ACLs.
        allows_no_authorizer: bool [0..];
        /// -1: each topic's own.
        replication_factor: i16 [0..] = -1;
    }

    /// What was found. A refusal has it too, as far as it got.
    pub message RestoreClusterResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        /// A line for each fault.
        error_message: Option<Str> [0..];
        /// The lost cluster.
        cluster_id: Str [0..];
        /// True if an earlier request has done all. The rest is then empty.
        was_done: bool [0..];
        /// When the manifest was written; 0 if none was read.
        manifest_ms: i64 [0..];
        /// What it has, such as "3 ACLs".
        contents: Vec<Str> [0..];
        /// The partitions that had records.
        partitions: Vec<RestoredLog> [0..];
        /// The groups' offsets that lie beyond the restored records.
        clamped: Vec<ClampedOffset> [0..];
        /// What the user should know, a sentence each.
        warnings: Vec<Str> [0..];
    }

    /// One partition.
    pub struct RestoredLog {
        topic: Str [0..];
        partition: i32 [0..];
        is_tiered: bool [0..];
        /// The restored offsets.
        start_offset: i64 [0..];
        end_offset: i64 [0..];
        /// The offsets that the partition had when the manifest was written, and that were not uploaded.
        lost_start_offset: i64 [0..];
        lost_end_offset: i64 [0..];
        objects: i64 [0..];
        size_bytes: i64 [0..];
        /// The largest timestamp of the restored records; -1 if there is none.
        newest_ms: i64 [0..];
        /// The number of transactions that are aborted because their markers were not uploaded.
        aborted: i32 [0..];
    }

    /// An offset that is moved back.
    pub struct ClampedOffset {
        group_id: Str [0..];
        topic: Str [0..];
        partition: i32 [0..];
        committed_offset: i64 [0..];
        restored_offset: i64 [0..];
    }
}
