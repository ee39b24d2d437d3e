//! The dead letters of share groups: looks at them, and sends them back to where they came from (a
//! *redrive*). It needs nothing of the brokers but to fetch and to produce.
//!
//! - [`letter`]: what a letter says, and the record that goes back. Read this first
//! - [`scan`]: goes through the letters of a topic that a selection names
//! - [`redrive`]: sends them back at a limited rate
//! - `sources`: the partitions that letters came from, and the originals there
//! - `ledger`: remembers which letters were sent back; `duplicates`: finds those of the same record

mod duplicates;
mod ledger;
pub mod letter;
pub mod redrive;
pub mod scan;
mod sources;

pub use sources::Permit;
