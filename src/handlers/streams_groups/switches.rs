//! Tells whether this broker serves streams groups.

use std::sync::Arc;

use ottla_config::BrokerConfig;
use ottla_metadata::MetadataSource;

/// This broker's keys, and the level of `streams.version`, which the whole cluster shares.
pub(super) struct Switches {
    pub config: Arc<BrokerConfig>,
    pub metadata: Arc<dyn MetadataSource>,
}

impl Switches {
    pub fn serves_groups(&self) -> bool {
        self.config.groups.group.streams.is_on(&self.metadata.image())
    }

    pub fn stores_descriptions(&self) -> bool {
        self.config.groups.group.streams.stores_descriptions
    }
}
