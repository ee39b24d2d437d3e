//! Records that only Kafka uses, on disks that were Kafka's: those of streams groups, and the
//! partition metadata of Kafka 4.0.
//!
//! They stay in the log, so that Kafka finds its groups after the way back. But Kafka cannot load a
//! partition in which one id is a streams group and then a consumer group. So before the first
//! record of a group with such an id, they get the tombstones that Kafka writes when it deletes a group.

use std::collections::{BTreeMap, BTreeSet};

use crate::coordinator::group::ids::{GroupId, MemberId};
use crate::coordinator::group::record::{ForeignKey, GroupRecord};

/// The kinds of keys of one type of group. Kafka replays their tombstones in this order only.
struct Kinds {
    assignments: &'static [i16],
    target_epoch: &'static [i16],
    member: Option<i16>,
    others: &'static [i16],
    group: i16,
}

const TYPES: [Kinds; 2] = [
    // The partition metadata of a consumer group.
    Kinds { assignments: &[], target_epoch: &[], member: None, others: &[], group: 4 },
    // Streams groups.
    Kinds {
        assignments: &[22, 21],
        target_epoch: &[20],
        member: Some(19),
        others: &[23],
        group: 17,
    },
];

/// Whether a key of this kind says that a foreign group exists.
pub(super) fn is_group(kind: i16) -> bool {
    TYPES.iter().any(|kinds| kinds.group == kind)
}

/// Whether a key of this kind says that a member of a foreign group exists.
pub(super) fn is_member(kind: i16) -> bool {
    TYPES.iter().any(|kinds| kinds.member == Some(kind))
}

/// The foreign groups of one partition, with their members.
#[derive(Debug, Default)]
pub(super) struct ForeignGroups(BTreeMap<GroupId, BTreeSet<ForeignKey>>);

impl ForeignGroups {
    pub fn apply(&mut self, group: &GroupId, key: &ForeignKey, exists: bool) {
        if exists {
            self.0.entry(group.clone()).or_default().insert(key.clone());
        } else if let Some(keys) = self.0.get_mut(group) {
            keys.remove(key);
            if keys.is_empty() {
                self.0.remove(group);
            }
        }
    }

    pub fn has(&self, group: &GroupId) -> bool {
        self.0.contains_key(group)
    }

    /// The records that delete the foreign group of this id.
    pub fn tombstones(&self, group: &GroupId) -> Vec<GroupRecord> {
        let Some(keys) = self.0.get(group) else { return Vec::new() };
        let all = TYPES.iter().flat_map(|kinds| kinds.keys_to_delete(keys));
        all.map(|key| GroupRecord::Foreign { group: group.clone(), key, exists: false }).collect()
    }
}

impl Kinds {
    fn keys_to_delete(&self, stored: &BTreeSet<ForeignKey>) -> Vec<ForeignKey> {
        let is_ours = |key: &&ForeignKey| key.kind == self.group || Some(key.kind) == self.member;
        if !stored.iter().any(|key| is_ours(&key)) {
            return Vec::new();
        }
        let members: Vec<&MemberId> =
            stored.iter().filter(is_ours).filter_map(|key| key.member.as_ref()).collect();
        let of_members = |&kind: &i16| {
            members.iter().map(move |&member| ForeignKey { kind, member: Some(member.clone()) })
        };
        let of_group = |&kind: &i16| ForeignKey { kind, member: None };
        let mut keys: Vec<_> = self.assignments.iter().flat_map(of_members).collect();
        keys.extend(self.target_epoch.iter().map(of_group));
        keys.extend(self.member.iter().flat_map(of_members));
        keys.extend(self.others.iter().chain([&self.group]).map(of_group));
        keys
    }
}
