//! The settings of TLS, sign-ins and access.
//!
//! - [`keys`]: the table of their keys
//! - [`listener`]: how one listener lets clients in
//! - `between`: how this node makes itself known to the others
//! - `lookup`: which value holds for one listener, or for one mechanism
//! - `jaas_file`: the login modules of the file that `KAFKA_OPTS` names; `jaas_file_tests`: its tests

mod between;
pub(super) mod jaas_file;
#[cfg(test)]
mod jaas_file_tests;
pub mod keys;
pub mod listener;
pub(super) mod lookup;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jaas_file::JaasSource;
use listener::Fallback;
pub use listener::{BearerConfig, KeySource, ListenerSecurity, SaslConfig};
use lookup::{of_listener, wrong};

use super::listeners::{Listeners, kafkas_inter_broker, protocol};
use super::origin::Origin;
use super::review::Review;
use ottla_net::secure::ClientSecurity;
use ottla_security::sasl::client::Credential;
use ottla_security::sasl::settings::SignIn;
use ottla_security::tls::Secret;
use ottla_security::{ANONYMOUS, SecurityProtocol};

const AUTHORIZER: &str = "authorizer.class.name";
const SUPER_USERS: &str = "super.users";

/// How connections are secured, and who may do what.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SecurityConfig {
    /// By the names of this node's listeners.
    pub listeners: BTreeMap<String, ListenerSecurity>,
    /// How this node makes itself known to brokers.
    pub to_brokers: ClientSecurity,
    /// The same, to controllers.
    pub to_controllers: ClientSecurity,
    /// None if everybody may do everything.
    pub access: Option<AccessConfig>,
    /// None if there are no delegation tokens.
    pub tokens: Option<TokenConfig>,
}

/// The delegation tokens that are made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenConfig {
    /// Their passwords are made of it.
    pub secret: Secret,
    /// How long one lasts unless it is renewed.
    pub lasts: Duration,
    /// How long one lasts at most.
    pub lasts_at_most: Duration,
}

/// The rules of access, as far as they do not stand in the metadata.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccessConfig {
    /// Principals who may do everything, such as `User:ada`.
    pub super_users: BTreeSet<String>,
    /// `allow.everyone.if.no.acl.found`
    pub allows_without_rules: bool,
}

/// Chooses the inter-broker listener as Kafka does, unless the settings suffice for the first one. Releases up to
/// 0.3.0 take that, and their nodes expect the others there.
pub(super) fn settle_inter_broker(review: &mut Review<'_>, listeners: &mut Listeners) {
    let Some(kafkas) = kafkas_inter_broker(review.values, listeners) else { return };
    let mut trial = Review::new(review.values, Vec::new());
    read(&mut trial, listeners);
    if trial.finish().is_err() {
        listeners.inter_broker = kafkas;
        return;
    }
    review.remark(format!(
        "brokers reach each other at the listener {}, and Kafka's would at {kafkas}; choose one with \
         inter.broker.listener.name",
        listeners.inter_broker
    ));
}

pub(super) fn read(review: &mut Review<'_>, listeners: &Listeners) -> SecurityConfig {
    let values = review.values;
    let mut secured = BTreeMap::new();
    for listener in &listeners.all {
        let name = &listener.name;
        let is_for_nodes = listener.is_controller || *name == listeners.inter_broker;
        let fallback = Fallback { jaas: &values.jaas, is_for_nodes };
        let settings = of_listener(values, name);
        let read = ListenerSecurity::read(name, listener.protocol, &settings, fallback);
        match read {
            Ok(security) => drop(secured.insert(name.clone(), security)),
            Err(fault) => wrong(review, name, &fault),
        }
    }
    if let JaasSource::Unreadable(why) = &values.jaas
        && secured.values().any(|listener| listener.sasl.is_some())
    {
        review.remark(format!("{why}; the node does without it"));
    }
    check_names(review, listeners);
    let (to_brokers, to_controllers) = between::read(review, listeners);
    let access = access(review);
    if let Some(access) = access.as_ref().filter(|access| !access.allows_without_rules) {
        if !listeners.is_controller_only() {
            check_node(review, access, &listeners.inter_broker, &to_brokers);
        }
        check_node(review, access, &listeners.controller, &to_controllers);
    }
    SecurityConfig {
        listeners: secured,
        to_brokers,
        to_controllers,
        access,
        tokens: tokens(review),
    }
}

