#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
//! Judges fixed tokens. Kafka 4.4's `BrokerJwtValidator` accepts and refuses the same ones; those of
//! ES512 and EdDSA, which Python's `cryptography` signed, were not shown to it.
//!
//! `tokens.txt` has a name and a token on each line. `keys.json` has the public keys; the private
//! ones are gone, so a new case needs new keys and tokens.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::BearerError::*;
use super::*;

const KEYS: &str = include_str!("fixtures/keys.json");
const TOKENS: &str = include_str!("fixtures/tokens.txt");
/// A time at which most of the tokens are valid: they begin in 2026 and end in 2096.
const NOW_MS: i64 = 1_797_900_000_000;
const EXPIRES_AT_MS: i64 = 4_000_000_000_000;

fn token(name: &str) -> &'static str {
    let find = |line: &'static str| line.split_once(' ').filter(|(found, _)| *found == name);
    TOKENS.lines().find_map(find).unwrap_or_else(|| panic!("no token {name}")).1
}

fn terms() -> Terms {
    Terms {
        audiences: vec!["broker".to_owned(), "kafka".to_owned()],
        issuer: Some("https://issuer.test".to_owned()),
        clock_skew_s: 30,
        scope_claim: "scope".to_owned(),
        principal_claim: "sub".to_owned(),
    }
}

fn judge(name: &str) -> Result<Token, BearerError> {
    verify(token(name), &Keys::parse(KEYS).unwrap(), &terms(), NOW_MS)
}

fn set(scopes: &[&str]) -> BTreeSet<String> {
    scopes.iter().map(|scope| (*scope).to_owned()).collect()
}

fn claim(name: &str) -> String {
    name.to_owned()
}

#[test]
fn valid_token_yields_principal_scopes_and_expiry() {
    for (name, key_id, scopes) in [
        ("RS256", Some("rsa"), &["read", "write"][..]),
        ("RS384", Some("rsa"), &["read", "write"]),
        ("RS512", Some("rsa"), &["read", "write"]),
        ("PS256", Some("rsa"), &["read", "write"]),
        ("PS384", Some("rsa"), &["read", "write"]),
        ("PS512", Some("rsa"), &["read", "write"]),
        ("ES256", Some("p256"), &["read", "write"]),
        ("ES384", Some("p384"), &["read", "write"]),
        ("ES512", Some("p521"), &["read", "write"]),
        ("EdDSA", Some("ed25519"), &["read", "write"]),
        ("no_key_id", None, &["read", "write"]),
        ("two_audiences", Some("p256"), &["read", "write"]),
        ("scope_list", Some("p256"), &["read", "write"]),
        ("scope_missing", Some("p256"), &[]),
        ("name_with_spaces", Some("p256"), &["read", "write"]),
        ("issued_later", Some("p256"), &["read", "write"]),
    ] {
        let expected = Token {
            principal: "ada".to_owned(),
            scopes: set(scopes),
            expires_at_ms: EXPIRES_AT_MS,
            key_id: key_id.map(str::to_owned),
        };
        assert_eq!(judge(name), Ok(expected), "{name}");
    }
}

