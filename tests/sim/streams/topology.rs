//! The application's topology and its tasks. It counts the clients' records in a store, and passes the counts
//! through a repartition topic to a part without state.

use std::collections::BTreeMap;
use std::fmt;

use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsKeyValue, StreamsSubtopology, StreamsTaskIds, StreamsTopicInfo, StreamsTopology,
};

use crate::workload::TOPIC;

pub const CHANGELOG: &str = "readers-counts-changelog";
const REPARTITION: &str = "readers-counts-repartition";
const REPARTITION_PARTITIONS: i32 = 2;

/// The task whose partition gets no more records. So its offset remains the classic group's.
pub const IDLE: Task = Task::Counting(0);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Task {
    Counting(i32),
    Forwarding(i32),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Active,
    Standby,
    Warmup,
}

/// The tasks of one member.
pub type Tasks = BTreeMap<Task, Role>;

impl Task {
    pub fn all(partitions: i32) -> impl Iterator<Item = Task> {
        (0..partitions).map(Task::Counting).chain((0..REPARTITION_PARTITIONS).map(Task::Forwarding))
    }

    /// Returns the task that reads this partition.
    pub fn reading(topic: &str, partition: i32) -> Task {
        match topic {
            TOPIC => Task::Counting(partition),
            REPARTITION => Task::Forwarding(partition),
            _ => panic!("no task reads {topic}"),
        }
    }

    pub fn named(subtopology: &str, partition: i32) -> Task {
        match subtopology {
            "0" => Task::Counting(partition),
            "1" => Task::Forwarding(partition),
            _ => panic!("there is no subtopology {subtopology}"),
        }
    }

    pub fn is_stateful(self) -> bool {
        matches!(self, Task::Counting(_))
    }

    pub fn subtopology(self) -> &'static str {
        if self.is_stateful() { "0" } else { "1" }
    }

    pub fn topic(self) -> &'static str {
        if self.is_stateful() { TOPIC } else { REPARTITION }
    }

    pub fn partition(self) -> i32 {
        let (Task::Counting(partition) | Task::Forwarding(partition)) = self;
        partition
    }
}

impl fmt::Debug for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.subtopology(), self.partition())
    }
}

pub fn in_role(tasks: &Tasks, role: Role) -> impl Iterator<Item = Task> {
    tasks.iter().filter(move |(_, it)| **it == role).map(|(task, _)| *task)
}

/// Reads the lists of active tasks, standbys and warm-ups. `parts` takes an entry apart.
pub fn from_lists<T>(lists: [&[T]; 3], parts: impl Fn(&T) -> (&str, &[i32])) -> Tasks {
    let mut tasks = Tasks::new();
    for (list, role) in lists.into_iter().zip([Role::Active, Role::Standby, Role::Warmup]) {
        for (subtopology, partitions) in list.iter().map(&parts) {
            for task in partitions.iter().map(|partition| Task::named(subtopology, *partition)) {
                let other = tasks.insert(task, role);
                assert!(other.is_none(), "a member has {task:?} as {role:?} and as {other:?}");
            }
        }
    }
    tasks
}

/// The same for the lists of the protocol.
pub fn from_ids(lists: [&[StreamsTaskIds]; 3]) -> Tasks {
    from_lists(lists, |ids| (&ids.subtopology_id, &ids.partitions))
}

pub fn to_ids(tasks: &Tasks, role: Role) -> Vec<StreamsTaskIds> {
    let mut lists = BTreeMap::<&str, Vec<i32>>::new();
    for task in in_role(tasks, role) {
        lists.entry(task.subtopology()).or_default().push(task.partition());
    }
    let ids =
        |(id, partitions): (&str, _)| StreamsTaskIds { subtopology_id: id.into(), partitions };
    lists.into_iter().map(ids).collect()
}

/// Returns the topology as a member sends it.
pub fn described() -> StreamsTopology {
    let internal = |name: &str, partitions| StreamsTopicInfo {
        name: name.into(),
        partitions,
        replication_factor: -1,
        topic_configs: vec![StreamsKeyValue {
            key: "cleanup.policy".into(),
            value: "delete".into(),
        }],
    };
    let counting = StreamsSubtopology {
        subtopology_id: "0".into(),
        source_topics: vec![TOPIC.into()],
        state_changelog_topics: vec![internal(CHANGELOG, 0)],
        repartition_sink_topics: vec![REPARTITION.into()],
        ..Default::default()
    };
    let forwarding = StreamsSubtopology {
        subtopology_id: "1".into(),
        repartition_source_topics: vec![internal(REPARTITION, REPARTITION_PARTITIONS)],
        ..Default::default()
    };
    StreamsTopology { epoch: 0, subtopologies: vec![counting, forwarding] }
}
