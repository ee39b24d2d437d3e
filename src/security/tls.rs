//! The settings of TLS, by Kafka's names for them.

use std::fmt;
use std::path::PathBuf;

use crate::keystore::StoreType;
use crate::mapping_rules::MappingRules;
use crate::{SettingFault, Settings};

/// What a listener or a client needs for TLS.
#[derive(Debug, Clone, PartialEq)]
pub struct TlsSettings {
    /// This side's own key and certificates.
    pub key_store: Option<Store>,
    /// The authorities that this side trusts; none: those that the machine trusts.
    pub trust_store: Option<Store>,
    pub key_password: Option<Secret>,
    pub client_auth: ClientAuth,
    pub versions: Vec<TlsVersion>,
    /// The names of the cipher suites that may be used; empty: all.
    pub cipher_suites: Vec<String>,
    /// How a client's certificate becomes the name of a user.
    pub mapping_rules: MappingRules,
    /// True if a server's certificate must name its host.
    pub verifies_host_names: bool,
}

/// A text that is never shown.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// Bytes that are never shown.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretBytes(pub Vec<u8>);

impl fmt::Debug for SecretBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// A key store or trust store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Store {
    pub place: StorePlace,
    pub store_type: StoreType,
    pub password: Option<Secret>,
}

/// Where a store's bytes are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StorePlace {
    File(PathBuf),
    /// In the settings themselves, as PEM.
    Inline(Secret),
    /// In memory: another process has read the file of that name.
    Held {
        name: String,
        bytes: SecretBytes,
    },
}

/// Whether clients have to show a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientAuth {
    None,
    Requested,
    Required,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsVersion {
    V12,
    V13,
}

impl TlsVersion {
    fn read(name: &str) -> Result<Option<Self>, SettingFault> {
        match name {
            "TLSv1.2" => Ok(Some(Self::V12)),
            "TLSv1.3" => Ok(Some(Self::V13)),
            // They stand in old files beside the newer ones, and nobody should speak them.
            "TLSv1" | "TLSv1.1" | "SSLv3" => Ok(None),
            other => Err(SettingFault::new(
                PROTOCOLS,
                format!("{PROTOCOLS}: '{other}' is not known; there are TLSv1.2 and TLSv1.3"),
            )),
        }
    }
}

const CLIENT_AUTH: &str = "ssl.client.auth";
const PROTOCOLS: &str = "ssl.enabled.protocols";
const MAPPING_RULES: &str = "ssl.principal.mapping.rules";

