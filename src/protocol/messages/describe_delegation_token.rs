//! DescribeDelegationToken (key 41), versions 1 to 3: lists tokens with their passwords (KIP-48).

use bytes::Bytes;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The owners or renewers whose tokens are asked for; all that the client may see if there is no
    /// list.
    pub request DescribeDelegationTokenRequest: ApiKey::DescribeDelegationToken, (1..=3, flexible 2) => DescribeDelegationTokenResponse {
        owners: Option<Vec<DescribeDelegationTokenOwner>> [1..];
    }

    /// A principal.
    pub struct DescribeDelegationTokenOwner {
        principal_type: Str [1..];
        principal_name: Str [1..];
    }

    /// The tokens.
    pub message DescribeDelegationTokenResponse (flexible 2) {
        error_code: i16 [1..];
        tokens: Vec<DescribedDelegationToken> [1..];
        throttle_time_ms: i32 [1..];
    }

    /// A token. Its `hmac` is its password.
    pub struct DescribedDelegationToken {
        principal_type: Str [1..];
        principal_name: Str [1..];
        token_requester_principal_type: Str [3..; ignorable];
        token_requester_principal_name: Str [3..; ignorable];
        issue_timestamp: i64 [1..];
        expiry_timestamp: i64 [1..];
        max_timestamp: i64 [1..];
        token_id: Str [1..];
        hmac: Bytes [1..];
        renewers: Vec<DescribedDelegationTokenRenewer> [1..];
    }

    /// Somebody who may renew a token.
    pub struct DescribedDelegationTokenRenewer {
        principal_type: Str [1..];
        principal_name: Str [1..];
    }
}
