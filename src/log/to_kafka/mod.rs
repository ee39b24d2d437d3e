//! Turns a stopped node's data directories into Kafka's. First all that Kafka needs is built in a folder
//! beside Ottla's files, which changes none of them. Then that folder's content takes their place.
//!
//! - `staging`: the folder, and the files of a whole directory in it
//! - `partition`: the files of one log in it; `indexes`: those of one segment
//! - `barrier`: keeps both brokers from starting meanwhile
//! - `switch`: puts the folder's content in place
//! - `error`: why a directory cannot be prepared

mod barrier;
mod error;
pub(crate) mod indexes;
mod partition;
mod staging;
mod switch;
#[cfg(test)]
mod tests;

pub use barrier::Barrier;
pub use error::StageError;
pub use partition::LogEnd;
pub use staging::Staging;
pub use switch::{KAFKAS_LEVEL, foreign_folders, switch};
