//! Checks values together.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use crate::fault::{ConfigError, Fault};
use crate::origin::Origin;
use crate::values::Values;

/// Records each value that does not fit as a fault, and puts a stand-in in its place, so that the rest
/// is checked too.
pub(super) struct Review<'a> {
    pub(super) values: &'a Values,
    faults: Vec<Fault>,
    /// Lines about values that are not used as they were set.
    remarks: Vec<String>,
    /// Keys whose intended value is unknown.
    unknown: BTreeSet<String>,
}

impl<'a> Review<'a> {
    /// Starts with the `faults` of single values.
    pub(super) fn new(values: &'a Values, faults: Vec<Fault>) -> Self {
        let unknown = faults.iter().map(|fault| fault.key.clone());
        let unknown = unknown.filter(|key| values.origin(key).is_none()).collect();
        Self { values, faults, remarks: values.passed_over.clone(), unknown }
    }

    /// True if the values of all `keys` are known, or known to be missing.
    pub(super) fn knows(&self, keys: &[&str]) -> bool {
        !keys.iter().any(|key| self.unknown.contains(*key))
    }

    /// Records that the values of `keys` do not fit together, at the first of them that is set.
    /// Does nothing if one of them is unknown: then this only follows from a fault that was
    /// recorded before.
    pub(super) fn wrong(&mut self, keys: &[&str], message: impl Into<String>) {
        if !self.knows(keys) {
            return;
        }
        let set = keys.iter().find_map(|key| Some((*key, self.values.origin(key)?)));
        let (key, origin) = set.map_or(("", None), |(key, origin)| (key, Some(origin)));
        let mut message = message.into();
        let hinted = keys.iter().find_map(|key| Some((key, self.values.foreign_syntax(key)?)));
        if let Some((key, hint)) = hinted {
            message = format!("{message} (look at {key}: {hint})");
        }
        self.faults.push(Fault { message, origin, key: key.to_owned() });
    }

    /// Records that Kafka refuses the values of `keys`, although they do no harm here. A file that an
    /// earlier release took must still start, so `message` says what is used instead. What was set
    /// while the node runs is refused.
    pub(super) fn out_of_bounds(&mut self, keys: &[&str], message: impl Into<String>) {
        let is_dynamic =
            |key: &&str| matches!(self.values.origin(key), Some(Origin::Cluster | Origin::Broker));
        if keys.iter().any(is_dynamic) {
            self.wrong(keys, message);
        } else if self.knows(keys) {
            self.remarks.push(message.into());
        }
    }

    /// Records a line for the node's log.
    pub(super) fn remark(&mut self, message: String) {
        self.remarks.push(message);
    }

    /// Remarks on the values that were written with quotes or a comment. None is shown: some are
    /// passwords.
    pub(super) fn remark_on_syntax(&mut self) {
        let values = self.values;
        for (key, _) in values.iter() {
            if let Some(hint) = values.foreign_syntax(key) {
                self.remark(format!("all that follows {key}= is taken for its value; {hint}"));
            }
        }
    }

    /// Records that the value of `key` is missing or cannot be read.
    pub(super) fn unreadable(&mut self, key: &str, messages: impl IntoIterator<Item = String>) {
        for message in messages {
            self.wrong(&[key], message);
        }
        self.unknown.insert(key.to_owned());
    }

    /// Reads the items of a list with `read`. Those that it refuses are recorded as faults, and
    /// left out.
    pub(super) fn items<T>(
        &mut self,
        key: &str,
        read: impl Fn(&str) -> Result<T, String>,
    ) -> Vec<T> {
        let (mut items, mut faults) = (Vec::new(), Vec::new());
        for item in self.values.list(key) {
            match read(item) {
                Ok(item) => items.push(item),
                Err(why) => faults.push(format!("{key}: {why}")),
            }
        }
        if !faults.is_empty() {
            self.unreadable(key, faults);
        }
        items
    }

    /// Reads a number. Its range was checked when it was set.
    pub(super) fn number<T: FromStr + Default>(&mut self, key: &str) -> T
    where
        T::Err: Display,
    {
        let Some(value) = self.values.get(key) else {
            self.unreadable(key, [format!("{key} is not set; it has no default")]);
            return T::default();
        };
        value.parse().unwrap_or_else(|why| {
            self.unreadable(key, [format!("{key}={value}: {why}")]);
            T::default()
        })
    }

    /// Reads a time in milliseconds.
    pub(super) fn millis(&mut self, key: &str) -> Duration {
        Duration::from_millis(self.number(key))
    }

    /// Applies `read` to a properties text.
    #[cfg(test)]
    pub(super) fn of<T>(
        text: &str,
        read: impl FnOnce(&mut Review<'_>) -> T,
    ) -> Result<T, ConfigError> {
        let (values, faults) = Values::read(text, &[], |_| None);
        let mut review = Review::new(&values, faults);
        let found = read(&mut review);
        review.finish().map(|_| found)
    }

    /// Ends the checks. Returns the lines about values that are not used as they were set.
    ///
    /// # Errors
    /// The recorded faults, if there are any.
    pub(super) fn finish(self) -> Result<Vec<String>, ConfigError> {
        if self.faults.is_empty() { Ok(self.remarks) } else { Err(ConfigError::new(self.faults)) }
    }
}
