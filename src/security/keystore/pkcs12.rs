//! PKCS12 stores (RFC 7292), as keytool and openssl write them.

use ring::{digest, hmac};

use super::derivation::{self, Derivation, Purpose};
use super::{KeyEntry, KeyStoreError, certificate, encryption, private_key};
use crate::der::{self, Reader};

const DATA: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_DATA: &str = "1.2.840.113549.1.7.6";

/// What the attributes of a key or a certificate say.
#[derive(Default)]
struct Attributes {
    alias: String,
    /// The same for a key and its certificate.
    local_id: Option<Vec<u8>>,
    /// Set by keytool on the certificates that were imported as trusted.
    trusted: bool,
}

struct Key {
    attributes: Attributes,
    encrypted: bool,
    content: Vec<u8>,
}

struct Certificate {
    attributes: Attributes,
    content: Vec<u8>,
}

#[derive(Default)]
struct Store {
    keys: Vec<Key>,
    certificates: Vec<Certificate>,
}

/// Reads the first private key by alias, with its certificates.
pub(super) fn read_key(
    bytes: &[u8],
    store_password: Option<&str>,
    key_password: Option<&str>,
) -> Result<KeyEntry, KeyStoreError> {
    let Store { keys, certificates } = read(bytes, store_password)?;
    let Key { attributes, encrypted, mut content } = keys
        .into_iter()
        .min_by(|a, b| a.attributes.alias.cmp(&b.attributes.alias))
        .ok_or(KeyStoreError::NoPrivateKey)?;
    if encrypted {
        let password = key_password.or(store_password).ok_or(KeyStoreError::MissingKeyPassword)?;
        content = private_key::decrypt(&content, password)?;
    }
    let own = certificates.iter().position(|certificate| certificate.belongs_to(&attributes));
    let mut certificates: Vec<_> =
        certificates.into_iter().map(|certificate| certificate.content).collect();
    let own = own
        .map(|own| certificates.remove(own))
        .or_else(|| private_key::take_certificate(&mut certificates, &content))
        .ok_or(KeyStoreError::NoCertificateForKey)?;
    let key = private_key::complete(&content, &own)?;
    Ok(KeyEntry { chain: certificate::chain(own, &mut certificates), key })
}

