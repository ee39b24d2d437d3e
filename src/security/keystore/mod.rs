//! TLS key stores and trust stores as Kafka's users have them: PEM, PKCS12 and JKS.
//!
//! `pem`, `pkcs12` and `jks` each read one format. They share `encryption`, `private_key` and
//! `certificate`, and the errors in `error`. `derivation` turns a password into keys as PKCS12 does.
//! Nothing here opens a file.

mod certificate;
mod derivation;
mod encryption;
mod error;
mod jks;
mod pem;
mod pkcs12;
mod private_key;
#[cfg(test)]
mod tests;

use crate::certificate::facts;
use crate::der;
use std::fmt;

pub use error::KeyStoreError;

/// How a store's bytes are laid out (`ssl.keystore.type`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreType {
    Pem,
    Pkcs12,
    Jks,
}

impl StoreType {
    /// The type with this name, in any case.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        [Self::Pem, Self::Pkcs12, Self::Jks]
            .into_iter()
            .find(|store_type| store_type.name().eq_ignore_ascii_case(name))
    }

    /// The name that Kafka's settings give it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Pem => "PEM",
            Self::Pkcs12 => "PKCS12",
            Self::Jks => "JKS",
        }
    }

    /// What the first bytes say. None if they fit no type.
    fn of(bytes: &[u8]) -> Option<Self> {
        if bytes.starts_with(&jks::MAGIC) {
            Some(Self::Jks)
        } else if bytes.first() == Some(&der::SEQUENCE) && !bytes.is_ascii() {
            Some(Self::Pkcs12)
        } else if pem::is_pem(bytes) {
            Some(Self::Pem)
        } else {
            None
        }
    }

    fn check(self, bytes: &[u8]) -> Result<(), KeyStoreError> {
        match Self::of(bytes) {
            Some(found) if found != self => Err(KeyStoreError::OtherType { expected: self, found }),
            _ => Ok(()),
        }
    }
}

/// A private key with its certificates.
#[derive(Clone)]
pub struct KeyEntry {
    /// DER, the key's own certificate first, each signed by the next.
    pub chain: Vec<Vec<u8>>,
    /// PKCS #8, DER.
    pub key: Vec<u8>,
}

impl fmt::Debug for KeyEntry {
    /// Never shows the key: entries may end up in logs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyEntry").field("certificates", &self.chain.len()).finish_non_exhaustive()
    }
}

/// Reads the private key of a key store, and its certificates.
///
/// Of several keys, the first by alias is taken: Java's key manager also picks one without asking.
/// A PEM store has no password of its own, so only `key_password` opens its key.
///
/// # Errors
/// If the store is damaged, has another type, does not open with the passwords, or has no key.
pub fn read_key_store(
    bytes: &[u8],
    store_type: StoreType,
    store_password: Option<&str>,
    key_password: Option<&str>,
) -> Result<KeyEntry, KeyStoreError> {
    store_type.check(bytes)?;
    match store_type {
        StoreType::Pem => pem::read_key(bytes, key_password),
        StoreType::Pkcs12 => pkcs12::read_key(bytes, store_password, key_password),
        StoreType::Jks => jks::read_key(bytes, store_password, key_password),
    }
}

/// Reads the first private key in a PEM text, as PKCS #8.
///
/// # Errors
/// If there is none, or it does not open with the password.
pub fn read_private_key(bytes: &[u8], password: Option<&str>) -> Result<Vec<u8>, KeyStoreError> {
    pem::read_private_key(bytes, password)
}

/// Reads the trusted certificates of a trust store, as DER.
///
/// As in Java, a private key's own certificate is trusted too, but not the rest of its chain.
///
/// # Errors
/// If the store is damaged, has another type, does not open with the password, or trusts nobody.
pub fn read_trust_store(
    bytes: &[u8],
    store_type: StoreType,
    password: Option<&str>,
) -> Result<Vec<Vec<u8>>, KeyStoreError> {
    // One certificate in DER, as Windows exports it.
    if facts(bytes).is_some() {
        return Ok(vec![bytes.to_vec()]);
    }
    store_type.check(bytes)?;
    let certificates = match store_type {
        StoreType::Pem => pem::read_certificates(bytes)?,
        StoreType::Pkcs12 => pkcs12::read_trusted(bytes, password)?,
        StoreType::Jks => jks::read_trusted(bytes, password)?,
    };
    if certificates.is_empty() {
        return Err(KeyStoreError::NoTrustedCertificate);
    }
    Ok(certificates)
}
