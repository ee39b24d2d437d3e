//! A group of the consumer protocol, and how it applies records.

use std::sync::Arc;

use imbl::OrdMap;

use crate::group::assignor::Partitions;
use crate::group::consumer::history::Pending;
use crate::group::consumer::member::{Current, Member, Metadata};
use crate::group::ids::{InstanceId, MemberId};
use crate::group::record::GroupRecord;
use crate::group::stored::ConsumerGroupRegularExpressionValue;
use ottla_types::TopicId;
use ottla_types::clock::Monotonic;

/// The topics that match a regular expression.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Resolved {
    /// Sorted.
    pub topics: Arc<[Arc<str>]>,
    /// The metadata version that it was matched on.
    pub version: i64,
    /// The time of the match, in milliseconds since the Unix epoch.
    pub at_ms: i64,
}

/// A group whose partitions the broker assigns. Clones are cheap.
#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::group) struct ConsumerGroup {
    /// Rises with every change that may change the assignment.
    pub(in crate::group) epoch: i32,
    /// The hash of the subscribed topics' metadata when the epoch last rose.
    pub(super) metadata_hash: i64,
    /// The group epoch for which the target assignment was computed.
    pub(super) target_epoch: i32,
    pub(super) members: OrdMap<MemberId, Arc<Member>>,
    pub(super) regexes: OrdMap<Arc<str>, Arc<Resolved>>,
    /// Static members by instance id; derived from the members.
    pub(super) instances: OrdMap<InstanceId, MemberId>,
    /// The number of members that own a partition or have yet to give it up; derived from the members.
    pub(super) holders: OrdMap<(TopicId, i32), u32>,
    pub(super) soft: Soft,
}

/// The state of a group that a failover loses.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Soft {
    /// Not later than any member's deadline.
    pub next_deadline: Option<Monotonic>,
    /// The metadata version on which the subscribed topics were last compared.
    pub compared: Option<u64>,
    /// The last match of each regular expression: its time, and the version of the topic names.
    pub regexes_refreshed: OrdMap<Arc<str>, (Monotonic, u64)>,
    /// The time of the last target assignment.
    pub assigned_at: Option<Monotonic>,
    /// The reason why the epoch rose above the target's.
    pub pending: Option<Arc<Pending>>,
}

impl ConsumerGroup {
    /// The next time at which a timeout may change the group; sometimes too early.
    pub fn next_deadline(&self) -> Option<Monotonic> {
        self.soft.next_deadline
    }

    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(super) fn static_member(&self, instance: &str) -> Option<(&MemberId, &Arc<Member>)> {
        let id = self.instances.get(instance)?;
        self.members.get_key_value(id)
    }

    /// Changes the parts of a member that are not durable: its timers.
    pub(super) fn touch(&mut self, id: &MemberId, change: impl FnOnce(&mut Member)) {
        let Some(member) = self.members.get_mut(id) else { return };
        let member = Arc::make_mut(member);
        change(member);
        let next = member.timers.next();
        self.soft.next_deadline = self.soft.next_deadline.into_iter().chain(next).min();
    }

    /// Computes the next deadline of all members again.
    pub(super) fn look_ahead(&mut self) {
        let deadlines = self.members.values().filter_map(|member| member.timers.next());
        self.soft.next_deadline = deadlines.min();
    }

    /// Applies a record of this group. Returns false if the group is gone.
    pub(super) fn fold(&mut self, record: &GroupRecord) -> bool {
        match record {
            GroupRecord::Consumer { value: Some(value), .. } => {
                self.epoch = value.epoch;
                self.metadata_hash = value.metadata_hash;
            }
            GroupRecord::Consumer { value: None, .. } => return false,
            GroupRecord::TargetEpoch { value, .. } => {
                self.target_epoch = value.as_ref().map_or(0, |value| value.assignment_epoch);
            }
            GroupRecord::Member { member, value: Some(value), .. } => {
                self.set_metadata(member, Metadata::from_stored(value));
            }
            GroupRecord::Member { member, value: None, .. } => self.remove(member),
            GroupRecord::Target { member, value: Some(value), .. } => {
                let target = Partitions::from_stored(&value.topic_partitions);
                self.member_mut(member).target = Some(Arc::new(target));
            }
            GroupRecord::Target { member, value: None, .. } => {
                if let Some(member) = self.members.get_mut(member) {
                    Arc::make_mut(member).target = None;
                }
            }
            GroupRecord::Current { member, value: Some(value), .. } => {
                self.set_current(member, Current::from_stored(value));
            }
            GroupRecord::Current { member, value: None, .. } => {
                if self.members.contains_key(member) {
                    self.set_current(member, Current::default());
                }
            }
            GroupRecord::Regex { regex, value, .. } => self.set_regex(regex, value.as_ref()),
            GroupRecord::Offset { .. }
            | GroupRecord::TransactionEnded(_)
            | GroupRecord::Share { .. }
            | GroupRecord::Streams { .. }
            | GroupRecord::Foreign { .. }
            | GroupRecord::DeletedShareEpoch(_)
            | GroupRecord::Classic { .. } => {}
        }
        true
    }

    /// Returns the member, and adds it if missing: compaction may have removed an earlier record of
    /// it.
    fn member_mut(&mut self, id: &MemberId) -> &mut Member {
        Arc::make_mut(self.members.entry(id.clone()).or_default())
    }

    fn set_metadata(&mut self, id: &MemberId, mut metadata: Metadata) {
        // Members mostly subscribe to the same topics, so they share one list.
        let first = self.members.get_min().map(|(_, first)| &first.metadata.topics);
        if let Some(first) = first.filter(|first| ***first == *metadata.topics) {
            metadata.topics = first.clone();
        }
        let new = metadata.instance_id.clone();
        let member = self.member_mut(id);
        let old = member.metadata.instance_id.clone();
        member.metadata = Arc::new(metadata);
        if old != new {
            self.forget_instance(id, old.as_ref());
        }
        if let Some(instance) = new {
            self.instances.insert(instance, id.clone());
        }
    }

    fn set_current(&mut self, id: &MemberId, current: Current) {
        let held = current.held();
        let before = std::mem::replace(&mut self.member_mut(id).current, current).held();
        self.release(&before.difference(&held));
        for taken in held.difference(&before).iter() {
            *self.holders.entry((taken.topic_id, taken.partition.0)).or_default() += 1;
        }
    }

    fn release(&mut self, partitions: &Partitions) {
        for key in partitions.iter().map(|it| (it.topic_id, it.partition.0)) {
            if let Some(count @ 2..) = self.holders.remove(&key) {
                self.holders.insert(key, count - 1);
            }
        }
    }

    fn remove(&mut self, id: &MemberId) {
        if let Some(member) = self.members.remove(id) {
            self.release(&member.current.held());
            self.forget_instance(id, member.metadata.instance_id.as_ref());
        }
    }

    fn forget_instance(&mut self, id: &MemberId, instance: Option<&InstanceId>) {
        if let Some(instance) = instance.filter(|one| self.instances.get(*one) == Some(id)) {
            self.instances.remove(instance);
        }
    }

    fn set_regex(&mut self, regex: &str, value: Option<&ConsumerGroupRegularExpressionValue>) {
        match value {
            Some(value) => {
                let resolved = Resolved {
                    topics: super::member::topic_names(&value.topics),
                    version: value.version,
                    at_ms: value.timestamp,
                };
                self.regexes.insert(Arc::from(regex), Arc::new(resolved));
            }
            None => {
                self.regexes.remove(regex);
            }
        }
    }
}
