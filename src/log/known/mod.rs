//! The state of a log beside its records. Everything here is plain data with its rules, and never
//! touches a file. Read `epochs` first, the history by which replicas find where their logs
//! diverge.
//!
//! - [`epochs`]: the offset at which each leader epoch began; [`producers`]: their last batches;
//!   [`transactions`]: the open and the aborted ones; `applied`: applies a batch to both;
//!   `verification`: producers that are about to enter a transaction
//! - `index`: the positions of a segment's batches; `read_ends`: the ends of recent reads
//! - `incidents`: the reasons why a log was cut, rebuilt or found damaged
//! - `recovery_summary`: the findings of opening a log; `salvageable`: what is left behind a loss
//! - `removed`: the tombstones that compaction has removed; `basis`: the records that it has relied on
//! - `owner`: the cluster that a log belongs to
//! - `names`: the names of directories

pub(crate) mod applied;
pub(crate) mod basis;
pub mod epochs;
pub(crate) mod incidents;
pub(crate) mod index;
pub(crate) mod names;
pub(crate) mod owner;
pub mod producers;
pub(crate) mod read_ends;
pub(crate) mod recovery_summary;
pub(crate) mod removed;
pub(crate) mod salvageable;
pub mod transactions;
pub(crate) mod verification;
