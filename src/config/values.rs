//! Reads the file, the environment and the overrides into checked values.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt;

use crate::fault::Fault;
use crate::ignored::{names_no_plug_in, was_ignored, why_refused};
use crate::keys::{Known, find, names, nearest};
use crate::origin::{Origin, environment_name};
use crate::security::jaas_file::JaasSource;
use crate::security::keys::of_listener;
use ottla_storage::{ConfigProviders, is_about_providers};
use ottla_types::properties::{self, Property};

/// The values that were set, each checked by itself.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Values {
    set: BTreeMap<String, (String, Origin)>,
    /// Keys that were set and have no effect here.
    pub ignored: Vec<String>,
    /// A line for each wrong value in place of which the default is used.
    pub(super) passed_over: Vec<String>,
    /// The login modules that hold where `sasl.jaas.config` is not set.
    pub(super) jaas: JaasSource,
}

impl fmt::Debug for Values {
    /// Shows only the keys: some of the values are passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.set.keys()).finish()
    }
}

/// Variables that belong to no key.
const OTHER_VARIABLES: [&str; 2] = ["OTTLA_LOG", "OTTLA_BOOTSTRAP_SERVER"];

/// Returns those of `variables` that are nearly the variable of a key, each with that variable.
/// Others may belong to somebody else: container engines set variables with the names of services.
pub fn misspelt(variables: impl Iterator<Item = String>) -> Vec<(String, String)> {
    let known: BTreeSet<String> = names().map(environment_name).collect();
    let is_unknown = |it: &String| !known.contains(it) && !OTHER_VARIABLES.contains(&it.as_str());
    let unknown = variables.filter(|it| it.starts_with("OTTLA_")).filter(is_unknown);
    let near = unknown.filter_map(|variable| {
        let key = variable.strip_prefix("OTTLA_")?.to_lowercase().replace('_', ".");
        let meant = nearest(&key).or_else(|| nearest(&format!("ottla.{key}")))?;
        Some((variable, environment_name(meant)))
    });
    near.collect()
}

/// Returns the part of Kafka's sentence that follows the value and the key.
fn reason(sentence: &str) -> &str {
    let parts = sentence
        .strip_prefix("Invalid value ")
        .and_then(|rest| rest.split_once(" for configuration "));
    parts.and_then(|(_, rest)| rest.split_once(": ")).map_or(sentence, |(_, reason)| reason)
}

/// Returns the providers of values that stand elsewhere, and what is wrong with them.
fn providers(
    file: &[Property],
    overrides: &[(String, String)],
) -> (ConfigProviders, Option<Fault>) {
    let mut settings = BTreeMap::new();
    let mut origins = BTreeMap::new();
    for property in file.iter().filter(|property| is_about_providers(&property.key)) {
        settings.insert(property.key.as_str(), property.value.as_deref().unwrap_or_default());
        origins.insert(property.key.as_str(), Origin::File { line: property.line });
    }
    for (key, value) in overrides.iter().filter(|(key, _)| is_about_providers(key)) {
        settings.insert(key, value);
        origins.insert(key, Origin::Override);
    }
    match ConfigProviders::read(&settings) {
        Ok(providers) => (providers, None),
        Err((key, message)) => {
            let origin = origins.get(key.as_str()).or_else(|| origins.values().next());
            let origin = origin.copied().unwrap_or(Origin::Override);
            (ConfigProviders::default(), Some(Fault::at(origin, &key, message)))
        }
    }
}

/// Returns a hint if a value is written as in a shell script or in YAML. Java takes such quotes and
/// comments for part of the value, and so does Ottla.
fn foreign_syntax(value: &str) -> Option<&'static str> {
    if value.starts_with(['"', '\'', '“', '„']) {
        return Some("a properties file needs no quotes");
    }
    // A login module has quotes of its own, and in them any text.
    let unquoted = value.split('"').next().unwrap_or_default();
    let has_comment = unquoted.contains(" #") || unquoted.contains("\t#");
    has_comment.then_some("a comment needs a line of its own")
}

