#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
//! Reads stores that keytool (Java 17 and 25) and openssl 3.0 wrote.
//!
//! Each holds the key of `ec.pem` or `rsa.pem`. The store's password is "store-secret". Where a
//! key has a password of its own, it is "key-secret".

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, RsaKeyPair};

use super::StoreType::{Jks, Pem, Pkcs12};
use super::*;
use crate::der::Reader;

const STORE: Option<&str> = Some("store-secret");
const KEY: Option<&str> = Some("key-secret");
const WRONG: Option<&str> = Some("wrong");

macro_rules! fixture {
    ($name:literal) => {
        include_bytes!(concat!("fixtures/", $name)).as_slice()
    };
}

const EC: &[u8] = fixture!("ec.pem");
const RSA: &[u8] = fixture!("rsa.pem");

/// A store, its type, the store's password, the key's password, and the PEM with the same key.
type KeyStore =
    (&'static [u8], StoreType, Option<&'static str>, Option<&'static str>, &'static [u8]);

const KEY_STORES: [KeyStore; 12] = [
    (EC, Pem, None, None, EC),
    (RSA, Pem, None, None, RSA),
    (fixture!("ec-sec1.pem"), Pem, None, None, EC),
    (fixture!("rsa-pkcs1.pem"), Pem, None, None, RSA),
    (fixture!("ec-encrypted.pem"), Pem, None, KEY, EC),
    (fixture!("openssl.p12"), Pkcs12, STORE, None, EC),
    (fixture!("openssl-legacy.p12"), Pkcs12, STORE, STORE, RSA),
    (fixture!("openssl-plain.p12"), Pkcs12, None, None, EC),
    (fixture!("keytool.p12"), Pkcs12, STORE, None, EC),
    (fixture!("keytool-25.p12"), Pkcs12, STORE, None, EC),
    (fixture!("keytool.jks"), Jks, STORE, KEY, EC),
    (fixture!("keytool.jks"), Jks, None, KEY, EC),
];

/// The blocks with this label, read without the code under test.
fn blocks(pem: &[u8], label: &str) -> Vec<Vec<u8>> {
    let text = str::from_utf8(pem).unwrap();
    let begin = format!("-----BEGIN {label}-----");
    let content = text.split(&begin).skip(1).map(|rest| rest.split("-----").next().unwrap());
    content.map(|content| STANDARD.decode(content.replace('\n', "")).unwrap()).collect()
}

fn assert_usable(key: &[u8]) {
    let random = SystemRandom::new();
    assert!(
        RsaKeyPair::from_pkcs8(key).is_ok()
            || EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_ASN1_SIGNING, key, &random).is_ok()
    );
}

#[test]
fn every_store_gives_the_same_key_and_its_own_certificate_first() {
    for (index, (bytes, store_type, store, key, pem)) in KEY_STORES.into_iter().enumerate() {
        let entry = read_key_store(bytes, store_type, store, key).unwrap();
        assert!(entry.key == blocks(pem, "PRIVATE KEY")[0], "store {index}");
        assert_usable(&entry.key);
        // `ec.pem` has its root first.
        let mut chain = blocks(pem, "CERTIFICATE");
        chain.reverse();
        assert_eq!(entry.chain, chain, "store {index}");
    }
    let entry = read_key_store(fixture!("ed25519.pem"), Pem, None, None).unwrap();
    assert_eq!(entry.chain[0], blocks(fixture!("ed25519.pem"), "CERTIFICATE")[1]);
}

#[test]
fn the_first_of_two_keys_is_taken() {
    let in_jks = read_key_store(fixture!("keytool-two.jks"), Jks, STORE, STORE).unwrap();
    let in_pkcs12 = read_key_store(fixture!("keytool-two.p12"), Pkcs12, STORE, None).unwrap();
    assert!(in_jks.chain[0].windows(7).any(|part| part == b"another"));
    assert_eq!(in_jks.chain, in_pkcs12.chain);
    assert!(in_jks.key == in_pkcs12.key);
    // keytool leaves out the public key when it makes a key.
    assert_usable(&in_jks.key);
}

