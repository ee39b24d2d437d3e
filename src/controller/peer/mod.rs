//! The RPC between nodes on the CONTROLLER listener.
//!
//! A peer opens with [`frame::MAGIC`], says who it is ([`frame::Hello`]) and what it can do
//! ([`build::Build`]), and is welcomed or refused with a reason. Then both sides send
//! length-prefixed bincode frames of the version that they have agreed on, each with the
//! correlation id of its request. Answers come in any order. Every kind of traffic has its own
//! connection, so that raft's heartbeats never wait behind a snapshot.
//!
//! - [`frame`]: the wire format
//! - [`message`]: requests and answers
//! - [`presence`]: the process that holds each metadata directory; [`round_trips`]: how long nodes
//!   take to answer
//! - [`build`]: the versions, and how two nodes agree on one
//! - [`edge`]: conversion to and from older versions; [`version5`]: the messages that differ in
//!   that version
//! - [`connection`]: one connection, on the side that opened it
//! - [`client`]: a connection that is made again when it breaks
//! - [`server`]: one connection, on the side that accepted it
//! - [`reverse`]: connections that brokers open for controllers; [`members`]: who is expected at which address
//!
//! # Rolling upgrades
//!
//! 1. A node's `Build` has the versions of this RPC that it speaks, and the features that it knows. A connection uses
//!    the newest version that both sides speak. If a message has changed since a released version, the old form stays
//!    as a type of its own, and `edge` converts it.
//! 2. New kinds of metadata wait until the cluster's feature level allows them (`metadata::features`). Each record and
//!    each event of the timeline has the level that introduced it.
//! 3. The controller raises a level only if every broker and every member of the quorum supports it. After that, both
//!    sides of each connection refuse a node that does not support it, and tell it why.

pub mod build;
pub mod client;
pub mod connection;
mod edge;
pub mod frame;
pub mod members;
pub mod message;
pub mod presence;
pub mod reverse;
pub mod round_trips;
pub mod server;
mod version5;
#[cfg(test)]
mod version5_tests;
#[cfg(test)]
mod version6_tests;
#[cfg(test)]
mod version7_tests;

pub use build::{Build, Builds};
pub use client::{PeerClient, PeerClientOptions};
pub use connection::Identity;
pub use frame::{Hello, Introduction, Kind, MAGIC};
pub use presence::Presence;
pub use round_trips::RoundTrips;
pub use server::{PeerService, Welcome, serve_peer};

/// The reason why a request to a peer has no answer.
#[derive(Debug, Clone, thiserror::Error, PartialEq, Eq)]
pub enum PeerError {
    /// No connection could be made. The request was not sent.
    #[error("cannot reach {target}: {reason}")]
    Unreachable {
        /// The peer's address.
        target: String,
        reason: String,
    },
    /// The peer and this node cannot work together. The request was not sent.
    #[error("{target} refuses this node: {reason}")]
    Refused {
        /// The peer's address.
        target: String,
        reason: String,
    },
    /// The connection ended. It is not known whether the request was carried out.
    #[error("the connection to {target} ended before an answer came")]
    Closed {
        /// The peer's address.
        target: String,
    },
    /// No answer came in time. It is not known whether the request was carried out.
    #[error("{target} did not answer in time")]
    TimedOut {
        /// The peer's address.
        target: String,
    },
    /// The peer runs a release that does not know the request. The request was not sent.
    #[error("{target} runs a release that does not know this request: upgrade it first")]
    TooOld {
        /// The peer's address.
        target: String,
    },
    /// The peer's answer does not fit the request.
    #[error("{target} answered out of turn: {what}")]
    Unexpected {
        /// The peer's address.
        target: String,
        what: String,
    },
}