/// Refuses the settings of listeners that there are not: a misspelt one would leave a door open. What was
/// set while the cluster runs may be for another node.
fn check_names(review: &mut Review<'_>, listeners: &Listeners) {
    let values = review.values;
    let mapped = values.list("listener.security.protocol.map").into_iter();
    let mapped = mapped.filter_map(|item| item.split_once(':')).map(|(name, _)| name);
    let own = listeners.all.iter().map(|listener| listener.name.as_str());
    let between = [listeners.inter_broker.as_str(), listeners.controller.as_str(), "http"];
    let known: BTreeSet<String> =
        own.chain(mapped).chain(between).map(|name| name.trim().to_lowercase()).collect();
    for (key, _) in values.iter() {
        let is_of_start = values.origin(key).is_some_and(|origin| origin < Origin::Cluster);
        let Some(rest) = key.strip_prefix("listener.name.").filter(|_| is_of_start) else {
            continue;
        };
        if !known.iter().any(|name| rest.strip_prefix(name).is_some_and(|it| it.starts_with('.'))) {
            let names = known.iter().cloned().collect::<Vec<_>>().join(", ");
            let message =
                format!("{key}: there is no listener of that name; in such keys they are: {names}");
            review.wrong(&[key], message);
        }
    }
}

/// The principal of a node that connects like this; none if it stands in a token or a certificate.
pub fn principal_of(client: &ClientSecurity) -> Option<String> {
    match (&client.sign_in, &client.tls) {
        (Some(SignIn::With(Credential::Password { user, .. })), _) => Some(format!("User:{user}")),
        (None, None) => Some(ANONYMOUS.to_owned()),
        _ => None,
    }
}

/// Refuses nodes that could not work with each other: rules are not known before the quorum is.
fn check_node(
    review: &mut Review<'_>,
    access: &AccessConfig,
    listener: &str,
    client: &ClientSecurity,
) {
    let is_open = protocol(review.values, listener) == Ok(SecurityProtocol::Plaintext);
    // Without credentials at a secured listener, the settings are wrong.
    let Some(user) = principal_of(client).filter(|user| is_open || user != ANONYMOUS) else {
        return;
    };
    if !access.super_users.contains(&user) {
        let advice = match is_open {
            true => {
                "better give that listener SSL or SASL: as a super user, everybody may do everything at each PLAINTEXT listener"
            }
            false => "separate several users with ';'",
        };
        let message = format!(
            "{SUPER_USERS} lacks {user}, as whom nodes reach each other at the listener {listener}; {advice}"
        );
        review.wrong(&[SUPER_USERS, AUTHORIZER], message);
    }
}

fn access(review: &mut Review<'_>) -> Option<AccessConfig> {
    review.values.explicit(AUTHORIZER)?;
    let users = review.values.explicit(SUPER_USERS).unwrap_or_default();
    let users: Vec<&str> = users.split(';').map(str::trim).filter(|it| !it.is_empty()).collect();
    for user in users.iter().filter(|user| !user.contains(':')) {
        let message = format!("{SUPER_USERS}: '{user}' has no type; write it as User:{user}");
        review.wrong(&[SUPER_USERS], message);
    }
    Some(AccessConfig {
        super_users: users.into_iter().map(str::to_owned).collect(),
        allows_without_rules: review.values.is_true("allow.everyone.if.no.acl.found"),
    })
}

fn tokens(review: &mut Review<'_>) -> Option<TokenConfig> {
    let values = review.values;
    let secret = values
        .explicit("delegation.token.secret.key")
        .or_else(|| values.explicit("delegation.token.master.key"))?;
    Some(TokenConfig {
        secret: Secret(secret.to_owned()),
        lasts: review.millis("delegation.token.expiry.time.ms"),
        lasts_at_most: review.millis("delegation.token.max.lifetime.ms"),
    })
}
