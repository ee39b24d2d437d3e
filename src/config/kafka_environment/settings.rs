//! The properties that a container's environment stands for. Each knows its source, so that a fault names the variable to change.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt::Write;
use std::path::Path;

use super::container::{Container, is_missing};
use crate::broker_config::BrokerConfig;
use crate::origin::environment_name;
use ottla_types::properties;

/// The source of what nobody has set.
const FILLED_IN: &str = "filled in";

struct Setting {
    value: String,
    /// A variable, or a file and its line.
    source: String,
}

/// The properties so far, with what is to be said about them.
pub(super) struct Settings<'a> {
    pub container: &'a Container<'a>,
    overrides: &'a [(String, String)],
    set: BTreeMap<String, Setting>,
    faults: Vec<String>,
    remarks: Vec<String>,
}

impl<'a> Settings<'a> {
    pub fn new(container: &'a Container<'a>, overrides: &'a [(String, String)]) -> Self {
        Self { container, overrides, set: BTreeMap::new(), faults: Vec::new(), remarks: Vec::new() }
    }

    /// Takes the keys of a properties file. Returns false if there is none.
    pub fn take_file(&mut self, path: &Path, is_required: bool) -> bool {
        let shown = path.display();
        match (self.container.read)(path) {
            Ok(text) => {
                for property in properties::read(&text) {
                    let source = format!("{shown}:{}", property.line);
                    match property.value {
                        Ok(value) => self.set(&property.key, value, &source),
                        Err(why) => self.fault(format!("{source}: {}: {why}", property.key)),
                    }
                }
            }
            Err(error) if is_missing(&error) && !is_required => return false,
            Err(error) => self.fault(format!("{shown} cannot be read: {error}")),
        }
        true
    }

    /// Reads the file that a variable names, without the line end that editors add.
    pub fn read_named(&mut self, variable: &str, path: &Path) -> Option<String> {
        match (self.container.read)(path) {
            Ok(text) => Some(text.trim_end_matches(['\r', '\n']).to_owned()),
            Err(error) => {
                self.fault(format!(
                    "{variable}: {} cannot be read: {error}; mount it there, readable for the container's user",
                    path.display()
                ));
                None
            }
        }
    }

    /// Returns the value that the node will have for `key`, also if `--override` or an `OTTLA_` variable sets it. An empty one
    /// counts as not set.
    pub fn get(&self, key: &str) -> Option<String> {
        let overridden = self.overrides.iter().rev().find(|(name, _)| name == key);
        let own = || self.container.variables.get(&environment_name(key))?.to_str();
        let value = overridden.map(|(_, value)| value.as_str()).or_else(own);
        let value = value.or_else(|| Some(&self.set.get(key)?.value))?.trim();
        (!value.is_empty()).then(|| value.to_owned())
    }

    /// Returns the items of a list.
    pub fn list(&self, key: &str) -> Vec<String> {
        let value = self.get(key).unwrap_or_default();
        let items = value.split(',').map(str::trim).filter(|item| !item.is_empty());
        items.map(str::to_owned).collect()
    }

    /// Returns the keys that begin with `prefix`, without it, and their values.
    pub fn with_prefix(&self, prefix: &str) -> Vec<(String, String)> {
        let found = self.set.iter().filter_map(|(key, setting)| {
            Some((key.strip_prefix(prefix)?.to_owned(), setting.value.clone()))
        });
        found.collect()
    }

    /// Returns where `key` was set, for a message.
    pub fn source(&self, key: &str) -> String {
        self.set.get(key).map_or_else(|| environment_name(key), |it| it.source.clone())
    }

    pub fn set(&mut self, key: &str, value: impl Into<String>, source: &str) {
        self.set.insert(key.to_owned(), Setting { value: value.into(), source: source.to_owned() });
    }

    /// Sets a key that nobody has set.
    pub fn fill_in(&mut self, key: &str, value: impl Into<String>) {
        if self.get(key).is_none() {
            self.set(key, value, FILLED_IN);
        }
    }

    /// Adds an item to a list.
    pub fn append(&mut self, key: &str, item: String) {
        let items = [self.list(key), vec![item]].concat().join(",");
        let source = self.set.get(key).map_or(FILLED_IN.to_owned(), |it| it.source.clone());
        self.set(key, items, &source);
    }

    /// Removes a key, and returns its value unless that is empty.
    pub fn remove(&mut self, key: &str) -> Option<String> {
        let value = self.set.remove(key)?.value.trim().to_owned();
        (!value.is_empty()).then_some(value)
    }

    pub fn fault(&mut self, line: String) {
        self.faults.push(line);
    }

    /// Records a line for the node's log.
    pub fn remark(&mut self, line: String) {
        self.remarks.push(line);
    }

    /// Checks the properties as those of a file.
    pub fn finish(
        self,
        environment: impl Fn(&str) -> Option<OsString>,
    ) -> Result<BrokerConfig, Vec<String>> {
        // What is missing because of these would only add faults that follow from them.
        if !self.faults.is_empty() {
            return Err(self.faults);
        }
        let mut text = String::new();
        for (key, setting) in &self.set {
            let key = properties::escape(key).replace([' ', ':', '='], "_");
            let _ = writeln!(text, "{key}={}", properties::escape(&setting.value));
        }
        let sources: Vec<&str> = self.set.values().map(|it| it.source.as_str()).collect();
        let mut config = BrokerConfig::load(&text, self.overrides, environment)
            .map_err(|error| error.by_source(&sources))?;
        config.remarks.splice(0..0, self.remarks);
        Ok(config)
    }
}
