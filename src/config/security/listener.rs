//! How one listener lets clients in.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use super::jaas_file::JaasSource;
use super::keys::UNSECURED;
use super::lookup::of_mechanism;
use ottla_security::jaas::JaasConfig;
use ottla_security::sasl::Mechanism;
use ottla_security::sasl::client::Credential;
use ottla_security::tls::{Secret, TlsSettings};
use ottla_security::{SecurityProtocol, SettingFault, Settings};

const MECHANISMS: &str = "sasl.enabled.mechanisms";
const JAAS: &str = "sasl.jaas.config";
const MAX_SESSION: &str = "connections.max.reauth.ms";
const JWKS: &str = "sasl.oauthbearer.jwks.endpoint.url";

/// What a client has to pass.
#[derive(Debug, Clone, PartialEq)]
pub struct ListenerSecurity {
    pub protocol: SecurityProtocol,
    pub tls: Option<TlsSettings>,
    pub sasl: Option<SaslConfig>,
}

/// How users sign in.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SaslConfig {
    pub mechanisms: Vec<Mechanism>,
    /// The longest time until a client of a mechanism has to sign in again, where there is one.
    pub max_sessions: BTreeMap<Mechanism, Duration>,
    /// The users of PLAIN with their passwords.
    pub plain_users: BTreeMap<String, Secret>,
    /// The user by whom nodes sign in with SCRAM. It is there before the cluster has any user.
    pub nodes: Vec<Credential>,
    pub bearer: Option<BearerConfig>,
}

/// Which bearer tokens are taken.
#[derive(Debug, Clone, PartialEq)]
pub struct BearerConfig {
    pub keys: KeySource,
    pub refresh: Duration,
    /// Empty if any is taken.
    pub audiences: BTreeSet<String>,
    /// None if any is taken.
    pub issuer: Option<String>,
    pub clock_skew: Duration,
    pub scope_claim: String,
    pub principal_claim: String,
}

/// Where the keys are that tokens are signed with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeySource {
    File(PathBuf),
    Url(String),
    /// Nowhere: tokens need no signature.
    Unsecured,
}

/// Where a listener finds the login modules that its settings lack.
#[derive(Clone, Copy)]
pub(super) struct Fallback<'a> {
    pub jaas: &'a JaasSource,
    /// True if nodes reach each other at this listener. Elsewhere the file's SCRAM module makes no
    /// user: in Kafka it never does, so a file may have a password that was changed long ago.
    pub is_for_nodes: bool,
}

impl ListenerSecurity {
    pub(super) fn read(
        listener: &str,
        protocol: SecurityProtocol,
        settings: Settings<'_>,
        fallback: Fallback<'_>,
    ) -> Result<Self, SettingFault> {
        let tls = protocol.has_tls().then(|| TlsSettings::read(settings)).transpose()?;
        if tls.as_ref().is_some_and(|tls| tls.key_store.is_none()) {
            let key = "ssl.keystore.location";
            let message = format!("{} needs a key: set {key}", protocol.name());
            return Err(SettingFault::new(key, message));
        }
        let sasl = protocol
            .has_sasl()
            .then(|| SaslConfig::read(listener, settings, fallback))
            .transpose()?;
        Ok(Self { protocol, tls, sasl })
    }
}

impl SaslConfig {
    fn read(
        listener: &str,
        settings: Settings<'_>,
        fallback: Fallback<'_>,
    ) -> Result<Self, SettingFault> {
        let names = settings(MECHANISMS).filter(|names| !names.trim().is_empty());
        let names = names.ok_or_else(|| {
            let message = format!(
                "{MECHANISMS} is not set; name the SASL mechanisms, such as SCRAM-SHA-512 (Kafka's \
                 default, GSSAPI, is not supported)"
            );
            SettingFault::new(MECHANISMS, message)
        })?;
        let names = names.split(',').map(str::trim).filter(|name| !name.is_empty());
        let mechanisms: Vec<Mechanism> = names
            .map(Mechanism::from_name)
            .collect::<Result<_, _>>()
            .map_err(|why| SettingFault::new(MECHANISMS, format!("{MECHANISMS}: {why}")))?;
        let has = |mechanism| mechanisms.contains(&mechanism);
        let longest = mechanisms.iter().filter_map(|mechanism| {
            let ms = of_mechanism(settings, mechanism.name(), MAX_SESSION)?.trim().parse().ok()?;
            Some((*mechanism, Duration::from_millis(ms)))
        });
        let max_sessions = longest.filter(|(_, longest)| !longest.is_zero()).collect();
        let plain_users = match has(Mechanism::Plain) {
            true => plain_users(listener, settings, fallback.jaas)?,
            false => BTreeMap::new(),
        };
        let of_scram = mechanisms.iter().filter(|mechanism| mechanism.scram_code().is_some());
        let nodes = of_scram
            .filter_map(|mechanism| node_user(listener, *mechanism, settings, fallback))
            .collect();
        let bearer =
            has(Mechanism::OAuthBearer).then(|| BearerConfig::read(settings)).transpose()?;
        Ok(Self { mechanisms, max_sessions, plain_users, nodes, bearer })
    }
}

