//! Transactions (KIP-98, KIP-890). Each partition of `__transaction_state` has one machine, which
//! does no I/O.
//!
//! A transaction ends in two steps. First the machine records the outcome (`Prepare…`), which decides
//! it. Then the shell has a marker written in every partition of the transaction; once all are
//! there, the machine records that too (`Complete…`), and the next transaction may begin.
//!
//! - `state`: [`Transaction`], the state of one transactional id; [`TransactionMachine`], all of them
//! - [`command`]: requests, responses and effects; `machine`: each command goes to its module;
//!   `draft`: a decision that is being made
//! - `begin`: gives producers their ids and epochs; `partitions`: what a transaction includes;
//!   `end`: commits, aborts, markers
//! - `expiry`: transactions that take too long, and ids that nobody uses any more
//! - [`interruption`]: aborts and fenced producers, with their causes
//! - `admin`: listing and describing
//! - [`record`], `encoding`: the records in Kafka's format
//! - `config`: [`TransactionConfig`], the broker's settings for transactions; [`ids`]: transactional ids

mod admin;
mod begin;
pub mod command;
mod config;
mod draft;
mod encoding;
mod end;
mod expiry;
pub mod ids;
pub mod interruption;
mod machine;
mod partitions;
pub mod record;
mod state;
#[cfg(test)]
mod tests;

pub use config::TransactionConfig;
pub use encoding::decode as decode_record;
pub use state::{State, Transaction, TransactionMachine};
