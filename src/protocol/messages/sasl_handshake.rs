//! SaslHandshake (key 17), versions 0-1: the client chooses a SASL mechanism. After version 0 its messages
//! follow without headers, after version 1 in SaslAuthenticate requests (KIP-152).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for a mechanism.
    pub request SaslHandshakeRequest: ApiKey::SaslHandshake, (0..=1, flexible i16::MAX) => SaslHandshakeResponse {
        mechanism: Str [0..];
    }

    /// The mechanisms that the listener has.
    pub message SaslHandshakeResponse (flexible i16::MAX) {
        error_code: i16 [0..];
        mechanisms: Vec<Str> [0..];
    }
}
