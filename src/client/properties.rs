//! `key=value` pairs as in Kafka's tools, from flags and from `.properties` files.

use std::collections::BTreeMap;
use std::path::Path;
use std::str::FromStr;

use ottla_storage::{ConfigProviders, is_about_providers, read_text};
use ottla_types::properties;

/// An invalid setting, or an unreadable file of settings.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct SettingError {
    message: String,
    #[source]
    cause: Option<Box<dyn std::error::Error + Send + Sync>>,
}

impl SettingError {
    /// `message` says what is wrong and what would be right.
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), cause: None }
    }

    /// Like [`SettingError::new`], with the underlying error.
    pub fn caused(
        message: impl Into<String>,
        cause: impl std::error::Error + Send + Sync + 'static,
    ) -> Self {
        Self { message: message.into(), cause: Some(Box::new(cause)) }
    }
}

/// Settings by Kafka's names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Properties(BTreeMap<String, Setting>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Setting {
    value: String,
    /// The file and line of the setting, if it comes from a file.
    location: Option<String>,
}

impl Properties {
    /// Reads `key=value` pairs. Later ones replace earlier ones. Spaces around the key are removed,
    /// but the value stays as it is, since a separator may be a space.
    pub fn from_pairs<'a>(
        pairs: impl IntoIterator<Item = &'a String>,
    ) -> Result<Self, SettingError> {
        let mut properties = Self::default();
        for pair in pairs {
            let Some((key, value)) = pair.split_once('=') else {
                return Err(SettingError::new(format!("'{pair}' is not of the form key=value")));
            };
            if key.trim().is_empty() {
                return Err(SettingError::new(format!("'{pair}' has no key before the '='")));
            }
            properties.set(key.trim(), value);
        }
        Ok(properties)
    }

    /// Reads a Java properties file in any common encoding.
    pub fn from_file(path: &Path) -> Result<Self, SettingError> {
        let text = read_text(path).map_err(|error| {
            let what = format!("cannot read the properties file {}", path.display());
            SettingError::caused(what, error)
        })?;
        let mut settings = BTreeMap::new();
        for property in properties::read(&text) {
            let location = format!("{}:{}", path.display(), property.line);
            let value = property
                .value
                .map_err(|why| SettingError::new(format!("{location}: {}: {why}", property.key)))?;
            settings.insert(property.key, Setting { value, location: Some(location) });
        }
        let mut properties = Self(settings);
        properties.resolve()?;
        Ok(properties)
    }

    /// Fetches the values that stand elsewhere.
    fn resolve(&mut self) -> Result<(), SettingError> {
        let of_providers = self.0.iter().filter(|(key, _)| is_about_providers(key));
        let of_providers =
            of_providers.map(|(key, setting)| (key.as_str(), setting.value.as_str()));
        let providers = ConfigProviders::read(&of_providers.collect())
            .map_err(|(key, message)| self.wrong(&key, message))?;
        self.0.retain(|key, _| !is_about_providers(key));
        for (key, setting) in &mut self.0 {
            let resolved = providers.resolve(&setting.value, &|name| std::env::var_os(name));
            setting.value = resolved.map_err(|why| {
                let location = setting.location.as_deref().unwrap_or_default();
                SettingError::new(format!("{location}: {key}={why}"))
            })?;
        }
        Ok(())
    }

    /// Reads an optional file, and then the pairs from flags, which override it.
    pub fn from_file_and_pairs<'a>(
        file: Option<&Path>,
        pairs: impl IntoIterator<Item = &'a String>,
    ) -> Result<Self, SettingError> {
        let mut properties = file.map(Self::from_file).transpose()?.unwrap_or_default();
        properties.extend(Self::from_pairs(pairs)?);
        Ok(properties)
    }

    pub fn set(&mut self, key: &str, value: &str) {
        self.0.insert(key.to_owned(), Setting { value: value.to_owned(), location: None });
    }

    /// Sets a value unless the key has one.
    pub fn set_default(&mut self, key: &str, value: &str) {
        if !self.0.contains_key(key) {
            self.set(key, value);
        }
    }

    /// Adds all settings of `other`, which override the present ones.
    pub fn extend(&mut self, other: Properties) {
        self.0.extend(other.0);
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(|setting| setting.value.as_str())
    }

    /// Puts the file and line of `key` in front of `message`, if it comes from a file.
    pub fn with_location(&self, key: &str, message: impl Into<String>) -> String {
        let message = message.into();
        match self.0.get(key).and_then(|setting| setting.location.as_ref()) {
            Some(location) => format!("{location}: {message}"),
            None => message,
        }
    }

    pub fn wrong(&self, key: &str, message: impl Into<String>) -> SettingError {
        SettingError::new(self.with_location(key, message))
    }

    /// True if `key` is set to `true`, in any case; `default` if it is not set.
    pub fn is_true(&self, key: &str, default: bool) -> bool {
        self.get(key).map_or(default, |value| value.trim().eq_ignore_ascii_case("true"))
    }

    /// Parses the value of `key`, or returns `default` if it is not set.
    pub fn parse<T: FromStr>(&self, key: &str, default: T) -> Result<T, SettingError> {
        match self.get(key) {
            None => Ok(default),
            Some(value) => value.trim().parse().map_err(|_| {
                self.wrong(key, format!("Invalid value '{value}' for configuration {key}"))
            }),
        }
    }

    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn pairs(list: &[&str]) -> Result<Properties, SettingError> {
        Properties::from_pairs(&list.iter().map(|pair| (*pair).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn property_is_split_at_the_first_equals_sign() {
        for (given, key, value) in [
            ("parse.key=true", "parse.key", Some("true")),
            ("key.separator==", "key.separator", Some("=")),
            ("key.separator= ", "key.separator", Some(" ")),
            ("null.marker=", "null.marker", Some("")),
            (" acks =all", "acks", Some("all")),
        ] {
            assert_eq!(pairs(&[given]).unwrap().get(key), value, "{given}");
        }
        assert!(pairs(&["acks"]).is_err());
        assert!(pairs(&["=all"]).is_err());
    }

    #[test]
    fn property_flags_override_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("client.properties");
        std::fs::write(&path, "# a comment\nacks=1\nlinger.ms = 5\n").unwrap();
        let properties =
            Properties::from_file_and_pairs(Some(&path), &["acks=all".to_owned()]).unwrap();
        assert_eq!(properties.get("acks"), Some("all"));
        assert_eq!(properties.parse("linger.ms", 0).unwrap(), 5);
    }

    #[test]
    fn properties_file_parses_alike_in_any_encoding_and_line_ending() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("client.properties");
        let text = "client.id=Jürgen\nlinger.ms=soon\n";
        let utf16 = text.encode_utf16().flat_map(u16::to_le_bytes);
        for bytes in [
            text.as_bytes().to_vec(),
            [&b"\xef\xbb\xbf"[..], text.replace('\n', "\r\n").as_bytes()].concat(),
            text.chars().map(|letter| u8::try_from(letter).unwrap()).collect(),
            [0xff, 0xfe].into_iter().chain(utf16).collect(),
        ] {
            std::fs::write(&path, &bytes).unwrap();
            let properties = Properties::from_file(&path).unwrap();
            assert_eq!(properties.get("client.id"), Some("Jürgen"), "{bytes:?}");
            let error = properties.parse("linger.ms", 0_u64).unwrap_err().to_string();
            let location = format!("{}:2: Invalid value 'soon'", path.display());
            assert!(error.starts_with(&location), "{error}");
        }
        std::fs::write(&path, "a=1\nssl.keystore.location=C:\\users\\me\n").unwrap();
        let error = Properties::from_file(&path).unwrap_err().to_string();
        assert!(error.contains("client.properties:2: ssl.keystore.location: '\\users'"), "{error}");
    }

    #[test]
    fn wrong_type_error_names_value_and_key() {
        let error = pairs(&["linger.ms=soon"]).unwrap().parse("linger.ms", 0_u64).unwrap_err();
        assert_eq!(error.to_string(), "Invalid value 'soon' for configuration linger.ms");
    }
}
