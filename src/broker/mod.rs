//! The broker: one node from start to stop, and its answers to requests. Read `start::server`
//! first: it puts everything together. Nothing here decides about metadata or replication: the
//! controller and the replicas do.
//!
//! - [`config`]: `server.properties`, checked and typed
//! - [`start`]: brings a node into service, and stops it
//! - [`takeover`]: takes over the directories that Kafka used; [`to_kafka`]: the way back
//! - `handlers`: answers requests, one file per API
//! - `security`: who may connect, and do what
//! - `background`: tasks that run without being asked
//! - [`logging`]: the node's own log
//! - [`history`]: writes and reads the rebalances of groups
//! - [`health`]: the node's state; [`metrics`]: its numbers; `activity`: its traffic of the last
//!   half hour
//! - [`mirror`]: copies topics and groups from another cluster, with their offsets
//! - [`search`]: searches logs for records
//! - [`schemas`]: the schema registry's state, and its changes
//! - `auto_create`, `reported_deletions`: topics that are created on first use; `producer_ids`:
//!   ids for idempotent producers
//! - `shares`: the part of brokers in share groups: sessions, records in flight, dead letters
//! - `tiering`: copies segments into a bucket, reads them back, and deletes them there
//! - `transactions`: the part of brokers in transactions beside their coordinator's; `connections`: to
//!   other brokers; `coordinator_route`: to the coordinator of a key; [`own_client`]: a whole client
//! - [`unsafe_recovery`]: makes a stopped controller the only survivor of its quorum

mod activity;
mod auto_create;
mod background;
pub mod config;
mod connections;
mod coordinator_route;
mod handlers;
pub mod health;
pub mod history;
pub mod logging;
pub mod metrics;
pub mod mirror;
pub mod own_client;
mod producer_ids;
mod reported_deletions;
pub mod schemas;
pub mod search;
pub(crate) mod security;
mod shares;
pub mod start;
pub mod takeover;
#[cfg(test)]
pub(crate) mod tests;
mod tiering;
pub mod to_kafka;
mod transactions;
pub mod unsafe_recovery;

pub use config::BrokerConfig;
pub use logging::loggers::Loggers;
pub use start::seams::Seams;
pub use start::server::Server;
pub use start::start_error::StartError;
