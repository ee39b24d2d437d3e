//! The keys of TLS, sign-ins and access. Most can be set for one listener:
//! `listener.name.sasl_ssl.ssl.keystore.location`; those of a mechanism for that, too:
//! `listener.name.sasl_ssl.plain.sasl.jaas.config`.

use crate::broker::config::key::{Key, Update};
use crate::metadata::topic_config::Kind;
use crate::security::sasl::Mechanism;

const ANY: Kind = Kind::List(&[]);
const MAX_INT: i64 = i32::MAX as i64;

/// The only authorizer: its rules are those of Kafka's.
pub const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/// Checks tokens by the issuer's keys.
pub const VALIDATOR: &str =
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";
/// Takes tokens without a signature.
pub const UNSECURED: &str = "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler";

const fn key(
    name: &'static str,
    kind: Kind,
    default: Option<&'static str>,
    doc: &'static str,
) -> Key {
    Key { name, kind, default, doc, update: Update::ReadOnly }
}

/// The keys, sorted by name.
pub static KEYS: &[Key] = &[
    key(
        "allow.everyone.if.no.acl.found",
        Kind::Boolean,
        Some("false"),
        "Whether everybody may use what no access rule is about.",
    ),
    key(
        "authorizer.class.name",
        Kind::Text(&["", STANDARD_AUTHORIZER]),
        Some(""),
        "Kafka's StandardAuthorizer, if access rules are to be kept; without it everybody may do everything.",
    ),
    key(
        "connections.max.reauth.ms",
        Kind::Long(0, i64::MAX),
        Some("0"),
        "How long after its sign-in a client has to sign in again; 0: never.",
    ),
    key(
        "delegation.token.expiry.time.ms",
        Kind::Long(1, i64::MAX),
        Some("86400000"),
        "How long a delegation token lasts unless it is renewed.",
    ),
    key(
        "delegation.token.master.key",
        Kind::Secret,
        None,
        "The older name of delegation.token.secret.key.",
    ),
    key(
        "delegation.token.max.lifetime.ms",
        Kind::Long(1, i64::MAX),
        Some("604800000"),
        "How long a delegation token lasts at most, however often it is renewed.",
    ),
    key(
        "delegation.token.secret.key",
        Kind::Secret,
        None,
        "The secret, the same on all nodes, from which the passwords of delegation tokens are made; without it there are none.",
    ),
    key(
        "sasl.enabled.mechanisms",
        Kind::List(&[]),
        None,
        "The mechanisms by which clients sign in: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER.",
    ),
    key(
        "sasl.jaas.config",
        Kind::Secret,
        None,
        "The login module of one listener and mechanism, as in listener.name.sasl_ssl.plain.sasl.jaas.config.",
    ),
    key(
        "sasl.mechanism.controller.protocol",
        ANY,
        None,
        "The mechanism by which nodes sign in at controllers.",
    ),
    key(
        "sasl.mechanism.inter.broker.protocol",
        ANY,
        None,
        "The mechanism by which brokers sign in at each other.",
    ),
    key(
        "sasl.oauthbearer.allow.unverified.audience",
        Kind::Boolean,
        Some("false"),
        "Whether tokens for any audience are taken.",
    ),
    key(
        "sasl.oauthbearer.allow.unverified.issuer",
        Kind::Boolean,
        Some("false"),
        "Whether tokens of any issuer are taken.",
    ),
    key(
        "sasl.oauthbearer.clock.skew.seconds",
        Kind::Int(0, MAX_INT),
        Some("30"),
        "How far the clock of the tokens' issuer may be off.",
    ),
    key(
        "sasl.oauthbearer.expected.audience",
        ANY,
        None,
        "The audiences of which a token must name one.",
    ),
    key("sasl.oauthbearer.expected.issuer", ANY, None, "The issuer that a token must name."),
    key(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        Kind::Long(1000, i64::MAX),
        Some("3600000"),
        "How often the issuer's keys are fetched.",
    ),
    key(
        "sasl.oauthbearer.jwks.endpoint.url",
        ANY,
        None,
        "Where the keys are that tokens are signed with: a file: or http(s): URL.",
    ),
    key(
        "sasl.oauthbearer.scope.claim.name",
        ANY,
        Some("scope"),
        "The claim of a token that has its scopes.",
    ),
    key(
        "sasl.oauthbearer.sub.claim.name",
        ANY,
        Some("sub"),
        "The claim of a token that has the user's name.",
    ),
    key(
        "sasl.oauthbearer.token.endpoint.url",
        ANY,
        None,
        "The file with the token by which this node signs in, as file:///run/token.",
    ),
    key(
        "sasl.server.callback.handler.class",
        Kind::Text(&["", VALIDATOR, UNSECURED]),
        Some(""),
        "Kafka's handler of bearer tokens; the unsecured one takes tokens that anybody can make.",
    ),
    key(
        "ssl.cipher.suites",
        Kind::List(&[]),
        Some(""),
        "The cipher suites that may be used, by Java's names; all if none is named.",
    ),
    key(
        "ssl.client.auth",
        Kind::Text(&["required", "requested", "none"]),
        Some("none"),
        "Whether clients have to show a certificate.",
    ),
    key(
        "ssl.enabled.protocols",
        Kind::List(&[]),
        Some("TLSv1.2,TLSv1.3"),
        "The versions of TLS that are spoken.",
    ),
    key(
        "ssl.endpoint.identification.algorithm",
        Kind::Text(&["", "https", "HTTPS"]),
        Some("https"),
        "Whether a server's certificate must name its host; empty: no.",
    ),
    key("ssl.key.password", Kind::Secret, None, "The password of the private key."),
    key(
        "ssl.keystore.certificate.chain",
        Kind::Secret,
        None,
        "The certificates of this node, as PEM.",
    ),
    key("ssl.keystore.key", Kind::Secret, None, "The private key of this node, as PEM."),
    key("ssl.keystore.location", ANY, None, "The file with the key and certificates of this node."),
    key("ssl.keystore.password", Kind::Secret, None, "The password of that file."),
    key(
        "ssl.keystore.type",
        Kind::Name(&["JKS", "PKCS12", "PEM"]),
        Some("JKS"),
        "The format of that file.",
    ),
    key(
        "ssl.principal.mapping.rules",
        ANY,
        Some("DEFAULT"),
        "How the subject of a client's certificate becomes the name of a user.",
    ),
    key(
        "ssl.truststore.certificates",
        Kind::Secret,
        None,
        "The certificates of trusted authorities, as PEM.",
    ),
    key(
        "ssl.truststore.location",
        ANY,
        None,
        "The file with the certificates of trusted authorities.",
    ),
    key("ssl.truststore.password", Kind::Secret, None, "The password of that file."),
    key(
        "ssl.truststore.type",
        Kind::Name(&["JKS", "PKCS12", "PEM"]),
        Some("JKS"),
        "The format of that file.",
    ),
    key("super.users", ANY, Some(""), "The users who may do everything, as User:ada;User:bob."),
];

