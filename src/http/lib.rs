//! The HTTP side of a node: its console, the API behind it, health and metrics.
//!
//! - [`server`]: [`HttpServer`], the listeners from start to stop; `accepts`, who gets a connection slot; `connection`, their timeouts
//! - `threads`: where all of this runs; `memory`: what all clients may take together
//! - [`node`]: [`Node`], the routes' access to the node that serves them; `clients`: its Kafka clients, one for each user
//! - `recent`: caches brokers' answers for a moment
//! - `routes`: all paths together; `guard`: protection against other sites; `users`: whose request it is; `rights`: that
//!   user's ACLs, for what no broker sees; `visible`: what lists leave out; `session`: people sign in;
//!   `oidc`: by single sign-on
//! - `encrypted`: connections with TLS; `certificate`: what they show
//! - `api`: one file per resource; `error`, `extract`: its errors and its parameters
//! - `registry`: the API of the schema registry; `rest`: the API of Confluent's REST Proxy; `queues`:
//!   share groups for any HTTP client; `programs`: tells these three from the console's
//! - `stream`: server-sent events
//! - `health`: the node's health; `metrics`: the metrics for Prometheus
//! - `assets`: the console's files, which are in `console/`
//!
//! The state of the cluster is read from this node's committed metadata. Everything else, and every
//! change, goes to the brokers over the Kafka protocol, as the request's user. So all of Kafka's
//! checks, ACLs and quotas apply here too. `tests/parity` holds every route to that.

mod accepts;
mod api;
mod assets;
mod certificate;
mod clients;
mod connection;
mod encrypted;
mod error;
mod extract;
mod guard;
mod health;
mod memory;
mod metrics;
pub mod node;
mod oidc;
mod programs;
mod queues;
mod recent;
mod registry;
mod rest;
mod rights;
mod routes;
pub mod server;
mod session;
mod stream;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;
mod threads;
mod users;
mod visible;

pub use api::mirrors::view as mirrors;
pub use node::Node;
pub use server::HttpServer;
