//! Makes an Ottla directory from the logs in one of Kafka's, and changes no byte of Kafka's. Read
//! `import` first.
//!
//! Sealed segments become hard links, and the catalog gets what Kafka's indexes, snapshots and checkpoint
//! files say of them. Only what those do not vouch for is read. The first pass of the scrubber then
//! verifies everything, and replaces what came from Kafka's indexes (`integrity::verify`).
//!
//! - `survey`: lists the logs and their segments, and refuses what cannot come
//! - `import`: links and copies the files, and fills the catalog
//! - `state`: finds the segments, epochs, producers and transactions of one log
//! - `indexed`: describes a segment by Kafka's indexes
//! - `walk`: reads the headers of a segment's batches
//! - `formats`: Kafka's small files, as bytes
//! - `error`: why logs cannot be taken over

mod error;
pub mod formats;
mod import;
mod indexed;
mod state;
mod survey;
#[cfg(test)]
mod tests;
mod walk;

pub use error::ImportError;
pub use import::{ImportOptions, Imported, ImportedLog, import};
pub use survey::{KafkaDirectory, KafkaLog, survey};
