//! What the assignor is given.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::streams::task::{Assignment, TaskCounts, TaskId, Tasks};

/// A group, as far as it matters for its next target.
pub(in crate::group::streams) struct Spec<'a> {
    pub tasks: &'a TaskCounts,
    /// In the order of their ids.
    pub members: Vec<MemberSpec<'a>>,
    /// For each task with state.
    pub standby_replicas: usize,
    /// For the whole group. With 0, tasks move at once.
    pub warmup_replicas: usize,
    /// The client tags in which the copies of a task should differ. Without any, `rack_id` counts.
    pub rack_tags: &'a [String],
    /// The tasks whose whole changelogs are within the acceptable lag. They need no warm-up.
    pub small: &'a Tasks,
}

/// One stream thread.
pub(in crate::group::streams) struct MemberSpec<'a> {
    /// The threads of a process share a state directory.
    pub process_id: &'a str,
    pub rack_id: Option<&'a str>,
    pub tags: &'a BTreeMap<Arc<str>, Arc<str>>,
    /// The previous target. It may name tasks that are gone.
    pub target: &'a Assignment,
    /// The active tasks that it has been sent.
    pub running: &'a Tasks,
    /// The state on its process's disk, as reported. Higher is better.
    pub offsets: &'a BTreeMap<TaskId, i64>,
    /// Its standbys and warm-ups that are within the acceptable lag.
    pub caught_up: Tasks,
    /// False if it reports no offsets: nobody would learn that it has caught up.
    pub can_warm_up: bool,
}
