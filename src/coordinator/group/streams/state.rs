//! A streams group, and how it applies records.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use imbl::{OrdMap, OrdSet};

use crate::group::fnv::Fnv;
use crate::group::ids::{InstanceId, MemberId};
use crate::group::rebalance::Rebalance;
use crate::group::record::StreamsRecord;
use crate::group::stored_streams::StreamsGroupMetadataValue;
use crate::group::streams::member::{
    Current, Member, Metadata, STATIC_LEAVE_EPOCH, Timers, key_value,
};
use crate::group::streams::task::{Assignment, TaskId, Tasks};
use crate::group::streams::topology::{Configured, Topology};
use ottla_types::TimestampMs;
use ottla_types::clock::Monotonic;

/// As in Kafka, a group is at this epoch before anything has happened to it.
const FIRST_EPOCH: i32 = 1;

/// The validated topology epoch of a group whose topics are not ready.
pub(super) const NOT_VALIDATED: i32 = -1;

/// What an assignment depends on besides the members, as it was when the epoch last rose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Inputs {
    /// The hash of the metadata of the topology's topics.
    pub metadata_hash: i64,
    /// The epoch of the topology if its topics were ready.
    pub validated_topology_epoch: i32,
    /// The settings for the assignor, under Kafka's names.
    pub configs: Arc<BTreeMap<String, String>>,
}

impl Inputs {
    pub fn to_stored(&self, epoch: i32) -> StreamsGroupMetadataValue {
        let configs = self.configs.iter().map(|(key, value)| key_value(key, value));
        StreamsGroupMetadataValue {
            epoch,
            metadata_hash: self.metadata_hash,
            validated_topology_epoch: self.validated_topology_epoch,
            last_assignment_configs: Some(configs.collect()),
            ..StreamsGroupMetadataValue::default()
        }
    }

    fn from_stored(value: &StreamsGroupMetadataValue) -> Self {
        let configs = value.last_assignment_configs.iter().flatten();
        Self {
            metadata_hash: value.metadata_hash,
            validated_topology_epoch: value.validated_topology_epoch,
            configs: Arc::new(
                configs.map(|it| (it.key.to_string(), it.value.to_string())).collect(),
            ),
        }
    }
}

/// A group whose tasks the broker assigns. Clones are cheap.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::group) struct StreamsGroup {
    /// Rises with every change that may change the assignment.
    pub(in crate::group) epoch: i32,
    pub(super) inputs: Inputs,
    /// The group epoch for which the target assignment was computed.
    pub(super) target_epoch: i32,
    /// When the target was computed, or the last member left; 0 if that is unknown.
    target_timestamp: i64,
    /// None only while the log is replayed.
    pub(super) topology: Option<Arc<Topology>>,
    /// The encoded description of the topology, if a member has sent one.
    pub(super) description: Option<Bytes>,
    pub(super) members: OrdMap<MemberId, Member>,
    index: Index,
    pub(super) soft: Soft,
}

/// What follows from the members. It spares a heartbeat a walk over all of them.
#[derive(Debug, Clone, Default, PartialEq)]
struct Index {
    instances: OrdMap<InstanceId, MemberId>,
    /// The members that may have a task, in any role.
    holders: OrdMap<TaskId, OrdSet<MemberId>>,
    /// The tasks that are warm-ups in the target, with their members.
    warmups: OrdSet<(TaskId, MemberId)>,
    deadlines: OrdSet<(Monotonic, MemberId)>,
    /// The sum of [`endpoint_hash`] over all members.
    endpoints: u64,
}

/// The state of a group that a failover loses.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Soft {
    pub configured: Option<ConfiguredAt>,
    /// The end of the wait for more members before the first assignment.
    pub delayed_until: Option<Monotonic>,
    /// The time of the last target assignment.
    pub assigned_at: Option<Monotonic>,
    /// The times of the first and the last request for a job that computes the next one.
    pub assigning: Option<(Monotonic, Monotonic)>,
    pub pending: Option<Arc<PendingRebalance>>,
    /// The member that has requested all instances to stop. It holds until the group is empty.
    pub shutdown_requested_by: Option<MemberId>,
    /// A sentence about the last member that came with another topology, and until when to show it.
    pub refused_topology: Option<(Arc<str>, Monotonic)>,
    pub changelogs: Changelogs,
    pub description: DescriptionState,
}

/// The topology's tasks and topics, for one state of the cluster's metadata.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct ConfiguredAt {
    pub image_version: u64,
    pub metadata_hash: i64,
    pub topology: Arc<Configured>,
    /// Since when the topics have been like this.
    pub since: Monotonic,
}

/// A rebalance from the rise of the group's epoch until the new target assignment.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct PendingRebalance {
    /// Its start and its first cause.
    pub rebalance: Rebalance,
    /// The members that have left since the last target, with their parts of it.
    pub departed: Vec<(MemberId, Arc<Assignment>)>,
}

