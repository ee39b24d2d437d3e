//! The lookups that Ottla adds to ListOffsets, and the codes in their answers. A timestamp stands for itself.

use crate::codec::Str;
use crate::message;

message! {
    /// The offsets to look up in a partition, or the answers in their order.
    pub struct OffsetLookup {
        topic: Str [0..];
        partition: i32 [0..];
        values: Vec<i64> [0..];
    }
}

/// The record has no timestamp, or cannot be read.
pub const UNKNOWN: i64 = -1;
/// There is no record from this offset on. There may be transaction markers.
pub const NO_RECORD: i64 = -2;
/// The request has used up its share, or the record is on its way from remote storage: ask again.
pub const LATER: i64 = -3;

/// The record's transaction is committed, or it has none.
pub const COMMITTED: i64 = 0;
/// The record's transaction is aborted.
pub const ABORTED: i64 = 1;
/// The record's transaction has not ended.
pub const OPEN: i64 = 2;
