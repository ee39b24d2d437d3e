//! Applies records to the groups of the consumer protocol.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::consumer::state::ConsumerGroup;
use crate::group::ids::GroupId;
use crate::group::record::GroupRecord;
use crate::group::state::Group;

/// Applies a record to the groups. Ignores tombstones of unknown groups and members.
pub(in crate::group) fn apply(groups: &mut BTreeMap<GroupId, Arc<Group>>, record: &GroupRecord) {
    let Some((id, is_tombstone)) = subject(record) else { return };
    let mut group = match groups.get(id).map(|group| &**group) {
        Some(Group::Consumer(group)) => group.clone(),
        _ if is_tombstone => return,
        Some(_) | None => ConsumerGroup::default(),
    };
    if group.fold(record) {
        groups.insert(id.clone(), Arc::new(Group::Consumer(group)));
    } else {
        groups.remove(id);
    }
}

fn subject(record: &GroupRecord) -> Option<(&GroupId, bool)> {
    match record {
        GroupRecord::Offset { .. }
        | GroupRecord::TransactionEnded(_)
        | GroupRecord::Share { .. }
        | GroupRecord::Streams { .. }
        | GroupRecord::Foreign { .. }
        | GroupRecord::DeletedShareEpoch(_)
        | GroupRecord::Classic { .. } => None,
        GroupRecord::Consumer { group, value } => Some((group, value.is_none())),
        GroupRecord::Member { group, value, .. } => Some((group, value.is_none())),
        GroupRecord::TargetEpoch { group, value } => Some((group, value.is_none())),
        GroupRecord::Target { group, value, .. } => Some((group, value.is_none())),
        GroupRecord::Current { group, value, .. } => Some((group, value.is_none())),
        GroupRecord::Regex { group, value, .. } => Some((group, value.is_none())),
    }
}
