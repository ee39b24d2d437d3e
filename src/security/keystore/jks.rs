//! JKS stores: Java's own format, which keytool wrote by default before Java 9.

use ring::digest::{self, SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN};

use super::{KeyEntry, KeyStoreError, private_key};
use crate::der::{self, Reader};

/// The first bytes of each JKS store.
pub(super) const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

/// What Java's authors put between the password and the data that the digest covers.
const WHITENER: &[u8] = b"Mighty Aphrodite";
/// The name of Sun's key protector.
const KEY_PROTECTOR: &str = "1.3.6.1.4.1.42.2.17.1.1";

struct Entry<'a> {
    alias: String,
    /// Encrypted. None for a trusted certificate.
    key: Option<&'a [u8]>,
    chain: Vec<&'a [u8]>,
}

/// Reads the first private key by alias, with its certificates.
pub(super) fn read_key(
    bytes: &[u8],
    store_password: Option<&str>,
    key_password: Option<&str>,
) -> Result<KeyEntry, KeyStoreError> {
    let entries = read(bytes, store_password)?;
    let (_, key, chain) = entries
        .into_iter()
        .filter_map(|entry| entry.key.map(|key| (entry.alias, key, entry.chain)))
        .min_by(|(a, ..), (b, ..)| a.cmp(b))
        .ok_or(KeyStoreError::NoPrivateKey)?;
    let password = key_password.or(store_password).ok_or(KeyStoreError::MissingKeyPassword)?;
    let own = chain.first().ok_or(KeyStoreError::NoCertificateForKey)?;
    let key = private_key::complete(&decrypt(key, password)?, own)?;
    Ok(KeyEntry { chain: chain.into_iter().map(<[u8]>::to_vec).collect(), key })
}

/// Reads the certificates that the store trusts.
pub(super) fn read_trusted(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<Vec<Vec<u8>>, KeyStoreError> {
    let entries = read(bytes, password)?;
    Ok(entries.iter().filter_map(|entry| entry.chain.first()).map(|own| own.to_vec()).collect())
}

fn read<'a>(bytes: &'a [u8], password: Option<&str>) -> Result<Vec<Entry<'a>>, KeyStoreError> {
    let mut input = Input { rest: bytes };
    if input.take(MAGIC.len())? != MAGIC {
        return Err(KeyStoreError::Malformed);
    }
    let version = input.number()?;
    if !(1..=2).contains(&version) {
        return Err(KeyStoreError::Malformed);
    }
    let count = input.number()?;
    // Nothing is set aside for the count, which may be wrong: each entry takes some bytes.
    let mut entries = Vec::new();
    for _ in 0..count {
        entries.push(input.entry(version)?);
    }
    let content = bytes.get(..bytes.len() - input.rest.len()).unwrap_or_default();
    let expected = input.take(SHA1_OUTPUT_LEN)?;
    if let Some(password) = password
        && hash(&[&utf16(password), WHITENER, content]) != expected
    {
        return Err(KeyStoreError::WrongPassword);
    }
    Ok(entries)
}

struct Input<'a> {
    rest: &'a [u8],
}

impl<'a> Input<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], KeyStoreError> {
        let (taken, rest) = self.rest.split_at_checked(length).ok_or(KeyStoreError::Truncated)?;
        self.rest = rest;
        Ok(taken)
    }

    fn number(&mut self) -> Result<u32, KeyStoreError> {
        let (bytes, rest) = self.rest.split_first_chunk().ok_or(KeyStoreError::Truncated)?;
        self.rest = rest;
        Ok(u32::from_be_bytes(*bytes))
    }

    /// Bytes with their length before them.
    fn bytes(&mut self) -> Result<&'a [u8], KeyStoreError> {
        let length = self.number()?;
        self.take(usize::try_from(length).map_err(|_| KeyStoreError::Truncated)?)
    }

    fn text(&mut self) -> Result<&'a [u8], KeyStoreError> {
        let (length, rest) = self.rest.split_first_chunk().ok_or(KeyStoreError::Truncated)?;
        self.rest = rest;
        self.take(usize::from(u16::from_be_bytes(*length)))
    }

    fn entry(&mut self, version: u32) -> Result<Entry<'a>, KeyStoreError> {
        let kind = self.number()?;
        let alias = String::from_utf8_lossy(self.text()?).into_owned();
        self.take(8)?; // when it was made
        let (key, certificates) = match kind {
            1 => (Some(self.bytes()?), self.number()?),
            2 => (None, 1),
            _ => return Err(KeyStoreError::Malformed),
        };
        let mut chain = Vec::new();
        for _ in 0..certificates {
            if version == 2 {
                self.text()?; // the kind of certificate: always X.509
            }
            chain.push(self.bytes()?);
        }
        Ok(Entry { alias, key, chain })
    }
}

/// Undoes Sun's key protector: a stream of hashes over the password, started by a salt.
fn decrypt(encrypted: &[u8], password: &str) -> Result<Vec<u8>, KeyStoreError> {
    let mut fields = Reader::new(encrypted).inner(der::SEQUENCE)?;
    let name = fields.inner(der::SEQUENCE)?.object_identifier()?;
    if name != KEY_PROTECTOR {
        return Err(KeyStoreError::UnknownEncryption(name));
    }
    let (salt, rest) = fields
        .content(der::OCTET_STRING)?
        .split_first_chunk::<SHA1_OUTPUT_LEN>()
        .ok_or(KeyStoreError::Malformed)?;
    let (secret, expected) =
        rest.split_last_chunk::<SHA1_OUTPUT_LEN>().ok_or(KeyStoreError::Malformed)?;
    let password = utf16(password);
    let mut mask = salt.to_vec();
    let mut key = Vec::with_capacity(secret.len());
    for block in secret.chunks(SHA1_OUTPUT_LEN) {
        mask = hash(&[&password, &mask]);
        key.extend(block.iter().zip(&mask).map(|(byte, mask)| byte ^ mask));
    }
    if hash(&[&password, &key]) != expected {
        return Err(KeyStoreError::WrongKeyPassword);
    }
    Ok(key)
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn hash(parts: &[&[u8]]) -> Vec<u8> {
    let mut context = digest::Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    parts.iter().for_each(|part| context.update(part));
    context.finish().as_ref().to_vec()
}
