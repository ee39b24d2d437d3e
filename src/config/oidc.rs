//! The keys of the console's single sign-on. What they leave open is as for bearer tokens.

use super::review::Review;
use super::security::SecurityConfig;
use ottla_security::bearer::{OidcClient, is_protected};
use ottla_security::tls::Secret;

const CLIENT_ID: &str = "ottla.http.oidc.client.id";
const CLIENT_SECRET: &str = "ottla.http.oidc.client.secret";
const ISSUER: &str = "ottla.http.oidc.issuer.url";
const SCOPE: &str = "ottla.http.oidc.scope";
const CLAIM: &str = "ottla.http.oidc.sub.claim.name";
const AUTHORIZER: &str = "authorizer.class.name";

pub(super) fn read(review: &mut Review<'_>, security: &SecurityConfig) -> Option<OidcClient> {
    let values = review.values;
    let set = |key| values.explicit(key).map(str::trim).filter(|value| !value.is_empty());
    let Some(id) = set(CLIENT_ID) else {
        if let Some(key) = [ISSUER, CLIENT_SECRET, CLAIM].into_iter().find(|key| set(key).is_some())
        {
            review.wrong(&[key], format!("{key} is set, but {CLIENT_ID} is not"));
        }
        return None;
    };
    if security.access.is_none() {
        let message = format!("{CLIENT_ID} needs {AUTHORIZER}: without it nobody has to log in");
        review.wrong(&[CLIENT_ID, AUTHORIZER], message);
    }
    let bearer = security.listeners.values().find_map(|it| it.sasl.as_ref()?.bearer.as_ref());
    let issuer = set(ISSUER).or(bearer.and_then(|it| it.issuer.as_deref())).unwrap_or_default();
    if let Some(message) = fault_of(issuer) {
        review.wrong(&[ISSUER, CLIENT_ID], message);
    }
    let scopes = values.get(SCOPE).unwrap_or_default().split([' ', ',']);
    let scopes = scopes.filter(|scope| !scope.is_empty() && *scope != "openid");
    let claim = set(CLAIM).or(bearer.map(|it| it.principal_claim.as_str()));
    let claim = claim.or(set("sasl.oauthbearer.sub.claim.name")).unwrap_or("sub");
    let skew_s = bearer.and_then(|it| i64::try_from(it.clock_skew.as_secs()).ok());
    Some(OidcClient {
        issuer: issuer.to_owned(),
        id: id.to_owned(),
        secret: set(CLIENT_SECRET).map(|secret| Secret(secret.to_owned())),
        scope: ["openid"].into_iter().chain(scopes).collect::<Vec<_>>().join(" "),
        principal_claim: claim.to_owned(),
        clock_skew_s: skew_s
            .or_else(|| set("sasl.oauthbearer.clock.skew.seconds")?.parse().ok())
            .unwrap_or(30),
    })
}

fn fault_of(issuer: &str) -> Option<String> {
    if issuer.is_empty() {
        return Some(format!(
            "{CLIENT_ID} needs {ISSUER}, such as https://login.example.com/realms/shop"
        ));
    }
    if !is_protected(issuer) {
        return Some(format!(
            "{ISSUER}: '{issuer}' must begin with https://; http:// is only for localhost"
        ));
    }
    let (before, _) = issuer.split_once("/.well-known/")?;
    Some(format!("{ISSUER} is the issuer, not its discovery document: write {before}"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::BrokerConfig;

    const NODE: &str = "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:9093\n\
        listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093,SASL_PLAINTEXT://localhost:9094\n\
        controller.listener.names=CONTROLLER\nlog.dirs=/data\nsasl.enabled.mechanisms=SCRAM-SHA-512\n\
        authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
        super.users=User:ANONYMOUS\n";

    fn client(settings: &str) -> Result<Option<OidcClient>, String> {
        let config = BrokerConfig::load(&format!("{NODE}{settings}"), &[], |_| None);
        config.map(|it| it.oidc).map_err(|error| error.to_string())
    }

    #[test]
    fn oidc_takes_the_issuer_and_the_claim_of_bearer_tokens() {
        let bearer = "listener.name.sasl_plaintext.sasl.enabled.mechanisms=OAUTHBEARER\n\
            sasl.oauthbearer.jwks.endpoint.url=https://idp.test/keys\n\
            sasl.oauthbearer.expected.audience=kafka\nsasl.oauthbearer.expected.issuer=https://idp.test\n\
            listener.name.sasl_plaintext.sasl.oauthbearer.sub.claim.name=upn\n";
        assert_eq!(client(bearer), Ok(None));
        let found = client(&format!("{bearer}{CLIENT_ID}=console\n{SCOPE}=email, groups"));
        let OidcClient { issuer, principal_claim, scope, .. } = found.unwrap().unwrap();
        assert_eq!(
            [issuer, principal_claim, scope],
            ["https://idp.test", "upn", "openid email groups"]
        );
    }

    #[test]
    fn incomplete_or_unsafe_oidc_settings_are_refused() {
        let id = format!("{CLIENT_ID}=console\n");
        for (settings, says) in [
            (format!("{ISSUER}=https://idp.test"), "but ottla.http.oidc.client.id is not"),
            (id.clone(), "needs ottla.http.oidc.issuer.url"),
            (format!("{id}{ISSUER}=http://idp.test"), "must begin with https://"),
            (
                format!("{id}{ISSUER}=https://idp.test/a/.well-known/openid-configuration"),
                "write https://idp.test/a",
            ),
            (format!("{id}{ISSUER}=https://idp.test\n{AUTHORIZER}="), "nobody has to log in"),
        ] {
            let error = client(&settings).unwrap_err();
            assert!(error.contains(says), "{settings}: {error}");
        }
    }
}
