//! Who may connect and do what, as the cluster has agreed on it: ACLs, the credentials of
//! SCRAM, quotas, and delegation tokens.

use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use ottla_security::acl::Acl;
use ottla_security::quota::{Entity, Quantity};
use ottla_security::sasl::{Mechanism, ScramCredential};
use ottla_types::TimestampMs;

/// One change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessRecord {
    /// A rule was added, or removed.
    Acl { acl: Acl, is_there: bool },
    /// A user's credential was set; none: deleted.
    Scram { user: String, mechanism: Mechanism, credential: Option<ScramCredential> },
    /// A quota was set; none: removed.
    Quota { entity: Entity, quantity: Quantity, limit: Option<Limit> },
    /// A delegation token was made or changed; none: it is gone.
    Token { id: String, token: Option<Token> },
    /// A node has something to say about access. That changes nothing, and stands in the timeline.
    Notice(String),
}

/// A delegation token: whoever has its password acts for its owner. The password follows from the
/// id, by a secret that is not stored here.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// Such as `User:ada`.
    pub owner: String,
    /// Who had it made.
    pub requester: String,
    /// Others who may let it last longer, or end it.
    pub renewers: Vec<String>,
    pub issued_at: TimestampMs,
    pub expires_at: TimestampMs,
    /// The time beyond which it cannot be renewed.
    pub ends_at: TimestampMs,
}

impl Token {
    /// True if the principal may renew the token, and see it.
    #[must_use]
    pub fn is_of(&self, principal: &str) -> bool {
        self.owner == principal || self.renewers.iter().any(|renewer| renewer == principal)
    }

    #[must_use]
    pub fn is_expired(&self, now: TimestampMs) -> bool {
        self.expires_at < now
    }
}

/// The size of a quota.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Limit(pub f64);

impl PartialEq for Limit {
    fn eq(&self, other: &Self) -> bool {
        self.0.to_bits() == other.0.to_bits()
    }
}

impl Eq for Limit {}

/// The state after all changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Access {
    pub acls: OrdSet<Acl>,
    pub credentials: OrdMap<(String, Mechanism), ScramCredential>,
    pub quotas: OrdMap<(Entity, Quantity), Limit>,
    pub tokens: OrdMap<String, Token>,
}

impl Access {
    pub(super) fn apply(&mut self, record: &AccessRecord) {
        match record.clone() {
            AccessRecord::Acl { acl, is_there: true } => drop(self.acls.insert(acl)),
            AccessRecord::Acl { acl, is_there: false } => drop(self.acls.remove(&acl)),
            AccessRecord::Scram { user, mechanism, credential } => {
                let key = (user, mechanism);
                match credential {
                    Some(credential) => drop(self.credentials.insert(key, credential)),
                    None => drop(self.credentials.remove(&key)),
                }
            }
            AccessRecord::Quota { entity, quantity, limit } => {
                let key = (entity, quantity);
                match limit {
                    Some(limit) => drop(self.quotas.insert(key, limit)),
                    None => drop(self.quotas.remove(&key)),
                }
            }
            AccessRecord::Token { id, token: Some(token) } => drop(self.tokens.insert(id, token)),
            AccessRecord::Token { id, token: None } => drop(self.tokens.remove(&id)),
            AccessRecord::Notice(_) => {}
        }
    }

    /// The records that make this state.
    pub(super) fn to_records(&self) -> impl Iterator<Item = AccessRecord> + '_ {
        let acls =
            self.acls.iter().map(|acl| AccessRecord::Acl { acl: acl.clone(), is_there: true });
        let credentials =
            self.credentials.iter().map(|((user, mechanism), credential)| AccessRecord::Scram {
                user: user.clone(),
                mechanism: *mechanism,
                credential: Some(credential.clone()),
            });
        let quotas = self.quotas.iter().map(|((entity, quantity), limit)| AccessRecord::Quota {
            entity: entity.clone(),
            quantity: *quantity,
            limit: Some(*limit),
        });
        let tokens = self
            .tokens
            .iter()
            .map(|(id, token)| AccessRecord::Token { id: id.clone(), token: Some(token.clone()) });
        acls.chain(credentials).chain(quotas).chain(tokens)
    }

    /// True if there are SCRAM users or delegation tokens.
    #[must_use]
    pub fn has_logins(&self) -> bool {
        !self.credentials.is_empty() || !self.tokens.is_empty()
    }

    /// Tells two brokers whether they have the same ACLs, users and tokens. A client may keep the salt for a new password.
    #[must_use]
    pub fn checksum(&self) -> u32 {
        let acls = self.acls.iter().map(|acl| format!("{acl:?}"));
        let users =
            self.credentials.iter().map(|(user, it)| format!("{user:?} {:?}", it.stored_key));
        let tokens = self.tokens.iter().map(|(id, it)| format!("{id} {}", it.expires_at.0));
        acls.chain(users)
            .chain(tokens)
            .fold(0, |sum, line| crc32c::crc32c_append(sum, line.as_bytes()))
    }

    /// Describes everything that is there, for people; none if there is nothing.
    #[must_use]
    pub fn summary(&self) -> Option<String> {
        let counts = [
            (self.acls.len(), "ACL"),
            (self.credentials.len(), "user's password"),
            (self.quotas.len(), "quota"),
            (self.tokens.len(), "delegation token"),
        ];
        let parts: Vec<String> = counts
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, name)| match (count, name) {
                (1, name) => format!("1 {name}"),
                (count, "user's password") => format!("{count} users' passwords"),
                (count, name) => format!("{count} {name}s"),
            })
            .collect();
        (!parts.is_empty()).then(|| parts.join(", "))
    }
}
