//! How a client gets a token from its issuer: by its secret (KIP-768), by an assertion in place of
//! the secret, or by an assertion as the grant (RFC 7523). The settings are Kafka's.

use std::path::PathBuf;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::assertion::{AssertionSettings, oauth_key, oauth_setting};
use crate::jaas::JaasConfig;
use crate::tls::{Secret, TlsSettings};
use crate::{SettingFault, Settings};
use ottla_types::text::printable;

const CLIENT_ID: &str = "client.credentials.client.id";
const CLIENT_SECRET: &str = "client.credentials.client.secret";
const RETRIEVER: &str = "jwt.retriever.class";
/// What Java's `URLEncoder` encodes.
const IN_FORMS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'*');

/// Where a client requests its tokens, and how.
#[derive(Debug, Clone, PartialEq)]
pub struct TokenRequest {
    pub url: String,
    /// For an `https:` address. As in Kafka, these are options of the login module.
    pub tls: TlsSettings,
    scope: Option<String>,
    grant: Grant,
}

#[derive(Debug, Clone, PartialEq)]
enum Grant {
    /// The value of the header `Authorization`.
    ClientSecret(Secret),
    ClientAssertion {
        id: Option<String>,
        assertion: Assertion,
    },
    JwtBearer(Assertion),
}

/// A signed statement of who the client is.
#[derive(Debug, Clone, PartialEq)]
pub enum Assertion {
    /// Something else signs and renews it.
    File(PathBuf),
    Signed(AssertionSettings),
}

impl Assertion {
    fn read(settings: Settings<'_>) -> Result<Self, SettingFault> {
        match oauth_setting(settings, "assertion.file") {
            Some(path) => Ok(Self::File(path.into())),
            None => AssertionSettings::read(settings).map(Self::Signed),
        }
    }
}

impl TokenRequest {
    /// Reads the settings `sasl.oauthbearer.*`, and the older options of the login module.
    ///
    /// # Errors
    /// A setting is missing or wrong.
    pub fn read(
        url: &str,
        module: &JaasConfig,
        settings: Settings<'_>,
    ) -> Result<Self, SettingFault> {
        let option = |name: &str| module.option(name).map(str::to_owned);
        let either = |key: &str, name: &str| oauth_setting(settings, key).or_else(|| option(name));
        let is_set = |key: &str| oauth_setting(settings, key).is_some();
        let id = either(CLIENT_ID, "clientId");
        let grant = if is_jwt_bearer(settings)? {
            Grant::JwtBearer(Assertion::read(settings)?)
        } else if is_set("assertion.file") || is_set("assertion.claim.iss") {
            Grant::ClientAssertion { id, assertion: Assertion::read(settings)? }
        } else {
            let id = id.ok_or_else(|| missing(CLIENT_ID))?;
            let secret = either(CLIENT_SECRET, "clientSecret");
            let secret = secret.ok_or_else(|| missing(CLIENT_SECRET))?;
            let is_encoded = oauth_setting(settings, "header.urlencode");
            let pair = match is_encoded.is_some_and(|it| it.eq_ignore_ascii_case("true")) {
                true => format!("{}:{}", encode(&id), encode(&secret)),
                false => format!("{id}:{secret}"),
            };
            Grant::ClientSecret(Secret(format!("Basic {}", STANDARD.encode(pair))))
        };
        let tls = TlsSettings::read(&option)?;
        Ok(Self { url: url.to_owned(), tls, scope: either("scope", "scope"), grant })
    }

    /// The assertion whose text [`Self::form`] needs, if it needs one.
    #[must_use]
    pub fn assertion(&self) -> Option<&Assertion> {
        match &self.grant {
            Grant::ClientSecret(_) => None,
            Grant::ClientAssertion { assertion, .. } | Grant::JwtBearer(assertion) => {
                Some(assertion)
            }
        }
    }

    /// The value of the header `Authorization`, if the request has one.
    #[must_use]
    pub fn authorization(&self) -> Option<String> {
        match &self.grant {
            Grant::ClientSecret(header) => Some(header.0.clone()),
            Grant::ClientAssertion { .. } | Grant::JwtBearer(_) => None,
        }
    }

