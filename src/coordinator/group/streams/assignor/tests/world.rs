//! A group without the protocol: members follow their targets and report their state when the test
//! says so.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::rules;
use crate::group::streams::assignor::{MemberSpec, Spec, assign};
use crate::group::streams::task::{Assignment, SubtopologyTasks, TaskCounts, TaskId, Tasks};

pub const STATEFUL: bool = true;
pub const STATELESS: bool = false;

/// The offset of a store that lacks nothing.
pub const END: i64 = 1_000;

/// Reads `0_1`.
pub fn task(name: &str) -> TaskId {
    let (subtopology, partition) = name.split_once('_').unwrap();
    TaskId { subtopology: subtopology.into(), partition: partition.parse().unwrap() }
}

#[derive(Debug, Clone, Default)]
pub struct Instance {
    pub rack: Option<String>,
    pub tags: BTreeMap<Arc<str>, Arc<str>>,
    pub disk: BTreeMap<TaskId, i64>,
    /// A client before 4.4, which reports no offsets.
    pub is_old: bool,
}

#[derive(Debug, Clone, Default)]
pub struct Thread {
    pub process: String,
    pub target: Assignment,
    pub running: Tasks,
    pub caught_up: Tasks,
}

#[derive(Debug, Clone, Default)]
pub struct World {
    pub tasks: TaskCounts,
    /// Also those that are stopped.
    pub instances: BTreeMap<String, Instance>,
    pub threads: Vec<Thread>,
    pub standby_replicas: usize,
    pub warmup_replicas: usize,
    pub rack_tags: Vec<String>,
    pub small: Tasks,
    /// How often an active task has gone from a live member to another.
    pub moves: usize,
    /// How often a process was given a stateful task, in any role, for which it had no state.
    pub restores: usize,
}

static NO_OFFSETS: BTreeMap<TaskId, i64> = BTreeMap::new();

impl World {
    /// The subtopologies are named by their positions.
    pub fn new(subtopologies: &[(i32, bool)]) -> World {
        let named = subtopologies.iter().enumerate().map(|(name, &(count, is_stateful))| {
            (name.to_string().into(), SubtopologyTasks { count, is_stateful })
        });
        World { tasks: named.collect(), warmup_replicas: 2, ..World::default() }
    }

    pub fn start(&mut self, process: &str, threads: usize) -> &mut Instance {
        let thread = Thread { process: process.to_owned(), ..Thread::default() };
        self.threads.extend(vec![thread; threads]);
        self.instances.entry(process.to_owned()).or_default()
    }

    pub fn stop(&mut self, process: &str) {
        self.threads.retain(|thread| thread.process != process);
    }

    pub fn all_tasks(&self) -> impl Iterator<Item = TaskId> {
        self.tasks.iter().flat_map(|(name, tasks)| {
            (0..tasks.count).map(|partition| TaskId { subtopology: name.clone(), partition })
        })
    }

    pub fn is_stateful(&self, task: &TaskId) -> bool {
        self.tasks.get(&task.subtopology).is_some_and(|tasks| tasks.is_stateful)
    }

