//! A cluster begins with the metadata that Kafka left on its controllers' disks (rule `takeover`).
//!
//! The controller that forms the cluster asks the others where their logs of Kafka's end, and fetches
//! the greatest. It stores that as a snapshot, together with the voters. This one file founds the raft
//! group, and raft carries it to the others. So a node has all of Kafka's metadata or none of it, and
//! no controller is ever active without it.
//!
//! - `source`: this node's copy of Kafka's metadata, as other nodes read it
//! - `gathering`: finds and fetches the greatest log; `choice`: says which it is, as a pure function
//! - `first_image`: turns Kafka's state into the cluster's first
//! - `tests`: takeovers on a network in memory
//!
//! The partitions get their leaders later, in `machine::first_leaders`.

mod choice;
mod first_image;
mod gathering;
mod source;
#[cfg(test)]
mod tests;

pub(super) use first_image::first_image;
pub(super) use gathering::{Gathered, Gathering, Greatest};
pub(super) use source::KafkaSource;
