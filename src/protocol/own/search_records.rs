//! SearchRecords (key 10004), version 0: has a partition's leader search a part of its log for
//! records, and returns how far it got. To go on, a client sends another request from there.

use bytes::Bytes;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Searches a partition from an offset on.
    pub request SearchRecordsRequest: ApiKey::SearchRecords, (0..=0, flexible 0) => SearchRecordsResponse {
        topic: Str [0..];
        partition: i32 [0..];
        /// The first offset to search.
        from_offset: i64 [0..];
        /// The offset at which the search ends at the latest.
        to_offset: i64 [0..] = i64::MAX;
        /// The text to find; empty: any, if there is a path.
        text: Str [0..];
        /// True to ignore case.
        ignores_case: bool [0..];
        /// 0: anywhere, 1: in keys, 2: in values, 3: in headers.
        place: i8 [0..];
        /// The path in a JSON value, such as `customer.name`; null: the value need not be JSON.
        json_path: Option<Str> [0..];
        /// Older records are left out; -1: no limit.
        from_timestamp: i64 [0..] = -1;
        /// The maximum number of records to return.
        max_matches: i32 [0..] = 100;
        /// The maximum number of bytes to return of each key, value and header.
        max_field_bytes: i32 [0..] = 65536;
    }

    /// The search result.
    pub message SearchRecordsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// The offset from which to go on.
        next_offset: i64 [0..];
        /// True if the search is complete.
        is_done: bool [0..];
        /// The number of bytes searched, in their stored form.
        scanned_bytes: i64 [0..];
        /// The number of records searched.
        scanned_records: i64 [0..];
        /// The records found, ordered by offset.
        matches: Vec<SearchRecordsMatch> [0..];
        /// The least timestamp of the batches that were searched; -1: unknown.
        min_timestamp: i64 [0.., tag 0] = -1;
        /// The greatest.
        max_timestamp: i64 [0.., tag 1] = -1;
    }

    /// A record.
    pub struct SearchRecordsMatch {
        offset: i64 [0..];
        timestamp: i64 [0..];
        /// 0: the time of creation, 1: the time of the append.
        timestamp_type: i8 [0..];
        key: SearchRecordsField [0..];
        value: SearchRecordsField [0..];
        headers: Vec<SearchRecordsHeader> [0..];
    }

    /// The beginning of a key, a value or a header's value.
    pub struct SearchRecordsField {
        data: Option<Bytes> [0..];
        /// The full length, in bytes.
        length: i32 [0..];
    }

    /// A header.
    pub struct SearchRecordsHeader {
        name: Str [0..];
        value: SearchRecordsField [0..];
    }
}
