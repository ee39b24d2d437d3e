//! The configuration of one node: Kafka's `server.properties`, checked and typed.
//!
//! Each step uses only those before it.
//!
//! 1. The keys. `key`: what is known of one; `key_table`: the table of those that are used;
//!    [`ignored`]: Kafka's keys that have no effect here or are refused, with the reasons; [`keys`]:
//!    finds a name in all tables.
//! 2. The values. [`values`]: those that were set, each checked by itself; [`origin`]: where one was
//!    set; `review`: checks them together; [`fault`]: what is wrong.
//! 3. The typed parts, a file for each family of keys. `roles`, [`listeners`], `quorum`,
//!    [`log_dirs`], `connections`, `replica`, [`cleaner`], [`groups`], [`shares`], `streams`,
//!    [`transactions`], `topic_defaults`, [`security`] (with a table of its own), [`http`], `oidc`, [`scrub`], [`balance`],
//!    [`bootstrap`], `remote`, `audit`.
//! 4. The whole. `broker_config`: [`BrokerConfig`]; `misread_directories`: finds data that earlier
//!    builds kept under a misread name; [`internal_replicas`]: the replicas of new internal topics;
//!    [`kafka_environment`]: makes it of the variables of Kafka's images.
//! 5. Changes while the node runs. `precedence`: the order in which values win; [`live`]: the
//!    present configuration.
//!
//! Tests: `kafkas_bounds` holds all keys against Kafka's; `foreign_files` loads the files that
//! people bring; `reference` makes `docs/keys.md` from the tables.
//!
//! Unknown keys and bad values are faults. All are reported at once, a line each, with the origin
//! of the value and, if that is the file, the line number. Kafka's keys without effect here are
//! listed in a few lines. `--override` wins over the environment, and the environment over the
//! file.
//!
//! # Dynamic configuration
//!
//! 1. Any broker takes AlterConfigs and IncrementalAlterConfigs. A change to one broker's configuration goes to that
//!    broker. It checks its own keys, and whether the values fit those that it was started with. The controller checks
//!    everything else (`controller::machine`, whose head explains changes of `min.insync.replicas`).
//! 2. Once committed, the values are in the image, by resource: topic, broker, all brokers, group, client metrics.
//! 3. `LiveConfig` combines a broker's values. One that was set for this broker wins over one set for all brokers, and
//!    both win over those of the start. Tasks that work in rounds read it at the beginning of each round. Listeners are
//!    told when their limits change.
//! 4. Replicas take their topic's settings from the image that they apply, so they miss no change and see them in
//!    order. Groups take theirs from the image that their shard was given.
//!
//! The levels of loggers (KIP-412) are not part of the cluster's configuration. The node that is asked changes what it
//! logs until it stops (`node::logging`).

mod audit;
pub mod balance;
pub mod bootstrap;
mod broker_config;
pub mod cleaner;
mod connections;
pub mod fault;
pub mod groups;
pub mod http;
pub mod ignored;
pub mod internal_replicas;
pub mod kafka_environment;
mod key;
mod key_table;
pub mod keys;
pub mod listeners;
pub mod live;
pub mod log_dirs;
mod misread_directories;
mod oidc;
pub mod origin;
mod precedence;
mod quorum;
mod remote;
mod replica;
mod review;
mod roles;
pub mod scrub;
pub mod security;
pub mod shares;
mod streams;
mod topic_defaults;
pub mod transactions;
pub mod values;

pub use audit::AuditConfig;
pub use balance::{BalanceConfig, BalanceMode};
pub use broker_config::BrokerConfig;
pub use cleaner::CleanerConfig;
pub use fault::{ConfigError, Fault};
pub use groups::GroupsConfig;
pub use http::HttpConfig;
pub use listeners::{ListenerConfig, Listeners};
pub use live::LiveConfig;
pub use origin::{Origin, environment_name};
pub use quorum::Voter;
pub use remote::RemoteConfig;
pub use replica::ReplicaConfig;
pub use scrub::ScrubConfig;
pub use security::SecurityConfig;
pub use shares::SharesConfig;
pub use transactions::TransactionsConfig;
pub use values::{Values, misspelt};

#[cfg(test)]
mod foreign_files;
#[cfg(test)]
mod kafkas_bounds;
#[cfg(test)]
mod reference;
#[cfg(test)]
mod tests;