impl TlsSettings {
    /// Reads the `ssl.` settings.
    ///
    /// # Errors
    /// The first setting that is wrong.
    pub fn read(settings: Settings<'_>) -> Result<Self, SettingFault> {
        // Empty, it says that names are not verified.
        let names = settings("ssl.endpoint.identification.algorithm");
        let settings: Settings<'_> =
            &|key: &str| settings(key).filter(|value| !value.trim().is_empty());
        let versions = settings(PROTOCOLS).unwrap_or_else(|| "TLSv1.2,TLSv1.3".to_owned());
        let versions: Vec<Option<TlsVersion>> =
            items(&versions).map(TlsVersion::read).collect::<Result<_, _>>()?;
        let versions: Vec<TlsVersion> = versions.into_iter().flatten().collect();
        if versions.is_empty() {
            let message =
                format!("{PROTOCOLS} has neither TLSv1.2 nor TLSv1.3; nothing older is spoken");
            return Err(SettingFault::new(PROTOCOLS, message));
        }
        let client_auth = settings(CLIENT_AUTH).map(|value| value.trim().to_lowercase());
        let client_auth = match client_auth.as_deref() {
            None | Some("none") => ClientAuth::None,
            Some("requested") => ClientAuth::Requested,
            Some("required") => ClientAuth::Required,
            Some(other) => {
                let message =
                    format!("{CLIENT_AUTH}: '{other}' is none of required, requested, none");
                return Err(SettingFault::new(CLIENT_AUTH, message));
            }
        };
        let mapping_rules = match settings(MAPPING_RULES) {
            None => MappingRules::default(),
            Some(rules) => MappingRules::parse(&rules).map_err(|why| {
                SettingFault::new(MAPPING_RULES, format!("{MAPPING_RULES}: {why}"))
            })?,
        };
        let cipher_suites = settings("ssl.cipher.suites").unwrap_or_default();
        Ok(Self {
            key_store: key_store(settings)?,
            trust_store: trust_store(settings)?,
            key_password: secret(settings, "ssl.key.password"),
            client_auth,
            versions,
            cipher_suites: items(&cipher_suites).map(str::to_owned).collect(),
            mapping_rules,
            verifies_host_names: names.is_none_or(|name| !name.trim().is_empty()),
        })
    }
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

fn secret(settings: Settings<'_>, key: &str) -> Option<Secret> {
    settings(key).map(Secret)
}

fn key_store(settings: Settings<'_>) -> Result<Option<Store>, SettingFault> {
    let (key, chain) = ("ssl.keystore.key", "ssl.keystore.certificate.chain");
    let inline = match (settings(key), settings(chain)) {
        (Some(key), Some(chain)) => Some(format!("{key}\n{chain}")),
        (None, None) => None,
        (Some(_), None) => {
            return Err(SettingFault::new(key, format!("{key} is set, and {chain} is not")));
        }
        (None, Some(_)) => {
            return Err(SettingFault::new(chain, format!("{chain} is set, and {key} is not")));
        }
    };
    store(settings, "ssl.keystore", key, inline)
}

fn trust_store(settings: Settings<'_>) -> Result<Option<Store>, SettingFault> {
    let key = "ssl.truststore.certificates";
    store(settings, "ssl.truststore", key, settings(key))
}

fn store(
    settings: Settings<'_>,
    prefix: &str,
    inline_key: &str,
    inline: Option<String>,
) -> Result<Option<Store>, SettingFault> {
    let key = |name: &str| format!("{prefix}.{name}");
    let location = settings(&key("location"));
    let type_key = key("type");
    let named = settings(&type_key);
    let store_type = match &named {
        None => None,
        Some(name) => Some(StoreType::from_name(name.trim()).ok_or_else(|| {
            let message = format!("{type_key}: '{name}' is none of PEM, PKCS12, JKS");
            SettingFault::new(&type_key, message)
        })?),
    };
    let (place, default_type) = match (inline, location) {
        (Some(_), Some(_)) => {
            let message =
                format!("{inline_key} and {} are both set; remove one of them", key("location"));
            return Err(SettingFault::new(inline_key, message));
        }
        (Some(text), None) => (StorePlace::Inline(Secret(text)), StoreType::Pem),
        (None, Some(path)) => (StorePlace::File(PathBuf::from(path.trim())), StoreType::Jks),
        (None, None) => return Ok(None),
    };
    let password = secret(settings, &key("password"));
    Ok(Some(Store { place, store_type: store_type.unwrap_or(default_type), password }))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn read(pairs: &[(&str, &str)]) -> Result<TlsSettings, String> {
        let get = |key: &str| {
            pairs.iter().find(|(name, _)| *name == key).map(|(_, value)| (*value).to_owned())
        };
        TlsSettings::read(&get).map_err(|fault| fault.to_string())
    }

    #[test]
    fn ssl_stores_are_configured_by_location_or_inline_pem() {
        let settings = read(&[
            ("ssl.keystore.location", "/k.jks"),
            ("ssl.keystore.password", "secret"),
            ("ssl.truststore.certificates", "-----BEGIN"),
            ("ssl.client.auth", "required"),
            ("ssl.enabled.protocols", "TLSv1.1, TLSv1.2"),
            ("ssl.endpoint.identification.algorithm", ""),
        ])
        .unwrap();
        let key_store = settings.key_store.as_ref().unwrap();
        assert_eq!(key_store.place, StorePlace::File("/k.jks".into()));
        assert_eq!(key_store.store_type, StoreType::Jks, "Kafka's default");
        assert_eq!(settings.trust_store.as_ref().unwrap().store_type, StoreType::Pem);
        assert_eq!(settings.client_auth, ClientAuth::Required);
        assert_eq!(settings.versions, [TlsVersion::V12]);
        assert!(!settings.verifies_host_names);
        assert!(!format!("{settings:?}").contains("secret"));
    }

    #[test]
    fn store_type_and_client_auth_are_read_in_any_letter_case() {
        let settings = read(&[
            ("ssl.keystore.location", "k.p12"),
            ("ssl.keystore.type", "pkcs12"),
            ("ssl.client.auth", "REQUIRED"),
        ])
        .unwrap();
        assert_eq!(settings.key_store.unwrap().store_type, StoreType::Pkcs12);
        assert_eq!(settings.client_auth, ClientAuth::Required);
    }

    #[test]
    fn invalid_ssl_setting_is_named_in_the_error() {
        for (pairs, said) in [
            (&[("ssl.client.auth", "yes")][..], "ssl.client.auth: 'yes' is none of"),
            (&[("ssl.enabled.protocols", "TLSv1")], "neither TLSv1.2 nor TLSv1.3"),
            (&[("ssl.enabled.protocols", "TLS")], "'TLS' is not known"),
            (&[("ssl.keystore.key", "x")], "ssl.keystore.certificate.chain is not"),
            (&[("ssl.truststore.certificates", "x"), ("ssl.truststore.location", "y")], "both set"),
            (
                &[("ssl.truststore.type", "BKS"), ("ssl.truststore.location", "y")],
                "'BKS' is none of PEM, PKCS12, JKS",
            ),
        ] {
            let error = read(pairs).unwrap_err();
            assert!(error.contains(said), "{error}");
        }
    }
}
