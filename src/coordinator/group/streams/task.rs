//! Tasks, and the tasks of one member by their role.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// One partition of a subtopology: of all its source topics, and of its stores.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TaskId {
    pub subtopology: Arc<str>,
    pub partition: i32,
}

impl fmt::Display for TaskId {
    /// As Kafka Streams writes it in logs and in the names of folders.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.subtopology, self.partition)
    }
}

pub(super) type Tasks = BTreeSet<TaskId>;

/// The tasks in a list of subtopologies with their partitions, as requests and records have them.
pub(super) fn tasks_of<'a>(lists: impl IntoIterator<Item = (&'a str, &'a [i32])>) -> Tasks {
    let mut tasks = Tasks::new();
    for (subtopology, partitions) in lists {
        let subtopology = Arc::<str>::from(subtopology);
        let task = |&partition: &i32| TaskId { subtopology: Arc::clone(&subtopology), partition };
        tasks.extend(partitions.iter().map(task));
    }
    tasks
}

/// The other direction: the partitions of each subtopology.
pub(super) fn by_subtopology<'a>(
    tasks: impl IntoIterator<Item = &'a TaskId>,
) -> BTreeMap<&'a str, Vec<i32>> {
    let mut lists = BTreeMap::<&str, Vec<i32>>::new();
    for task in tasks {
        lists.entry(&task.subtopology).or_default().push(task.partition);
    }
    lists
}

/// The tasks of one member. A task has at most one role.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Assignment {
    /// It processes their records.
    pub active: Tasks,
    /// It keeps a copy of their state, for the case that the owner fails.
    pub standby: Tasks,
    /// It builds a copy of their state, in order to take them over.
    pub warmup: Tasks,
}

impl Assignment {
    /// The tasks in any role.
    pub fn all(&self) -> impl Iterator<Item = &TaskId> {
        self.active.iter().chain(&self.standby).chain(&self.warmup)
    }

    pub fn is_empty(&self) -> bool {
        self.all().next().is_none()
    }

    /// True if it has the task in any role.
    pub fn has(&self, task: &TaskId) -> bool {
        self.active.contains(task) || self.has_copy(task)
    }

    /// True if both have one task as active, or both as a copy.
    pub fn overlaps(&self, other: &Self) -> bool {
        !self.active.is_disjoint(&other.active)
            || self.standby.iter().chain(&self.warmup).any(|task| other.has_copy(task))
    }

    /// True if the task is a standby or a warm-up here. To a client they are the same.
    pub fn has_copy(&self, task: &TaskId) -> bool {
        self.standby.contains(task) || self.warmup.contains(task)
    }
}

/// The tasks of one subtopology: those with the partitions below `count`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SubtopologyTasks {
    pub count: i32,
    /// True if it has a changelog topic.
    pub is_stateful: bool,
}

/// All tasks of a group, by subtopology.
pub(super) type TaskCounts = BTreeMap<Arc<str>, SubtopologyTasks>;
