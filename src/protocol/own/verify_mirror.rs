//! VerifyMirror (key 10008), version 0: has the leader of a mirrored partition compare a stretch of it
//! with the source, record by record.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Compares the next stretch of a partition.
    pub request VerifyMirrorRequest: ApiKey::VerifyMirror, (0..=0, flexible 0) => VerifyMirrorResponse {
        topic: Str [0..];
        partition: i32 [0..];
        /// 0 at first, then the `next_offset` of the last response.
        from_offset: i64 [0..];
        /// Where the comparison ends, unless the mirrored records end before; -1: where these end.
        to_offset: i64 [0..] = -1;
        /// True to compare nothing, and only to look for a gap in the offsets here, up to the log's end.
        /// 0.3.0 compares all the same.
        seeks_gap: bool [0.., tag 0];
    }

    /// What was found in one stretch.
    pub message VerifyMirrorResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// The offset after the stretch. The partition is done once that is `end_offset`.
        next_offset: i64 [0..];
        /// The offset after the last mirrored record that is compared.
        end_offset: i64 [0..];
        /// The end of the partition at the source.
        source_end_offset: i64 [0..] = -1;
        /// The number of records that are the same on both sides.
        equal_records: i64 [0..];
        /// The size of the source's batches.
        bytes: i64 [0..];
        /// The number of records that only the source has compacted.
        only_here: i64 [0..];
        /// The number of records that only this cluster has compacted.
        only_at_source: i64 [0..];
        /// The number of offsets that only one side has deleted from the start of its log.
        skipped_offsets: i64 [0..];
        /// The offset of the first difference; -1 if there is none.
        difference_offset: i64 [0..] = -1;
        /// What differs there. Nothing behind it is compared.
        difference: Option<Str> [0..];
        /// Those of `skipped_offsets` that the source still has. -1 from 0.3.0, which sends no keys either.
        deleted_here: i64 [0.., tag 0] = -1;
        /// The hashes of the keys whose last record in the stretch has a value, and is only here.
        stale_keys: Vec<i64> [0.., tag 1];
        /// Those of the stretch's other keys, if the topic is compacted. They replace earlier stale ones.
        other_keys: Vec<i64> [0.., tag 2];
        /// True if a gap was sought, and the stretch has none. Nothing else is set but `next_offset` and
        /// `end_offset`, from which on the leader knows of itself that there is none.
        is_gapless: bool [0.., tag 3];
    }
}
