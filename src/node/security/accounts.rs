//! The users who may sign in at a listener: those of PLAIN stand in its configuration, those of SCRAM
//! in the cluster's metadata, and those with a bearer token are known to its issuer.

use std::collections::BTreeMap;
use std::sync::Arc;

use subtle::ConstantTimeEq;

use crate::security::Delegation;
use crate::security::token_keys::TokenKeys;
use ottla_config::security::SaslConfig;
use ottla_metadata::MetadataSource;
use ottla_security::sasl::client::Credential;
use ottla_security::sasl::scram::MIN_ITERATIONS;
use ottla_security::sasl::{Accounts, Identity, Mechanism, ScramCredential};
use ottla_types::Clock;

pub struct ListenerAccounts {
    pub config: SaslConfig,
    pub metadata: Arc<dyn MetadataSource>,
    pub clock: Arc<dyn Clock>,
    pub token_keys: Option<Arc<TokenKeys>>,
    pub delegation: Option<Arc<Delegation>>,
    /// Users who are there before the cluster has any.
    pub first: BTreeMap<(String, Mechanism), ScramCredential>,
    /// Random, for the answers to users who do not exist.
    pub secret: [u8; 32],
}

/// Returns the stored forms of the passwords by which nodes sign in.
pub(crate) fn first(
    nodes: &[Credential],
    secret: &[u8],
) -> BTreeMap<(String, Mechanism), ScramCredential> {
    let stored = nodes.iter().filter_map(|node| {
        let Credential::Password { mechanism, user, password } = node else { return None };
        let salt = ScramCredential::decoy(*mechanism, secret, user).salt;
        let stored = ScramCredential::of_password(*mechanism, password, &salt, MIN_ITERATIONS);
        Some(((user.clone(), *mechanism), stored))
    });
    stored.collect()
}

impl Accounts for ListenerAccounts {
    fn has_password(&self, user: &str, password: &str) -> bool {
        let known = self.config.plain_users.get(user);
        // Unknown users take as long as known ones.
        let expected = known.map_or("", |secret| secret.0.as_str());
        let fits: bool = expected.as_bytes().ct_eq(password.as_bytes()).into();
        fits && known.is_some()
    }

    fn scram(&self, mechanism: Mechanism, user: &str) -> Option<ScramCredential> {
        let (key, image) = ((user.to_owned(), mechanism), self.metadata.image());
        image.access.credentials.get(&key).or_else(|| self.first.get(&key)).cloned()
    }

    fn decoy(&self, mechanism: Mechanism, user: &str) -> ScramCredential {
        ScramCredential::decoy(mechanism, &self.secret, user)
    }

    fn is_node(&self, user: &str) -> bool {
        self.first.keys().any(|(node, _)| node == user)
    }

    fn bearer(&self, token: &str) -> Result<Identity, String> {
        let keys = self.token_keys.as_ref().ok_or("the listener takes no tokens")?;
        let token = keys.verify(token, self.clock.wall())?;
        let expires_at_ms = Some(token.expires_at_ms);
        Ok(Identity { expires_at_ms, ..Identity::lasting(&token.principal) })
    }

    fn delegated(&self, mechanism: Mechanism, id: &str) -> Option<(ScramCredential, Identity)> {
        let delegation = self.delegation.as_ref()?;
        let image = self.metadata.image();
        let token = image.access.tokens.get(id)?;
        if token.is_expired(self.clock.wall()) {
            return None;
        }
        let identity = Identity {
            name: token.owner.strip_prefix("User:")?.to_owned(),
            expires_at_ms: Some(token.expires_at.0),
            is_delegated: true,
        };
        Some((delegation.credential(mechanism, id), identity))
    }
}
