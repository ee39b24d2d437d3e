//! Who may connect and what they may do: the rules and formats of it, without any connection. Pure:
//! time and random texts are arguments.
//!
//! - [`protocol`]: the protocols of listeners
//! - [`sasl`]: how users sign in, on both sides; [`bearer`], the tokens of OAUTHBEARER; [`jaas`], the
//!   settings of both
//! - [`tls`]: the settings of TLS; [`keystore`], keys and certificates as files have them;
//!   [`certificate`] and [`mapping_rules`], the user that a certificate names; `der`, the encoding of both
//! - [`acl`]: the rules of access
//! - [`quota`]: how much clients may use
//!
//! `net::secure` carries out what is decided here.

pub mod acl;
pub mod bearer;
pub mod certificate;
mod der;
pub mod jaas;
pub mod keystore;
pub mod mapping_rules;
pub mod protocol;
pub mod quota;
pub mod sasl;
pub mod tls;

pub use protocol::SecurityProtocol;

/// The principal of clients that have not said who they are.
pub const ANONYMOUS: &str = "User:ANONYMOUS";

/// Takes a principal apart, as messages have it: `User:ada` is `ada` of the type `User`.
#[must_use]
pub fn principal_parts(principal: &str) -> (&str, &str) {
    principal.split_once(':').unwrap_or(("User", principal))
}

/// The reverse of [`principal_parts`].
#[must_use]
pub fn principal(principal_type: &str, name: &str) -> String {
    format!("{principal_type}:{name}")
}

/// Reads a setting by Kafka's name for it; none if it is not set.
pub type Settings<'a> = &'a dyn Fn(&str) -> Option<String>;

/// A setting that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct SettingFault {
    /// The setting's name, without the prefix of a listener.
    pub key: String,
    /// A sentence that names the key, and never a secret.
    pub message: String,
}

impl SettingFault {
    pub fn new(key: &str, message: impl Into<String>) -> Self {
        Self { key: key.to_owned(), message: message.into() }
    }
}
