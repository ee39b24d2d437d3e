//! AlterConfigs (key 33), versions 0-2 (KIP-133): the whole configuration of each resource.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Replaces configurations.
    pub request AlterConfigsRequest: ApiKey::AlterConfigs, (0..=2, flexible 2) => AlterConfigsResponse {
        resources: Vec<AlterConfigsResource> [0..];
        /// True to only validate the request, without changing anything.
        validate_only: bool [0..];
    }

    /// One resource: 2 a topic, 4 a broker, 16 client metrics, 32 a group.
    pub struct AlterConfigsResource {
        resource_type: i8 [0..];
        resource_name: Str [0..];
        configs: Vec<AlterableConfig> [0..];
    }

    /// One key.
    pub struct AlterableConfig {
        name: Str [0..];
        value: Option<Str> [0..];
    }

    /// The result for each resource.
    pub message AlterConfigsResponse (flexible 2) {
        throttle_time_ms: i32 [0..];
        responses: Vec<AlterConfigsResourceResponse> [0..];
    }

    /// One resource's result.
    pub struct AlterConfigsResourceResponse {
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        resource_type: i8 [0..];
        resource_name: Str [0..];
    }
}