#[test]
fn wrong_and_missing_passwords_have_distinct_errors() {
    use KeyStoreError::{MissingKeyPassword, MissingPassword, WrongKeyPassword, WrongPassword};
    for (bytes, store_type, store, key, expected) in [
        (fixture!("ec-encrypted.pem"), Pem, None, WRONG, WrongKeyPassword),
        (fixture!("ec-encrypted.pem"), Pem, STORE, None, MissingKeyPassword),
        (fixture!("openssl.p12"), Pkcs12, WRONG, None, WrongPassword),
        (fixture!("openssl.p12"), Pkcs12, STORE, WRONG, WrongKeyPassword),
        (fixture!("openssl.p12"), Pkcs12, None, None, MissingPassword),
        (fixture!("openssl-legacy.p12"), Pkcs12, WRONG, None, WrongPassword),
        (fixture!("openssl-legacy.p12"), Pkcs12, STORE, WRONG, WrongKeyPassword),
        (fixture!("keytool.p12"), Pkcs12, WRONG, None, WrongPassword),
        (fixture!("keytool.p12"), Pkcs12, Some(""), None, WrongPassword),
        (fixture!("keytool.jks"), Jks, WRONG, KEY, WrongPassword),
        (fixture!("keytool.jks"), Jks, STORE, None, WrongKeyPassword),
        (fixture!("keytool.jks"), Jks, None, None, MissingKeyPassword),
    ] {
        assert_eq!(read_key_store(bytes, store_type, store, key).unwrap_err(), expected);
    }
}

#[test]
fn trusted_certificates_are_read() {
    let root = &blocks(EC, "CERTIFICATE")[0];
    let own = &blocks(EC, "CERTIFICATE")[1];
    let rsa = &blocks(RSA, "CERTIFICATE")[0];
    for (bytes, store_type, password, expected) in [
        (EC, Pem, None, vec![root, own]),
        (fixture!("openssl-trust.p12"), Pkcs12, STORE, vec![root]),
        (fixture!("keytool-trust.p12"), Pkcs12, STORE, vec![root, rsa]),
        (fixture!("keytool-trust.jks"), Jks, STORE, vec![root, rsa]),
        (fixture!("keytool-trust.jks"), Jks, None, vec![root, rsa]),
        (fixture!("keytool.p12"), Pkcs12, STORE, vec![own]),
        (fixture!("keytool.jks"), Jks, None, vec![own]),
    ] {
        let mut found = read_trust_store(bytes, store_type, password).unwrap();
        // keytool writes entries in no certain order.
        found.sort_by_key(|certificate| expected.iter().position(|other| *other == certificate));
        assert_eq!(found.iter().collect::<Vec<_>>(), expected);
        assert!(read_trust_store(bytes, store_type, WRONG).is_err() || store_type == Pem);
    }
    let trust = fixture!("keytool-trust.jks");
    assert_eq!(read_key_store(trust, Jks, STORE, None).unwrap_err(), KeyStoreError::NoPrivateKey);
}

#[test]
fn wrong_store_type_error_names_the_actual_type() {
    for (bytes, found, ..) in KEY_STORES {
        for expected in [Pem, Pkcs12, Jks].into_iter().filter(|expected| *expected != found) {
            let error = KeyStoreError::OtherType { expected, found };
            assert_eq!(read_key_store(bytes, expected, STORE, KEY).unwrap_err(), error);
            assert_eq!(read_trust_store(bytes, expected, STORE).unwrap_err(), error);
        }
        assert_eq!(StoreType::from_name(&found.name().to_lowercase()), Some(found));
    }
    assert_eq!(StoreType::from_name("JCEKS"), None);
}

#[test]
fn truncated_key_store_is_an_error() {
    for (bytes, store_type, store, key, _) in KEY_STORES {
        for length in 0..bytes.trim_ascii_end().len() {
            assert!(read_key_store(&bytes[..length], store_type, store, key).is_err(), "{length}");
        }
    }
}

