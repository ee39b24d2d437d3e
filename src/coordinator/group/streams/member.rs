//! A member of a streams group: one thread of an instance.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::group::ids::InstanceId;
use crate::group::stored_streams::{
    StoredTaskIds, StreamsGroupCurrentMemberAssignmentValue, StreamsGroupMemberMetadataValue,
    StreamsGroupTargetAssignmentMemberValue,
};
use crate::group::streams::task::{Assignment, TaskId, Tasks, by_subtopology, tasks_of};
use ottla_protocol::Str;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsEndpoint, StreamsKeyValue, StreamsTaskIds,
};
use ottla_types::clock::Monotonic;

/// The epoch in the request of a joining member.
pub(super) const JOIN_EPOCH: i32 = 0;
/// The epoch in the request of a leaving member.
pub(super) const LEAVE_EPOCH: i32 = -1;
/// The epoch of a static member that has left, and will be back.
pub(super) const STATIC_LEAVE_EPOCH: i32 = -2;

/// Where an instance takes interactive queries.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Endpoint {
    pub host: Arc<str>,
    pub port: u16,
}

impl Endpoint {
    pub fn from_message(endpoint: &StreamsEndpoint) -> Self {
        Self { host: Arc::from(endpoint.host.as_str()), port: endpoint.port }
    }

    pub fn to_message(&self) -> StreamsEndpoint {
        StreamsEndpoint { host: Str::from(&*self.host), port: self.port }
    }
}

/// The metadata that a member sends about itself.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Metadata {
    pub instance_id: Option<InstanceId>,
    pub rack_id: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    pub rebalance_timeout_ms: i32,
    pub topology_epoch: i32,
    /// The same for all threads of an instance, which share the state on its disk.
    pub process_id: Arc<str>,
    pub endpoint: Option<Endpoint>,
    pub tags: BTreeMap<Arc<str>, Arc<str>>,
    /// True if it reports how far its copies are, as clients do from 4.4 on.
    pub reports_offsets: bool,
}

impl Metadata {
    pub fn tags_of(tags: &[StreamsKeyValue]) -> BTreeMap<Arc<str>, Arc<str>> {
        tags.iter().map(|tag| (tag.key.as_str().into(), tag.value.as_str().into())).collect()
    }

    pub fn listed_tags(&self) -> Vec<StreamsKeyValue> {
        self.tags.iter().map(|(key, value)| key_value(key, value)).collect()
    }

    /// True if the assignor may decide otherwise for a member with the other metadata.
    pub fn differs_for_assignor(&self, other: &Self) -> bool {
        self.process_id != other.process_id
            || self.topology_epoch != other.topology_epoch
            || self.rack_id != other.rack_id
            || self.tags != other.tags
    }

    pub fn rebalance_timeout(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.rebalance_timeout_ms).unwrap_or(0))
    }

    pub fn from_stored(value: &StreamsGroupMemberMetadataValue) -> Self {
        Self {
            instance_id: value.instance_id.as_deref().map(InstanceId::from),
            rack_id: value.rack_id.as_deref().map(Arc::from),
            client_id: Arc::from(value.client_id.as_str()),
            client_host: Arc::from(value.client_host.as_str()),
            rebalance_timeout_ms: value.rebalance_timeout_ms,
            topology_epoch: value.topology_epoch,
            process_id: Arc::from(value.process_id.as_str()),
            endpoint: value.user_endpoint.as_ref().map(Endpoint::from_message),
            tags: Self::tags_of(&value.client_tags),
            reports_offsets: value.reports_offsets,
        }
    }

    pub fn to_stored(&self) -> StreamsGroupMemberMetadataValue {
        StreamsGroupMemberMetadataValue {
            instance_id: self.instance_id.as_deref().map(Str::from),
            rack_id: self.rack_id.as_deref().map(Str::from),
            client_id: Str::from(&*self.client_id),
            client_host: Str::from(&*self.client_host),
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            topology_epoch: self.topology_epoch,
            process_id: Str::from(&*self.process_id),
            user_endpoint: self.endpoint.as_ref().map(Endpoint::to_message),
            client_tags: self.listed_tags(),
            reports_offsets: self.reports_offsets,
        }
    }
}

pub(super) fn key_value(key: &str, value: &str) -> StreamsKeyValue {
    StreamsKeyValue { key: Str::from(key), value: Str::from(value) }
}

/// How far a member is on its way to its target, with Kafka's numbers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum MemberState {
    #[default]
    Stable = 1,
    /// It has to give up tasks before it gets the next epoch.
    UnrevokedTasks = 2,
    /// It waits for tasks that others still have.
    UnreleasedTasks = 3,
}

/// What a member was last sent.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Current {
    pub epoch: i32,
    /// It still has this epoch if the response with the new one was lost.
    pub previous_epoch: i32,
    pub state: MemberState,
    pub assigned: Assignment,
    /// The tasks that it has to give up, and may still have.
    pub revoking: Assignment,
    /// The epoch since which it has had each active task, of both kinds.
    pub active_since: BTreeMap<TaskId, i32>,
}

impl Current {
    pub fn is_reconciled_to(&self, target_epoch: i32) -> bool {
        self.state == MemberState::Stable && self.epoch == target_epoch
    }

    /// The tasks that it may have, in any role.
    pub fn held(&self) -> impl Iterator<Item = &TaskId> {
        self.assigned.all().chain(self.revoking.all())
    }

    /// True if it may have the task, in any role.
    pub fn holds(&self, task: &TaskId) -> bool {
        self.assigned.has(task) || self.revoking.has(task)
    }

    /// True if it may be processing the task.
    pub fn runs(&self, task: &TaskId) -> bool {
        self.assigned.active.contains(task) || self.revoking.active.contains(task)
    }

