//! The assertions that a client signs to get a token (`sasl.oauthbearer.assertion.*`).

use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Map, Value};

use crate::tls::Secret;
use crate::{SettingFault, Settings};

const KEY_FILE: &str = "assertion.private.key.file";
const ALGORITHM: &str = "assertion.algorithm";

/// Returns the whole name of a setting.
pub(super) fn oauth_key(name: &str) -> String {
    format!("sasl.oauthbearer.{name}")
}

/// Returns the value of a setting, unless it is blank.
pub(super) fn oauth_setting(settings: Settings<'_>, name: &str) -> Option<String> {
    let value = settings(&oauth_key(name))?;
    Some(value.trim().to_owned()).filter(|value| !value.is_empty())
}

/// How an assertion is signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AssertionAlgorithm {
    Rs256,
    Es256,
}

impl AssertionAlgorithm {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Rs256 => "RS256",
            Self::Es256 => "ES256",
        }
    }
}

/// What a client's assertions say, and what they are signed with.
#[derive(Debug, Clone, PartialEq)]
pub struct AssertionSettings {
    pub algorithm: AssertionAlgorithm,
    /// A private key in PEM.
    pub key_file: PathBuf,
    pub passphrase: Option<Secret>,
    /// JSON with more fields for `header` and `payload`.
    pub template_file: Option<PathBuf>,
    claims: Map<String, Value>,
    valid_before_s: i64,
    valid_after_s: i64,
    has_id: bool,
}

impl AssertionSettings {
    pub(super) fn read(settings: Settings<'_>) -> Result<Self, SettingFault> {
        let setting = |name: &str| oauth_setting(settings, name);
        let fault = |name: &str, what: &str| {
            let key = oauth_key(name);
            SettingFault::new(&key, format!("{key} {what}"))
        };
        let seconds = |name: &str, default: i64, most: i64| {
            let number = setting(name).map_or(Some(default), |text| text.parse().ok());
            let number = number.filter(|number| (0..=most).contains(number));
            number.ok_or_else(|| fault(name, &format!("must be a number from 0 to {most}")))
        };
        let algorithm = match setting(ALGORITHM).map(|name| name.to_uppercase()).as_deref() {
            None | Some("RS256") => AssertionAlgorithm::Rs256,
            Some("ES256") => AssertionAlgorithm::Es256,
            Some(_) => return Err(fault(ALGORITHM, "must be RS256 or ES256")),
        };
        let key_file = setting(KEY_FILE).ok_or_else(|| {
            fault(KEY_FILE, "is not set, nor is sasl.oauthbearer.assertion.file: set one of them")
        })?;
        let claim = |name: &str| {
            Some((name.to_owned(), Value::from(setting(&format!("assertion.claim.{name}"))?)))
        };
        let has_id = setting("assertion.claim.jti.include");
        Ok(Self {
            algorithm,
            key_file: key_file.into(),
            passphrase: setting("assertion.private.key.passphrase").map(Secret),
            template_file: setting("assertion.template.file").map(PathBuf::from),
            claims: ["aud", "iss", "sub"].into_iter().filter_map(claim).collect(),
            valid_before_s: seconds("assertion.claim.nbf.seconds", 60, 3_600)?,
            valid_after_s: seconds("assertion.claim.exp.seconds", 300, 86_400)?,
            has_id: has_id.is_some_and(|it| it.eq_ignore_ascii_case("true")),
        })
    }

    /// Returns an assertion up to its signature. `id` is a random text. As in Kafka, the template
    /// overrides the claims of the settings, but neither the times nor the algorithm.
    ///
    /// # Errors
    /// What is wrong with the template.
    pub fn unsigned(&self, template: Option<&str>, now_s: i64, id: &str) -> Result<String, String> {
        let template: Map<String, Value> = serde_json::from_str(template.unwrap_or("{}"))
            .map_err(|error| format!("it is no JSON object: {error}"))?;
        let part = |name: &str| match template.get(name) {
            None => Ok(Map::new()),
            Some(Value::Object(fields)) => Ok(fields.clone()),
            Some(_) => Err(format!("its {name} is no JSON object")),
        };
        let mut header = part("header")?;
        header.insert("alg".to_owned(), self.algorithm.name().into());
        header.insert("typ".to_owned(), "JWT".into());
        let mut payload = self.claims.clone();
        payload.extend(part("payload")?);
        payload.insert("iat".to_owned(), now_s.into());
        payload.insert("nbf".to_owned(), (now_s - self.valid_before_s).into());
        payload.insert("exp".to_owned(), (now_s + self.valid_after_s).into());
        if self.has_id {
            payload.insert("jti".to_owned(), id.into());
        }
        let encode = |fields| URL_SAFE_NO_PAD.encode(Value::Object(fields).to_string());
        Ok([header, payload].map(encode).join("."))
    }
}