#[test]
fn corrupt_key_store_never_panics() {
    for (bytes, store_type, store, key, _) in KEY_STORES {
        // Deriving keys takes its time, so encrypted stores are damaged in fewer places.
        let derives = store_type != Jks && store.or(key).is_some();
        let step = if derives { 61 } else { 3 };
        for at in (0..bytes.len()).step_by(step) {
            for mask in [0x01, 0xff] {
                let mut damaged = bytes.to_vec();
                damaged[at] ^= mask;
                let _ = read_key_store(&damaged, store_type, store, key);
                let _ = read_trust_store(&damaged, store_type, store);
            }
        }
    }
}

#[test]
fn pem_is_read_with_any_line_breaks_or_none() {
    let text = str::from_utf8(EC).unwrap();
    let expected = read_key_store(EC, Pem, None, None).unwrap();
    for newline in ["", " ", "\r\n", "\n\n"] {
        let text = text.replace('\n', newline);
        let entry = read_key_store(text.as_bytes(), Pem, None, None).unwrap();
        assert!(entry.key == expected.key && entry.chain == expected.chain, "{newline:?}");
    }
}

#[test]
fn certificates_are_read_as_windows_and_web_pages_give_them() {
    let text = str::from_utf8(EC).unwrap().replace('\n', "\r\n");
    let utf16 = [0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes));
    let expected = read_key_store(EC, Pem, None, None).unwrap();
    for bytes in [utf16.collect::<Vec<u8>>(), text.replace(' ', "\u{a0}").into_bytes()] {
        let entry = read_key_store(&bytes, Pem, None, None).unwrap();
        assert!(entry.key == expected.key && entry.chain == expected.chain);
        assert_eq!(read_trust_store(&bytes, Pem, None), Ok(blocks(EC, "CERTIFICATE")));
        let other_type = KeyStoreError::OtherType { expected: Jks, found: Pem };
        assert_eq!(read_trust_store(&bytes, Jks, None), Err(other_type));
    }
    let in_der = blocks(EC, "CERTIFICATE").remove(0);
    assert_eq!(read_trust_store(&in_der, Pem, None), Ok(vec![in_der.clone()]));
}

#[test]
fn incomplete_pem_error_names_the_missing_part() {
    let text = str::from_utf8(EC).unwrap();
    let (certificates, key) = text.split_at(text.find("-----BEGIN PRIVATE").unwrap());
    let old =
        "-----BEGIN EC PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n-----END EC PRIVATE KEY-----";
    let camellia = str::from_utf8(fixture!("ec-camellia.pem")).unwrap();
    for (text, expected) in [
        (certificates, "there is no private key"),
        (key, "there is no certificate"),
        (old, "the store is protected by openssl's old PEM encryption"),
        (camellia, "the store is protected by 1.2.392.200011.61.1.1.1.4,"),
        ("", "there is no private key"),
    ] {
        let error = read_key_store(text.as_bytes(), Pem, None, KEY).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
    assert_eq!(
        read_trust_store(key.as_bytes(), Pem, None),
        Err(KeyStoreError::NoTrustedCertificate)
    );
}

#[test]
fn jks_version_1_is_read_without_certificate_types() {
    let mut bytes = fixture!("keytool.jks").to_vec();
    bytes[7] = 1;
    while let Some(at) = bytes.windows(7).position(|part| part == b"\x00\x05X.509") {
        bytes.drain(at..at + 7);
    }
    assert!(read_key_store(&bytes, Jks, None, KEY).unwrap().key == blocks(EC, "PRIVATE KEY")[0]);
}

#[test]
fn too_many_key_derivation_iterations_are_refused() {
    let read = |number: u32| {
        let bytes = der::encode(der::INTEGER, &[&number.to_be_bytes()]);
        derivation::iterations(&mut Reader::new(&bytes)).map(u32::from)
    };
    assert_eq!(read(5_000_000), Ok(5_000_000));
    assert_eq!(read(5_000_001), Err(KeyStoreError::TooManyIterations(5_000_001)));
    assert_eq!(read(0), Err(KeyStoreError::Malformed));
}

#[test]
fn debug_output_hides_the_private_key() {
    let entry = read_key_store(EC, Pem, None, None).unwrap();
    assert_eq!(format!("{entry:?}"), "KeyEntry { certificates: 2, .. }");
}
