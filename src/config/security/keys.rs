//! The keys of TLS, sign-ins and access. Most can be set for one listener:
//! `listener.name.sasl_ssl.ssl.keystore.location`; those of a mechanism for that, too:
//! `listener.name.sasl_ssl.plain.sasl.jaas.config`.

use crate::key::{ANY, Key, MAX_INT, MAX_LONG, Update, key_table};
use ottla_security::sasl::Mechanism;
use ottla_topic_config::Kind::{Boolean, Int, List, Long, Name, Secret, Text};

/// The only authorizer: its rules are those of Kafka's.
pub const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/// Checks tokens by the issuer's keys.
pub const VALIDATOR: &str =
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";
/// Takes tokens without a signature.
pub const UNSECURED: &str = "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler";

/// The keys, sorted by name.
pub static KEYS: &[Key] = key_table! {
    "allow.everyone.if.no.acl.found" Boolean, Some("false"), ReadOnly,
        "Whether everybody may use resources that have no ACL.";
    "authorizer.class.name" Text(&["", STANDARD_AUTHORIZER]), Some(""), ReadOnly,
        "Kafka's StandardAuthorizer, to enforce ACLs; without it everybody may do everything.";
    "connections.max.reauth.ms" Long(0, MAX_LONG), Some("0"), ReadOnly,
        "How long after its authentication a client has to re-authenticate; 0: never.";
    "delegation.token.expiry.time.ms" Long(1, MAX_LONG), Some("86400000"), ReadOnly,
        "How long a delegation token lasts unless it is renewed.";
    "delegation.token.master.key" Secret, None, ReadOnly,
        "The older name of delegation.token.secret.key.";
    "delegation.token.max.lifetime.ms" Long(1, MAX_LONG), Some("604800000"), ReadOnly,
        "How long a delegation token lasts at most, however often it is renewed.";
    "delegation.token.secret.key" Secret, None, ReadOnly,
        "The secret, the same on all nodes, from which the passwords of delegation tokens are made; without it there are none.";
    "sasl.enabled.mechanisms" List(&[]), None, ReadOnly,
        "The mechanisms by which clients authenticate: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER.";
    "sasl.jaas.config" Secret, None, ReadOnly,
        "The login module of one listener and mechanism, as in listener.name.sasl_ssl.plain.sasl.jaas.config.";
    "sasl.mechanism.controller.protocol" ANY, None, ReadOnly,
        "The mechanism by which nodes authenticate to controllers.";
    "sasl.mechanism.inter.broker.protocol" ANY, None, ReadOnly,
        "The mechanism by which brokers authenticate to each other.";
    "sasl.oauthbearer.allow.unverified.audience" Boolean, Some("false"), ReadOnly,
        "Whether tokens for any audience are taken.";
    "sasl.oauthbearer.allow.unverified.issuer" Boolean, Some("false"), ReadOnly,
        "Whether tokens of any issuer are taken.";
    "sasl.oauthbearer.clock.skew.seconds" Int(0, MAX_INT), Some("30"), ReadOnly,
        "How far the clock of the tokens' issuer may be off.";
    "sasl.oauthbearer.expected.audience" ANY, None, ReadOnly,
        "The audiences of which a token must name one.";
    "sasl.oauthbearer.expected.issuer" ANY, None, ReadOnly,
        "The issuer that a token must name.";
    "sasl.oauthbearer.jwks.endpoint.refresh.ms" Long(1000, MAX_LONG), Some("3600000"), ReadOnly,
        "How often the issuer's keys are fetched.";
    "sasl.oauthbearer.jwks.endpoint.url" ANY, None, ReadOnly,
        "Where the keys are that tokens are signed with: a file: or http(s): URL.";
    "sasl.oauthbearer.scope.claim.name" ANY, Some("scope"), ReadOnly,
        "The claim of a token that has its scopes.";
    "sasl.oauthbearer.sub.claim.name" ANY, Some("sub"), ReadOnly,
        "The claim of a token that has the user's name.";
    "sasl.oauthbearer.token.endpoint.url" ANY, None, ReadOnly,
        "The file with the token by which this node authenticates, as file:///run/token.";
    "sasl.server.callback.handler.class" Text(&["", VALIDATOR, UNSECURED]), Some(""), ReadOnly,
        "Kafka's handler of bearer tokens; the unsecured one takes tokens that anybody can make.";
    "ssl.cipher.suites" List(&[]), Some(""), ReadOnly,
        "The cipher suites that may be used, by Java's names; all if none is named.";
    "ssl.client.auth" Text(&["required", "requested", "none"]), Some("none"), ReadOnly,
        "Whether clients have to show a certificate.";
    "ssl.enabled.protocols" List(&[]), Some("TLSv1.2,TLSv1.3"), ReadOnly,
        "The versions of TLS that are spoken.";
    "ssl.endpoint.identification.algorithm" Name(&["https", ""]), Some("https"), ReadOnly,
        "Whether a server's certificate must name its host; empty: no.";
    "ssl.key.password" Secret, None, ReadOnly,
        "The password of the private key.";
    "ssl.keystore.certificate.chain" Secret, None, ReadOnly,
        "The certificates of this node, as PEM.";
    "ssl.keystore.key" Secret, None, ReadOnly,
        "The private key of this node, as PEM.";
    "ssl.keystore.location" ANY, None, ReadOnly,
        "The file with the key and certificates of this node; for PEM also a directory with tls.key and tls.crt.";
    "ssl.keystore.password" Secret, None, ReadOnly,
        "The password of the key store.";
    "ssl.keystore.type" Name(&["JKS", "PKCS12", "PEM"]), Some("JKS"), ReadOnly,
        "The format of the key store.";
    "ssl.principal.mapping.rules" ANY, Some("DEFAULT"), ReadOnly,
        "How the subject of a client's certificate becomes the name of a user.";
    "ssl.truststore.certificates" Secret, None, ReadOnly,
        "The trusted CA certificates, as PEM.";
    "ssl.truststore.location" ANY, None, ReadOnly,
        "The file with the trusted CA certificates.";
    "ssl.truststore.password" Secret, None, ReadOnly,
        "The password of the trust store.";
    "ssl.truststore.type" Name(&["JKS", "PKCS12", "PEM"]), Some("JKS"), ReadOnly,
        "The format of the trust store.";
    "super.users" ANY, Some(""), ReadOnly,
        "The users who may do everything, as User:ada;User:bob.";
};

