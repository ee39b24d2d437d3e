//! The cluster that a log belongs to.

use std::sync::Arc;

use ottla_types::Offset;

/// The cluster whose metadata placed a log on this node. Only such a log is ever removed unasked.
/// Releases up to 0.2.0 noted none: what they left gets an owner with its directory
/// (`LogDirectory::claim`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogOwner {
    pub cluster_id: Arc<str>,
    /// The offset that the metadata had then. Metadata that has not come so far is older than the
    /// log, and knows nothing about its topic.
    pub metadata_offset: Offset,
}

impl LogOwner {
    /// For a log that was brought along: another program or another cluster may have written it.
    pub fn nobody() -> Self {
        Self { cluster_id: "".into(), metadata_offset: Offset(-1) }
    }

    /// False if `now` is another cluster, or its metadata is older than the log. True is no evidence
    /// of a deletion: metadata that was restored soon passes any offset.
    pub fn is_known_to(&self, now: &LogOwner) -> bool {
        self.cluster_id == now.cluster_id && self.metadata_offset <= now.metadata_offset
    }
}
