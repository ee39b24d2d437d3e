//! CreateDelegationToken (key 38), versions 1 to 3: makes a token by which others can act for a user
//! (KIP-48). Since version 3 for other users, too (KIP-373).

use bytes::Bytes;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The token's owner, who is the client if none is named.
    pub request CreateDelegationTokenRequest: ApiKey::CreateDelegationToken, (1..=3, flexible 2) => CreateDelegationTokenResponse {
        owner_principal_type: Option<Str> [3..];
        owner_principal_name: Option<Str> [3..];
        renewers: Vec<CreatableRenewer> [1..];
        max_lifetime_ms: i64 [1..];
    }

    /// Somebody who may renew the token.
    pub struct CreatableRenewer {
        principal_type: Str [1..];
        principal_name: Str [1..];
    }

    /// The token. Its `hmac` is its password.
    pub message CreateDelegationTokenResponse (flexible 2) {
        error_code: i16 [1..];
        principal_type: Str [1..];
        principal_name: Str [1..];
        token_requester_principal_type: Str [3..; ignorable];
        token_requester_principal_name: Str [3..; ignorable];
        issue_timestamp_ms: i64 [1..];
        expiry_timestamp_ms: i64 [1..];
        max_timestamp_ms: i64 [1..];
        token_id: Str [1..];
        hmac: Bytes [1..];
        throttle_time_ms: i32 [1..];
    }
}
