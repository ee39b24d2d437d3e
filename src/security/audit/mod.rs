//! The audit log: who changed what, who was refused, and whose login failed.
//!
//! - `event`: one entry, and its sentence; `ocsf`: its stored form
//! - `floods`: counts repeated events together
//! - `queue`: a node's events that are not in the topic yet, and the gap if they do not fit
//! - `filter`: what a reader selects
//!
//! # The way of an event
//!
//! 1. `handlers::audit` wraps each API that changes something, and reads its request and its response. `Rights::may`
//!    reports refusals; listeners and the HTTP server report failed logins.
//! 2. `node::audit` passes the event through [`Floods`] into the [`Queue`]. The response to a change leaves once the
//!    queue is on the node's disk or in the topic.
//! 3. The node sends its queue to the leader of `__ottla_audit` (AppendAuditEvents), until that has committed it.

mod event;
mod filter;
mod floods;
mod ocsf;
mod queue;

pub use event::{Activity, Actor, AuditEvent, AuditResult, Category};
pub use filter::AuditFilter;
pub use floods::Floods;
pub use ocsf::Stored;
pub use queue::Queue;
