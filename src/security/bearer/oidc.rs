//! A login by OpenID Connect: the provider's metadata, the authorization code flow with PKCE, and the ID token.
//!
//! Only the browser keeps something between the steps: one secret. The state, the nonce and the code verifier
//! are digests of it. So each step may reach another node, and an ID token is no session without that secret.

use std::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use ring::digest::{SHA256, digest};
use serde::Deserialize;
use serde_json::Value;
use subtle::ConstantTimeEq;

use super::claims::{Claims, malformed};
use super::grant::{encode, encode_form, reason_of};
use super::token::split;
use super::{BearerError, Keys, Terms, verify};
use crate::tls::Secret;
use ottla_types::text::printable;

/// The console, as it is registered at its provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OidcClient {
    pub issuer: String,
    pub id: String,
    /// None for a public client.
    pub secret: Option<Secret>,
    /// Separated by spaces.
    pub scope: String,
    pub principal_claim: String,
    pub clock_skew_s: i64,
}

/// What discovery tells of a provider.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ProviderMetadata {
    issuer: String,
    authorization_endpoint: String,
    pub token_endpoint: String,
    pub jwks_uri: String,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Vec<String>,
}

/// True if nobody on the network can read or change what passes to `url`.
#[must_use]
pub fn is_protected(url: &str) -> bool {
    let Some(rest) = url.strip_prefix("http://") else { return url.starts_with("https://") };
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let has_port = |(_, port): &(&str, &str)| port.bytes().all(|byte| byte.is_ascii_digit());
    let host = authority.rsplit_once(':').filter(has_port).map_or(authority, |(host, _)| host);
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|it| it.is_loopback())
}

impl OidcClient {
    #[must_use]
    pub fn discovery_url(&self) -> String {
        format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'))
    }

    /// Reads the document at [`Self::discovery_url`].
    ///
    /// # Errors
    /// A sentence that says what is wrong with it.
    pub fn read_metadata(&self, json: &str) -> Result<ProviderMetadata, String> {
        let metadata: ProviderMetadata = serde_json::from_str(json)
            .map_err(|error| format!("this is no discovery document of OpenID Connect: {error}"))?;
        if metadata.issuer != self.issuer {
            return Err(format!(
                "the provider names the issuer '{:.200}'; ottla.http.oidc.issuer.url must be exactly that",
                printable(&metadata.issuer)
            ));
        }
        let urls = [&metadata.authorization_endpoint, &metadata.token_endpoint, &metadata.jwks_uri];
        let unprotected = urls.into_iter().find(|url| !is_protected(url));
        match unprotected {
            Some(url) => Err(format!("the endpoint '{:.200}' does not use https", printable(url))),
            None => Ok(metadata),
        }
    }
}

/// One browser's login.
pub struct OidcLogin<'a> {
    pub client: &'a OidcClient,
    /// Keeps a session from serving at another cluster that has the same client id.
    pub cluster_id: &'a str,
    pub secret: &'a str,
}

/// What a valid ID token says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdToken {
    pub user: String,
    pub issued_at_ms: i64,
    pub expires_at_ms: i64,
}

/// Why an ID token is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IdTokenError {
    #[error("the token is from another issuer than ottla.http.oidc.issuer.url")]
    OtherIssuer,
    #[error("the token is for another audience than ottla.http.oidc.client.id")]
    OtherAudience,
    #[error("the token's nonce is not the one of this login")]
    OtherNonce,
    #[error(
        "the token has no claim `{0}` for the user's name: check ottla.http.oidc.sub.claim.name and \
         ottla.http.oidc.scope"
    )]
    NoUser(String),
    #[error("the provider has not verified this user's email address")]
    UnverifiedEmail,
    #[error(transparent)]
    Invalid(#[from] BearerError),
}

