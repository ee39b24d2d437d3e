//! What the instances, the operator and the checks share.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use ottla_types::LeaderEpoch;
use parking_lot::Mutex;

use super::ledger::Ledger;
use super::plan::{ACCEPTABLE_LAG, INHERITED, INSTANCES, StreamsPlan};
use super::topology::{Task, Tasks};

/// The time between two looks of a client that waits for its turn.
const LOOK_AGAIN: Duration = Duration::from_millis(10);

/// The age of the end by which a copy may count as caught up. The brokers measure it only now and then.
const END_AGE: Duration = Duration::from_millis(2_500);

#[derive(Debug)]
pub struct Scene {
    pub plan: StreamsPlan,
    pub ledger: Ledger,
    pub instances: [Instance; INSTANCES],
    /// The threads that live, by member id.
    pub threads: BTreeMap<String, Thread>,
    /// The high watermarks of the changelogs. Threads do not read the records: only their number matters.
    pub ends: BTreeMap<Task, i64>,
    /// The same at each look of the last [`END_AGE`].
    recent_ends: VecDeque<(Duration, BTreeMap<Task, i64>)>,
    /// The last time when a process had a task's state within the acceptable lag.
    pub caught_up_at: BTreeMap<(String, Task), Duration>,
    /// The time of each member's last heartbeat that was answered, or of its start.
    pub heard_at: BTreeMap<String, Duration>,
    /// The processes that have ever run an old client.
    pub old_processes: BTreeSet<String>,
    /// The tasks that have got another destination since the operator last cleared this.
    pub moves: Vec<Move>,
    /// The last time when a thread left, and its coordinator did not confirm that.
    pub left_unheard_at: Duration,
    /// True once the faults are over.
    pub is_ending: bool,
    pub cluster: Cluster,
    /// What the operator waits for, and since when.
    pub awaited: Option<(String, Duration)>,
    /// True once the operator has nothing left to do.
    pub is_over: bool,
}

/// What is known of the brokers.
#[derive(Debug, Default)]
pub struct Cluster {
    /// The last time when faults went on, or a replica was out of sync.
    pub troubled_at: Duration,
    /// The coordinator's node, and its leader epoch.
    pub coordinator: Option<(i32, LeaderEpoch)>,
    /// True while the operator waits until all replicas of the group's log are compacted.
    pub awaits_compaction: bool,
}

#[derive(Debug, Default)]
pub struct Instance {
    pub order: Order,
    /// True from its start until its last thread has ended.
    pub is_running: bool,
    pub is_old: bool,
    pub frozen_until: Duration,
    /// The process id. It lies on the disk.
    pub process: String,
    /// The offset up to which the disk has each task's changelog.
    pub disk: BTreeMap<Task, i64>,
}

/// What the operator wants of an instance.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Order {
    Run,
    /// Its threads commit and leave.
    Close,
    #[default]
    Die,
}

/// A thread, as it sees itself.
#[derive(Debug, Default)]
pub struct Thread {
    pub instance: usize,
    pub epoch: i32,
    pub tasks: Tasks,
    pub endpoints: Endpoints,
}

/// The partitions behind each host, by their tasks. Warm-ups count as standbys.
pub type Endpoints = BTreeMap<String, Tasks>;

#[derive(Debug, Clone)]
pub struct Move {
    pub task: Task,
    /// The process that is to run it now.
    pub to: String,
}

/// Returns the name of an instance, which is also the host of its endpoint.
pub fn host(instance: usize) -> String {
    format!("i{instance}")
}

impl Scene {
    pub fn new(plan: StreamsPlan) -> Scene {
        let instance = |number: usize| Instance {
            is_old: plan.instances[number].is_old,
            process: host(number),
            ..Instance::default()
        };
        let stateful = Task::all(plan.partitions).filter(|task| task.is_stateful());
        Scene {
            plan,
            ledger: Ledger::default(),
            instances: std::array::from_fn(instance),
            threads: BTreeMap::new(),
            ends: stateful.map(|task| (task, 0)).collect(),
            recent_ends: VecDeque::new(),
            caught_up_at: BTreeMap::new(),
            heard_at: BTreeMap::new(),
            old_processes: BTreeSet::new(),
            moves: Vec::new(),
            left_unheard_at: Duration::ZERO,
            is_ending: false,
            cluster: Cluster::default(),
            awaited: None,
            is_over: false,
        }
    }

    /// Notes the disks that are within the acceptable lag now.
    pub fn look_at_disks(&mut self, now: Duration) {
        self.recent_ends.retain(|(at, _)| *at + END_AGE >= now);
        self.recent_ends.push_back((now, self.ends.clone()));
        let (_, ends) = &self.recent_ends[0];
        for instance in &self.instances {
            for (task, offset) in &instance.disk {
                if ends[task].max(INHERITED.into()) - offset <= ACCEPTABLE_LAG {
                    self.caught_up_at.insert((instance.process.clone(), *task), now);
                }
            }
        }
    }
}

/// Waits until `is_so`. The run's own limits end a wait that is too long.
pub async fn until(scene: &Mutex<Scene>, is_so: impl Fn(&Scene) -> bool) {
    while !is_so(&scene.lock()) {
        tokio::time::sleep(LOOK_AGAIN).await;
    }
}
