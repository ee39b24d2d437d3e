//! A node from start to stop. Read [`server`] first: it has the order in which everything begins.
//! Clients are answered only once the broker is in service.
//!
//! - [`server`]: the node; `start_error`: why a node does not start, and what to do
//! - the steps of a start: `binding`: binds the listeners; `directories`: opens the data
//!   directories; `quorum`: joins the metadata quorum; `serving`: builds the services and serves the
//!   listeners; `broker_parts`: starts what only a broker has; `entry`: brings the broker into
//!   service; `remote_storage`: opens and checks the store of tiered topics
//! - `bootstrap`: a new cluster's id, users and topics, and when the node is ready;
//!   [`bootstrap_file`]: keeps the id and the users until the cluster has them
//! - [`seams`]: access to disks, sockets, clocks and randomness; [`open_files`]: the limit on open
//!   files
//! - `service`: the service behind a listener; `dynamic_listeners`: listeners that open and close
//!   at run time
//! - `controller_link`: the link to the active controller; `this_broker`: the broker as its
//!   replicas see it

mod binding;
mod bootstrap;
pub mod bootstrap_file;
mod broker_parts;
pub(in crate::broker) mod controller_link;
pub(in crate::broker) mod directories;
pub(in crate::broker) mod dynamic_listeners;
pub(in crate::broker) mod entry;
pub mod open_files;
mod quorum;
mod remote_storage;
pub mod seams;
pub mod server;
pub(in crate::broker) mod service;
mod serving;
pub(in crate::broker) mod start_error;
pub(in crate::broker) mod this_broker;
