//! Whom a server lets in.

use crate::sasl::{Mechanism, ScramCredential};

/// A user who has signed in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The name, without `User:`.
    pub name: String,
    /// The time at which the proof ends, in milliseconds since 1970; none if it does not.
    pub expires_at_ms: Option<i64>,
    /// True if somebody acts for the user by a delegation token.
    pub is_delegated: bool,
}

impl Identity {
    /// A user whose proof does not end by itself.
    #[must_use]
    pub fn lasting(name: &str) -> Self {
        Self { name: name.to_owned(), expires_at_ms: None, is_delegated: false }
    }
}

/// The users that a server knows.
pub trait Accounts: Send + Sync {
    /// True if that is the user's password for PLAIN. Takes as long for unknown users and wrong
    /// passwords as for right ones.
    fn has_password(&self, user: &str, password: &str) -> bool;

    /// The stored form of the user's password; none for an unknown user.
    fn scram(&self, mechanism: Mechanism, user: &str) -> Option<ScramCredential>;

    /// A stored form that no password fits, always the same for the same user. It is used for unknown
    /// users, so that nobody learns from the first answer who has an account.
    fn decoy(&self, mechanism: Mechanism, user: &str) -> ScramCredential;

    /// True if the nodes of the cluster sign in as that user.
    fn is_node(&self, _user: &str) -> bool {
        false
    }

    /// The stored form of a delegation token's password, and the user for whom its holder acts; none
    /// for an unknown token.
    fn delegated(&self, _: Mechanism, _id: &str) -> Option<(ScramCredential, Identity)> {
        None
    }

    /// Checks a token.
    ///
    /// # Errors
    /// A sentence about what is wrong with it, for the server's log.
    fn bearer(&self, token: &str) -> Result<Identity, String>;
}