/// A number, however it is written: `01` is `1`.
fn number(value: &str) -> Option<i64> {
    value.parse().ok()
}

impl Values {
    /// Combines a properties text, the environment and `key=value` overrides. Also returns the
    /// faults of single values.
    pub fn read(
        text: &str,
        overrides: &[(String, String)],
        environment: impl Fn(&str) -> Option<OsString>,
    ) -> (Values, Vec<Fault>) {
        let mut values = Values { jaas: JaasSource::read(&environment), ..Values::default() };
        let mut faults = Vec::new();
        let mut last = BTreeMap::new();
        for property in properties::read(text) {
            // As in Java, the last of several lines for one key counts.
            last.insert(property.key.clone(), property);
        }
        let mut in_order: Vec<_> = last.into_values().collect();
        in_order.sort_by_key(|property| property.line);
        let (providers, fault) = providers(&in_order, overrides);
        faults.extend(fault);
        let resolve = |origin, key: &str, value: &str| {
            let resolved = providers.resolve(value, &environment);
            resolved.map_err(|why| Fault::at(origin, key, format!("{key}={why}")))
        };
        for property in in_order {
            if is_about_providers(&property.key) {
                continue;
            }
            let origin = Origin::File { line: property.line };
            let set = match &property.value {
                Ok(value) => resolve(origin, &property.key, value)
                    .and_then(|value| values.set(&property.key, &value, origin)),
                Err(why) => {
                    Err(Fault::at(origin, &property.key, format!("{}: {why}", property.key)))
                }
            };
            faults.extend(set.err());
        }
        for name in names() {
            faults.extend(values.take_variable(name, &environment).err());
        }
        for (name, value) in overrides.iter().filter(|(name, _)| !is_about_providers(name)) {
            let set = resolve(Origin::Override, name, value)
                .and_then(|value| values.set(name, &value, Origin::Override));
            faults.extend(set.err());
        }
        for name in values.names_of_listeners() {
            faults.extend(values.take_variable(&name, &environment).err());
        }
        faults.extend(values.take_node_id().err());
        (values, faults)
    }

    /// Takes the value of a key's variable, if there is one.
    fn take_variable(
        &mut self,
        name: &str,
        environment: &impl Fn(&str) -> Option<OsString>,
    ) -> Result<(), Fault> {
        match environment(&environment_name(name)).map(OsString::into_string) {
            None => Ok(()),
            Some(Ok(value)) => self.set(name, &value, Origin::Environment),
            Some(Err(bytes)) => {
                let message = format!("{name}={}: it is no valid UTF-8", bytes.display());
                Err(Fault::at(Origin::Environment, name, message))
            }
        }
    }

    /// Returns the names of the keys that can be set for each of the listeners.
    fn names_of_listeners(&self) -> Vec<String> {
        let listeners = self.list("listeners").into_iter();
        let listeners =
            listeners.filter_map(|it| it.split_once("://")).map(|(name, _)| name.trim());
        listeners.chain(["http"]).flat_map(of_listener).collect()
    }

    /// Takes `broker.id` for `node.id`, which is its name since Kafka has no ZooKeeper.
    fn take_node_id(&mut self) -> Result<(), Fault> {
        let (old, new) = ("broker.id", "node.id");
        let Some((id, origin)) = self.set.get(old).filter(|(id, _)| !id.starts_with('-')).cloned()
        else {
            return Ok(());
        };
        let is_same_place = |other: Origin| match (origin, other) {
            (Origin::File { .. }, Origin::File { .. }) => true,
            (one, other) => one == other,
        };
        match self.set.get(new) {
            Some((other, at)) if is_same_place(*at) && number(other) != number(&id) => {
                let message = format!(
                    "{old}={id} is not {new}={other}; they are two names of one key: remove {old}"
                );
                Err(Fault::at(origin, old, message))
            }
            Some((_, at)) if *at > origin || is_same_place(*at) => Ok(()),
            _ => {
                self.set.insert(new.to_owned(), (id, origin));
                Ok(())
            }
        }
    }

