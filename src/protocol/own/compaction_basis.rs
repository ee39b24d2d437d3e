//! The records on which compaction has relied, as replicas add them to Fetch and to its response.

use crate::message;

message! {
    /// The end of those records.
    pub struct Basis {
        /// 0: nothing was compacted.
        end_offset: i64 [0..];
        /// That of the last one.
        leader_epoch: i32 [0..];
    }
}
