//! All code that uses openraft. The rest of the controller refers to terms, entries and members
//! through the names in [`types`].
//!
//! - [`types`]: openraft's type parameters and short names for its types
//! - [`runtime`]: tokio with our randomness, which [`seams`] holds for each task
//! - [`pace`]: openraft's clock, which slows down with long round trips; [`instant`]: its moments
//! - [`log_store`]: the log of entries, on top of the `log` module; [`entry`]: an entry as a batch
//! - [`quorum_state`]: the vote and the committed and purged ids, in a file of two slots
//! - [`state_machine`]: applies committed entries to the image; [`snapshot`]: its snapshots
//! - [`stored`]: the on-disk data, as versioned messages
//! - [`network`]: requests to the other members; [`contacts`]: when they last answered
//! - `appending`: checks a leader's entries before openraft gets them
//! - [`history`]: compares the log of an only voter with those of the other members
//! - [`survey`]: what the members know to be committed, which a candidate must have
//! - [`lease`]: tells when a leader is cut off
//! - [`founding`]: a group that begins with a snapshot
//! - [`unsafe_recovery`]: makes a survivor of a lost majority the only voter
//!
//! # High latency and low bandwidth
//!
//! openraft reads its intervals and timeouts only when it starts, and they suit nodes that are close to each other. But
//! Ottla provides openraft's clock: `pace` slows it down where round trips take longer than 100 ms. The requests of
//! `controller::pulse` measure them. The time limit of a call depends on the round trip and on the size of what is sent
//! (`network`). Heartbeats have a connection of their own, so a member that receives something large still hears its
//! leader.

pub(crate) mod appending;
pub mod contacts;
pub mod entry;
pub mod founding;
pub mod history;
pub mod instant;
pub mod lease;
pub mod log_store;
pub mod network;
pub mod pace;
pub mod quorum_state;
pub mod runtime;
pub mod seams;
pub mod snapshot;
pub mod state_machine;
pub mod stored;
pub mod survey;
pub mod types;
pub mod unsafe_recovery;

#[cfg(test)]
mod damage_tests;
#[cfg(test)]
mod store_tests;
