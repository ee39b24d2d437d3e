//! The fingerprint of a leader epoch, as a follower sends it in Fetch and as the catalog stores it.

use crate::message;

message! {
    /// The first batch that a replica has seen of a leader epoch.
    pub struct Fingerprint {
        /// -1: there is no fingerprint.
        epoch: i32 [0..] = -1;
        offset: i64 [0..];
        /// The batch's CRC; -1 if it is unknown.
        checksum: i64 [0..];
        /// True if the epoch begins with that batch for certain.
        is_first: bool [0..];
    }
}
