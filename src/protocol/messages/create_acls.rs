//! CreateAcls (key 30), versions 1-3: adds access control rules (KIP-140, KIP-290).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The new rules.
    pub request CreateAclsRequest: ApiKey::CreateAcls, (1..=3, flexible 2) => CreateAclsResponse {
        creations: Vec<AclCreation> [1..];
    }

    /// One rule.
    pub struct AclCreation {
        resource_type: i8 [1..];
        resource_name: Str [1..];
        resource_pattern_type: i8 [1..] = 3;
        principal: Str [1..];
        host: Str [1..];
        operation: i8 [1..];
        permission_type: i8 [1..];
    }

    /// The results, in the order of the request.
    pub message CreateAclsResponse (flexible 2) {
        throttle_time_ms: i32 [1..];
        results: Vec<AclCreationResult> [1..];
    }

    /// One rule's result.
    pub struct AclCreationResult {
        error_code: i16 [1..];
        error_message: Option<Str> [1..];
    }
}
