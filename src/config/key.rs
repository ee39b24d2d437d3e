//! A configuration key, with all that is known of it, and the form of a table of keys.

use ottla_topic_config::Kind;

/// The ways to set a key while the node runs (Kafka's update modes).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Update {
    /// Only before a start.
    ReadOnly,
    /// For one broker.
    PerBroker,
    /// For one broker, or for all that have no value of their own.
    ClusterWide,
}

/// One key.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Key {
    /// Its name in `server.properties`.
    pub name: &'static str,
    /// Its type and range.
    pub kind: Kind,
    /// Its default; `None` if it has none.
    pub default: Option<&'static str>,
    /// A sentence that documents it.
    pub doc: &'static str,
    /// Its update mode.
    pub update: Update,
}

/// Any text.
pub(super) const ANY: Kind = Kind::List(&[]);
pub(super) const MAX_SHORT: i64 = i16::MAX as i64;
pub(super) const MAX_INT: i64 = i32::MAX as i64;
pub(super) const MAX_LONG: i64 = i64::MAX;

/// Makes a table of keys. A row is `"name" kind, default, update mode, "sentence";`.
///
/// Code that uses a key whose mode is not `ReadOnly` must read it from `LiveConfig`.
macro_rules! key_table {
    ($($name:literal $kind:expr, $default:expr, $update:ident, $doc:literal;)*) => {
        &[$(Key {
            name: $name, kind: $kind, default: $default, doc: $doc, update: Update::$update,
        }),*]
    };
}
pub(super) use key_table;
