//! Committed offsets: the positions at which groups continue reading.
//!
//! - `store`: [`Offsets`]: a compact store of committed offsets
//! - `pending`: [`PendingOffsets`]: those that open transactions have committed
//! - `commit`, `fetch`, `delete`: the three APIs; `mirrored`: commits of a mirror
//! - `expiry`: the expiry of offsets (KIP-211), and the search for expired ones
//! - `topics`: offsets of deleted topics; `sweep`: the progress and the limits of both
//! - `lag`: the lag for metrics and tools

mod commit;
mod delete;
mod expiry;
mod fetch;
mod lag;
mod mirrored;
pub(super) mod pending;
pub(super) mod store;
pub(super) mod sweep;
#[cfg(test)]
mod tests;
mod topics;

pub use lag::lag;

pub(super) use commit::commit;
pub(super) use delete::delete;
pub(super) use expiry::{expire, loaded};
pub(super) use fetch::fetch;
pub(super) use topics::topics_deleted;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::classic::ClassicGroup;
use crate::group::draft::Draft;
use crate::group::ids::GroupId;
use crate::group::record::GroupRecord;
use crate::group::state::Group;
use ottla_types::TopicPartition;

/// Adds a simple group if there is none: every group with an offset must exist. A group that does
/// not use membership has no record of its own, only its offsets.
pub(super) fn ensure_group(groups: &mut BTreeMap<GroupId, Arc<Group>>, id: &GroupId) {
    if !groups.contains_key(id) {
        groups.insert(id.clone(), Arc::new(Group::Classic(ClassicGroup::simple())));
    }
}

/// Adds tombstones for all offsets of a group that is being deleted.
pub(super) fn tombstones(draft: &mut Draft<'_>, group: &GroupId) {
    let machine = draft.machine;
    for (partition, _) in machine.offsets.of(group) {
        draft.record(tombstone(group, partition));
    }
    for partition in machine.pending.of(group) {
        if machine.offsets.get(group, partition).is_none() {
            draft.record(tombstone(group, partition));
        }
    }
}

fn tombstone(group: &GroupId, partition: &TopicPartition) -> GroupRecord {
    GroupRecord::Offset {
        group: group.clone(),
        partition: partition.clone(),
        value: None,
        producer: None,
    }
}
