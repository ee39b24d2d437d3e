//! Takes over the data directories that Kafka used. Read `start` first: it has the order of the
//! steps. Everything here blocks, and may be interrupted at any step.
//!
//! Kafka's files stay as they are. Ottla's lie in a folder that Kafka skips, the *nested root*,
//! until the takeover is finished. docs/formats.md lists the stages.
//!
//! - `start`: what a start does; `plan`: reads and judges everything before that; `build`: makes
//!   the nested roots; `summary`: says what comes along
//! - `check`, `finish`, `discard`: the three commands; `losses`: the records that a discard deletes
//! - `journal`: the file that makes a nested root count; `owner`: whose a directory is
//! - `identity`: Kafka's `meta.properties`; `metadata`: its metadata; `zookeeper`: what stands in
//!   for that on a broker from ZooKeeper's time; `choice`: which logs come along
//! - `history`: whether Kafka has run since; `kafka_files`: the removal of Kafka's files; `locks`:
//!   keeps Kafka out
//! - `error`: the refusals, each with its fix
//! - [`half_way`]: refuses a node whose rollback to Kafka is under way
//!
//! # A takeover
//!
//! `takeover/start.rs::prepare` runs before the directories are opened.
//!
//! 1. `plan` reads and judges everything: the metadata with `kraft`, the logs with `log::takeover`. A refusal has
//!    changed nothing.
//! 2. `log::takeover` builds the nested root, an ordinary data directory within each of Kafka's. Sealed segments are
//!    hard links. A segment with a second name is copied before its first change (`storage::linked_file`).
//! 3. The journals are written, that of the metadata directory first. A root without one is a leftover, and is built
//!    anew.
//! 4. The node hands Kafka's metadata to the controller at every start, until it has the cluster's (rule `takeover`).
//!
//! `LogDirectory::path` is the nested root. People and tools see `LogDirectory::named_path`. Commands that read files
//! ask `takeover/owner.rs::own_root`. `broker::to_kafka` is the rollback.

mod build;
mod check;
mod choice;
mod discard;
pub mod error;
mod finish;
pub mod half_way;
mod history;
mod identity;
mod journal;
mod kafka_files;
mod locks;
mod losses;
mod metadata;
mod owner;
mod plan;
mod start;
mod summary;
#[cfg(test)]
mod tests;
mod zookeeper;

pub use check::check;
pub use discard::discard;
pub use discard::preview_discard;
pub use error::TakeoverError;
pub use finish::{finish, make_ordinary};
pub use identity::Identity;
pub use journal::check_one_history;
pub use journal::{Stage, nested_root};
pub use locks::lock_out_kafka;
pub use metadata::kafkas_level;
pub use owner::{Owner, directories, own_root, owner};
pub use start::{Prepared, prepare};
