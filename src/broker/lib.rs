//! The broker: one node from start to stop. Read `start::server` first: it puts everything together. Nothing here decides
//! about metadata or replication: the controller and the replicas do.
//!
//! - [`start`]: brings a node into service, and stops it
//! - [`health`]: the node's state; [`metrics`]: its numbers
//! - [`to_kafka`]: makes a stopped node's directories Kafka's
//! - [`unsafe_recovery`]: makes a stopped controller the only survivor of its quorum

pub mod health;
pub mod metrics;
pub mod start;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;
pub mod to_kafka;
pub mod unsafe_recovery;

pub use start::server::Server;
pub use start::start_error::StartError;

// Programs know these under `ottla::broker`.
pub use ottla_config::{self as config, BrokerConfig};
pub use ottla_mirror as mirror;
pub use ottla_node::logging::loggers::Loggers;
pub use ottla_node::seams::Seams;
pub use ottla_node::{history, logging, own_client, schemas, search};
pub use ottla_takeover as takeover;