    pub fn from_stored(value: &StreamsGroupCurrentMemberAssignmentValue) -> Self {
        let tasks = |lists: &[StoredTaskIds]| {
            tasks_of(lists.iter().map(|list| (list.subtopology_id.as_str(), &*list.partitions)))
        };
        let mut active_since = BTreeMap::new();
        for list in value.active_tasks.iter().chain(&value.active_tasks_pending_revocation) {
            let subtopology = Arc::<str>::from(list.subtopology_id.as_str());
            for (index, &partition) in list.partitions.iter().enumerate() {
                // Kafka 4.1 stored no epochs.
                let since = list.assignment_epochs.as_ref().and_then(|epochs| epochs.get(index));
                let task = TaskId { subtopology: Arc::clone(&subtopology), partition };
                active_since.insert(task, since.copied().unwrap_or(value.member_epoch.max(0)));
            }
        }
        Self {
            epoch: value.member_epoch,
            previous_epoch: value.previous_member_epoch,
            state: match value.state {
                1 => MemberState::Stable,
                3 => MemberState::UnreleasedTasks,
                // In doubt it has to say what it has.
                _ => MemberState::UnrevokedTasks,
            },
            assigned: Assignment {
                active: tasks(&value.active_tasks),
                standby: tasks(&value.standby_tasks),
                warmup: tasks(&value.warmup_tasks),
            },
            revoking: Assignment {
                active: tasks(&value.active_tasks_pending_revocation),
                standby: tasks(&value.standby_tasks_pending_revocation),
                warmup: tasks(&value.warmup_tasks_pending_revocation),
            },
            active_since,
        }
    }

    pub fn to_stored(&self) -> StreamsGroupCurrentMemberAssignmentValue {
        let copies = |tasks: &Tasks| -> Vec<StoredTaskIds> {
            let stored = |list: StreamsTaskIds| StoredTaskIds {
                subtopology_id: list.subtopology_id,
                partitions: list.partitions,
                assignment_epochs: None,
            };
            listed(tasks).into_iter().map(stored).collect()
        };
        let active = |tasks: &Tasks| {
            let mut lists = copies(tasks);
            // The lists have the tasks in the order of the set.
            let mut epochs = tasks.iter().map(|it| self.active_since.get(it).map_or(0, |it| *it));
            for list in &mut lists {
                list.assignment_epochs =
                    Some(epochs.by_ref().take(list.partitions.len()).collect());
            }
            lists
        };
        StreamsGroupCurrentMemberAssignmentValue {
            member_epoch: self.epoch,
            previous_member_epoch: self.previous_epoch,
            state: self.state as i8,
            active_tasks: active(&self.assigned.active),
            standby_tasks: copies(&self.assigned.standby),
            warmup_tasks: copies(&self.assigned.warmup),
            active_tasks_pending_revocation: active(&self.revoking.active),
            standby_tasks_pending_revocation: copies(&self.revoking.standby),
            warmup_tasks_pending_revocation: copies(&self.revoking.warmup),
        }
    }
}

/// Tasks as messages list them.
pub(super) fn listed(tasks: &Tasks) -> Vec<StreamsTaskIds> {
    let list =
        |(id, partitions): (&str, _)| StreamsTaskIds { subtopology_id: id.into(), partitions };
    by_subtopology(tasks).into_iter().map(list).collect()
}

impl Assignment {
    pub fn from_lists([active, standby, warmup]: [&[StreamsTaskIds]; 3]) -> Self {
        let tasks = |lists: &[StreamsTaskIds]| {
            tasks_of(lists.iter().map(|list| (list.subtopology_id.as_str(), &*list.partitions)))
        };
        Self { active: tasks(active), standby: tasks(standby), warmup: tasks(warmup) }
    }

    pub fn to_stored(&self) -> StreamsGroupTargetAssignmentMemberValue {
        StreamsGroupTargetAssignmentMemberValue {
            active_tasks: listed(&self.active),
            standby_tasks: listed(&self.standby),
            warmup_tasks: listed(&self.warmup),
        }
    }
}

/// The deadlines of a member. They are not durable.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Timers {
    pub session: Option<Monotonic>,
    /// The deadline for giving up tasks.
    pub rebalance: Option<Monotonic>,
}

impl Timers {
    pub fn next(self) -> Option<Monotonic> {
        self.session.into_iter().chain(self.rebalance).min()
    }
}

/// What a member has reported to this coordinator. It is not durable.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Reported {
    /// The tasks that it last said it has.
    pub owned: Option<Arc<Assignment>>,
    /// True if its assignment came with a new epoch: by naming that epoch it shows that it has both.
    pub has_epochs_assignment: bool,
    /// For the state on its instance's disk: the sum of the offsets in each task's changelogs.
    pub offsets: Arc<BTreeMap<TaskId, i64>>,
    /// The sum of the changelogs' ends, for the tasks whose state it reads. `i64::MAX` is unknown.
    pub end_offsets: Arc<BTreeMap<TaskId, i64>>,
    /// The warm-up tasks that it has taken up.
    pub warmups: Arc<BTreeMap<TaskId, WarmupProgress>>,
}

/// The course of one warm-up task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct WarmupProgress {
    pub began: Monotonic,
    pub offset: i64,
    /// Since when it could have read on, and has not.
    pub still_since: Monotonic,
}

/// A member of a streams group. Clones are cheap.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Member {
    pub metadata: Arc<Metadata>,
    /// None until the first assignment after it has joined.
    pub target: Option<Arc<Assignment>>,
    pub current: Arc<Current>,
    pub timers: Timers,
    pub reported: Reported,
}