    /// The body of the request.
    #[must_use]
    pub fn form(&self, assertion: Option<&str>) -> String {
        let by_credentials = ("grant_type", Some("client_credentials"));
        let mut fields = match &self.grant {
            Grant::ClientSecret(_) => vec![by_credentials],
            Grant::ClientAssertion { id, .. } => {
                let kind = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
                vec![
                    by_credentials,
                    ("client_assertion_type", Some(kind)),
                    ("client_assertion", assertion),
                    ("client_id", id.as_deref()),
                ]
            }
            Grant::JwtBearer(_) => {
                let kind = "urn:ietf:params:oauth:grant-type:jwt-bearer";
                vec![("grant_type", Some(kind)), ("assertion", assertion)]
            }
        };
        fields.push(("scope", self.scope.as_deref()));
        encode_form(fields.into_iter().filter_map(|(name, value)| Some((name, value?))))
    }
}

/// Tells which of Kafka's classes the settings name. No other can run here.
fn is_jwt_bearer(settings: Settings<'_>) -> Result<bool, SettingFault> {
    let Some(class) = oauth_setting(settings, RETRIEVER) else { return Ok(false) };
    match class.strip_prefix("org.apache.kafka.common.security.oauthbearer.") {
        Some("JwtBearerJwtRetriever") => Ok(true),
        Some("DefaultJwtRetriever" | "ClientCredentialsJwtRetriever") => Ok(false),
        _ => {
            let key = oauth_key(RETRIEVER);
            let message = format!(
                "{key}: '{class}' is neither Kafka's ClientCredentialsJwtRetriever nor its \
                 JwtBearerJwtRetriever; let it write its token into a file, and name that as \
                 sasl.oauthbearer.token.endpoint.url=file:///run/token"
            );
            Err(SettingFault::new(&key, message))
        }
    }
}

fn missing(name: &str) -> SettingFault {
    let key = oauth_key(name);
    let message = format!(
        "{key} is not set: the issuer of tokens needs the client's id and secret, or an assertion \
         (sasl.oauthbearer.assertion.file)"
    );
    SettingFault::new(&key, message)
}

pub(super) fn encode_form<'a>(fields: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let fields = fields.into_iter().map(|(name, value)| format!("{name}={}", encode(value)));
    fields.collect::<Vec<_>>().join("&")
}

pub(super) fn encode(text: &str) -> String {
    utf8_percent_encode(text, IN_FORMS).to_string()
}

/// A token as its issuer hands it out. It has no `Debug`, so that it reaches no log.
pub struct IssuedToken {
    pub token: String,
    /// Zero if the issuer does not say.
    pub lasts: Duration,
}

impl IssuedToken {
    /// Reads the issuer's response.
    ///
    /// # Errors
    /// What the issuer says, if the response has no token.
    pub fn read(status: u16, body: &str) -> Result<Self, String> {
        let json: Value = serde_json::from_str(body).unwrap_or_default();
        let text = |name: &str| json.get(name)?.as_str().filter(|text| !text.trim().is_empty());
        if let (200..300, Some(token)) = (status, text("access_token").or(text("id_token"))) {
            // Some issuers write the number as a text.
            let seconds = json.get("expires_in").and_then(Value::as_u64);
            let seconds = seconds.or_else(|| text("expires_in")?.parse().ok()).unwrap_or(0);
            return Ok(Self {
                token: token.trim().to_owned(),
                lasts: Duration::from_secs(seconds),
            });
        }
        Err(reason_of(status, &json))
    }
}

/// What an issuer says in a response without a token.
pub(super) fn reason_of(status: u16, json: &Value) -> String {
    let text = |name: &str| json.get(name)?.as_str().filter(|text| !text.trim().is_empty());
    let mut reason = format!("the answer is HTTP status {status}, without a token");
    for said in [text("error"), text("error_description")].into_iter().flatten() {
        reason.push_str(": ");
        reason.extend(printable(said).chars().take(300));
    }
    reason
}