impl OidcLogin<'_> {
    fn derived(&self, purpose: &str) -> String {
        hashed(&format!("{purpose} {} {}", self.cluster_id, self.secret))
    }

    /// Where the browser goes to log in. The provider sends it back to `redirect_uri`.
    #[must_use]
    pub fn authorization_url(&self, provider: &ProviderMetadata, redirect_uri: &str) -> String {
        let query = encode_form([
            ("response_type", "code"),
            ("client_id", &self.client.id),
            ("redirect_uri", redirect_uri),
            ("scope", &self.client.scope),
            ("state", &self.state()),
            ("nonce", &self.derived("nonce")),
            ("code_challenge", &hashed(&self.derived("verifier"))),
            ("code_challenge_method", "S256"),
        ]);
        let endpoint = &provider.authorization_endpoint;
        format!("{endpoint}{}{query}", if endpoint.contains('?') { '&' } else { '?' })
    }

    /// Names this login, and tells nothing of its secret.
    #[must_use]
    pub fn state(&self) -> String {
        self.derived("state")
    }

    /// True if the response with this `state` belongs to this login.
    #[must_use]
    pub fn has_state(&self, state: &str) -> bool {
        self.state().as_bytes().ct_eq(state.as_bytes()).into()
    }

    /// The header `Authorization` and the body of the request that redeems `code`.
    #[must_use]
    pub fn token_request(
        &self,
        provider: &ProviderMetadata,
        code: &str,
        redirect_uri: &str,
    ) -> (Option<String>, String) {
        let (id, verifier) = (self.client.id.as_str(), self.derived("verifier"));
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", redirect_uri),
            ("code_verifier", &verifier),
        ];
        let methods = &provider.token_endpoint_auth_methods_supported;
        let takes_basic =
            methods.is_empty() || methods.iter().any(|it| it == "client_secret_basic");
        let mut authorization = None;
        match &self.client.secret {
            Some(Secret(secret)) if takes_basic => {
                let pair = format!("{}:{}", encode(id), encode(secret));
                authorization = Some(format!("Basic {}", STANDARD.encode(pair)));
            }
            Some(Secret(secret)) => fields.extend([("client_id", id), ("client_secret", secret)]),
            None => fields.push(("client_id", id)),
        }
        (authorization, encode_form(fields))
    }

    /// Checks an ID token as a bearer token, and that it was issued for this login.
    ///
    /// # Errors
    /// No message holds any part of the token.
    pub fn verify(&self, token: &str, keys: &Keys, now_ms: i64) -> Result<IdToken, IdTokenError> {
        let OidcClient { issuer, id, principal_claim, clock_skew_s, .. } = self.client;
        let terms = Terms {
            audiences: vec![id.clone()],
            issuer: Some(issuer.clone()),
            clock_skew_s: *clock_skew_s,
            scope_claim: "scope".to_owned(),
            principal_claim: principal_claim.clone(),
        };
        let valid = verify(token, keys, &terms, now_ms).map_err(|error| match error {
            BearerError::OtherIssuer => IdTokenError::OtherIssuer,
            BearerError::OtherAudience => IdTokenError::OtherAudience,
            BearerError::MissingClaim(it) if it == *principal_claim => IdTokenError::NoUser(it),
            other => other.into(),
        })?;
        let claims = Claims::read(split(token)?[1], "payload")?;
        // Another client's token may list this one among its audiences.
        let is_shared = claims.texts("aud")?.len() > 1;
        if claims.text("azp")?.map_or(is_shared, |party| party != id) {
            return Err(IdTokenError::OtherAudience);
        }
        if claims.text("nonce")? != Some(&self.derived("nonce")) {
            return Err(IdTokenError::OtherNonce);
        }
        // A bearer token's name is trimmed. People choose theirs: `admin ` must not become `admin`.
        if claims.text(principal_claim)? != Some(&valid.principal) {
            return Err(malformed(principal_claim).into());
        }
        // Many providers let people type any address. Some write the flag as a text.
        let is_unverified =
            claims.get("email_verified").is_some_and(|it| it != true && it != "true");
        if principal_claim == "email" && is_unverified {
            return Err(IdTokenError::UnverifiedEmail);
        }
        let issued_at_ms = claims.needed_time_ms("iat")?;
        Ok(IdToken { user: valid.principal, issued_at_ms, expires_at_ms: valid.expires_at_ms })
    }
}

/// Returns the ID token in the response of the token endpoint.
///
/// # Errors
/// What the provider says, if there is none.
pub fn read_id_token(status: u16, body: &str) -> Result<String, String> {
    let json: Value = serde_json::from_str(body).unwrap_or_default();
    match (status, json.get("id_token").and_then(Value::as_str)) {
        (200, Some(token)) => Ok(token.to_owned()),
        _ => Err(reason_of(status, &json)),
    }
}

