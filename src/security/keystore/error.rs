//! Errors of key stores, and what mends them.

use thiserror::Error;

use super::StoreType;
use crate::der::DerError;

/// Why a store cannot be read. No message holds a password or a part of a key.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KeyStoreError {
    #[error(
        "the store's password is wrong, or the file is corrupt: check `ssl.keystore.password` or `ssl.truststore.password`"
    )]
    WrongPassword,
    #[error("the store is encrypted: set `ssl.keystore.password` or `ssl.truststore.password`")]
    MissingPassword,
    #[error("the private key does not open with its password: check `ssl.key.password`")]
    WrongKeyPassword,
    #[error("the private key is encrypted: set `ssl.key.password`")]
    MissingKeyPassword,
    #[error(
        "there is no private key in the store: add the key to its certificates, or check that this is not the trust store"
    )]
    NoPrivateKey,
    #[error("there is no certificate for the private key: add its certificate to the store")]
    NoCertificateForKey,
    #[error(
        "the private key is none of RSA with 2048 to 4096 bits, P-256, P-384 and Ed25519: make one with `openssl req -newkey rsa:2048`"
    )]
    UnsupportedKey,
    #[error("there is no trusted certificate in the store: add one")]
    NoTrustedCertificate,
    #[error("the store ends too early: copy the whole file again")]
    Truncated,
    #[error(
        "the store is corrupt or in a format that is not supported: write it anew with `keytool -importkeystore -deststoretype PKCS12`"
    )]
    Malformed,
    #[error(
        "this is a {} store, not {}: set `ssl.keystore.type` or `ssl.truststore.type` to {}",
        found.name(), expected.name(), found.name()
    )]
    OtherType { expected: StoreType, found: StoreType },
    #[error(
        "the store is protected by {0}, which is not supported: write it anew with AES-256, the default of keytool and openssl"
    )]
    UnknownEncryption(String),
    #[error("the store asks for {0} rounds of key derivation: write it anew with at most 5000000")]
    TooManyIterations(u64),
}

impl From<DerError> for KeyStoreError {
    fn from(error: DerError) -> Self {
        match error {
            DerError::Truncated => Self::Truncated,
            DerError::Malformed => Self::Malformed,
        }
    }
}
