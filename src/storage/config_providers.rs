//! Values of a properties file that stand elsewhere, by Kafka's `config.providers`:
//! `${env:NAME}`, `${file:PATH:KEY}` and `${directory:PATH:FILE}`, with the names that the file gives them.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;

use regex::Regex;

use crate::read_text;
use ottla_types::properties;

const NAMES: &str = "config.providers";
const KAFKA: &str = "org.apache.kafka.common.config.provider.";
const CLASSES: [(&str, Kind); 3] = [
    ("EnvVarConfigProvider", Kind::Environment),
    ("FileConfigProvider", Kind::File),
    ("DirectoryConfigProvider", Kind::Directory),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Environment,
    File,
    Directory,
}

#[derive(Debug)]
struct Provider {
    kind: Kind,
    /// The paths below which it may read (`allowed.paths`); none: everywhere.
    paths: Option<Vec<String>>,
    /// The variables that it may read (`allowlist.pattern`).
    variables: Option<Regex>,
}

/// The providers that settings name.
#[derive(Debug, Default)]
pub struct ConfigProviders(BTreeMap<String, Provider>);

/// The key that is wrong, and a sentence that names it.
pub type ProviderFault = (String, String);

/// True for a key that says where values are, and is none itself.
pub fn is_about_providers(key: &str) -> bool {
    key.strip_prefix(NAMES).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

impl ConfigProviders {
    /// Reads the keys `config.providers…` of some settings.
    ///
    /// # Errors
    /// A provider cannot be had as it is described.
    pub fn read(settings: &BTreeMap<&str, &str>) -> Result<Self, ProviderFault> {
        let names = settings.get(NAMES).copied().unwrap_or_default();
        let mut providers = BTreeMap::new();
        for name in names.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            let (class_key, prefix) =
                (format!("{NAMES}.{name}.class"), format!("{NAMES}.{name}.param."));
            let class = settings.get(class_key.as_str()).map_or("", |class| class.trim());
            let known = CLASSES.iter().find(|(known, _)| class.strip_prefix(KAFKA) == Some(known));
            let Some((_, kind)) = known else {
                let all = CLASSES.map(|(class, _)| format!("{KAFKA}{class}")).join(", ");
                let message = format!("{class_key}: '{class}' is none of {all}");
                return Err((class_key, message));
            };
            let mut provider = Provider { kind: *kind, paths: None, variables: None };
            for (key, value) in settings {
                match (kind, key.strip_prefix(&prefix)) {
                    (_, None) => {}
                    (Kind::Environment, Some("allowlist.pattern")) => {
                        let pattern = Regex::new(&format!("^(?:{value})$"));
                        let pattern = pattern.map_err(|_| {
                            (
                                (*key).to_owned(),
                                format!("{key}: '{value}' is no regular expression"),
                            )
                        })?;
                        provider.variables = Some(pattern);
                    }
                    (Kind::File | Kind::Directory, Some("allowed.paths")) => {
                        let paths = value.split(',').map(|path| path.trim().to_owned());
                        provider.paths = Some(paths.collect());
                    }
                    (_, Some(_)) => {
                        return Err(((*key).to_owned(), format!("{key} is not known: remove it")));
                    }
                }
            }
            providers.insert(name.to_owned(), provider);
        }
        Ok(Self(providers))
    }

    /// Puts the values in the places of their names. Text in which no provider is named stays.
    ///
    /// # Errors
    /// A sentence about a value that is not there.
    pub fn resolve(
        &self,
        text: &str,
        environment: &dyn Fn(&str) -> Option<OsString>,
    ) -> Result<String, String> {
        let mut resolved = String::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once("${").filter(|_| !self.0.is_empty()) {
            resolved.push_str(before);
            let found = after.split_once('}').and_then(|(name, behind)| {
                let (provider, place) = name.split_once(':')?;
                Some((self.0.get(provider)?, name, place, behind))
            });
            let Some((provider, name, place, behind)) = found else {
                resolved.push_str("${");
                rest = after;
                continue;
            };
            let value = provider.value(place, environment);
            resolved.push_str(&value.map_err(|why| format!("${{{name}}}: {why}"))?);
            rest = behind;
        }
        resolved.push_str(rest);
        Ok(resolved)
    }
}

