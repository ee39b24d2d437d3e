//! The active tasks and the warm-ups, while they are being placed.
//!
//! A task that is being warmed up stays with its owner, but counts for its destination already.

use super::facts::{Facts, Member, Process, Task};
use super::quota::{Quota, Share};

#[derive(Clone, Copy, Default)]
struct Load {
    all: usize,
    stateful: usize,
}

pub(super) struct Placement<'a> {
    pub facts: &'a Facts<'a>,
    owners: Vec<Option<Member>>,
    warmups: Vec<Option<Member>>,
    warmup_count: usize,
    loads: Vec<Load>,
    quota: Quota,
    stateful_share: Share,
}

impl<'a> Placement<'a> {
    /// Every task is with its previous owner, and nobody warms up.
    pub fn new(facts: &'a Facts<'a>) -> Placement<'a> {
        let (tasks, members) = (facts.tasks.len(), facts.spec.members.len());
        let stateful = facts.tasks.iter().filter(|task| task.is_stateful).count();
        let mut placement = Placement {
            facts,
            owners: vec![None; tasks],
            warmups: vec![None; tasks],
            warmup_count: 0,
            loads: vec![Load::default(); members],
            quota: Quota::new(tasks, members),
            stateful_share: Share::of(stateful, members),
        };
        for (task, known) in facts.tasks.iter().enumerate() {
            if let Some(owner) = known.owner {
                placement.send(task, owner);
            }
        }
        placement
    }

    pub fn owner(&self, task: Task) -> Option<Member> {
        self.owners[task]
    }

    pub fn warmup(&self, task: Task) -> Option<Member> {
        self.warmups[task]
    }

    /// The member for which the task counts.
    pub fn destination(&self, task: Task) -> Option<Member> {
        self.warmups[task].or(self.owners[task])
    }

    pub fn load(&self, member: Member) -> usize {
        self.loads[member].all
    }

    /// True if the members are balanced once the warm-ups have ended.
    pub fn is_balanced(&self) -> bool {
        self.quota.is_met()
    }

    /// The owner of a task that could leave it for the sake of balance.
    pub fn giver(&self, task: Task) -> Option<Member> {
        let may_give = |owner: &Member| self.quota.may_give(self.load(*owner));
        self.owners[task].filter(|owner| self.warmups[task].is_none() && may_give(owner))
    }

    pub fn may_take(&self, member: Member) -> bool {
        self.quota.may_take(self.load(member))
    }

    /// True if the member has too many tasks even without the stateful ones beyond its share.
    pub fn may_give_stateless(&self, member: Member) -> bool {
        let Load { all, stateful } = self.loads[member];
        self.quota.may_give(all - stateful.saturating_sub(self.stateful_share.high))
    }

    /// True if the member has too few tasks even with the stateful ones that it is still due.
    pub fn may_take_stateless(&self, member: Member) -> bool {
        let Load { all, stateful } = self.loads[member];
        self.quota.may_take(all + self.stateful_share.low.saturating_sub(stateful))
    }

    /// True if the member keeps its share of the stateful tasks when it gives one.
    pub fn can_spare_stateful(&self, member: Member) -> bool {
        self.loads[member].stateful > self.stateful_share.low
    }

    /// True if the member gets a running task only after it has caught up.
    pub fn warms_up(&self, member: Member) -> bool {
        self.facts.spec.warmup_replicas > 0 && self.facts.spec.members[member].can_warm_up
    }

    /// False if the member would have to warm up, and the group has all the warm-ups it may have.
    pub fn may_restore(&self, member: Member) -> bool {
        !self.warms_up(member) || self.warmup_count < self.facts.spec.warmup_replicas
    }

    /// True if the task would wait longer for its state in `process` than with its owner.
    pub fn would_wait_in(&self, task: Task, process: Process) -> bool {
        let known = &self.facts.tasks[task];
        let Some(owner) = self.owners[task].filter(|_| known.is_stateful) else { return false };
        let home = self.facts.process_of[owner];
        process != home
            && (known.is_running || known.reported_in(process) < known.reported_in(home))
    }

    /// It is not enough that another thread of the member's process has caught up: stores in memory
    /// do not pass from thread to thread.
    pub fn needs_warmup(&self, task: Task, member: Member) -> bool {
        let known = &self.facts.tasks[task];
        self.warms_up(member)
            && self.would_wait_in(task, self.facts.process_of[member])
            && !known.is_small
            && !known.caught_up.contains(&member)
    }

    /// Moves a task that has no warm-up to the member, or lets the member warm up for it.
    pub fn send(&mut self, task: Task, member: Member) {
        let stateful = usize::from(self.facts.tasks[task].is_stateful);
        if let Some(owner) = self.owners[task] {
            self.quota.remove(self.load(owner));
            self.loads[owner].all -= 1;
            self.loads[owner].stateful -= stateful;
        }
        self.quota.add(self.load(member));
        self.loads[member].all += 1;
        self.loads[member].stateful += stateful;
        if self.needs_warmup(task, member) {
            self.warmups[task] = Some(member);
            self.warmup_count += 1;
        } else {
            self.owners[task] = Some(member);
        }
    }
}
