//! The metadata that a node finds on the disks that Kafka used.

use std::fmt;

use serde::{Deserialize, Serialize};

use ottla_metadata::Image;
use ottla_net::transport::HostPort;
use ottla_types::{DirectoryId, LeaderEpoch, NodeId, Offset};

/// The content of one node's copy of Kafka's metadata log, up to its end.
#[derive(Debug, Clone)]
pub struct KafkaMetadata {
    pub position: KafkaPosition,
    /// The voters by this log. Empty if it names none: then they are the configured ones.
    pub voters: Vec<KafkaVoter>,
    /// The state as Kafka had it. It need not pass [`Image::check`].
    pub image: Image,
}

/// The end of a log of Kafka's, ordered as an election orders logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KafkaPosition {
    pub last_epoch: LeaderEpoch,
    /// One past the last record.
    pub end: Offset,
}

impl fmt::Display for KafkaPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {} in epoch {}", self.end, self.last_epoch)
    }
}

/// A voter of Kafka's quorum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KafkaVoter {
    pub node_id: NodeId,
    /// Its metadata directory; only a dynamic quorum knows it.
    pub directory_id: Option<DirectoryId>,
    /// Its controller listener; only a dynamic quorum knows it.
    pub address: Option<HostPort>,
}