/// Returns the user in the login module of a mechanism, if it has one.
fn node_user(
    listener: &str,
    mechanism: Mechanism,
    settings: Settings<'_>,
    fallback: Fallback<'_>,
) -> Option<Credential> {
    let module = match of_mechanism(settings, mechanism.name(), JAAS) {
        Some(text) => JaasConfig::parse(&text).ok()?,
        None if fallback.is_for_nodes => fallback.jaas.login_module(listener, mechanism).ok()?,
        None => return None,
    };
    let option = |name: &str| module.option(name).map(str::to_owned);
    let (user, password) = (option("username")?, option("password")?);
    Some(Credential::Password { mechanism, user, password })
}

fn plain_users(
    listener: &str,
    settings: Settings<'_>,
    jaas: &JaasSource,
) -> Result<BTreeMap<String, Secret>, SettingFault> {
    let key = format!("listener.name.{}.plain.{JAAS}", listener.to_lowercase());
    let module = match of_mechanism(settings, Mechanism::Plain.name(), JAAS) {
        Some(text) => JaasConfig::parse(&text).map_err(|why| format!("{key}: {why}")),
        None => jaas.login_module(listener, Mechanism::Plain).map_err(|why| {
            format!(
                "PLAIN has no users ({why}); set {key} to \
                 org.apache.kafka.common.security.plain.PlainLoginModule required user_ada=\"…\";"
            )
        }),
    };
    let module = module.map_err(|message| SettingFault::new(JAAS, message))?;
    Ok(module
        .users()
        .map(|(user, password)| (user.to_owned(), Secret(password.to_owned())))
        .collect())
}

impl BearerConfig {
    fn read(settings: Settings<'_>) -> Result<Self, SettingFault> {
        let set =
            |key: &str| settings(key).map(|it| it.trim().to_owned()).filter(|it| !it.is_empty());
        let handler = of_mechanism(settings, "oauthbearer", "sasl.server.callback.handler.class");
        let keys = match set(JWKS) {
            Some(url) => match url.strip_prefix("file:") {
                Some(path) => KeySource::File(PathBuf::from(path.trim_start_matches("//"))),
                None => KeySource::Url(url),
            },
            None if handler.as_deref() == Some(UNSECURED) => KeySource::Unsecured,
            None => {
                let message = format!(
                    "OAUTHBEARER needs {JWKS}: without the issuer's keys anybody could make a token. For tests, \
                     sasl.server.callback.handler.class={UNSECURED} allows Kafka's unsecured tokens"
                );
                return Err(SettingFault::new(JWKS, message));
            }
        };
        let audience = "sasl.oauthbearer.expected.audience";
        let audiences: BTreeSet<String> = set(audience)
            .map(|list| list.split(',').map(|item| item.trim().to_owned()).collect())
            .unwrap_or_default();
        let issuer_key = "sasl.oauthbearer.expected.issuer";
        let issuer = set(issuer_key);
        let is_true = |key: &str| set(key).is_some_and(|it| it.eq_ignore_ascii_case("true"));
        for (key, is_missing, waiver) in [
            (audience, audiences.is_empty(), "sasl.oauthbearer.allow.unverified.audience"),
            (issuer_key, issuer.is_none(), "sasl.oauthbearer.allow.unverified.issuer"),
        ] {
            if is_missing && keys != KeySource::Unsecured && !is_true(waiver) {
                let message = format!(
                    "{key} is not set, so tokens made for others would be taken; set it, or {waiver}=true \
                     if that is meant"
                );
                return Err(SettingFault::new(key, message));
            }
        }
        let number =
            |key: &str, default: u64| set(key).and_then(|it| it.parse().ok()).unwrap_or(default);
        let or = |key: &str, default: &str| set(key).unwrap_or_else(|| default.to_owned());
        Ok(Self {
            keys,
            refresh: Duration::from_millis(number(
                "sasl.oauthbearer.jwks.endpoint.refresh.ms",
                3_600_000,
            )),
            audiences,
            issuer,
            clock_skew: Duration::from_secs(number("sasl.oauthbearer.clock.skew.seconds", 30)),
            scope_claim: or("sasl.oauthbearer.scope.claim.name", "scope"),
            principal_claim: or("sasl.oauthbearer.sub.claim.name", "sub"),
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn connections_max_reauth_ms_is_read_per_sasl_mechanism() {
        let settings = |key: &str| {
            let value = match key {
                "sasl.enabled.mechanisms" => "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN",
                "connections.max.reauth.ms" => "10000",
                "scram-sha-512.connections.max.reauth.ms" => "3600000",
                "plain.connections.max.reauth.ms" => "0",
                "plain.sasl.jaas.config" => "x.PlainLoginModule required user_ada=\"x\";",
                _ => return None,
            };
            Some(value.to_owned())
        };
        let fallback = Fallback { jaas: &JaasSource::NotNamed, is_for_nodes: false };
        let sasl = SaslConfig::read("L", &settings, fallback).unwrap();
        let expected = [(Mechanism::ScramSha256, 10), (Mechanism::ScramSha512, 3_600)];
        let expected = expected.map(|(mechanism, s)| (mechanism, Duration::from_secs(s)));
        assert_eq!(sasl.max_sessions, BTreeMap::from(expected));
    }
}
