//! The settings by which a client signs in. Their names are Kafka's.

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::bearer::{TokenRequest, is_extension};
use crate::jaas::JaasConfig;
use crate::sasl::Mechanism;
use crate::sasl::aws_iam::{self, AwsKeys};
use crate::sasl::client::Credential;
use crate::{SettingFault, Settings};

const MECHANISM: &str = "sasl.mechanism";
const JAAS: &str = "sasl.jaas.config";
/// The option of a login module whose user is a delegation token.
const TOKEN: &str = "tokenauth";
const TOKEN_ENDPOINT: &str = "sasl.oauthbearer.token.endpoint.url";

/// Where a client's credential comes from.
#[derive(Debug, Clone, PartialEq)]
pub enum SignIn {
    With(Credential),
    /// A file with a bearer token, read at each sign-in: something else renews it.
    TokenFile(PathBuf),
    /// An issuer of bearer tokens.
    Issuer(Box<TokenRequest>),
    /// Keys with which it makes tokens for Amazon MSK.
    AwsIam(AwsKeys),
}

impl SignIn {
    /// Reads a client's settings. The login modules of its JAAS file count if the settings have none.
    ///
    /// # Errors
    /// A setting is missing or wrong.
    pub fn read(settings: Settings<'_>, of_file: &[JaasConfig]) -> Result<Self, SettingFault> {
        let (mechanism, jaas) = login_module(settings, of_file)?;
        if is_for_aws(settings) {
            let keys = AwsKeys::read(&jaas)
                .map_err(|why| SettingFault::new(JAAS, format!("{JAAS}: {why}")));
            return keys.map(Self::AwsIam);
        }
        if mechanism != Mechanism::OAuthBearer {
            return Self::of_jaas(mechanism, &jaas, settings);
        }
        let url = settings(TOKEN_ENDPOINT).unwrap_or_default();
        match url.trim().split_once(':') {
            Some(("file", _)) => token_file(settings),
            Some(("http" | "https", _)) => {
                Ok(Self::Issuer(Box::new(TokenRequest::read(url.trim(), &jaas, settings)?)))
            }
            _ => Err(SettingFault::new(
                TOKEN_ENDPOINT,
                format!(
                    "{TOKEN_ENDPOINT} must be the issuer's address, as https://…, or a file with a \
                     token, as file:///run/token"
                ),
            )),
        }
    }

    /// Takes the credential from a login module's options.
    ///
    /// # Errors
    /// An option is missing.
    pub fn of_jaas(
        mechanism: Mechanism,
        jaas: &JaasConfig,
        settings: Settings<'_>,
    ) -> Result<Self, SettingFault> {
        if mechanism == Mechanism::OAuthBearer {
            return token_file(settings);
        }
        let option = |name: &str| {
            jaas.option(name).map(str::to_owned).ok_or_else(|| {
                SettingFault::new(
                    JAAS,
                    format!("{JAAS} has no {name}; write it as {}", example(mechanism)),
                )
            })
        };
        let (user, password) = (option("username")?, option("password")?);
        let has_token = jaas.option(TOKEN).is_some_and(|it| it.eq_ignore_ascii_case("true"));
        Ok(Self::With(match mechanism.scram_code() {
            Some(_) if has_token => Credential::Delegated { mechanism, id: user, password },
            _ => Credential::Password { mechanism, user, password },
        }))
    }
}

/// Reads the options `extension_NAME` of a client's login module. They go with its bearer tokens.
///
/// # Errors
/// One cannot be sent.
pub fn extensions(
    settings: Settings<'_>,
    of_file: &[JaasConfig],
) -> Result<BTreeMap<String, String>, SettingFault> {
    let options = login_module(settings, of_file)?.1.options.into_iter();
    let extensions = options
        .filter_map(|(name, value)| Some((name.strip_prefix("extension_")?.to_owned(), value)));
    let checked = extensions.map(|(name, value)| match is_extension(&name, &value) {
        true => Ok((name, value)),
        false => Err(SettingFault::new(
            JAAS,
            format!("{JAAS}: in an option extension_NAME, the name has only letters and is not 'auth', and the value is printable ASCII"),
        )),
    });
    checked.collect()
}

/// True for both ways in which AWS's library for Java is set up.
fn is_for_aws(settings: Settings<'_>) -> bool {
    let handler = settings("sasl.login.callback.handler.class").unwrap_or_default();
    settings(MECHANISM).is_some_and(|name| name.trim().eq_ignore_ascii_case(aws_iam::MECHANISM))
        || handler.trim().ends_with(".IAMOAuthBearerLoginCallbackHandler")
}

