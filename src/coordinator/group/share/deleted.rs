//! The highest epoch of the share groups that one partition has deleted. A new group begins above it. So its state
//! fences the requests of an earlier group of the same id that are still on their way.
//!
//! One number serves all ids, so it never has to be forgotten. It has a record of its own, as compaction removes
//! those of the group.

/// Only a crafted state has such an epoch. Groups that began above it would soon run out of epochs.
const TOO_HIGH: i32 = i32::MAX / 2;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::group) struct DeletedEpoch(i32);

impl DeletedEpoch {
    pub fn raise_to(&mut self, epoch: i32) {
        if epoch < TOO_HIGH {
            self.0 = self.0.max(epoch);
        }
    }

    /// Returns 0 if no group was deleted.
    pub fn get(self) -> i32 {
        self.0
    }
}
