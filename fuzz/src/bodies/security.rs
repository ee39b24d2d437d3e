//! What strangers send to sign in, and the files and settings that say who may.

use std::sync::LazyLock;

use bytes::Bytes;
use ottla::security::bearer::{self, IssuedToken, Keys, Terms};
use ottla::security::certificate;
use ottla::security::jaas::{JaasConfig, JaasFile};
use ottla::security::keystore::{StoreType, read_key_store, read_trust_store};
use ottla::security::mapping_rules::MappingRules;
use ottla::security::sasl::server::{Exchange, Step};
use ottla::security::sasl::{Accounts, Identity, Mechanism, ScramCredential};

use super::{block, blocks};

const MECHANISMS: [Mechanism; 4] =
    [Mechanism::Plain, Mechanism::ScramSha256, Mechanism::ScramSha512, Mechanism::OAuthBearer];
const PASSWORD: &str = "secret";
const NOW_MS: i64 = 1_800_000_000_000;

/// One user, who is nobody in SCRAM: only someone with the password may prove to be her.
struct Ada(Keys);

static ADA: LazyLock<Ada> = LazyLock::new(|| {
    let keys = include_str!("../../../src/security/bearer/fixtures/keys.json");
    Ada(Keys::parse(keys).expect("the keys"))
});

impl Accounts for Ada {
    fn has_password(&self, user: &str, password: &str) -> bool {
        (user, password) == ("ada", PASSWORD)
    }

    fn scram(&self, _: Mechanism, _: &str) -> Option<ScramCredential> {
        None
    }

    fn decoy(&self, mechanism: Mechanism, user: &str) -> ScramCredential {
        ScramCredential::decoy(mechanism, b"", user)
    }

    fn bearer(&self, token: &str) -> Result<Identity, String> {
        let terms = Terms {
            audiences: vec!["kafka".to_owned()],
            issuer: None,
            clock_skew_s: 0,
            scope_claim: "scope".to_owned(),
            principal_claim: "sub".to_owned(),
        };
        let token = bearer::verify(token, &self.0, &terms, NOW_MS).map_err(|e| e.to_string())?;
        Ok(Identity {
            expires_at_ms: Some(token.expires_at_ms),
            ..Identity::lasting(&token.principal)
        })
    }
}

/// The messages of one sign-in. Nobody gets in by them but ada.
pub fn sign_in(data: &Bytes) {
    let mut rest = data.clone();
    if rest.is_empty() {
        return;
    }
    let mechanism = MECHANISMS[usize::from(rest.split_to(1)[0]) % MECHANISMS.len()];
    let mut exchange = Exchange::new(mechanism);
    while let Some(message) = block(&mut rest) {
        match exchange.answer(&message, "nonce", &*ADA) {
            Ok(Step::Continue(_)) => {}
            Ok(Step::Done(_, identity)) => {
                assert_eq!(identity.name, "ada");
                assert!(mechanism.scram_code().is_none(), "no proof fits a decoy");
                return;
            }
            Err(refusal) => {
                assert!(!refusal.error_message.contains(PASSWORD));
                return;
            }
        }
    }
}

pub fn sign_in_seeds() -> Vec<Vec<u8>> {
    let tokens = include_str!("../../../src/security/bearer/fixtures/tokens.txt");
    let signed = tokens.lines().filter_map(|line| line.split_once(' ')).take(3);
    let mut seeds: Vec<Vec<u8>> = signed
        .map(|(_, token)| {
            let message = format!("n,,\x01auth=Bearer {token}\x01\x01");
            seed(3, &[message.as_bytes(), b"\x01"])
        })
        .collect();
    let last = b"c=biws,r=abcnonce,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=".as_slice();
    seeds.extend([
        seed(0, &[b"\0ada\0secret"]),
        seed(0, &[b"bob\0ada\0wrong"]),
        seed(1, &[b"n,,n=ada,r=abc", last]),
        seed(2, &[b"n,a=bob,n=a=2Cb=3D,r=abc,tokenauth=true", last]),
    ]);
    seeds
}

/// Key stores and trust stores of all types, with a password that opens the seeds.
pub fn key_stores(data: &Bytes) {
    let _ = certificate::signed_as_version1(data);
    if let Some(rewritten) = certificate::as_version3(data) {
        assert_eq!(certificate::facts(&rewritten), certificate::facts(data));
    }
    for store_type in [StoreType::Pem, StoreType::Pkcs12, StoreType::Jks] {
        if let Ok(entry) = read_key_store(data, store_type, Some("changeit"), Some("changeit")) {
            assert!(!entry.chain.is_empty() && !entry.key.is_empty());
        }
        let trusted = read_trust_store(data, store_type, Some("changeit"));
        assert!(trusted.is_err() || trusted.is_ok_and(|trusted| !trusted.is_empty()));
    }
}

pub fn key_store_seeds() -> Vec<Vec<u8>> {
    macro_rules! stores {
        ($($name:literal)*) => {
            vec![$(include_bytes!(concat!("../../../src/security/keystore/fixtures/", $name)).to_vec(),)*]
        };
    }
    stores!["ec.pem" "ec-sec1.pem" "rsa-pkcs1.pem" "openssl-plain.p12" "openssl-legacy.p12" "keytool.jks" "keytool-trust.jks"]
}

/// The small languages of the settings: login modules, rules for names, an issuer's keys.
pub fn credentials(data: &Bytes) {
    let mut rest = data.clone();
    let mut text = || String::from_utf8(block(&mut rest)?.to_vec()).ok();
    let (Some(jaas), Some(rules), Some(subject)) = (text(), text(), text()) else { return };
    if let Ok(login) = JaasConfig::parse(&jaas) {
        assert!(!login.module.is_empty());
        let _ = login.users().count();
    }
    let _ = (JaasFile::path_in(&jaas), JaasFile::parse(&format!("K {{{jaas}")));
    if let Ok(rules) = MappingRules::parse(&rules) {
        let _ = rules.name(&subject);
    }
    if let Some(keys) = text() {
        let _ = (Keys::parse(&keys), IssuedToken::read(200, &keys));
    }
}

pub fn credential_seeds() -> Vec<Vec<u8>> {
    let plain = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                 username=\"ada\" password=\"a\\\"b\" user_ada='secret' ;";
    let scram = "org.apache.kafka.common.security.scram.ScramLoginModule Required username=ada;";
    let subject = "CN=ada,OU=Shop\\, Ltd,O=Ottla";
    let keys = include_str!("../../../src/security/bearer/fixtures/keys.json");
    let rules = "RULE:^CN=(.*?),OU=(.*)$/$1@$2/L,RULE:^.*[Cc][Nn]=([a-z.]*).*$/$1/U,DEFAULT";
    let seed = |texts: [&str; 4]| blocks(texts.map(str::as_bytes));
    vec![seed([plain, rules, subject, keys]), seed([scram, "DEFAULT", subject, r#"{"keys":[]}"#])]
}

fn seed(mechanism: u8, messages: &[&[u8]]) -> Vec<u8> {
    let mut seed = vec![mechanism];
    seed.extend(blocks(messages.iter().copied()));
    seed
}
