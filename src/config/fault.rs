//! The faults of a configuration, all reported at once.

use crate::origin::{Origin, environment_name};

/// One fault, in one line that says where it is and what to do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}{message}", self.prefix())]
pub struct Fault {
    pub(super) message: String,
    /// The origin of the wrong value; `None` if nobody set one.
    pub(super) origin: Option<Origin>,
    /// The key whose value is unknown because of this.
    pub(super) key: String,
}

impl Fault {
    /// A fault in the value that `origin` set for `key`.
    pub fn at(origin: Origin, key: &str, message: String) -> Self {
        Self { message, origin: Some(origin), key: key.to_owned() }
    }

    /// The same fault, for a name that is a misspelling of `key`.
    #[must_use]
    pub fn instead_of(self, key: &str) -> Self {
        Self { key: key.to_owned(), ..self }
    }

    /// Returns the fault in one line. It names the file, and the line number if the value comes
    /// from there.
    fn in_file(&self, file: &str) -> String {
        match self.origin {
            Some(Origin::File { line }) => format!("{file}:{line}: {self}"),
            Some(Origin::Environment | Origin::Override | Origin::Cluster | Origin::Broker) => {
                self.to_string()
            }
            None => format!("{file}: {self}"),
        }
    }

    fn prefix(&self) -> String {
        match self.origin {
            Some(Origin::Environment) => format!("{}: ", environment_name(&self.key)),
            Some(Origin::Override) => "--override: ".to_owned(),
            Some(Origin::File { .. } | Origin::Cluster | Origin::Broker) | None => String::new(),
        }
    }
}

/// All faults of a configuration: at least one, a line each. Those in the file come first, in its
/// order; missing values come last.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", lines(.faults))]
pub struct ConfigError {
    faults: Vec<Fault>,
}

impl ConfigError {
    pub(super) fn new(mut faults: Vec<Fault>) -> Self {
        faults.sort_by_key(|fault| (fault.origin.is_none(), fault.origin));
        Self { faults }
    }

    /// Returns each fault in one line. It names the file, and the line number if the value comes
    /// from there.
    pub fn in_file(&self, file: &str) -> Vec<String> {
        self.faults.iter().map(|fault| fault.in_file(file)).collect()
    }

    /// Returns each fault in one line, for a text that was put together: `sources` says where each of its lines came from.
    pub(super) fn by_source(&self, sources: &[&str]) -> Vec<String> {
        let line_of = |fault: &Fault| match fault.origin {
            Some(Origin::File { line }) => sources.get(line - 1).map(|it| format!("{it}: {fault}")),
            _ => None,
        };
        self.faults.iter().map(|it| line_of(it).unwrap_or_else(|| it.to_string())).collect()
    }

    /// Returns each fault in one line.
    pub fn faults(&self) -> impl Iterator<Item = String> {
        self.faults.iter().map(Fault::to_string)
    }
}

fn lines(faults: &[Fault]) -> String {
    faults.iter().map(Fault::to_string).collect::<Vec<_>>().join("\n")
}
