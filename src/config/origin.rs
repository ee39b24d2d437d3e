//! The places that values come from.

/// The origin of a value; a later one wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// The properties file.
    File {
        /// The line where the key begins, counted from 1.
        line: usize,
    },
    /// An environment variable.
    Environment,
    /// `--override key=value`.
    Override,
    /// Set for all brokers while they run.
    Cluster,
    /// Set for this broker while it runs.
    Broker,
}

/// Returns the environment variable of the key `name`: `OTTLA_LOG_DIRS` for `log.dirs`.
pub fn environment_name(name: &str) -> String {
    let own = name.strip_prefix("ottla.").unwrap_or(name);
    format!("OTTLA_{}", own.replace(['.', '-'], "_").to_uppercase())
}
