//! The server's side of one sign-in: messages in, answers out.

use crate::bearer;
use crate::sasl::plain::PlainMessage;
use crate::sasl::scram::ScramServer;
use crate::sasl::{Accounts, Identity, Mechanism, ScramCredential};

/// A sign-in under way.
pub struct Exchange {
    mechanism: Mechanism,
    state: State,
    claimed_user: Option<String>,
}

enum State {
    Begins,
    Scram(ScramServer),
    /// A token was refused. The client has to answer once more before it is told by an error
    /// (RFC 7628).
    Refused(SaslRefusal),
    Over,
}

/// The answer to a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// The client has to go on.
    Continue(Vec<u8>),
    /// The client has signed in.
    Done(Vec<u8>, Identity),
}

/// Nobody has signed in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SaslRefusal {
    /// The sentence for the client, which tells nothing about the accounts.
    pub error_message: String,
    /// The reason, for the server's log.
    pub reason: String,
}

impl Exchange {
    #[must_use]
    pub fn new(mechanism: Mechanism) -> Self {
        Self { mechanism, state: State::Begins, claimed_user: None }
    }

    /// The name that the client has given, proven or not. A token gives none.
    #[must_use]
    pub fn claimed_user(&self) -> Option<&str> {
        self.claimed_user.as_deref()
    }

    /// The refusal that the client's next message gets, whatever it is.
    #[must_use]
    pub fn refusal(&self) -> Option<&SaslRefusal> {
        match &self.state {
            State::Refused(refusal) => Some(refusal),
            State::Begins | State::Scram(_) | State::Over => None,
        }
    }

    #[must_use]
    pub fn mechanism(&self) -> Mechanism {
        self.mechanism
    }

    /// The stored form of the password that the client's next message has to prove.
    #[must_use]
    pub fn to_prove(&self) -> Option<&ScramCredential> {
        match &self.state {
            State::Scram(server) => Some(server.credential()),
            State::Begins | State::Refused(_) | State::Over => None,
        }
    }

    /// Takes the client's next message. `nonce` is a random text.
    ///
    /// # Errors
    /// The client is not let in. The exchange is over then.
    pub fn answer(
        &mut self,
        message: &[u8],
        nonce: &str,
        accounts: &dyn Accounts,
    ) -> Result<Step, SaslRefusal> {
        match std::mem::replace(&mut self.state, State::Over) {
            State::Begins => self.begin(message, nonce, accounts),
            State::Scram(server) => match server.finish(message) {
                Ok((identity, last)) => Ok(Step::Done(last, identity)),
                Err(reason) => Err(self.refuse(reason)),
            },
            State::Refused(refusal) => Err(refusal),
            State::Over => Err(self.refuse("the authentication is complete already".to_owned())),
        }
    }

    fn begin(
        &mut self,
        message: &[u8],
        nonce: &str,
        accounts: &dyn Accounts,
    ) -> Result<Step, SaslRefusal> {
        match self.mechanism {
            Mechanism::Plain => {
                self.claimed_user = PlainMessage::read(message).ok().map(|it| it.user.to_owned());
                plain(message, accounts)
            }
            Mechanism::ScramSha256 | Mechanism::ScramSha512 => {
                let begun = ScramServer::begin(self.mechanism, message, nonce, accounts);
                let (server, answer) = begun.map_err(|reason| self.refuse(reason))?;
                self.claimed_user = Some(server.user().to_owned());
                self.state = State::Scram(server);
                Ok(Step::Continue(answer))
            }
            Mechanism::OAuthBearer => match token(message, accounts) {
                Ok(identity) => Ok(Step::Done(Vec::new(), identity)),
                Err(reason) => {
                    self.state = State::Refused(self.refuse(reason));
                    Ok(Step::Continue(bearer::refusal("invalid_token", None)))
                }
            },
        }
    }

    /// As in Kafka, the client learns nothing but the mechanism.
    fn refuse(&self, reason: String) -> SaslRefusal {
        let error_message = format!(
            "Authentication failed during authentication due to invalid credentials with SASL \
             mechanism {}",
            self.mechanism.name()
        );
        SaslRefusal { error_message, reason }
    }
}