/// The ends of the changelogs, as the brokers have them.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Changelogs {
    /// The sum for each task, and the time of its measurement.
    pub ends: OrdMap<TaskId, (i64, Monotonic)>,
    /// The time of the last request to measure those of the warm-up tasks.
    pub requested_at: Option<Monotonic>,
    /// The same for those of all tasks.
    pub all_requested_at: Option<Monotonic>,
}

/// What is known about the description of the topology.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct DescriptionState {
    /// The time at which a member was last requested to send it.
    pub requested_at: Option<Monotonic>,
    /// The requests that have brought none.
    pub unanswered: u32,
    /// True if the application has started again since it was stored, perhaps with other processors.
    pub is_outdated: bool,
    pub is_too_large: bool,
}

impl Default for StreamsGroup {
    fn default() -> Self {
        Self {
            epoch: FIRST_EPOCH,
            inputs: Inputs {
                metadata_hash: 0,
                validated_topology_epoch: NOT_VALIDATED,
                configs: Arc::default(),
            },
            target_epoch: FIRST_EPOCH,
            target_timestamp: 0,
            topology: None,
            description: None,
            members: OrdMap::new(),
            index: Index::default(),
            soft: Soft::default(),
        }
    }
}

impl StreamsGroup {
    /// The next time at which a timeout changes the group.
    pub fn next_deadline(&self) -> Option<Monotonic> {
        self.deadlines().map(|(at, _)| at).take(1).chain(self.soft.delayed_until).min()
    }

    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Kafka's name for the group's state.
    pub fn state_name(&self) -> &'static str {
        let topology_epoch = self.topology.as_ref().map(|topology| topology.epoch());
        if self.is_empty() {
            "Empty"
        } else if topology_epoch != Some(self.inputs.validated_topology_epoch) {
            "NotReady"
        } else if self.epoch > self.target_epoch {
            "Assigning"
        } else if self.members.values().all(|it| it.current.is_reconciled_to(self.target_epoch)) {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    /// The time since which the group has had no members, if it is known.
    pub fn empty_since(&self) -> Option<TimestampMs> {
        (self.is_empty() && self.target_timestamp > 0).then_some(TimestampMs(self.target_timestamp))
    }

    /// True if every member is static and has left.
    pub(super) fn are_all_away(&self) -> bool {
        self.members.values().all(|member| member.current.epoch == STATIC_LEAVE_EPOCH)
    }

    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        !self.is_empty()
            && self.topology.as_ref().is_some_and(|it| it.subtopology_of(topic).is_some())
    }

    /// The next deadline of each member, the earliest first.
    pub(super) fn deadlines(&self) -> impl Iterator<Item = (Monotonic, &MemberId)> {
        self.index.deadlines.iter().map(|(at, id)| (*at, id))
    }

    pub(super) fn static_member(&self, instance: &str) -> Option<(&MemberId, &Member)> {
        self.members.get_key_value(self.index.instances.get(instance)?)
    }

    /// The members that may have the task, in any role.
    pub(super) fn holders(&self, task: &TaskId) -> impl Iterator<Item = (&MemberId, &Member)> {
        let ids = self.index.holders.get(task).into_iter().flatten();
        ids.filter_map(|id| self.members.get_key_value(id))
    }

    /// The member that may be processing the task.
    pub(super) fn owner(&self, task: &TaskId) -> Option<&MemberId> {
        self.holders(task).find(|(_, member)| member.current.runs(task)).map(|(id, _)| id)
    }

    /// The tasks that are warm-ups in the target assignment.
    pub(super) fn warmups(&self) -> impl ExactSizeIterator<Item = &TaskId> {
        self.index.warmups.iter().map(|(task, _)| task)
    }

    /// Changes whenever the partitions of some endpoint may have; 0 without endpoints. It is a hash
    /// and no counter: a new coordinator would count from 0 again, and a member that has the same
    /// number from the old one would keep outdated hosts.
    pub(super) fn endpoints_epoch(&self) -> i32 {
        if self.index.endpoints == 0 {
            return 0;
        }
        let hash = self.index.endpoints ^ self.inputs.metadata_hash.cast_unsigned();
        i32::try_from(hash >> 33).unwrap_or(i32::MAX).max(1)
    }

    pub(super) fn set_timers(&mut self, id: &MemberId, change: impl FnOnce(&mut Timers)) {
        let Some(member) = self.members.get_mut(id) else { return };
        if let Some(before) = member.timers.next() {
            self.index.deadlines.remove(&(before, id.clone()));
        }
        change(&mut member.timers);
        self.index.deadlines.extend(member.timers.next().map(|at| (at, id.clone())));
    }