fn login_module(
    settings: Settings<'_>,
    of_file: &[JaasConfig],
) -> Result<(Mechanism, JaasConfig), SettingFault> {
    let mechanism = match is_for_aws(settings) {
        true => Mechanism::OAuthBearer,
        false => Mechanism::from_name(settings(MECHANISM).as_deref().unwrap_or("GSSAPI").trim())
            .map_err(|why| SettingFault::new(MECHANISM, format!("{MECHANISM}: {why}")))?,
    };
    let jaas = match settings(JAAS) {
        Some(text) => JaasConfig::parse(&text)
            .map_err(|why| SettingFault::new(JAAS, format!("{JAAS}: {why}")))?,
        None => module_for(mechanism, of_file)?.clone(),
    };
    Ok((mechanism, jaas))
}

/// Finds the login module of the mechanism, or else the first.
fn module_for(mechanism: Mechanism, modules: &[JaasConfig]) -> Result<&JaasConfig, SettingFault> {
    let class = example(mechanism).split(' ').next();
    let own = modules.iter().find(|it| Some(it.module.as_str()) == class);
    own.or(modules.first()).ok_or_else(|| {
        let (name, example) = (mechanism.name(), example(mechanism));
        SettingFault::new(JAAS, format!("{JAAS} is not set; {name} needs it: {example}"))
    })
}

fn token_file(settings: Settings<'_>) -> Result<SignIn, SettingFault> {
    let url = settings(TOKEN_ENDPOINT).unwrap_or_default();
    match url.trim().strip_prefix("file:") {
        Some(path) => Ok(SignIn::TokenFile(PathBuf::from(path.trim_start_matches("//")))),
        None => Err(SettingFault::new(
            TOKEN_ENDPOINT,
            format!(
                "{TOKEN_ENDPOINT}: only files are read, as file:///run/token; let something else \
                 fetch the token"
            ),
        )),
    }
}

/// The login module that users write for a mechanism.
fn example(mechanism: Mechanism) -> &'static str {
    match mechanism {
        Mechanism::Plain => {
            "org.apache.kafka.common.security.plain.PlainLoginModule required \
             username=\"…\" password=\"…\";"
        }
        Mechanism::ScramSha256 | Mechanism::ScramSha512 => {
            "org.apache.kafka.common.security.scram.ScramLoginModule required \
             username=\"…\" password=\"…\";"
        }
        Mechanism::OAuthBearer => {
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;"
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn read(pairs: &[(&str, &str)]) -> Result<SignIn, String> {
        let get = |key: &str| {
            pairs.iter().find(|(name, _)| *name == key).map(|(_, value)| (*value).to_owned())
        };
        SignIn::read(&get, &[]).map_err(|fault| fault.to_string())
    }

    #[test]
    fn client_sasl_settings_are_parsed() {
        let module = "x.ScramLoginModule required username=\"ada\" password=\"p\";";
        let read_in = read(&[("sasl.mechanism", "SCRAM-SHA-512"), ("sasl.jaas.config", module)]);
        let expected = Credential::Password {
            mechanism: Mechanism::ScramSha512,
            user: "ada".to_owned(),
            password: "p".to_owned(),
        };
        assert_eq!(read_in, Ok(SignIn::With(expected)));
        let module =
            "x.ScramLoginModule required username=\"id\" password=\"p\" tokenauth=\"true\";";
        let read_in = read(&[("sasl.mechanism", "SCRAM-SHA-256"), ("sasl.jaas.config", module)]);
        let expected = Credential::Delegated {
            mechanism: Mechanism::ScramSha256,
            id: "id".to_owned(),
            password: "p".to_owned(),
        };
        assert_eq!(read_in, Ok(SignIn::With(expected)));
        let token = "x.OAuthBearerLoginModule required;";
        let read_in = read(&[
            ("sasl.mechanism", "OAUTHBEARER"),
            ("sasl.jaas.config", token),
            ("sasl.oauthbearer.token.endpoint.url", "file:///run/token"),
        ]);
        assert_eq!(read_in, Ok(SignIn::TokenFile(PathBuf::from("/run/token"))));
    }

    #[test]
    fn missing_sasl_setting_is_named_in_the_error() {
        for (pairs, said) in [
            (&[][..], "GSSAPI (Kerberos) is not supported"),
            (&[("sasl.mechanism", "PLAIN")], "sasl.jaas.config is not set; PLAIN needs it"),
            (
                &[
                    ("sasl.mechanism", "PLAIN"),
                    ("sasl.jaas.config", "a.B required username=\"x\";"),
                ],
                "has no password",
            ),
            (&[("sasl.mechanism", "PLAIN"), ("sasl.jaas.config", "a")], "sasl.jaas.config: the"),
        ] {
            let error = read(pairs).unwrap_err();
            assert!(error.contains(said), "{error}");
        }
    }
}