    pub fn spec(&self) -> Spec<'_> {
        let members = self.threads.iter().map(|thread| {
            let instance = &self.instances[&thread.process];
            MemberSpec {
                process_id: &thread.process,
                rack_id: instance.rack.as_deref(),
                tags: &instance.tags,
                target: &thread.target,
                running: &thread.running,
                offsets: if instance.is_old { &NO_OFFSETS } else { &instance.disk },
                caught_up: thread.caught_up.clone(),
                can_warm_up: !instance.is_old,
            }
        });
        Spec {
            tasks: &self.tasks,
            members: members.collect(),
            standby_replicas: self.standby_replicas,
            warmup_replicas: self.warmup_replicas,
            rack_tags: &self.rack_tags,
            small: &self.small,
        }
    }

    pub fn set_targets(&mut self, targets: Vec<Assignment>) {
        self.threads.iter_mut().zip(targets).for_each(|(thread, target)| thread.target = target);
    }

    /// Runs the assignor, and checks the rules and that a second run changes nothing.
    pub fn assign(&mut self) {
        let targets = assign(&self.spec());
        rules::check(&self.spec(), &self.all_tasks().collect(), &targets);
        for (thread, target) in self.threads.iter().zip(&targets) {
            self.moves += thread.target.active.difference(&target.active).count();
        }
        self.set_targets(targets.clone());
        assert_eq!(assign(&self.spec()), targets, "a second run has changed the targets");
    }

    /// The member gives up what it must, and begins what no other member runs.
    pub fn follow(&mut self, member: usize) {
        let Thread { process, target, .. } = self.threads[member].clone();
        self.threads[member].running.clear();
        let is_free = |task: &&TaskId| self.threads.iter().all(|it| !it.running.contains(task));
        self.threads[member].running = target.active.iter().filter(is_free).cloned().collect();
        self.threads[member].caught_up.retain(|task| target.has_copy(task));
        let stateful: Vec<&TaskId> = target.all().filter(|task| self.is_stateful(task)).collect();
        let disk = &mut self.instances.get_mut(&process).unwrap().disk;
        for task in stateful {
            self.restores += usize::from(!disk.contains_key(task));
            let offset = disk.entry(task.clone()).or_insert(0);
            if self.threads[member].running.contains(task) {
                *offset = END;
            }
        }
    }

    /// Twice, since a member has to wait for the tasks of those after it.
    pub fn all_follow(&mut self) {
        let members = 0..self.threads.len();
        members.clone().chain(members).for_each(|member| self.follow(member));
    }

    pub fn catch_up(&mut self, member: usize, task: &TaskId) {
        let thread = &mut self.threads[member];
        let instance = self.instances.get_mut(&thread.process).unwrap();
        instance.disk.insert(task.clone(), END);
        if !instance.is_old {
            thread.caught_up.insert(task.clone());
        }
    }

    /// The tasks in one role, each with its member.
    pub fn in_role(&self, role: fn(&Assignment) -> &Tasks) -> Vec<(usize, TaskId)> {
        let threads = self.threads.iter().enumerate();
        threads
            .flat_map(|(member, it)| {
                role(&it.target).iter().map(move |task| (member, task.clone()))
            })
            .collect()
    }

    pub fn warmups(&self) -> Vec<(usize, TaskId)> {
        self.in_role(|target| &target.warmup)
    }

    /// Assigns, and lets all copies catch up, until there are no warm-ups.
    pub fn settle(&mut self) {
        for _ in 0..=self.all_tasks().count() {
            self.assign();
            self.all_follow();
            let warmups = self.warmups();
            for (member, task) in self.in_role(|target| &target.standby).iter().chain(&warmups) {
                self.catch_up(*member, task);
            }
            if warmups.is_empty() {
                return;
            }
        }
        panic!("the warm-ups do not end");
    }

    /// Settles, and returns the `moves` and `restores` that it took.
    pub fn cost_of_settling(&mut self) -> (usize, usize) {
        (self.moves, self.restores) = (0, 0);
        self.settle();
        (self.moves, self.restores)
    }

    /// The fewest moves between live members that lead to balance: the higher shares go to those
    /// that have the most.
    pub fn fewest_moves(&self) -> usize {
        let tasks: Tasks = self.all_tasks().collect();
        let kept = |thread: &Thread| thread.target.active.intersection(&tasks).count();
        let mut loads: Vec<usize> = self.threads.iter().map(kept).collect();
        loads.sort_unstable();
        let share = |rank: usize| (tasks.len() + rank) / loads.len();
        loads.iter().enumerate().map(|(rank, load)| load.saturating_sub(share(rank))).sum()
    }

    /// The targets, with `|` between members. A standby is written `s0_1`, a warm-up `w0_1`.
    pub fn show(&self) -> String {
        let show = |thread: &Thread| {
            let Assignment { active, standby, warmup } = &thread.target;
            let roles = [("", active), ("s", standby), ("w", warmup)].into_iter();
            let names =
                roles.flat_map(|(role, tasks)| tasks.iter().map(move |it| format!("{role}{it}")));
            names.collect::<Vec<_>>().join(" ")
        };
        self.threads.iter().map(show).collect::<Vec<_>>().join(" | ")
    }

    /// Sets the targets from what `show` writes. The members follow them.
    pub fn given(&mut self, targets: &str) {
        for (thread, names) in self.threads.iter_mut().zip(targets.split('|')) {
            for name in names.split_whitespace() {
                match name.split_at(1) {
                    ("s", name) => thread.target.standby.insert(task(name)),
                    ("w", name) => thread.target.warmup.insert(task(name)),
                    _ => thread.target.active.insert(task(name)),
                };
            }
        }
        self.all_follow();
    }
}
