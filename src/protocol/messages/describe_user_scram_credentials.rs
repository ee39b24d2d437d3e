//! DescribeUserScramCredentials (key 50), version 0: who can sign in with SCRAM, by which mechanism
//! (KIP-554). Nothing of a password is told.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The users; all if null or empty.
    pub request DescribeUserScramCredentialsRequest: ApiKey::DescribeUserScramCredentials, (0..=0, flexible 0) => DescribeUserScramCredentialsResponse {
        users: Option<Vec<UserName>> [0..];
    }

    /// A user.
    pub struct UserName {
        name: Str [0..];
    }

    /// The credentials.
    pub message DescribeUserScramCredentialsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        results: Vec<DescribeUserScramCredentialsResult> [0..];
    }

    /// One user's credentials.
    pub struct DescribeUserScramCredentialsResult {
        user: Str [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        credential_infos: Vec<CredentialInfo> [0..];
    }

    /// One credential: 1 SCRAM-SHA-256, 2 SCRAM-SHA-512.
    pub struct CredentialInfo {
        mechanism: i8 [0..];
        iterations: i32 [0..];
    }
}
