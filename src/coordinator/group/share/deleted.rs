//! The last epochs of deleted share groups. A new group of the same id continues above, so its state fences the
//! requests of the old one that are still on their way.

use std::collections::VecDeque;

use crate::group::ids::GroupId;

/// Such requests live for seconds.
const MOST_REMEMBERED: usize = 1_000;

/// A coordinator that loads finds them in the log, until that is compacted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::group) struct DeletedEpochs(VecDeque<(GroupId, i32)>);

impl DeletedEpochs {
    pub fn note(&mut self, id: &GroupId, epoch: i32) {
        self.0.retain(|(known, _)| known != id);
        // Such a group would never get another epoch.
        if epoch < i32::MAX / 2 {
            self.0.push_front((id.clone(), epoch));
            self.0.truncate(MOST_REMEMBERED);
        }
    }

    /// Returns 0 if no such group is remembered.
    pub fn of(&self, id: &GroupId) -> i32 {
        self.0.iter().find(|(known, _)| known == id).map_or(0, |(_, epoch)| *epoch)
    }
}
