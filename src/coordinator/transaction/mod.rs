//! Transactions (KIP-98, KIP-890). Each partition of `__transaction_state` has one machine, which
//! does no I/O.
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
//!
//! # A transaction
//!
//! A transactional id, hashed like a group's, names a partition of `__transaction_state`. The leader of that partition
//! coordinates the transaction.
//!
//! 1. InitProducerId gives the producer its id and its next epoch. If another producer has a transaction open under the
//!    same transactional id, that one is aborted first.
//! 2. The producer sends records. Before the first ones in a partition, its leader asks the coordinator to add the
//!    partition or, for older clients, whether they have added it (`node::transactions::enrolment`). The leader's log
//!    gives out a verification guard before it asks, and the transaction's marker ends the guard. So no record can
//!    follow the end of its transaction.
//! 3. While it is open, the transaction holds back the log's last stable offset. Offsets that it commits for a group
//!    wait in the group's machine.
//! 4. EndTxn records the outcome (`Prepare…`). Once that is committed the transaction is decided, and the producer gets
//!    its response.
//! 5. `node::transactions::marker_sender` has a marker written in each partition. The machine notes them, and records
//!    the end with the last one (`Complete…`). The producer's next transaction waits for that.
//! 6. After a failover, the next coordinator has the markers of decided transactions written again.
//!
//! Each transactional id keeps the causes of its last aborts and fenced producers. They stand in a tagged field of its
//! record, which Kafka's tools skip.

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
