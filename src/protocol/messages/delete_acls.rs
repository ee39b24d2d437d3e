//! DeleteAcls (key 31), versions 1-3: removes the access control rules that filters select (KIP-140,
//! KIP-290).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The filters.
    pub request DeleteAclsRequest: ApiKey::DeleteAcls, (1..=3, flexible 2) => DeleteAclsResponse {
        filters: Vec<DeleteAclsFilter> [1..];
    }

    /// Selects rules. Null fields match all.
    pub struct DeleteAclsFilter {
        resource_type_filter: i8 [1..];
        resource_name_filter: Option<Str> [1..];
        pattern_type_filter: i8 [1..] = 3;
        principal_filter: Option<Str> [1..];
        host_filter: Option<Str> [1..];
        operation: i8 [1..];
        permission_type: i8 [1..];
    }

    /// The results, in the order of the filters.
    pub message DeleteAclsResponse (flexible 2) {
        throttle_time_ms: i32 [1..];
        filter_results: Vec<DeleteAclsFilterResult> [1..];
    }

    /// The rules that one filter selected.
    pub struct DeleteAclsFilterResult {
        error_code: i16 [1..];
        error_message: Option<Str> [1..];
        matching_acls: Vec<DeleteAclsMatchingAcl> [1..];
    }

    /// One removed rule.
    pub struct DeleteAclsMatchingAcl {
        error_code: i16 [1..];
        error_message: Option<Str> [1..];
        resource_type: i8 [1..];
        resource_name: Str [1..];
        pattern_type: i8 [1..] = 3;
        principal: Str [1..];
        host: Str [1..];
        operation: i8 [1..];
        permission_type: i8 [1..];
    }
}