/// Reads the certificates that the store trusts.
pub(super) fn read_trusted(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<Vec<Vec<u8>>, KeyStoreError> {
    let Store { keys, certificates } = read(bytes, password)?;
    // openssl marks nothing as trusted. Without a key, its certificates can only be meant so.
    let unmarked =
        keys.is_empty() && !certificates.iter().any(|certificate| certificate.attributes.trusted);
    let trusted = certificates.into_iter().filter(|certificate| {
        unmarked
            || certificate.attributes.trusted
            || keys.iter().any(|key| certificate.belongs_to(&key.attributes))
    });
    Ok(trusted.map(|certificate| certificate.content).collect())
}

impl Certificate {
    fn belongs_to(&self, key: &Attributes) -> bool {
        key.local_id.is_some() && self.attributes.local_id == key.local_id
    }
}

fn read(bytes: &[u8], password: Option<&str>) -> Result<Store, KeyStoreError> {
    let mut file = Reader::new(bytes).inner(der::SEQUENCE)?;
    file.integer()?; // the version
    let mut content = file.inner(der::SEQUENCE)?;
    let name = content.object_identifier()?;
    if name != DATA {
        // Signed with a certificate in place of a password.
        return Err(KeyStoreError::UnknownEncryption(name));
    }
    let content = content.inner(der::CONTEXT_0)?.content(der::OCTET_STRING)?;
    if let (Some(password), Some(integrity)) = (password, file.optional(der::SEQUENCE)?) {
        check_integrity(Reader::new(integrity), content, password)?;
    }
    let mut store = Store::default();
    let mut parts = Reader::new(content).inner(der::SEQUENCE)?;
    while !parts.is_empty() {
        let mut part = parts.inner(der::SEQUENCE)?;
        let name = part.object_identifier()?;
        let mut part = part.inner(der::CONTEXT_0)?;
        match name.as_str() {
            DATA => store.add(part.content(der::OCTET_STRING)?)?,
            ENCRYPTED_DATA => {
                let password = password.ok_or(KeyStoreError::MissingPassword)?;
                // Now and then a wrong password yields bytes that look well padded.
                store
                    .add(&decrypt_part(part, password)?)
                    .map_err(|_| KeyStoreError::WrongPassword)?;
            }
            _ => return Err(KeyStoreError::UnknownEncryption(name)),
        }
    }
    Ok(store)
}

fn check_integrity(
    mut integrity: Reader<'_>,
    content: &[u8],
    password: &str,
) -> Result<(), KeyStoreError> {
    let mut expected = integrity.inner(der::SEQUENCE)?;
    let name = expected.inner(der::SEQUENCE)?.object_identifier()?;
    let (algorithm, hmac) = match name.as_str() {
        "1.3.14.3.2.26" => (&digest::SHA1_FOR_LEGACY_USE_ONLY, hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY),
        "2.16.840.1.101.3.4.2.1" => (&digest::SHA256, hmac::HMAC_SHA256),
        "2.16.840.1.101.3.4.2.2" => (&digest::SHA384, hmac::HMAC_SHA384),
        "2.16.840.1.101.3.4.2.3" => (&digest::SHA512, hmac::HMAC_SHA512),
        _ => return Err(KeyStoreError::UnknownEncryption(name)),
    };
    let expected = expected.content(der::OCTET_STRING)?;
    let salt = integrity.content(der::OCTET_STRING)?;
    let iterations = derivation::iterations(&mut integrity)?;
    let derivation = Derivation { algorithm, password, salt, iterations };
    let key = derivation.key(Purpose::Integrity, algorithm.output_len());
    hmac::verify(&hmac::Key::new(hmac, &key), content, expected)
        .map_err(|_| KeyStoreError::WrongPassword)
}

fn decrypt_part(mut part: Reader<'_>, password: &str) -> Result<Vec<u8>, KeyStoreError> {
    let mut part = part.inner(der::SEQUENCE)?;
    part.integer()?; // the version
    let mut content = part.inner(der::SEQUENCE)?;
    content.object_identifier()?; // what is within: always data
    let algorithm = content.inner(der::SEQUENCE)?;
    encryption::decrypt(algorithm, content.content(der::CONTEXT_0_PLAIN)?, password)
}

impl Store {
    /// Adds the keys and certificates of one part, and skips the rest, such as secret keys.
    fn add(&mut self, part: &[u8]) -> Result<(), KeyStoreError> {
        let mut entries = Reader::new(part).inner(der::SEQUENCE)?;
        while !entries.is_empty() {
            let mut entry = entries.inner(der::SEQUENCE)?;
            let name = entry.object_identifier()?;
            let content = entry.content(der::CONTEXT_0)?;
            let attributes = Attributes::read(entry.optional(der::SET)?.unwrap_or_default())?;
            match name.as_str() {
                "1.2.840.113549.1.12.10.1.1" | "1.2.840.113549.1.12.10.1.2" => {
                    let encrypted = name.ends_with('2');
                    self.keys.push(Key { attributes, encrypted, content: content.to_vec() });
                }
                "1.2.840.113549.1.12.10.1.3" => {
                    let mut certificate = Reader::new(content).inner(der::SEQUENCE)?;
                    certificate.object_identifier()?; // the kind: always X.509
                    let content = certificate.inner(der::CONTEXT_0)?.content(der::OCTET_STRING)?;
                    self.certificates.push(Certificate { attributes, content: content.to_vec() });
                }
                _ => {}
            }
        }
        Ok(())
    }
}

impl Attributes {
    fn read(set: &[u8]) -> Result<Self, KeyStoreError> {
        let mut read = Self::default();
        let mut attributes = Reader::new(set);
        while !attributes.is_empty() {
            let mut attribute = attributes.inner(der::SEQUENCE)?;
            let name = attribute.object_identifier()?;
            let mut values = attribute.inner(der::SET)?;
            match name.as_str() {
                "1.2.840.113549.1.9.20" => {
                    let (units, _) = values.content(der::BMP_STRING)?.as_chunks();
                    let units: Vec<u16> =
                        units.iter().map(|unit| u16::from_be_bytes(*unit)).collect();
                    read.alias = String::from_utf16_lossy(&units).to_lowercase();
                }
                "1.2.840.113549.1.9.21" => {
                    read.local_id = Some(values.content(der::OCTET_STRING)?.to_vec());
                }
                "2.16.840.1.113894.746875.1.1" => read.trusted = true,
                _ => {}
            }
        }
        Ok(read)
    }
}
