//! Secured connections: TLS and SASL on both sides.
//!
//! - [`entrance`]: what a client passes before its first request is handled
//! - [`sessions`]: the server's side of SASL, at the beginning and again later (KIP-368)
//! - [`network`]: a [`crate::Network`] whose connections are secured
//! - `sign_in`: the client's side of SASL; `renewing`: a connection that signs in again by itself;
//!   `boundary`: where its frames end; `issuer`: where it gets bearer tokens
//! - [`tls`]: the configurations of both sides, from key stores; `trust`: which certificates are
//!   believed; `version1`: those of version 1

mod boundary;
pub mod entrance;
mod issuer;
pub mod network;
mod renewing;
pub mod sessions;
mod sign_in;
#[cfg(test)]
mod tests;
pub mod tls;
mod trust;
mod version1;

pub use entrance::{Entrance, SharedEntrance};
pub use network::{ClientSecurity, Dialer, SecureNetwork, explained};
pub use renewing::SessionOver;
pub use sessions::{SaslGate, Session};
pub use tls::{ClientTls, LOOK, ServerTls, Times, TlsError};
