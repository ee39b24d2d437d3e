//! Tells whether this broker serves groups of the consumer protocol.

use std::sync::Arc;

use ottla_metadata::MetadataSource;
use ottla_metadata::features::GROUP_VERSION;

/// The two switches of the consumer protocol.
#[derive(Clone)]
pub(crate) struct ConsumerProtocol {
    /// True if `group.coordinator.rebalance.protocols` has it.
    pub is_configured: bool,
    /// Has the level of `group.version`, which the whole cluster shares.
    pub metadata: Arc<dyn MetadataSource>,
}

impl ConsumerProtocol {
    /// True if members may use it with this broker.
    pub fn is_enabled(&self) -> bool {
        self.is_configured && self.metadata.image().feature_level(GROUP_VERSION) > 0
    }
}
