//! The input, turned around: for each task, who has it and who has state for it. Tasks, members and
//! processes are numbered from 0.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use super::spec::Spec;
use crate::group::streams::task::TaskId;

pub(super) type Task = usize;
pub(super) type Member = usize;
pub(super) type Process = usize;

/// How much of a task's state a process has, from nothing to all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Warmth {
    Cold,
    /// It is to keep a copy, and has reported nothing of it yet.
    Begun,
    Offset(i64),
    /// It keeps a copy and never reports offsets. Such a copy is most often up to date.
    Unmeasured,
    CaughtUp,
}

/// The state of one task in one process.
pub(super) struct LocalState {
    pub process: Process,
    /// The thread that runs the task or keeps the copy. `None` if the state only lies on the disk.
    pub keeper: Option<Member>,
    /// By the members' reports alone. Only this may allow a move without a warm-up: a standby that
    /// one call assigns must not make the next call move the task.
    pub reported: Warmth,
    /// By the previous target alone.
    presumed: Warmth,
    offset: Option<i64>,
}

impl LocalState {
    pub fn warmth(&self) -> Warmth {
        self.reported.max(self.presumed)
    }
}

#[derive(Default)]
pub(super) struct TaskFacts {
    pub subtopology: usize,
    pub is_stateful: bool,
    pub is_small: bool,
    /// By the previous target, or else the member that still runs it. `None` for an orphan.
    pub owner: Option<Member>,
    pub is_running: bool,
    pub standbys: Vec<Member>,
    pub warmup: Option<Member>,
    /// The members that run it or have a copy within the acceptable lag.
    pub caught_up: Vec<Member>,
    /// In the order of the processes. Empty for a task without state.
    pub states: Vec<LocalState>,
    /// The warmth of the best of `states`.
    pub best_warmth: Option<Warmth>,
}

impl TaskFacts {
    fn state_in(&self, process: Process) -> Option<&LocalState> {
        let found = self.states.binary_search_by_key(&process, |state| state.process);
        found.ok().map(|index| &self.states[index])
    }

    pub fn reported_in(&self, process: Process) -> Warmth {
        self.state_in(process).map_or(Warmth::Cold, |state| state.reported)
    }

    /// Changes the state in `process`, if the task has any. Processes must come in their order.
    fn note(&mut self, process: Process, change: impl FnOnce(&mut LocalState)) {
        if self.is_stateful && self.states.last().is_none_or(|last| last.process != process) {
            let (reported, presumed) = (Warmth::Cold, Warmth::Cold);
            self.states.push(LocalState {
                process,
                keeper: None,
                reported,
                presumed,
                offset: None,
            });
        }
        if let Some(state) = self.states.last_mut() {
            change(state);
        }
    }

    /// While nobody runs the task, a disk that is as far as the caught-up copies is as good as they.
    /// That brings a task back to its process after a restart, or after one thread has failed.
    fn rank_states(&mut self) {
        let caught_up = self.states.iter().filter(|state| state.reported == Warmth::CaughtUp);
        let end = caught_up.filter_map(|state| state.offset).max();
        if end.is_some() && !self.is_running {
            for state in self.states.iter_mut().filter(|state| state.offset >= end) {
                state.reported = Warmth::CaughtUp;
            }
        }
        self.best_warmth = self.states.iter().map(LocalState::warmth).max();
    }
}

pub(super) struct Facts<'a> {
    pub spec: &'a Spec<'a>,
    pub tasks: Vec<TaskFacts>,
    /// The tasks of each subtopology.
    pub subtopologies: Vec<Range<Task>>,
    /// The members of each process.
    pub processes: Vec<Vec<Member>>,
    pub process_of: Vec<Process>,
}

