//! Judges the bearer tokens of SASL/OAUTHBEARER as Kafka's broker does.
//!
//! `message` reads what the client sends, `token` checks a signed token and `unsecured` one without
//! a signature. They share `claims`. `keys` holds the issuer's public keys, and `algorithm` says
//! which of them fits. `error` has the errors of all of them. The caller fetches the keys and brings
//! the time.
//!
//! The client's side is in `grant`, its request for a token, and `assertion`, what it signs for that.
//! `oidc` gets and checks the token of somebody who logs in with a browser.

mod algorithm;
mod assertion;
mod claims;
mod error;
mod grant;
mod keys;
mod message;
mod oidc;
#[cfg(test)]
mod tests;
mod token;
mod unsecured;

pub use assertion::{AssertionAlgorithm, AssertionSettings};
pub use error::{BearerError, KeysError};
pub use grant::{Assertion, IssuedToken, TokenRequest};
pub use keys::Keys;
pub use message::{FirstMessage, is_extension, read_first_message, refusal, write_first_message};
pub use oidc::{
    IdToken, IdTokenError, OidcClient, OidcLogin, ProviderMetadata, is_protected, read_id_token,
};
pub use token::{Terms, Token, verify};
pub use unsecured::read_unsecured;

/// A token longer than this is refused before anything of it is decoded.
const TOKEN_LIMIT_BYTES: usize = 64 * 1024;
