//! A streams group, its members and their tasks.

use std::collections::BTreeMap;
use std::fmt;

use crate::groups::Coordinator;
use crate::groups::describe::{GroupDescription, MemberDescription};
use crate::streams::topology::GroupTopology;
use ottla_protocol::messages::streams_group_describe::{
    DescribedStreamsAssignment, DescribedStreamsGroup, DescribedStreamsMember,
};
use ottla_protocol::messages::streams_group_heartbeat::{StreamsTaskIds, StreamsTaskOffset};
use ottla_protocol::messages::streams_group_topology_description_update::TopologyDescription;
use ottla_types::TopicPartition;

/// A streams group as described by its coordinator.
#[derive(Debug, Clone)]
pub struct StreamsGroupDescription {
    pub group_id: String,
    /// The state by Kafka's name.
    pub state: String,
    /// Empty if the broker did not say.
    pub assignor: String,
    pub group_epoch: i32,
    /// The epoch of the target assignment.
    pub assignment_epoch: i32,
    pub topology: GroupTopology,
    /// The processors and stores, if they were requested and a member has sent them.
    pub processors: Option<TopologyDescription>,
    /// True if a description of the processors is stored, but the broker could not read it.
    pub has_unreadable_processors: bool,
    /// In the coordinator's order.
    pub members: Vec<StreamsMember>,
    /// What keeps the group from working well, in sentences. Kafka sends none.
    pub problems: Vec<String>,
    /// The coordinator that described it.
    pub coordinator: Coordinator,
}

/// One thread of an instance of the application.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamsMember {
    pub member_id: String,
    pub epoch: i32,
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
    /// The name that the client gave itself.
    pub client_id: String,
    /// The address that it connects from.
    pub host: String,
    /// The same for all threads of an instance.
    pub process_id: String,
    pub rack: Option<String>,
    /// `application.server`: where the instance serves interactive queries.
    pub endpoint: Option<String>,
    pub tags: BTreeMap<String, String>,
    pub is_classic: bool,
    pub assigned: TaskRoles,
    pub target: TaskRoles,
    /// The changelog records that the state of a task lacks, as far as the member has reported that.
    pub lags: BTreeMap<Task, i64>,
}

/// One partition of a subtopology.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Task {
    pub subtopology: String,
    pub partition: i32,
}

impl fmt::Display for Task {
    /// As Kafka Streams writes it in its logs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.subtopology, self.partition)
    }
}

/// A member's tasks by their role, each list sorted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TaskRoles {
    pub active: Vec<Task>,
    pub standby: Vec<Task>,
    pub warmup: Vec<Task>,
}

impl StreamsGroupDescription {
    pub fn new(group: DescribedStreamsGroup, coordinator: Coordinator) -> Self {
        StreamsGroupDescription {
            group_id: group.group_id.to_string(),
            state: group.group_state.to_string(),
            assignor: group.assignor_name.as_deref().unwrap_or_default().to_owned(),
            group_epoch: group.group_epoch,
            assignment_epoch: group.assignment_epoch,
            topology: group.topology.as_ref().map(GroupTopology::new).unwrap_or_default(),
            processors: group.topology_description,
            has_unreadable_processors: group.topology_description_status
                == DescribedStreamsGroup::DESCRIPTION_ERROR,
            members: group.members.iter().map(member).collect(),
            problems: group.problems.iter().map(ToString::to_string).collect(),
            coordinator,
        }
    }

    pub fn as_consumers(&self, exists: impl Fn(&TopicPartition) -> bool) -> GroupDescription {
        let partitions = |task: &Task| {
            let subtopology = self.topology.subtopologies.get(&task.subtopology);
            let topics = subtopology.into_iter().flat_map(|it| it.read_topics());
            topics.map(|topic| TopicPartition::new(topic, task.partition)).collect::<Vec<_>>()
        };
        let consumer = |it: &StreamsMember| MemberDescription {
            member_id: it.member_id.clone(),
            instance_id: it.instance_id.clone(),
            client_id: it.client_id.clone(),
            host: it.host.clone(),
            assignment: it.assigned.active.iter().flat_map(partitions).filter(&exists).collect(),
            ..MemberDescription::default()
        };
        GroupDescription {
            group_id: self.group_id.clone(),
            state: self.state.clone(),
            assignor: self.assignor.clone(),
            group_epoch: Some(self.group_epoch),
            assignment_epoch: Some(self.assignment_epoch),
            members: self.members.iter().map(consumer).collect(),
            coordinator: self.coordinator.clone(),
        }
    }
}

fn member(member: &DescribedStreamsMember) -> StreamsMember {
    let tags = member.client_tags.iter().map(|tag| (tag.key.to_string(), tag.value.to_string()));
    StreamsMember {
        member_id: member.member_id.to_string(),
        epoch: member.member_epoch,
        instance_id: member.instance_id.as_deref().map(str::to_owned),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        process_id: member.process_id.to_string(),
        rack: member.rack_id.as_deref().map(str::to_owned),
        endpoint: member.user_endpoint.as_ref().map(|it| format!("{}:{}", it.host, it.port)),
        tags: tags.collect(),
        is_classic: member.is_classic,
        assigned: roles(&member.assignment),
        target: roles(&member.target_assignment),
        lags: lags(&member.task_offsets, &member.task_end_offsets),
    }
}

fn roles(assignment: &DescribedStreamsAssignment) -> TaskRoles {
    let tasks = |lists: &[StreamsTaskIds]| {
        let mut tasks = Vec::new();
        for StreamsTaskIds { subtopology_id, partitions } in lists {
            let task = |&partition| Task { subtopology: subtopology_id.to_string(), partition };
            tasks.extend(partitions.iter().map(task));
        }
        tasks.sort();
        tasks
    };
    TaskRoles {
        active: tasks(&assignment.active_tasks),
        standby: tasks(&assignment.standby_tasks),
        warmup: tasks(&assignment.warmup_tasks),
    }
}

/// Kafka Streams reports an end of 0 or `i64::MAX` while it does not know it, and may report an
/// offset beyond the end.
fn lags(offsets: &[StreamsTaskOffset], ends: &[StreamsTaskOffset]) -> BTreeMap<Task, i64> {
    let entry = |it: &StreamsTaskOffset| {
        (Task { subtopology: it.subtopology_id.to_string(), partition: it.partition }, it.offset)
    };
    let offsets: BTreeMap<Task, i64> = offsets.iter().map(entry).collect();
    let known = ends.iter().map(entry).filter(|(_, end)| (1..i64::MAX).contains(end));
    let lags = known.filter_map(|(task, end)| {
        let offset = offsets.get(&task).filter(|offset| **offset >= 0)?;
        Some((task, (end - offset).max(0)))
    });
    lags.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_of_a_task_is_known_only_with_a_real_end() {
        let at = |offset| StreamsTaskOffset { subtopology_id: "0".into(), partition: 1, offset };
        for (offset, end, expected) in [
            (Some(10), 25, Some(15)),
            (Some(26), 25, Some(0)),
            (Some(10), i64::MAX, None),
            (Some(0), 0, None),
            (Some(i64::MIN), 25, None),
            (None, 25, None),
        ] {
            let found = lags(offset.map(at).as_slice(), &[at(end)]);
            assert_eq!(found.into_values().next(), expected, "{offset:?} of {end}");
        }
    }
}
