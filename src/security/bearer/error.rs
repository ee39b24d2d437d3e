//! Errors of a token, of its message and of the issuer's keys.

use thiserror::Error;

/// Why a client is refused. No message holds any part of the token.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BearerError {
    #[error("the client's first message is not one of SASL/OAUTHBEARER")]
    MalformedMessage,
    #[error("the token is longer than 64 KiB")]
    TooLong,
    #[error("the token is not a JWT: it needs three parts with dots between them")]
    NotThreeParts,
    #[error("the token's {0} cannot be read")]
    Malformed(&'static str),
    #[error(
        "the token's algorithm is not accepted: sign it with RS256, PS256, ES256, a longer form of these, or EdDSA"
    )]
    UnknownAlgorithm,
    #[error("the token's header has a critical field that is not known here")]
    CriticalField,
    /// The issuer may have a new key, so the caller fetches the JWKS again.
    #[error("the token's key is not in the JWKS")]
    UnknownKey,
    #[error("the JWKS has no key for the token's algorithm")]
    NoFittingKey,
    #[error("the token's RSA key has {0} bits: the issuer must use one of 2048 to 8192 bits")]
    KeySize(usize),
    #[error("the token's signature is wrong")]
    WrongSignature,
    #[error("the token is signed, but only unsecured tokens are accepted here")]
    NotUnsecured,
    #[error("the token has no claim `{0}`")]
    MissingClaim(String),
    #[error("the token's claim `{0}` has a wrong value")]
    MalformedClaim(String),
    #[error("the token has expired")]
    Expired,
    #[error("the token is not valid yet")]
    NotYetValid,
    #[error("the token expires before it begins")]
    NeverValid,
    #[error("the token is from another issuer than `sasl.oauthbearer.expected.issuer`")]
    OtherIssuer,
    #[error("the token is for another audience than `sasl.oauthbearer.expected.audience`")]
    OtherAudience,
}

/// Why a JWKS document cannot be used at all.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KeysError {
    #[error("the JWKS document is longer than 1 MiB")]
    TooLong,
    #[error(
        "the JWKS document is not JSON with a list `keys`: check `sasl.oauthbearer.jwks.endpoint.url`"
    )]
    Malformed,
}
