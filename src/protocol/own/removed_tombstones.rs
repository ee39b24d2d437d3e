//! What compaction has removed from a log, as a replica adds it to a Fetch response.

use crate::message;

message! {
    /// The tombstones and transaction markers that a log lacks.
    pub struct Removed {
        /// They all lie below this offset.
        end_offset: i64 [0..];
        /// Changes whenever more are removed.
        id: i64 [0..];
        /// An election has lost values below this offset.
        lost_end_offset: i64 [0.., tag 0];
    }
}