/// Takes a name apart: the listener's name, if it has one, and the rest.
pub fn split(name: &str) -> (Option<&str>, &str) {
    let of_listener = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
    of_listener.map_or((None, name), |(listener, rest)| (Some(listener), rest))
}

/// Returns the names of all keys for one listener, and for its mechanisms.
pub fn of_listener(listener: &str) -> impl Iterator<Item = String> {
    let listener = format!("listener.name.{}.", listener.to_lowercase());
    let mechanisms = Mechanism::ALL.iter().map(|it| format!("{}.", it.name().to_lowercase()));
    let places = std::iter::once(String::new()).chain(mechanisms);
    places.flat_map(move |place| {
        let listener = listener.clone();
        KEYS.iter().map(move |key| format!("{listener}{place}{}", key.name))
    })
}

/// Finds a key, for all listeners or for one.
pub fn find(name: &str) -> Option<&'static Key> {
    let (_, rest) = split(name);
    let of_mechanism = Mechanism::ALL.iter().find_map(|mechanism| {
        rest.strip_prefix(&mechanism.name().to_ascii_lowercase())?.strip_prefix('.')
    });
    let rest = of_mechanism.unwrap_or(rest);
    KEYS.binary_search_by(|key| key.name.cmp(rest)).ok().map(|index| &KEYS[index])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_sorted_and_found_for_listeners_too() {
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