    /// Applies a record of this group. Returns false if the group is gone.
    pub(super) fn fold(&mut self, record: &StreamsRecord) -> bool {
        match record {
            StreamsRecord::Epoch(Some(value)) => {
                self.epoch = value.epoch;
                self.inputs = Inputs::from_stored(value);
            }
            StreamsRecord::Epoch(None) => return false,
            StreamsRecord::Topology(value) => {
                let value = value.as_ref();
                self.topology =
                    value.map(|it| Arc::new(Topology::new(it.epoch, &it.subtopologies)));
                self.description =
                    value.and_then(|it| it.description.as_deref()).map(Bytes::copy_from_slice);
            }
            StreamsRecord::TargetEpoch(value) => {
                self.target_epoch = value.as_ref().map_or(FIRST_EPOCH, |it| it.assignment_epoch);
                self.target_timestamp = value.as_ref().map_or(0, |it| it.assignment_timestamp);
            }
            StreamsRecord::Member(id, Some(value)) => {
                self.change(id, |member| member.metadata = Arc::new(Metadata::from_stored(value)));
            }
            StreamsRecord::Member(id, None) => {
                self.set_timers(id, |timers| *timers = Timers::default());
                self.change(id, |member| *member = Member::default());
                self.members.remove(id);
            }
            StreamsRecord::Target(id, None) | StreamsRecord::Current(id, None)
                if !self.members.contains_key(id) => {}
            StreamsRecord::Target(id, value) => {
                let target = value.as_ref().map(|it| {
                    Assignment::from_lists([&it.active_tasks, &it.standby_tasks, &it.warmup_tasks])
                });
                self.change(id, |member| member.target = target.map(Arc::new));
            }
            StreamsRecord::Current(id, value) => {
                let current = value.as_ref().map(Current::from_stored).unwrap_or_default();
                self.change(id, |member| member.current = Arc::new(current));
            }
        }
        true
    }

    /// Changes the durable parts of a member. Adds it if it is missing: compaction may have removed
    /// an earlier record of it.
    fn change(&mut self, id: &MemberId, change: impl FnOnce(&mut Member)) {
        let member = self.members.entry(id.clone()).or_default();
        let before = member.clone();
        change(member);
        self.index.update(id, &before, member);
    }
}

impl Index {
    fn update(&mut self, id: &MemberId, before: &Member, after: &Member) {
        if let Some(instance) = &before.metadata.instance_id
            && self.instances.get(instance) == Some(id)
        {
            self.instances.remove(instance);
        }
        self.instances.extend(after.metadata.instance_id.clone().map(|it| (it, id.clone())));
        for task in before.target.iter().flat_map(|target| &target.warmup) {
            self.warmups.remove(&(task.clone(), id.clone()));
        }
        let warmups = after.target.iter().flat_map(|target| &target.warmup);
        self.warmups.extend(warmups.map(|task| (task.clone(), id.clone())));
        if !Arc::ptr_eq(&before.current, &after.current) {
            self.update_holders(id, &before.current, &after.current);
        }
        self.endpoints =
            self.endpoints.wrapping_sub(endpoint_hash(before)).wrapping_add(endpoint_hash(after));
    }

    fn update_holders(&mut self, id: &MemberId, before: &Current, after: &Current) {
        let [before, after]: [Tasks; 2] = [before, after].map(|it| it.held().cloned().collect());
        for task in before.difference(&after) {
            let Some(holders) = self.holders.get_mut(task) else { continue };
            holders.remove(id);
            if holders.is_empty() {
                self.holders.remove(task);
            }
        }
        for task in after.difference(&before) {
            self.holders.entry(task.clone()).or_default().insert(id.clone());
        }
    }
}

/// A hash of a member's endpoint and of all tasks that may count for it; 0 without an endpoint.
fn endpoint_hash(member: &Member) -> u64 {
    let Some(endpoint) = &member.metadata.endpoint else { return 0 };
    let mut hash = Fnv::new();
    hash.add(endpoint.host.as_bytes());
    hash.add(&endpoint.port.to_be_bytes());
    let Current { assigned, revoking, .. } = &*member.current;
    let roles = [&assigned.active, &assigned.standby, &assigned.warmup, &revoking.active];
    for tasks in roles.into_iter().chain(member.target.iter().map(|target| &target.active)) {
        hash.add(&[]);
        for task in tasks {
            hash.add(task.subtopology.as_bytes());
            hash.add(&task.partition.to_be_bytes());
        }
    }
    // FNV is nearly linear in its last bytes. Without more rounds, a sum of such hashes could stay
    // the same when two members swap tasks.
    let bytes = hash.finish().to_be_bytes();
    hash.add(&bytes);
    hash.add(&bytes);
    hash.finish().cast_unsigned()
}
