//! The partition metadata of consumer groups, which only Kafka 4.0 uses, on disks that were Kafka's.
//!
//! Kafka makes a consumer group from this record, and cannot load a partition in which it outlives its
//! group. So it gets a tombstone before the first record that is written here for that group.

use std::collections::BTreeSet;

use crate::group::ids::GroupId;

/// The groups of one partition that have such a record.
#[derive(Debug, Default)]
pub(super) struct ForeignGroups(BTreeSet<GroupId>);

impl ForeignGroups {
    pub fn apply(&mut self, group: &GroupId, exists: bool) {
        if exists {
            self.0.insert(group.clone());
        } else {
            self.0.remove(group);
        }
    }

    pub fn has(&self, group: &GroupId) -> bool {
        self.0.contains(group)
    }
}
