//! The client's side of one sign-in.

use std::collections::BTreeMap;
use std::fmt;

use crate::bearer;
use crate::sasl::scram::ScramClient;
use crate::sasl::{Mechanism, plain};

/// What a client signs in with.
#[derive(Clone, PartialEq, Eq)]
pub enum Credential {
    Password {
        mechanism: Mechanism,
        user: String,
        password: String,
    },
    /// A bearer token.
    Token(String),
    /// The same with SASL extensions (KIP-342).
    ExtendedToken {
        token: String,
        extensions: BTreeMap<String, String>,
    },
    /// A delegation token, by SCRAM.
    Delegated {
        mechanism: Mechanism,
        id: String,
        password: String,
    },
}

impl Credential {
    #[must_use]
    pub fn mechanism(&self) -> Mechanism {
        match self {
            Self::Password { mechanism, .. } | Self::Delegated { mechanism, .. } => *mechanism,
            Self::Token(_) | Self::ExtendedToken { .. } => Mechanism::OAuthBearer,
        }
    }

    /// True if it can stand for the other when a client signs in again: neither the mechanism nor the
    /// user may change then. Only the server knows the users of bearer tokens.
    #[must_use]
    pub fn may_replace(&self, other: &Self) -> bool {
        let user = |credential: &Self| match credential {
            Self::Password { user: name, .. } | Self::Delegated { id: name, .. } => name.clone(),
            Self::Token(_) | Self::ExtendedToken { .. } => String::new(),
        };
        self.mechanism() == other.mechanism() && user(self) == user(other)
    }
}

impl fmt::Debug for Credential {
    /// Shows no secret: settings may end up in logs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let user = match self {
            Self::Password { user, .. } => user,
            Self::Token(_) | Self::ExtendedToken { .. } | Self::Delegated { .. } => "a token's",
        };
        write!(f, "Credential({}, {user})", self.mechanism().name())
    }
}

/// A sign-in under way.
pub enum ClientExchange {
    Scram(ScramClient),
    /// The only message says everything.
    Once,
    Bearer,
}

impl ClientExchange {
    /// Returns the first message. `nonce` is a random text.
    #[must_use]
    pub fn begin(credential: &Credential, nonce: &str) -> (Self, Vec<u8>) {
        match credential {
            Credential::Password { mechanism: Mechanism::Plain, user, password } => {
                (Self::Once, plain::write(user, password))
            }
            Credential::Password { mechanism, user, password } => {
                let (client, first) = ScramClient::begin(*mechanism, user, password, nonce);
                (Self::Scram(client), first)
            }
            Credential::Delegated { mechanism, id, password } => {
                let (client, first) = ScramClient::begin_by_token(*mechanism, id, password, nonce);
                (Self::Scram(client), first)
            }
            Credential::Token(token) => {
                (Self::Bearer, bearer::write_first_message(token, &BTreeMap::new()))
            }
            Credential::ExtendedToken { token, extensions } => {
                (Self::Bearer, bearer::write_first_message(token, extensions))
            }
        }
    }

    /// Answers the server. An empty answer ends the sign-in.
    ///
    /// # Errors
    /// The server is not the right one.
    pub fn answer(&mut self, message: &[u8]) -> Result<Vec<u8>, String> {
        match self {
            Self::Scram(client) => client.answer(message),
            Self::Once => Ok(Vec::new()),
            // The server explains in its message, and refuses after this answer.
            Self::Bearer if !message.is_empty() => Ok(vec![1]),
            Self::Bearer => Ok(Vec::new()),
        }
    }
}
