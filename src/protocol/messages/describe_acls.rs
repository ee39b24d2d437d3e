//! DescribeAcls (key 29), versions 1-3: the access control rules that a filter selects (KIP-140, KIP-290).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Selects rules. Null fields match all.
    pub request DescribeAclsRequest: ApiKey::DescribeAcls, (1..=3, flexible 2) => DescribeAclsResponse {
        resource_type_filter: i8 [1..];
        resource_name_filter: Option<Str> [1..];
        pattern_type_filter: i8 [1..] = 3;
        principal_filter: Option<Str> [1..];
        host_filter: Option<Str> [1..];
        operation: i8 [1..];
        permission_type: i8 [1..];
    }

    /// The rules.
    pub message DescribeAclsResponse (flexible 2) {
        throttle_time_ms: i32 [1..];
        error_code: i16 [1..];
        error_message: Option<Str> [1..];
        resources: Vec<DescribeAclsResource> [1..];
    }

    /// The rules for one pattern of resources.
    pub struct DescribeAclsResource {
        resource_type: i8 [1..];
        resource_name: Str [1..];
        pattern_type: i8 [1..] = 3;
        acls: Vec<AclDescription> [1..];
    }

    /// One rule.
    pub struct AclDescription {
        principal: Str [1..];
        host: Str [1..];
        operation: i8 [1..];
        permission_type: i8 [1..];
    }
}
