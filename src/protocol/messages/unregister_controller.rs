//! UnregisterController (key 94), version 0 (KIP-1312): the cluster forgets a controller that does not run
//! any more.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The controller, which has to be stopped.
    pub request UnregisterControllerRequest: ApiKey::UnregisterController, (0..=0, flexible 0) => UnregisterControllerResponse {
        controller_id: i32 [0..];
    }

    /// The result.
    pub message UnregisterControllerResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