/// Takes a name apart: the listener's name, if it has one, and the rest.
pub fn split(name: &str) -> (Option<&str>, &str) {
    let of_listener = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
    of_listener.map_or((None, name), |(listener, rest)| (Some(listener), rest))
}

/// Takes a mechanism off the beginning of a name, if it has one.
pub fn without_mechanism(name: &str) -> &str {
    let rest = Mechanism::ALL.iter().find_map(|mechanism| {
        name.strip_prefix(&mechanism.name().to_ascii_lowercase())?.strip_prefix('.')
    });
    rest.unwrap_or(name)
}

/// Returns the names of all keys for one listener, and for its mechanisms.
pub fn of_listener(listener: &str) -> impl Iterator<Item = String> {
    let listener = format!("listener.name.{}.", listener.to_lowercase());
    let mechanisms = Mechanism::ALL.iter().map(|it| format!("{}.", it.name().to_lowercase()));
    let infixes = std::iter::once(String::new()).chain(mechanisms);
    infixes.flat_map(move |infix| {
        let listener = listener.clone();
        KEYS.iter().map(move |key| format!("{listener}{infix}{}", key.name))
    })
}

/// Finds a key, for all listeners or for one.
pub fn find(name: &str) -> Option<&'static Key> {
    let rest = without_mechanism(split(name).1);
    KEYS.binary_search_by(|key| key.name.cmp(rest)).ok().map(|index| &KEYS[index])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn security_keys_are_sorted_and_found_behind_listener_prefixes() {
        assert!(KEYS.is_sorted_by_key(|key| key.name));
        for (name, found) in [
            ("ssl.keystore.location", true),
            ("listener.name.internal.ssl.keystore.location", true),
            ("listener.name.internal.plain.sasl.jaas.config", true),
            ("scram-sha-256.sasl.jaas.config", true),
            ("listener.name.internal.ssl.keystore.place", false),
            ("listener.name.internal", false),
        ] {
            assert_eq!(find(name).is_some(), found, "{name}");
        }
    }
}