#[test]
fn each_invalid_token_has_its_own_error() {
    for (name, expected) in [
        ("expired", Expired),
        ("not_yet_valid", NotYetValid),
        ("never_valid", NeverValid),
        ("other_issuer", OtherIssuer),
        ("other_audience", OtherAudience),
        ("no_exp", MissingClaim(claim("exp"))),
        ("no_iat", MissingClaim(claim("iat"))),
        ("no_sub", MissingClaim(claim("sub"))),
        ("no_iss", MissingClaim(claim("iss"))),
        ("no_aud", MissingClaim(claim("aud"))),
        ("blank_sub", MalformedClaim(claim("sub"))),
        ("sub_number", MalformedClaim(claim("sub"))),
        ("exp_text", MalformedClaim(claim("exp"))),
        ("exp_too_large", MalformedClaim(claim("exp"))),
        ("iat_negative", MalformedClaim(claim("iat"))),
        ("aud_number", MalformedClaim(claim("aud"))),
        ("scope_blank", MalformedClaim(claim("scope"))),
        ("scope_twice", MalformedClaim(claim("scope"))),
        ("scope_number", MalformedClaim(claim("scope"))),
        ("other_key", WrongSignature),
        ("ES512_other_key", WrongSignature),
        ("ES512_zeros", WrongSignature),
        ("ES512_other_curve", NoFittingKey),
        ("EdDSA_other_key", WrongSignature),
        ("EdDSA_other_type", NoFittingKey),
        ("changed_payload", WrongSignature),
        ("signature_missing", WrongSignature),
        ("signature_cut", Malformed("signature")),
        ("unknown_key_id", UnknownKey),
        ("key_of_other_type", NoFittingKey),
        ("key_for_other_algorithm", NoFittingKey),
        ("key_for_encryption", NoFittingKey),
        ("key_damaged", NoFittingKey),
        ("key_short", KeySize(1024)),
        ("algorithm_none", UnknownAlgorithm),
        ("no_algorithm", UnknownAlgorithm),
        ("secret_from_public_key", UnknownAlgorithm),
        ("critical_field", CriticalField),
        ("two_parts", NotThreeParts),
        ("four_parts", NotThreeParts),
        ("header_rubbish", Malformed("header")),
        ("header_not_json", Malformed("header")),
        ("signature_rubbish", Malformed("signature")),
        ("payload_rubbish", WrongSignature),
        ("payload_not_json", Malformed("payload")),
        ("payload_a_list", Malformed("payload")),
    ] {
        assert_eq!(judge(name), Err(expected), "{name}");
    }
}

#[test]
fn truncated_tampered_and_oversized_tokens_are_refused() {
    let keys = Keys::parse(KEYS).unwrap();
    let valid = token("ES256");
    for place in 0..valid.len() {
        let cut = &valid[..place];
        assert!(verify(cut, &keys, &terms(), NOW_MS).is_err(), "cut at {place}");
        let other = if valid.as_bytes()[place] == b'A' { "B" } else { "A" };
        let changed = [cut, other, &valid[place + 1..]].concat();
        assert!(verify(&changed, &keys, &terms(), NOW_MS).is_err(), "changed at {place}");
    }
    let long = "a".repeat(TOKEN_LIMIT_BYTES + 1);
    assert_eq!(verify(&long, &keys, &terms(), NOW_MS), Err(TooLong));
}

#[test]
fn token_times_allow_for_clock_skew() {
    let keys = Keys::parse(KEYS).unwrap();
    for (name, now_ms, expected) in [
        ("ES256", EXPIRES_AT_MS + 29_999, None),
        ("ES256", EXPIRES_AT_MS + 30_000, Some(Expired)),
        ("not_yet_valid", 3_900_000_000_000 - 30_000, None),
        ("not_yet_valid", 3_900_000_000_000 - 30_001, Some(NotYetValid)),
        ("ES256", i64::MAX, Some(Expired)),
        ("ES256", i64::MIN, Some(NotYetValid)),
    ] {
        assert_eq!(verify(token(name), &keys, &terms(), now_ms).err(), expected, "{name} {now_ms}");
    }
}

#[test]
fn any_issuer_and_audience_are_accepted_if_none_is_expected() {
    let keys = Keys::parse(KEYS).unwrap();
    let terms = Terms { audiences: vec![], issuer: None, ..terms() };
    for name in ["other_issuer", "no_iss", "other_audience", "no_aud"] {
        assert_eq!(verify(token(name), &keys, &terms, NOW_MS).err(), None, "{name}");
    }
}

