//! Places the standby tasks, after the active ones. In this order it matters that the copies of a
//! task are in different racks, that members have equally many tasks of all roles together, and
//! that a standby is where its state is.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::facts::{Facts, Member, Process, Task, Warmth};
use super::placement::Placement;
use super::racks::{Host, Racks};

/// Every round of moves makes the placement better, and two or three reach the end. This bounds the
/// time for any input.
const MAX_ROUNDS: usize = 16;

/// Returns the members with a standby, for each task.
pub(super) fn place(placement: &Placement<'_>) -> Vec<Vec<Member>> {
    let facts = placement.facts;
    let replicas = facts.spec.standby_replicas.min(facts.processes.len() - 1);
    if replicas == 0 {
        return vec![Vec::new(); facts.tasks.len()];
    }
    let mut standbys = Standbys::keep(placement, replicas);
    standbys.add_warm();
    (0..facts.spec.members.len()).for_each(|owner| standbys.add_cold(owner));
    standbys.improve(Standbys::better_warm_host);
    for _ in 0..MAX_ROUNDS {
        if !standbys.improve(Standbys::better_host) {
            break;
        }
    }
    standbys.copies.into_iter().map(|copies| copies.standbys).collect()
}

/// The members that have one task.
#[derive(Default)]
struct Copies {
    owner: Option<Member>,
    warmup: Option<Member>,
    standbys: Vec<Member>,
    /// How many standbys there are to be.
    wanted: usize,
}

impl Copies {
    /// Keeps the previous standbys that are still possible, the warmest first.
    fn keep(placement: &Placement<'_>, task: Task, replicas: usize) -> Copies {
        let (facts, known) = (placement.facts, &placement.facts.tasks[task]);
        let (owner, warmup) = (placement.owner(task), placement.warmup(task));
        let mut copies = Copies { owner, warmup, ..Copies::default() };
        if !known.is_stateful {
            return copies;
        }
        let mut previous = known.standbys.clone();
        previous.sort_by_key(|&member| Reverse(facts.warmth(task, member)));
        for member in previous {
            let is_free = copies.all().all(|it| facts.process_of[it] != facts.process_of[member]);
            if is_free && copies.standbys.len() < replicas {
                copies.standbys.push(member);
            }
        }
        // A warm-up stands in for a missing standby. When it takes over, the owner becomes that
        // standby, and one that was built in the meantime would be thrown away.
        let stands_in = warmup.is_some() && copies.standbys.len() < replicas;
        copies.wanted = replicas - usize::from(stands_in);
        copies
    }

    fn lacks_standby(&self) -> bool {
        self.standbys.len() < self.wanted
    }

    fn all(&self) -> impl Iterator<Item = Member> {
        self.owner.into_iter().chain(self.warmup).chain(self.standbys.iter().copied())
    }
}

/// A standby that its member could give away. The greatest goes first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    /// The member has no state for it, so nothing is lost.
    is_cold: bool,
    /// Its position among its owner's tasks. Owners take turns, so that a new member gets standbys
    /// of all of them.
    turn: Reverse<usize>,
    task: Task,
}

/// Where a member's standby of a task should go, if anywhere.
type BetterHost<'a> = fn(&Standbys<'a>, Task, Member) -> Option<Member>;

struct Standbys<'a> {
    facts: &'a Facts<'a>,
    copies: Vec<Copies>,
    racks: Racks<'a>,
    /// The tasks of each member, of all roles, if all had the same; rounded down.
    even_load: usize,
    /// The stateful tasks of each owner.
    by_owner: Vec<Vec<Task>>,
}

