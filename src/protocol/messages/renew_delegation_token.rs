//! RenewDelegationToken (key 39), versions 1 and 2: lets a token last longer (KIP-48).

use bytes::Bytes;

use crate::ApiKey;
use crate::message;

message! {
    /// The token's password, and how long it is to last from now on; -1 for the brokers' default.
    pub request RenewDelegationTokenRequest: ApiKey::RenewDelegationToken, (1..=2, flexible 2) => RenewDelegationTokenResponse {
        hmac: Bytes [1..];
        renew_period_ms: i64 [1..];
    }

    /// The time at which the token expires now.
    pub message RenewDelegationTokenResponse (flexible 2) {
        error_code: i16 [1..];
        expiry_timestamp_ms: i64 [1..];
        throttle_time_ms: i32 [1..];
    }
}
