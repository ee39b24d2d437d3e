//! Connections: the abstraction of the network, the server side of Kafka's framing, and the client
//! with which brokers and tools call brokers.
//!
//! - [`transport`]: [`Network`], its TCP implementation, host and port; `send_buffer`, what the
//!   kernel keeps for a client
//! - [`server`]: [`server::Server`], its listeners, limits and shutdown; [`server::Service`], which
//!   answers the requests
//! - [`dns`]: one shared lookup for each name, with its last good answer
//! - [`secure`]: TLS and SASL, on both sides
//! - [`client`]: [`client::Connection`], typed requests to another broker
//! - [`requester`]: for whom a node sends requests, and that user's throttle times
//! - [`watched`]: notes whether anything arrives on a connection
//! - [`fetch`]: one request over HTTP
//! - `admission`: the limits on connections and requests, and their use; `pace`, the rate of new
//!   connections
//! - [`budget`]: the memory for large responses that are not sent yet; [`compressed`], the form in
//!   which they wait
//! - `service`: a request's context, and its response in two phases
//! - `connection`: the loop of one connection, with `frames` (bytes in), `responses` (in request
//!   order) and `output` (bytes out); `stopwatch`, the time that requests take; `rewound`, a stream
//!   whose first bytes were put back
//! - `when_woken`: polls one of a task's many futures only after it was woken

mod admission;
pub mod budget;
pub mod client;
pub mod compressed;
mod connection;
pub mod dns;
pub mod fetch;
#[doc(hidden)]
pub mod frames;
mod output;
mod pace;
pub mod requester;
mod responses;
pub mod rewound;
pub mod secure;
pub mod send_buffer;
pub mod server;
mod service;
mod stopwatch;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod transport;
pub mod watched;
pub mod when_woken;

pub use transport::{BoxStream, HostPort, Listener, Network, TcpNetwork};