impl Provider {
    fn value(
        &self,
        place: &str,
        environment: &dyn Fn(&str) -> Option<OsString>,
    ) -> Result<String, String> {
        let (path, key) = place.rsplit_once(':').unwrap_or(("", place));
        if self.kind == Kind::Environment {
            if self.variables.as_ref().is_some_and(|pattern| !pattern.is_match(key)) {
                return Err("the provider's allowlist.pattern does not allow that".to_owned());
            }
            let value = environment(key).ok_or("the environment has no such variable")?;
            return value.into_string().map_err(|_| "it is no valid UTF-8".to_owned());
        }
        let path = Path::new(path);
        let is_below = |allowed: &String| path.starts_with(allowed);
        let is_plain = !path.components().any(|part| part.as_os_str() == "..");
        if self.paths.as_ref().is_some_and(|paths| !is_plain || !paths.iter().any(is_below)) {
            return Err("the provider's allowed.paths do not allow that".to_owned());
        }
        if self.kind == Kind::Directory {
            if key.is_empty() || key.contains(['/', '\\']) || key == ".." {
                return Err("behind the second colon stands the name of a file".to_owned());
            }
            return read_text(&path.join(key)).map_err(|why| why.to_string());
        }
        let text = read_text(path).map_err(|why| why.to_string())?;
        let found = properties::read(&text).filter(|property| property.key == key).last();
        let found = found.ok_or("the file has no such key")?;
        found.value.map_err(|why| why.to_string())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn providers(extra: &[(&str, &str)]) -> Result<ConfigProviders, ProviderFault> {
        let mut settings = BTreeMap::from([
            ("config.providers", "env, file,dir"),
            (
                "config.providers.env.class",
                "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
            ),
            (
                "config.providers.file.class",
                "org.apache.kafka.common.config.provider.FileConfigProvider",
            ),
            (
                "config.providers.dir.class",
                "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
            ),
        ]);
        settings.extend(extra.iter().copied());
        ConfigProviders::read(&settings)
    }

    fn environment(name: &str) -> Option<OsString> {
        (name == "PASSWORD").then(|| "secret".into())
    }

    #[test]
    fn config_providers_resolve_placeholders() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("secrets"), "a=1\na = two words\nb=\\u00e4\n").unwrap();
        let at = folder.path().display().to_string();
        let providers = providers(&[]).unwrap();
        for (text, expected) in [
            ("plain", Ok("plain")),
            ("${env:PASSWORD}", Ok("secret")),
            ("a ${env:PASSWORD}${env:PASSWORD} b}", Ok("a secretsecret b}")),
            ("${file:AT/secrets:a}", Ok("two words")),
            ("x=${file:AT/secrets:b};", Ok("x=ä;")),
            ("${dir:AT:secrets}", Ok("a=1\na = two words\nb=\\u00e4\n")),
            ("${vault:x} ${ ${}", Ok("${vault:x} ${ ${}")),
            ("${env:USER}", Err("${env:USER}: the environment has no such variable")),
            ("${file:AT/secrets:c}", Err("no such key")),
            ("${file:AT/none:c}", Err("No such file")),
            ("${dir:AT:../x}", Err("the name of a file")),
        ] {
            let text = text.replace("AT", &at);
            match (providers.resolve(&text, &environment), expected) {
                (Ok(found), Ok(expected)) => assert_eq!(found, expected, "{text}"),
                (Err(why), Err(part)) => assert!(why.contains(part), "{text}: {why}"),
                (found, _) => assert!(found.is_err() == expected.is_err(), "{text}: {found:?}"),
            }
        }
        let nobody = ConfigProviders::default();
        assert_eq!(nobody.resolve("${env:PASSWORD}", &environment).unwrap(), "${env:PASSWORD}");
    }

    #[test]
    fn allowlist_pattern_and_allowed_paths_are_enforced() {
        let limited = providers(&[
            ("config.providers.env.param.allowlist.pattern", "PASS"),
            ("config.providers.file.param.allowed.paths", "/etc/ottla, /run"),
        ]);
        let limited = limited.unwrap();
        for text in ["${env:PASSWORD}", "${file:/etc/passwd:x}", "${file:/run/../etc/passwd:x}"] {
            let why = limited.resolve(text, &environment).unwrap_err();
            assert!(why.contains("allow that"), "{text}: {why}");
        }
    }

    #[test]
    fn unknown_provider_class_or_invalid_param_is_refused() {
        for (key, value, part) in [
            ("config.providers.env.class", "com.example.Vault", "'com.example.Vault' is none of"),
            ("config.providers", "vault", "config.providers.vault.class: '' is none of"),
            ("config.providers.env.param.allowlist.pattern", "(", "no regular expression"),
            ("config.providers.file.param.speed", "1", "is not known"),
        ] {
            let (_, message) = providers(&[(key, value)]).unwrap_err();
            assert!(message.contains(part), "{message}");
        }
    }
}