#[test]
fn jwks_keys_are_found_by_id_and_malformed_sets_refused() {
    let keys = Keys::parse(KEYS).unwrap();
    assert_eq!(keys.len(), 9);
    assert!(keys.has("p256") && keys.has("damaged") && !keys.has("new"));
    assert!(Keys::parse(r#"{"keys":[]}"#).unwrap().is_empty());
    for json in ["", "[]", "{}", r#"{"keys":7}"#, "<html>"] {
        assert_eq!(Keys::parse(json).err(), Some(KeysError::Malformed), "{json}");
    }
    assert_eq!(Keys::parse(&" ".repeat(1024 * 1024 + 1)).err(), Some(KeysError::TooLong));
}

fn unsecured(header: &str, claims: &str) -> String {
    format!("{}.{}.", URL_SAFE_NO_PAD.encode(header), URL_SAFE_NO_PAD.encode(claims))
}

#[test]
fn unsecured_token_needs_sub_and_exp_claims() {
    for (claims, expected) in [
        (r#"{"sub":"ada","exp":4000000000,"scope":" a b "}"#, Ok(&["a", "b"][..])),
        (r#"{"sub":"ada","exp":4e9,"scope":["a","","a"]}"#, Ok(&["a"])),
        (r#"{"sub":"ada","exp":4000000000,"iat":1797900030,"scope":""}"#, Ok(&[])),
        (r#"{"sub":"ada","exp":4000000000,"iat":1797900030.5}"#, Err(NotYetValid)),
        (r#"{"sub":"ada","exp":1797899970}"#, Err(Expired)),
        (r#"{"sub":"ada","exp":1797900010,"iat":1797900010}"#, Err(NeverValid)),
        (r#"{"sub":"ada"}"#, Err(MissingClaim(claim("exp")))),
        (r#"{"exp":4000000000}"#, Err(MissingClaim(claim("sub")))),
        ("ada", Err(Malformed("payload"))),
    ] {
        let token = read_unsecured(&unsecured(r#"{"alg":"none"}"#, claims), &terms(), NOW_MS);
        assert_eq!(token.map(|token| token.scopes), expected.map(set), "{claims}");
    }
    for signed in [token("ES256"), &unsecured(r#"{"alg":"ES256"}"#, "{}")] {
        assert_eq!(read_unsecured(signed, &terms(), NOW_MS), Err(NotUnsecured));
    }
}

#[test]
fn oauthbearer_first_message_yields_token_and_extensions() {
    let long = format!("n,,\x01auth=Bearer {}\x01\x01", "a".repeat(2 * TOKEN_LIMIT_BYTES));
    assert_eq!(read_first_message(long.as_bytes()).err(), Some(TooLong));
    for (text, expected) in [
        ("n,,^auth=Bearer a.b.c^^", Some((None, "a.b.c", None))),
        ("n,a=ada,^auth=bearer   t^k=v=w^^", Some((Some("ada"), "t", Some("v=w")))),
        ("n,a=a=2Cb=3D,^k=v^auth=Bearer t^k=w^^", Some((Some("a,b="), "t", Some("w")))),
        ("n,,^auth=Bearer t+/=^^", Some((None, "t+/=", None))),
        ("n,a=a=b,^auth=Bearer t^^", None),
        ("n,a=,^auth=Bearer t^^", None),
        ("y,,^auth=Bearer t^^", None),
        ("n,,^auth=Bearer t^", None),
        ("n,,^auth=Bearer t^^^", None),
        ("n,,^auth=Bearer t ^^", None),
        ("n,,^auth=Bearer^^", None),
        ("n,,^auth=Basic t^^", None),
        ("n,,^k=v^^", None),
        ("n,,^auth=Bearer t^k=^^", None),
        ("n,,^auth=Bearer t^k1=v^^", None),
        ("n,,^^", None),
        ("", None),
    ] {
        let bytes = text.replace('^', "\x01").into_bytes();
        let message = read_first_message(&bytes).ok();
        let found = message.as_ref().map(|message| {
            let extension = message.extensions.get("k").map(String::as_str);
            (message.authorization_id.as_deref(), message.token, extension)
        });
        assert_eq!(found, expected, "{text}");
    }
}

#[test]
fn oauthbearer_messages_are_written_as_in_kafka() {
    let extensions = BTreeMap::from([("k".to_owned(), "v".to_owned())]);
    assert_eq!(write_first_message("t", &extensions), b"n,,\x01auth=Bearer t\x01k=v\x01\x01");
    assert_eq!(write_first_message("t", &BTreeMap::new()), b"n,,\x01auth=Bearer t\x01\x01");
    assert!(is_extension("k", "v") && !is_extension("auth", "v") && !is_extension("k", "\x01"));
    assert_eq!(refusal("invalid_token", None), br#"{"status":"invalid_token"}"#);
    let with_scope = br#"{"status":"insufficient_scope", "scope":"a \"b\""}"#;
    assert_eq!(refusal("insufficient_scope", Some("a \"b\"")), with_scope);
}
