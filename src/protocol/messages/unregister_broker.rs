//! UnregisterBroker (key 64), version 0: removes a broker from the cluster for good.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The broker, which has to be stopped.
    pub request UnregisterBrokerRequest: ApiKey::UnregisterBroker, (0..=0, flexible 0) => UnregisterBrokerResponse {
        broker_id: i32 [0..];
    }

    /// The result.
    pub message UnregisterBrokerResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
