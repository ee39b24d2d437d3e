//! A node from start to stop. Read [`server`] first: it has the order in which everything begins.
//! Clients are answered only once the broker is in service.
//!
//! - [`server`]: the node; `start_error`: why a node does not start, and what to do
//! - the steps of a start: `binding`: binds the listeners; `directories`: opens the data
//!   directories; `quorum`: joins the metadata quorum; `serving`: builds the services and serves the
//!   listeners; `broker_parts`: starts what only a broker has; `entry`: brings the broker into
//!   service; `remote_storage`: opens and checks the store of tiered topics
//! - `bootstrap`: a new cluster's id, users and topics, and when the node is ready
//! - `dynamic_listeners`: listeners that open and close at run time
//! - `this_broker`: the broker as its replicas see it; `isr_link`: their way to the controller

mod binding;
mod bootstrap;
mod broker_parts;
pub(crate) mod directories;
pub(crate) mod dynamic_listeners;
pub(crate) mod entry;
mod isr_link;
mod quorum;
mod remote_storage;
pub mod server;
mod serving;
pub(crate) mod start_error;
pub(crate) mod this_broker;

// Programs know these under `ottla::broker::start`.
pub use ottla_node::{bootstrap_file, open_files, seams};
