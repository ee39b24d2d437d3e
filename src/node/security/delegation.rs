//! The passwords of delegation tokens (KIP-48). They follow from the tokens' ids by a secret that all
//! nodes have, so that none is stored.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use ring::hmac;
use subtle::ConstantTimeEq;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use ottla_config::security::TokenConfig;
use ottla_metadata::Access;
use ottla_security::sasl::scram::MIN_ITERATIONS;
use ottla_security::sasl::{Mechanism, ScramCredential};

/// The most credentials that are remembered. Making one is hard work.
const MAX_REMEMBERED: usize = 1_000;

pub struct Delegation {
    pub config: TokenConfig,
    key: hmac::Key,
    made: Mutex<BTreeMap<(String, Mechanism), ScramCredential>>,
}

impl Delegation {
    pub fn new(config: TokenConfig) -> Delegation {
        let key = hmac::Key::new(hmac::HMAC_SHA512, config.secret.0.as_bytes());
        Delegation { config, key, made: Mutex::default() }
    }

    /// Returns a token's password: Kafka's HMAC, which clients write in base64.
    pub fn password(&self, id: &str) -> Vec<u8> {
        hmac::sign(&self.key, id.as_bytes()).as_ref().to_vec()
    }

    /// Returns the id of the token that has this password.
    pub fn find(&self, access: &Access, password: &[u8]) -> Option<String> {
        let has_it = |id: &&String| bool::from(self.password(id).ct_eq(password));
        access.tokens.keys().find(has_it).cloned()
    }

    /// Returns the form of a token's password against which its holder is checked.
    pub fn credential(&self, mechanism: Mechanism, id: &str) -> ScramCredential {
        let key = (id.to_owned(), mechanism);
        if let Some(made) = self.made.lock().get(&key) {
            return made.clone();
        }
        let salt = hmac::sign(&self.key, format!("salt of {id}").as_bytes());
        let password = BASE64.encode(self.password(id));
        let made =
            ScramCredential::of_password(mechanism, &password, salt.as_ref(), MIN_ITERATIONS);
        let mut remembered = self.made.lock();
        if remembered.len() >= MAX_REMEMBERED {
            remembered.clear();
        }
        remembered.insert(key, made.clone());
        made
    }
}