impl<'a> Standbys<'a> {
    fn keep(placement: &Placement<'a>, replicas: usize) -> Standbys<'a> {
        let facts = placement.facts;
        let tasks = 0..facts.tasks.len();
        let copies: Vec<Copies> = tasks.map(|it| Copies::keep(placement, it, replicas)).collect();
        let mut loads = vec![0; facts.spec.members.len()];
        let mut by_owner = vec![Vec::new(); loads.len()];
        let mut missing = 0;
        for (task, copies) in copies.iter().enumerate() {
            // Loads are as after the warm-ups, so that their end moves no standby.
            let owner_leaves = copies.warmup.is_some() && copies.wanted == replicas;
            copies.all().skip(usize::from(owner_leaves)).for_each(|member| loads[member] += 1);
            missing += copies.wanted - copies.standbys.len();
            if let Some(owner) = copies.owner.filter(|_| copies.wanted > 0) {
                by_owner[owner].push(task);
            }
        }
        let even_load = (loads.iter().sum::<usize>() + missing) / loads.len();
        Standbys { facts, copies, racks: Racks::new(facts, &loads), even_load, by_owner }
    }

    /// Adds the missing standbys for which a process in a good rack has state.
    fn add_warm(&mut self) {
        for task in 0..self.copies.len() {
            while self.copies[task].lacks_standby() {
                let others = self.processes(task, None);
                let Some(best) = self.racks.best(&others) else { break };
                let fits = |host: &Host| host.clashes <= best.clashes;
                let Some(host) = self.warmest(task, &others, fits) else { break };
                self.add(task, host.member);
            }
        }
    }

    /// Adds the standbys that the owner's tasks still lack. They go to the members that have the
    /// fewest of its standbys, so that many share its work if it fails.
    fn add_cold(&mut self, owner: Member) {
        let tasks = self.by_owner[owner].clone();
        if !tasks.iter().any(|&task| self.copies[task].lacks_standby()) {
            return;
        }
        // For this while, each standby of this owner outweighs any load.
        let weight = self.copies.len();
        for &member in tasks.iter().flat_map(|&task| &self.copies[task].standbys) {
            self.racks.set_load(member, self.racks.load(member) + weight);
        }
        for &task in &tasks {
            while self.copies[task].lacks_standby()
                && let Some(host) = self.racks.best(&self.processes(task, None))
            {
                self.copies[task].standbys.push(host.member);
                self.racks.set_load(host.member, host.load + 1 + weight);
            }
        }
        for &member in tasks.iter().flat_map(|&task| &self.copies[task].standbys) {
            self.racks.set_load(member, self.racks.load(member) - weight);
        }
    }

    /// Tries to move each standby once, always one of the member with the most tasks. Returns
    /// whether any has moved.
    fn improve(&mut self, better_host: BetterHost<'a>) -> bool {
        let mut movable = self.movable(better_host);
        let mut hosts: BinaryHeap<(usize, Member)> =
            (0..movable.len()).map(|member| (self.racks.load(member), member)).collect();
        let mut has_moved = false;
        while let Some((_, member)) = hosts.pop() {
            while let Some(Candidate { task, .. }) = movable[member].pop() {
                if let Some(better) = better_host(self, task, member) {
                    self.remove(task, member);
                    self.add(task, better);
                    hosts.push((self.racks.load(member), member));
                    has_moved = true;
                    break;
                }
            }
        }
        has_moved
    }

    /// For each member, the standbys that have a better host now.
    fn movable(&self, better_host: BetterHost<'a>) -> Vec<BinaryHeap<Candidate>> {
        let mut movable = vec![BinaryHeap::new(); self.by_owner.len()];
        for (turn, &task) in self.by_owner.iter().flat_map(|tasks| tasks.iter().enumerate()) {
            for &member in &self.copies[task].standbys {
                if better_host(self, task, member).is_some() {
                    let is_cold = self.facts.warmth(task, member) == Warmth::Cold;
                    movable[member].push(Candidate { is_cold, turn: Reverse(turn), task });
                }
            }
        }
        movable
    }

    /// A member that is in a better rack for this standby, or has at least two tasks fewer.
    fn better_host(&self, task: Task, member: Member) -> Option<Member> {
        let others = self.processes(task, Some(member));
        let now = self.racks.rate(member, &others);
        let is_better = |host: &Host| (host.clashes, host.load + 1) < (now.clashes, now.load);
        let best = self.racks.best(&others).filter(is_better)?;
        // A member that has enough would have to pass on another standby.
        let has_room = |host: &Host| host.load < self.even_load || host.load <= best.load;
        let fits = |host: &Host| host.clashes <= best.clashes && is_better(host) && has_room(host);
        Some(self.warmest(task, &others, fits).unwrap_or(best).member)
    }

    /// The same, but only a member that has state, and only from one that has too many tasks.
    fn better_warm_host(&self, task: Task, member: Member) -> Option<Member> {
        if self.racks.load(member) <= self.even_load {
            return None;
        }
        self.better_host(task, member).filter(|&it| self.facts.warmth(task, it) > Warmth::Cold)
    }

    /// The member with the best state for the task among those that fit, outside of `others`.
    fn warmest(
        &self,
        task: Task,
        others: &[Process],
        fits: impl Fn(&Host) -> bool,
    ) -> Option<Host> {
        let states = self.facts.tasks[task].states.iter();
        let hosts = states.filter(|state| !others.contains(&state.process)).filter_map(|state| {
            let threads = state.keeper.into_iter().chain(self.racks.least_loaded(state.process));
            let host = threads.map(|member| self.racks.rate(member, others)).find(&fits)?;
            Some((Reverse(state.warmth()), host))
        });
        hosts.min().map(|(_, host)| host)
    }

    /// The processes that have the task, apart from that of `except`.
    fn processes(&self, task: Task, except: Option<Member>) -> Vec<Process> {
        let members = self.copies[task].all().filter(|&member| Some(member) != except);
        members.map(|member| self.facts.process_of[member]).collect()
    }

    fn add(&mut self, task: Task, member: Member) {
        self.copies[task].standbys.push(member);
        self.racks.set_load(member, self.racks.load(member) + 1);
    }

    fn remove(&mut self, task: Task, member: Member) {
        self.copies[task].standbys.retain(|&it| it != member);
        self.racks.set_load(member, self.racks.load(member) - 1);
    }
}