fn plain(message: &[u8], accounts: &dyn Accounts) -> Result<Step, SaslRefusal> {
    let message = PlainMessage::read(message)
        .map_err(|reason| SaslRefusal { error_message: reason.clone(), reason })?;
    let PlainMessage { authorization_id, user, password } = message;
    if !accounts.has_password(user, password) {
        return Err(SaslRefusal {
            error_message: "Authentication failed: Invalid username or password".to_owned(),
            reason: format!("the user {user} is not known, or the password is wrong"),
        });
    }
    if !authorization_id.is_empty() && authorization_id != user {
        let error_message =
            "Authentication failed: Client requested an authorization id that is different \
                    from username"
                .to_owned();
        return Err(SaslRefusal {
            error_message,
            reason: format!("{user} asks to act for another user"),
        });
    }
    Ok(Step::Done(Vec::new(), Identity::lasting(user)))
}

fn token(message: &[u8], accounts: &dyn Accounts) -> Result<Identity, String> {
    let message = bearer::read_first_message(message).map_err(|error| error.to_string())?;
    let identity = accounts.bearer(message.token)?;
    match message.authorization_id {
        Some(other) if *other != *identity.name => {
            Err(format!("{} asks to act for another user", identity.name))
        }
        _ => Ok(identity),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::sasl::client::{ClientExchange, Credential};

    /// Ada's password is `right`, and her token `good`.
    struct Ada;

    impl Accounts for Ada {
        fn has_password(&self, user: &str, password: &str) -> bool {
            (user, password) == ("ada", "right")
        }

        fn scram(&self, mechanism: Mechanism, user: &str) -> Option<ScramCredential> {
            let stored = || ScramCredential::of_password(mechanism, "right", b"salt", 4096);
            (user == "ada").then(stored)
        }

        fn decoy(&self, mechanism: Mechanism, user: &str) -> ScramCredential {
            ScramCredential::decoy(mechanism, b"x", user)
        }

        fn bearer(&self, token: &str) -> Result<Identity, String> {
            match token {
                "good" => Ok(Identity { expires_at_ms: Some(9), ..Identity::lasting("ada") }),
                _ => Err("it has expired".to_owned()),
            }
        }
    }

    /// Lets a client and a server talk until one of them is done.
    fn sign_in(mechanism: Mechanism, credential: &Credential) -> Result<Identity, SaslRefusal> {
        let mut server = Exchange::new(mechanism);
        let (mut client, mut message) = ClientExchange::begin(credential, "x");
        loop {
            match server.answer(&message, "y", &Ada)? {
                Step::Continue(answer) => message = client.answer(&answer).unwrap(),
                Step::Done(answer, identity) => {
                    assert_eq!(client.answer(&answer), Ok(Vec::new()));
                    return Ok(identity);
                }
            }
        }
    }

    #[test]
    fn each_mechanism_accepts_right_and_refuses_wrong_credentials() {
        for mechanism in Mechanism::ALL {
            let credential = |secret: &str| match mechanism {
                Mechanism::OAuthBearer => {
                    let token = if secret == "right" { "good" } else { "old" };
                    Credential::Token(token.to_owned())
                }
                _ => Credential::Password {
                    mechanism,
                    user: "ada".to_owned(),
                    password: secret.to_owned(),
                },
            };
            let identity = sign_in(mechanism, &credential("right")).unwrap();
            assert_eq!(identity.name, "ada");
            let refusal = sign_in(mechanism, &credential("wrong")).unwrap_err();
            assert!(refusal.error_message.starts_with("Authentication failed"), "{refusal:?}");
            assert!(!refusal.error_message.contains("ada"), "{refusal:?}");
        }
    }

    #[test]
    fn message_after_a_failure_and_foreign_authorization_id_are_refused() {
        let mut server = Exchange::new(Mechanism::Plain);
        assert!(server.answer(b"\0ada\0wrong", "", &Ada).is_err());
        assert!(server.answer(b"\0ada\0right", "", &Ada).is_err());
        let mut server = Exchange::new(Mechanism::Plain);
        let refused = server.answer(b"root\0ada\0right", "", &Ada).unwrap_err();
        assert!(refused.error_message.contains("authorization id"), "{refused:?}");
    }
}
