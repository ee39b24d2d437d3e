//! AlterUserScramCredentials (key 51), version 0: sets and deletes the credentials by which users sign in with
//! SCRAM (KIP-554).

use bytes::Bytes;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The changes.
    pub request AlterUserScramCredentialsRequest: ApiKey::AlterUserScramCredentials, (0..=0, flexible 0) => AlterUserScramCredentialsResponse {
        deletions: Vec<ScramCredentialDeletion> [0..];
        upsertions: Vec<ScramCredentialUpsertion> [0..];
    }

    /// A credential to delete.
    pub struct ScramCredentialDeletion {
        name: Str [0..];
        mechanism: i8 [0..];
    }

    /// A credential to set. The client has salted and hashed the password.
    pub struct ScramCredentialUpsertion {
        name: Str [0..];
        mechanism: i8 [0..];
        iterations: i32 [0..];
        salt: Bytes [0..];
        salted_password: Bytes [0..];
    }

    /// The result for each user.
    pub message AlterUserScramCredentialsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        results: Vec<AlterUserScramCredentialsResult> [0..];
    }

    /// One user's result.
    pub struct AlterUserScramCredentialsResult {
        user: Str [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
