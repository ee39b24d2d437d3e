//! SaslAuthenticate (key 36), versions 0-2: one message of the SASL mechanism each way (KIP-152); from
//! version 1 with the time until the client has to authenticate again (KIP-368).

use bytes::Bytes;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// A message of the client.
    pub request SaslAuthenticateRequest: ApiKey::SaslAuthenticate, (0..=2, flexible 2) => SaslAuthenticateResponse {
        auth_bytes: Bytes [0..];
    }

    /// The server's message.
    pub message SaslAuthenticateResponse (flexible 2) {
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        auth_bytes: Bytes [0..];
        /// 0 if the session never ends.
        session_lifetime_ms: i64 [1..; ignorable];
    }
}