    /// Returns the origin of `key`, if it was set.
    pub fn origin(&self, key: &str) -> Option<Origin> {
        self.set.get(key).map(|(_, origin)| *origin)
    }

    /// Sets one value, unless a stronger origin has set it.
    ///
    /// # Errors
    /// The fault of the value.
    pub fn set(&mut self, name: &str, value: &str, origin: Origin) -> Result<(), Fault> {
        let value = value.trim();
        let at = |message: String| Fault::at(origin, name, message);
        let hint = foreign_syntax(value).map_or(String::new(), |hint| format!("; {hint}"));
        let wrong = |why: &str| at(format!("{name}={value}: {}{hint}", reason(why)));
        match find(name) {
            Some(Known::Broker(key)) => match key.kind.judge(key.name, value) {
                Err(why) if origin < Origin::Cluster && was_ignored(name) => {
                    let (why, default) = (reason(&why), key.default.unwrap_or_default());
                    let line =
                        format!("{name}={value}: {why}{hint}; the default is used: {default}");
                    self.passed_over.push(line);
                    return Ok(());
                }
                judged => judged.map_err(|why| wrong(&why))?,
            },
            Some(Known::TopicDefault(key)) => {
                key.validate(value)
                    .map_err(|why| wrong(&format!("{why} (as the default of {})", key.name)))?;
            }
            Some(Known::Ignored(_)) => {
                self.ignore(name);
                return Ok(());
            }
            None if names_no_plug_in(name, value) => {
                self.ignore(name);
                return Ok(());
            }
            None => {
                if let Some(advice) = why_refused(name) {
                    return Err(at(format!("{name} is not supported: {advice}")));
                }
                let Some(meant) = nearest(name) else {
                    return Err(at(format!("{name} is not a configuration key; remove it")));
                };
                let message = format!("{name} is not a configuration key; did you mean {meant}?");
                return Err(at(message).instead_of(meant));
            }
        }
        let stronger = self.set.get(name).is_some_and(|(_, present)| *present > origin);
        if !stronger {
            self.set.insert(name.to_owned(), (value.to_owned(), origin));
        }
        Ok(())
    }

    fn ignore(&mut self, name: &str) {
        if !self.ignored.iter().any(|ignored| ignored == name) {
            self.ignored.push(name.to_owned());
        }
    }

    /// Returns a hint if the value of `name` was written with quotes or a comment.
    pub(super) fn foreign_syntax(&self, name: &str) -> Option<&'static str> {
        let (value, _) = self.set.get(name).filter(|(_, origin)| *origin < Origin::Cluster)?;
        foreign_syntax(value)
    }

    /// Replaces a value, whatever its origin.
    pub(super) fn replace(&mut self, name: &str, value: &str, origin: Origin) {
        self.set.insert(name.to_owned(), (value.to_owned(), origin));
    }

    /// Returns the value that was set for `name`, or else its default.
    pub fn get(&self, name: &str) -> Option<&str> {
        if let Some((value, _)) = self.set.get(name) {
            return Some(value);
        }
        match find(name) {
            Some(Known::Broker(key)) => key.default,
            _ => None,
        }
    }

    /// Returns the value that was set for `name`; an empty one counts as not set.
    pub fn explicit(&self, name: &str) -> Option<&str> {
        self.set.get(name).map(|(value, _)| value.as_str()).filter(|value| !value.is_empty())
    }

    /// Returns the value that was set for `name`, even if it is empty.
    pub fn given(&self, name: &str) -> Option<&str> {
        self.set.get(name).map(|(value, _)| value.as_str())
    }

    /// Returns all values that were set, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.set.iter().map(|(name, (value, _))| (name.as_str(), value.as_str()))
    }

    /// True if the value is `true`. It was checked when it was set.
    pub fn is_true(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Returns the items of a list, trimmed and without empty ones.
    pub fn list(&self, name: &str) -> Vec<&str> {
        let items = self.get(name).unwrap_or_default().split(',');
        items.map(str::trim).filter(|item| !item.is_empty()).collect()
    }
}
