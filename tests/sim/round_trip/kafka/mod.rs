//! Stands in for Kafka between the way back and the next takeover. It checks what Kafka needs to start,
//! and changes the files as a run of Kafka would. It shares no code with Ottla's readers and writers of
//! Kafka's files.
//!
//! - [`quorum`]: the metadata of all voters
//! - [`logs`]: the partitions of one broker

pub mod logs;
pub mod quorum;

/// An error of the disk, bytes that Kafka could not read, or a complaint.
pub type Failure = Box<dyn std::error::Error>;
