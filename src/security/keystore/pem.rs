//! PEM stores: armoured blocks in a text, for which Kafka also allows a single line.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use memchr::memmem;

use super::{KeyEntry, KeyStoreError, certificate, private_key};
use ottla_types::text;

const BEGIN: &str = "-----BEGIN ";
const DASHES: &str = "-----";

struct Block<'a> {
    label: &'a str,
    content: Vec<u8>,
}

/// Whether there is any block in it.
pub(super) fn is_pem(bytes: &[u8]) -> bool {
    memmem::find(&as_utf8(bytes), BEGIN.as_bytes()).is_some()
}

/// PowerShell saves UTF-16, and web pages give spaces that do not break.
fn as_utf8(bytes: &[u8]) -> Cow<'_, [u8]> {
    match text::decode(bytes) {
        Ok(decoded) => Cow::Owned(decoded.replace('\u{a0}', " ").into_bytes()),
        Err(_) => Cow::Borrowed(bytes),
    }
}

/// Reads the first private key.
pub(super) fn read_private_key(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<Vec<u8>, KeyStoreError> {
    first_key(&blocks(&as_utf8(bytes))?, password)
}

fn first_key(blocks: &[Block<'_>], password: Option<&str>) -> Result<Vec<u8>, KeyStoreError> {
    let first = blocks.iter().find_map(|block| key(block, password).transpose());
    first.ok_or(KeyStoreError::NoPrivateKey)?
}

/// Reads the first private key with its certificates.
pub(super) fn read_key(
    bytes: &[u8],
    key_password: Option<&str>,
) -> Result<KeyEntry, KeyStoreError> {
    let bytes = as_utf8(bytes);
    let blocks = blocks(&bytes)?;
    let key = first_key(&blocks, key_password)?;
    let mut certificates = certificates(blocks);
    if certificates.is_empty() {
        return Err(KeyStoreError::NoCertificateForKey);
    }
    let own = private_key::take_certificate(&mut certificates, &key)
        .unwrap_or_else(|| certificates.remove(0));
    let mut chain = certificate::chain(own, &mut certificates);
    // Who signed these cannot be told by name alone, but the file's author wanted them sent.
    chain.append(&mut certificates);
    let key = private_key::complete(&key, chain.first().map_or(&[], Vec::as_slice))?;
    Ok(KeyEntry { chain, key })
}

/// Reads all certificates, in the order of the file.
pub(super) fn read_certificates(bytes: &[u8]) -> Result<Vec<Vec<u8>>, KeyStoreError> {
    Ok(certificates(blocks(&as_utf8(bytes))?))
}

fn certificates(blocks: Vec<Block<'_>>) -> Vec<Vec<u8>> {
    blocks
        .into_iter()
        .filter(|block| matches!(block.label, "CERTIFICATE" | "X509 CERTIFICATE"))
        .map(|block| block.content)
        .collect()
}

/// The private key in this block as PKCS #8. None if it holds something else.
fn key(block: &Block<'_>, password: Option<&str>) -> Result<Option<Vec<u8>>, KeyStoreError> {
    match block.label {
        "PRIVATE KEY" => Ok(block.content.clone()),
        "RSA PRIVATE KEY" => private_key::from_rsa(&block.content),
        "EC PRIVATE KEY" => private_key::from_elliptic_curve(&block.content),
        "ENCRYPTED PRIVATE KEY" => {
            let password = password.ok_or(KeyStoreError::MissingKeyPassword)?;
            private_key::decrypt(&block.content, password)
        }
        _ => return Ok(None),
    }
    .map(Some)
}

fn blocks(bytes: &[u8]) -> Result<Vec<Block<'_>>, KeyStoreError> {
    let mut blocks = Vec::new();
    let mut rest = bytes;
    while let Some(start) = memmem::find(rest, BEGIN.as_bytes()) {
        let (block, after) = block(rest.get(start..).unwrap_or_default())?;
        blocks.push(block);
        rest = after;
    }
    Ok(blocks)
}

/// Reads the block at the start of the text, and returns what follows it.
fn block(text: &[u8]) -> Result<(Block<'_>, &[u8]), KeyStoreError> {
    let text = text.get(BEGIN.len()..).unwrap_or_default();
    let (label, text) = split(text, DASHES)?;
    let label = str::from_utf8(label).map_err(|_| KeyStoreError::Malformed)?;
    let (content, after) = split(text, &format!("-----END {label}-----"))?;
    if content.trim_ascii_start().starts_with(b"Proc-Type:") {
        return Err(KeyStoreError::UnknownEncryption("openssl's old PEM encryption".to_owned()));
    }
    let content: Vec<u8> =
        content.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect();
    let content = STANDARD.decode(content).map_err(|_| KeyStoreError::Malformed)?;
    Ok((Block { label, content }, after))
}

fn split<'a>(text: &'a [u8], separator: &str) -> Result<(&'a [u8], &'a [u8]), KeyStoreError> {
    let (before, from) = memmem::find(text, separator.as_bytes())
        .and_then(|at| text.split_at_checked(at))
        .ok_or(KeyStoreError::Truncated)?;
    Ok((before, from.get(separator.len()..).unwrap_or_default()))
}
