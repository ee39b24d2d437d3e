//! Groups as they were at one moment. Describing a large group takes milliseconds, for which its
//! shard must not be locked. Taking it out takes no time, because groups never change in place.

use std::sync::Arc;

use crate::group::config::GroupConfig;
use crate::group::state::{Group, GroupMachine};
use ottla_metadata::Image;
use ottla_protocol::Str;

/// Some groups of one machine, with everything that their descriptions need.
#[derive(Debug, Clone, PartialEq)]
pub struct GroupsSnapshot {
    /// The requested ids, each with its group if there is one.
    pub(super) groups: Vec<(Str, Option<Arc<Group>>)>,
    pub(super) image: Arc<Image>,
    pub(super) config: Arc<GroupConfig>,
}

impl GroupMachine {
    pub(super) fn snapshot(&self, ids: Vec<Str>) -> GroupsSnapshot {
        let groups = ids.into_iter().map(|id| {
            let group = self.groups.get(id.as_str()).cloned();
            (id, group)
        });
        let (image, config) = (Arc::clone(&self.image), Arc::clone(&self.config));
        GroupsSnapshot { groups: groups.collect(), image, config }
    }
}
