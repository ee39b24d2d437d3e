//! `ottla storage to-kafka`: makes the directories of stopped nodes Kafka's, with all that they hold.
//!
//! Nodes stop at different moments, so their metadata differs, and their replicas do. Hence two steps. Each
//! node is prepared, and reports what it has; from then on no broker starts on it. Then each is converted
//! with the reports of all. Both steps block, and both can be repeated after an interruption.
//!
//! - `progress`: how far a node is; `prepare`: the first step; `convert`: the second
//! - `report`: what a node reports
//! - `agreement`: the one snapshot that follows from all reports; `leaders`: its partitions
//! - `sleepers`: the records that Kafka would take for done
//! - `error`: the reasons for a refusal

mod agreement;
mod convert;
mod error;
mod leaders;
mod prepare;
mod progress;
mod report;
mod sleepers;
#[cfg(test)]
mod tests;

pub use agreement::{Options, Outcome};
pub use convert::{convert, convert_all};
pub use convert::{convert_all_announced, preview, preview_all};
pub use error::ToKafkaError;
pub use prepare::{cancel, prepare};
pub use progress::refuse_half_way;
pub use report::Report;
