//! ExpireDelegationToken (key 40), versions 1 and 2: ends a token, now or soon (KIP-48).

use bytes::Bytes;

use crate::ApiKey;
use crate::message;

message! {
    /// The token's password, and how long it still lasts; below 0 it is removed at once.
    pub request ExpireDelegationTokenRequest: ApiKey::ExpireDelegationToken, (1..=2, flexible 2) => ExpireDelegationTokenResponse {
        hmac: Bytes [1..];
        expiry_time_period_ms: i64 [1..];
    }

    /// The time at which the token expires now.
    pub message ExpireDelegationTokenResponse (flexible 2) {
        error_code: i16 [1..];
        expiry_timestamp_ms: i64 [1..];
        throttle_time_ms: i32 [1..];
    }
}