fn hashed(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, text.as_bytes()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use ring::signature::{Ed25519KeyPair, KeyPair};
    use serde_json::json;

    use super::IdTokenError::*;
    use super::*;

    const ISSUER: &str = "https://idp.test/realm";

    fn client() -> OidcClient {
        OidcClient {
            issuer: ISSUER.to_owned(),
            id: "console".to_owned(),
            secret: None,
            scope: "openid email".to_owned(),
            principal_claim: "email".to_owned(),
            clock_skew_s: 30,
        }
    }

    fn changed(mut json: Value, changes: &Value) -> String {
        json.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        json.to_string()
    }

    fn metadata(changes: &Value) -> Result<ProviderMetadata, String> {
        let document = json!({
            "issuer": ISSUER,
            "authorization_endpoint": "https://idp.test/auth?p=1",
            "token_endpoint": "https://idp.test/token",
            "jwks_uri": "https://idp.test/keys",
        });
        client().read_metadata(&changed(document, changes))
    }

    #[test]
    fn id_token_counts_only_for_its_login_client_and_cluster() {
        let key = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
        let x = URL_SAFE_NO_PAD.encode(key.public_key());
        let keys = json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": x}]});
        let (keys, client) = (Keys::parse(&keys.to_string()).unwrap(), client());
        let login = |cluster_id, secret| OidcLogin { client: &client, cluster_id, secret };
        let nonce =
            |cluster_id, secret| json!({"nonce": login(cluster_id, secret).derived("nonce")});
        for (changes, expected) in [
            (json!({}), None),
            (
                json!({"aud": ["other", "console"], "azp": "console", "email_verified": "true"}),
                None,
            ),
            (json!({"iss": "https://idp.test/other"}), Some(OtherIssuer)),
            (json!({"aud": "other"}), Some(OtherAudience)),
            (json!({"aud": ["other", "console"], "azp": "other"}), Some(OtherAudience)),
            (json!({"aud": ["other", "console"]}), Some(OtherAudience)),
            (json!({"email": "ada@shop.test\u{a0}"}), Some(Invalid(malformed("email")))),
            (json!({"exp": 960}), Some(Invalid(BearerError::Expired))),
            (json!({"nonce": null}), Some(OtherNonce)),
            (nonce("c", "other"), Some(OtherNonce)),
            (nonce("other", "s"), Some(OtherNonce)),
            (json!({"email": null}), Some(NoUser("email".to_owned()))),
            (json!({"email_verified": false}), Some(UnverifiedEmail)),
            (json!({"email_verified": "false"}), Some(UnverifiedEmail)),
        ] {
            let claims = json!({
                "iss": ISSUER, "aud": "console", "iat": 900, "exp": 2_000, "email": "ada@shop.test",
                "nonce": nonce("c", "s")["nonce"],
            });
            let parts = [r#"{"alg":"EdDSA"}"#.to_owned(), changed(claims, &changes)];
            let signed = parts.map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
            let token = format!("{signed}.{}", URL_SAFE_NO_PAD.encode(key.sign(signed.as_bytes())));
            let user = login("c", "s").verify(&token, &keys, 1_000_000).map(|it| it.user);
            assert_eq!(user, expected.map_or(Ok("ada@shop.test".to_owned()), Err), "{changes}");
            let forged = format!("{signed}.{}", URL_SAFE_NO_PAD.encode(key.sign(b"other")));
            let refused = login("c", "s").verify(&forged, &keys, 1_000_000);
            assert_eq!(refused, Err(Invalid(BearerError::WrongSignature)));
        }
    }

    #[test]
    fn authorization_url_reveals_neither_the_secret_nor_the_code_verifier() {
        let client = client();
        let login = OidcLogin { client: &client, cluster_id: "c", secret: "hush-hush" };
        let url = login.authorization_url(&metadata(&json!({})).unwrap(), "https://a.test/?b&c");
        assert!(url.starts_with("https://idp.test/auth?p=1&response_type=code&"), "{url}");
        assert!(url.contains("&redirect_uri=https%3A%2F%2Fa.test%2F%3Fb%26c&"), "{url}");
        assert!(!url.contains("hush-hush") && !url.contains(&login.derived("verifier")), "{url}");
        // RFC 7636, appendix B.
        let challenge = hashed("dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk");
        assert_eq!(challenge, "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM");
    }

    #[test]
    fn client_secret_is_sent_as_the_provider_takes_it() {
        let basic = format!("Basic {}", STANDARD.encode("console:a%3Ab"));
        for (secret, methods, header, ends) in [
            (None, json!([]), None, "&client_id=console"),
            (Some("a:b"), json!([]), Some(basic), ""),
            (
                Some("a:b"),
                json!(["client_secret_post"]),
                None,
                "&client_id=console&client_secret=a%3Ab",
            ),
        ] {
            let client = OidcClient { secret: secret.map(|it| Secret(it.to_owned())), ..client() };
            let login = OidcLogin { client: &client, cluster_id: "c", secret: "s" };
            let provider = metadata(&json!({"token_endpoint_auth_methods_supported": methods}));
            let (authorization, body) = login.token_request(&provider.unwrap(), "1", "here");
            assert_eq!(authorization, header);
            assert!(body.ends_with(&format!("{}{ends}", login.derived("verifier"))), "{body}");
        }
    }

    #[test]
    fn discovery_refuses_another_issuer_and_endpoints_without_tls() {
        for (changes, says) in [
            (json!({"issuer": "https://idp.test/realm/"}), "must be exactly that"),
            (json!({"jwks_uri": null}), "no discovery document"),
            (json!({"jwks_uri": "http://idp.test/keys"}), "does not use https"),
            (json!({"token_endpoint": "http://localhost.idp.test/"}), "does not use https"),
            (json!({"token_endpoint": "http://localhost:1@idp.test/"}), "does not use https"),
            (json!({"authorization_endpoint": "javascript:alert(1)"}), "does not use https"),
        ] {
            let error = metadata(&changes).unwrap_err();
            assert!(error.contains(says), "{changes}: {error}");
        }
        assert!(
            ["http://localhost", "http://127.0.0.1:1/a", "http://[::1]"]
                .into_iter()
                .all(is_protected)
        );
    }
}
