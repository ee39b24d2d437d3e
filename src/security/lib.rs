//! Who may connect and what they may do: the rules and formats of it, without any connection. Pure:
//! time and random texts are arguments.
//!
//! - [`protocol`]: the protocols of listeners
//! - [`sasl`]: how users authenticate, on both sides; [`bearer`], the tokens of OAUTHBEARER; [`jaas`], the
//!   settings of both
//! - [`tls`]: the settings of TLS; [`keystore`], keys and certificates as files have them;
//!   [`certificate`] and [`mapping_rules`], the user that a certificate names; `der`, the encoding of both
//! - [`acl`]: ACLs and what they allow
//! - [`quota`]: how much clients may use
//! - [`audit`]: the events of the audit log
//! - [`lease`]: the proofs in the receipts of queues
//!
//! # Authentication, authorization and quotas
//!
//! Other crates carry out what is decided here:
//!
//! 1. `net::secure::entrance` speaks TLS with a new connection and authenticates its user, before any other request is
//!    handled. It asks `node::security::entrances` for the key stores, the users of the metadata and those of the
//!    configuration.
//! 2. The dispatch table gives each decoded request to its guard (`handlers::guards`), with what its user may do
//!    (`Rights`). There every API says which rights it takes (`NEEDS`), and how it answers for what was refused. An API
//!    without a guard does not compile.
//! 3. `acl` decides by an index over all ACLs. `node::security::authority` builds it anew when the metadata's ACLs
//!    change.
//! 4. `node::security::limits` counts bytes, time and changes for each quota. A client over its quota gets its response
//!    at once, and its connection is not read until the throttle time is over.
//! 5. Nodes authenticate to each other as clients do (`net::secure::sign_in`), on the connections of the controllers
//!    too. Where a session has an end, `net::secure::renewing` re-authenticates between two requests, and the rest of
//!    the code does not notice.

pub mod acl;
pub mod audit;
pub mod bearer;
pub mod certificate;
mod der;
pub mod jaas;
pub mod keystore;
pub mod lease;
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

/// The beginning of the controller's message when a change of ACLs, users or tokens has reached too few brokers.
pub const NOT_ENFORCED: &str = "The change is stored, but most brokers have not received it";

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
