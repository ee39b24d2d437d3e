//! A topic's configuration: Kafka's keys with their types, ranges and defaults, and [`TopicConfig`],
//! the typed form that the log and the replicas use. Pure.
//!
//! - `keys`: the table of keys; `kind`: their types and ranges
//! - `validation`: checks what is set for a topic, with errors in Kafka's words
//! - `precedence`: finds a key's value: the topic's own, else the broker's, else the default
//! - `remote`: the keys of tiered storage, typed and checked against each other
//! - `typed`: [`TopicConfig`], the values in effect
//!
//! A new key needs its row in `keys`, and in `typed` its field with the line that reads it.

mod keys;
mod kind;
mod precedence;
mod remote;
mod typed;
mod validation;

pub use keys::{KEYS, Synonym, TopicConfigKey, key};
pub use kind::{Kind, time_back};
pub use precedence::{Resolved, Source, resolve};
pub use remote::{RemoteTopicConfig, is_tiered, validate_local_retention, validate_tiering};
pub use typed::TopicConfig;
pub use validation::validate;
