//! This node's part of the audit log (see `security::audit`).
//!
//! - `log`: takes events, and keeps them until the topic has them
//! - `spool`: the file in which they outlast the process
//! - `gaps`: finds out whether events of earlier runs may be missing
//! - `sender`: sends them to the leader of the topic
//! - `origin`: what an event says about the request that caused it
//! - `creations`: records the topics that are created on first use

mod creations;
mod gaps;
mod log;
mod origin;
mod sender;
mod spool;

pub(crate) use creations::Creations;
pub use gaps::Past;
pub use log::{AuditLog, AuditParts};
pub use origin::{Origin, actor_of};
