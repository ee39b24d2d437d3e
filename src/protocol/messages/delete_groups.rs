//! DeleteGroups (key 42), versions 0-3.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Deletes groups.
    pub request DeleteGroupsRequest: ApiKey::DeleteGroups, (0..=3, flexible 2) => DeleteGroupsResponse {
        groups_names: Vec<Str> [0..];
    }

    /// The result for each group.
    pub message DeleteGroupsResponse (flexible 2) {
        throttle_time_ms: i32 [0..];
        results: Vec<DeletableGroupResult> [0..];
    }

    /// One group's result.
    pub struct DeletableGroupResult {
        group_id: Str [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [3..; ignorable];
    }
}
