//! Private keys, brought into the one form that TLS libraries read: PKCS #8.

use ring::signature::{Ed25519KeyPair, KeyPair};

use super::{KeyStoreError, certificate, encryption};
use crate::der::{self, Reader};

const RSA: &str = "1.2.840.113549.1.1.1";
const ELLIPTIC_CURVE: &str = "1.2.840.10045.2.1";
const ED25519: &str = "1.3.101.112";

/// `rsaEncryption` without parameters, as PKCS #8 names an RSA key.
const RSA_ALGORITHM: [u8; 15] =
    [0x30, 13, 0x06, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, 1, 0x05, 0];
/// `ecPublicKey`, which the name of the curve follows.
const ELLIPTIC_CURVE_IDENTIFIER: [u8; 9] = [0x06, 7, 0x2a, 0x86, 0x48, 0xce, 0x3d, 2, 1];

/// A key in PKCS #8, taken apart.
struct Parts<'a> {
    kind: String,
    /// The kind and its parameters, encoded.
    algorithm: &'a [u8],
    secret: &'a [u8],
}

fn parts(key: &[u8]) -> Result<Parts<'_>, KeyStoreError> {
    let mut fields = Reader::new(key).inner(der::SEQUENCE)?;
    fields.integer()?; // the version
    let algorithm = fields.whole(der::SEQUENCE)?;
    let kind = Reader::new(algorithm).inner(der::SEQUENCE)?.object_identifier()?;
    Ok(Parts { kind, algorithm, secret: fields.content(der::OCTET_STRING)? })
}

fn join(algorithm: &[u8], secret: &[u8]) -> Vec<u8> {
    let version = der::encode(der::INTEGER, &[&[0]]);
    let secret = der::encode(der::OCTET_STRING, &[secret]);
    der::encode(der::SEQUENCE, &[&version, algorithm, &secret])
}

/// Decrypts an `EncryptedPrivateKeyInfo`.
pub(super) fn decrypt(encrypted: &[u8], password: &str) -> Result<Vec<u8>, KeyStoreError> {
    let mut fields = Reader::new(encrypted).inner(der::SEQUENCE)?;
    let algorithm = fields.inner(der::SEQUENCE)?;
    let secret = fields.content(der::OCTET_STRING)?;
    let key = encryption::decrypt(algorithm, secret, password).map_err(|error| match error {
        KeyStoreError::WrongPassword => KeyStoreError::WrongKeyPassword,
        other => other,
    })?;
    // Now and then a wrong password yields bytes that look well padded.
    parts(&key).map_err(|_| KeyStoreError::WrongKeyPassword)?;
    Ok(key)
}

/// From `RSA PRIVATE KEY` (PKCS #1).
pub(super) fn from_rsa(key: &[u8]) -> Result<Vec<u8>, KeyStoreError> {
    Reader::new(key).content(der::SEQUENCE)?;
    Ok(join(&RSA_ALGORITHM, key))
}

/// From `EC PRIVATE KEY` (SEC 1), which names its curve within the key.
pub(super) fn from_elliptic_curve(key: &[u8]) -> Result<Vec<u8>, KeyStoreError> {
    let mut fields = Reader::new(key).inner(der::SEQUENCE)?;
    fields.integer()?; // the version
    fields.content(der::OCTET_STRING)?;
    let curve = fields.optional(der::CONTEXT_0)?.ok_or(KeyStoreError::Malformed)?;
    Ok(join(&der::encode(der::SEQUENCE, &[&ELLIPTIC_CURVE_IDENTIFIER, curve]), key))
}

/// Writes an elliptic curve key as openssl does: with its public key and without its curve's name
/// within. Java leaves the public key out, and `ring` refuses such a key. Other keys stay as is.
pub(super) fn complete(key: &[u8], own_certificate: &[u8]) -> Result<Vec<u8>, KeyStoreError> {
    let Parts { kind, algorithm, secret } = parts(key)?;
    if kind != ELLIPTIC_CURVE {
        return Ok(key.to_vec());
    }
    let mut fields = Reader::new(secret).inner(der::SEQUENCE)?;
    let version = fields.whole(der::INTEGER)?;
    let number = fields.whole(der::OCTET_STRING)?;
    fields.optional(der::CONTEXT_0)?;
    let public = if let Some(public) = fields.optional(der::CONTEXT_1)? {
        public.to_vec()
    } else {
        der::encode(der::BIT_STRING, &[&[0], certificate::public_key(own_certificate)?])
    };
    let public = der::encode(der::CONTEXT_1, &[&public]);
    Ok(join(algorithm, &der::encode(der::SEQUENCE, &[version, number, &public])))
}

/// Takes the certificate of this private key out of `certificates`. None if that cannot be told.
pub(super) fn take_certificate(certificates: &mut Vec<Vec<u8>>, key: &[u8]) -> Option<Vec<u8>> {
    let public = public_key(key)?;
    let own = certificates
        .iter()
        .position(|it| certificate::public_key(it).is_ok_and(|found| found == public))?;
    Some(certificates.remove(own))
}

/// The public key as a certificate holds it. None if the private key does not tell.
fn public_key(key: &[u8]) -> Option<Vec<u8>> {
    let Parts { kind, secret, .. } = parts(key).ok()?;
    if kind == ED25519 {
        let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(key).ok()?;
        return Some(pair.public_key().as_ref().to_vec());
    }
    let mut fields = Reader::new(secret).inner(der::SEQUENCE).ok()?;
    fields.integer().ok()?; // the version
    if kind == RSA {
        let modulus = fields.whole(der::INTEGER).ok()?;
        let exponent = fields.whole(der::INTEGER).ok()?;
        return Some(der::encode(der::SEQUENCE, &[modulus, exponent]));
    }
    fields.content(der::OCTET_STRING).ok()?;
    fields.optional(der::CONTEXT_0).ok()?;
    let public = Reader::new(fields.optional(der::CONTEXT_1).ok()??).content(der::BIT_STRING);
    public.ok()?.get(1..).map(<[u8]>::to_vec)
}