impl<'a> Facts<'a> {
    pub fn new(spec: &'a Spec<'a>) -> Facts<'a> {
        let (mut tasks, mut subtopologies) = (Vec::new(), Vec::new());
        for (subtopology, counted) in spec.tasks.values().enumerate() {
            let (start, is_stateful) = (tasks.len(), counted.is_stateful);
            let task = |_| TaskFacts { subtopology, is_stateful, ..TaskFacts::default() };
            tasks.extend((0..counted.count).map(task));
            subtopologies.push(start..tasks.len());
        }
        let mut numbers = BTreeMap::new();
        let (mut processes, mut process_of) = (Vec::<Vec<Member>>::new(), Vec::new());
        for (member, member_spec) in spec.members.iter().enumerate() {
            let process = *numbers.entry(member_spec.process_id).or_insert(processes.len());
            processes.resize_with(numbers.len(), Vec::new);
            processes[process].push(member);
            process_of.push(process);
        }
        let ranges = spec.tasks.keys().zip(subtopologies.iter().cloned()).collect();
        let mut numbering = Numbering { ranges, last: None };
        let mut facts = Facts { spec, tasks, subtopologies, processes, process_of };
        for member in facts.processes.concat() {
            facts.read_target(member, &mut numbering);
            facts.read_reports(member, &mut numbering);
        }
        numbering.all(spec.small).for_each(|task| facts.tasks[task].is_small = true);
        facts.tasks.iter_mut().for_each(TaskFacts::rank_states);
        facts
    }

    /// How much of the task's state the member's process has.
    pub fn warmth(&self, task: Task, member: Member) -> Warmth {
        self.tasks[task].state_in(self.process_of[member]).map_or(Warmth::Cold, LocalState::warmth)
    }

    /// The names of all tasks, in the order of their numbers.
    pub fn task_ids(&self) -> impl Iterator<Item = TaskId> {
        self.spec.tasks.iter().flat_map(|(subtopology, counted)| {
            let id = |partition| TaskId { subtopology: Arc::clone(subtopology), partition };
            (0..counted.count).map(id)
        })
    }

    fn read_target(&mut self, member: Member, numbering: &mut Numbering<'a>) {
        let spec = &self.spec.members[member];
        for task in numbering.all(&spec.target.active) {
            self.tasks[task].owner = Some(member);
        }
        for task in numbering.all(&spec.target.standby) {
            self.tasks[task].standbys.push(member);
        }
        for task in numbering.all(&spec.target.warmup) {
            self.tasks[task].warmup = Some(member);
        }
        let presumed = if spec.can_warm_up { Warmth::Begun } else { Warmth::Unmeasured };
        for task in numbering.all(spec.target.standby.iter().chain(&spec.target.warmup)) {
            self.tasks[task].note(self.process_of[member], |state| {
                state.keeper = Some(member);
                state.presumed = presumed;
            });
        }
    }

    fn read_reports(&mut self, member: Member, numbering: &mut Numbering<'a>) {
        let (spec, process) = (&self.spec.members[member], self.process_of[member]);
        for task in numbering.all(spec.running) {
            self.tasks[task].owner.get_or_insert(member);
            self.tasks[task].is_running = true;
        }
        for task in numbering.all(spec.running.iter().chain(&spec.caught_up)) {
            self.tasks[task].caught_up.push(member);
            self.tasks[task].note(process, |state| {
                state.keeper = Some(member);
                state.reported = Warmth::CaughtUp;
            });
        }
        for (id, &offset) in spec.offsets {
            let Some(task) = numbering.one(id) else { continue };
            self.tasks[task].note(process, |state| {
                state.offset = state.offset.max(Some(offset));
                state.reported = state.reported.max(Warmth::Offset(offset));
            });
        }
    }
}

/// Finds the numbers of tasks. Those that do not exist have none.
struct Numbering<'a> {
    ranges: BTreeMap<&'a Arc<str>, Range<Task>>,
    /// Tasks come sorted, so most are of the same subtopology as the one before.
    last: Option<(&'a Arc<str>, Range<Task>)>,
}

impl<'a> Numbering<'a> {
    fn one(&mut self, id: &'a TaskId) -> Option<Task> {
        if self.last.as_ref().is_none_or(|(name, _)| **name != id.subtopology) {
            self.last = Some((&id.subtopology, self.ranges.get(&id.subtopology)?.clone()));
        }
        let (_, range) = self.last.as_ref()?;
        range.clone().nth(usize::try_from(id.partition).ok()?)
    }

    fn all(&mut self, ids: impl IntoIterator<Item = &'a TaskId>) -> impl Iterator<Item = Task> {
        ids.into_iter().filter_map(|id| self.one(id))
    }
}
