//! A sweep makes one kind of move until no more of that kind can be made. Where it has a choice, it
//! spreads each subtopology over the members: their tasks differ in how much work they are.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::facts::{LocalState, Member, Process, Task, TaskFacts};
use super::placement::Placement;
use super::quota::Share;

/// How many of the members with the fewest tasks are tried for a better spread. Without a limit the
/// time would grow with tasks times members.
const CANDIDATES: usize = 32;

/// Where a sweep looks for a task's next owner.
#[derive(Clone, Copy)]
pub(super) enum Reach {
    /// Among the other threads of its owner's process.
    OwnProcess,
    /// Among these members; the warmest first.
    Members(fn(&TaskFacts) -> &[Member]),
    /// In the processes whose state for it passes this test; the warmest first.
    State(fn(&Placement<'_>, Task, &LocalState) -> bool),
    Anywhere,
}

/// One kind of move. What `gives` or `takes` has refused once, it must refuse until the sweep ends.
pub(super) struct Sweep {
    gives: fn(&Placement<'_>, Task) -> bool,
    takes: fn(&Placement<'_>, Member) -> bool,
    reach: Reach,
}

/// A move is made only if the giver has more than `giver_above` tasks of the subtopology, and the
/// taker fewer than `taker_below`.
struct Spread {
    giver_above: usize,
    taker_below: usize,
}

impl Spread {
    const LEVELS: usize = 6;

    /// From the moves that both members need for an even spread down to any move.
    fn at(level: usize, Share { low, high }: Share) -> Spread {
        let levels: [_; Spread::LEVELS] = [
            (high, low),
            (high, high),
            (low, low),
            (low, high),
            (low, usize::MAX),
            (0, usize::MAX),
        ];
        let (giver_above, taker_below) = levels[level];
        Spread { giver_above, taker_below }
    }
}

impl Sweep {
    /// Moves the tasks that pass `gives` to members that have too few.
    pub fn of(gives: fn(&Placement<'_>, Task) -> bool, reach: Reach) -> Sweep {
        Sweep { gives, takes: |placement, member| placement.may_take(member), reach }
    }

    /// Moves them to the members that pass `takes` instead.
    pub fn to(self, takes: fn(&Placement<'_>, Member) -> bool) -> Sweep {
        Sweep { takes, ..self }
    }

    pub fn run(&self, placement: &mut Placement<'_>) {
        self.run_levels(placement, Spread::LEVELS);
    }

    /// Makes only the moves that leave the giver its share of the subtopology.
    pub fn run_within_shares(&self, placement: &mut Placement<'_>) {
        self.run_levels(placement, Spread::LEVELS - 1);
    }

    fn run_levels(&self, placement: &mut Placement<'_>, levels: usize) {
        if placement.is_balanced() {
            return;
        }
        let facts = placement.facts;
        let mut tasks: Vec<Task> = (0..facts.tasks.len()).collect();
        tasks.retain(|&task| (self.gives)(placement, task));
        if tasks.is_empty() {
            return;
        }
        // As with Kafka's assignor, an owner keeps its lowest partitions.
        if placement.owner(tasks[0]).is_some() {
            tasks.reverse();
        }
        let mut takers = Takers::new(self, placement);
        let mut counts = vec![0; facts.spec.members.len()];
        for level in 0..levels {
            let is_alike =
                |a: &Task, b: &Task| facts.tasks[*a].subtopology == facts.tasks[*b].subtopology;
            for alike in tasks.chunk_by(is_alike) {
                self.move_alike(placement, alike, level, &mut takers, &mut counts);
            }
            tasks.retain(|&task| (self.gives)(placement, task));
        }
    }

    /// Moves tasks of one subtopology. `counts` has a zero for each member, before and after.
    fn move_alike(
        &self,
        placement: &mut Placement<'_>,
        tasks: &[Task],
        level: usize,
        takers: &mut Takers<'_>,
        counts: &mut [usize],
    ) {
        let facts = placement.facts;
        let all = facts.subtopologies[facts.tasks[tasks[0]].subtopology].clone();
        let spread = Spread::at(level, Share::of(all.len(), counts.len()));
        if spread.taker_below == 0 {
            return;
        }
        all.clone().filter_map(|task| placement.destination(task)).for_each(|it| counts[it] += 1);
        for &task in tasks {
            let giver = placement.owner(task);
            let is_needed = giver.is_some_and(|giver| counts[giver] <= spread.giver_above);
            if is_needed || !(self.gives)(placement, task) {
                continue;
            }
            let has_room = |member: Member| counts[member] < spread.taker_below;
            let Some(taker) = takers.best(placement, task, has_room) else { continue };
            takers.send(placement, task, taker);
            counts[taker] += 1;
            if let Some(giver) = giver {
                counts[giver] -= 1;
            }
        }
        all.filter_map(|task| placement.destination(task)).for_each(|it| counts[it] = 0);
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
struct Taker {
    /// `None` if the sweep does not search by process.
    process: Option<Process>,
    load: usize,
    turn: usize,
    member: Member,
}

/// The members that take tasks in a sweep; those with the fewest first.
struct Takers<'a> {
    sweep: &'a Sweep,
    queue: BTreeSet<Taker>,
    /// Among members with equal loads the processes take turns, each as often as it has threads.
    /// Otherwise one process could get all tasks of a group that has more threads than tasks.
    turns: Vec<usize>,
}

impl<'a> Takers<'a> {
    fn new(sweep: &'a Sweep, placement: &Placement<'_>) -> Takers<'a> {
        let members = placement.facts.spec.members.len();
        let mut turns = vec![0; members];
        for mut threads in placement.facts.processes.iter().cloned() {
            threads.sort_by_key(|&member| Reverse(placement.load(member)));
            for (busier, &member) in threads.iter().enumerate() {
                turns[member] = busier * members / threads.len();
            }
        }
        let mut takers = Takers { sweep, queue: BTreeSet::new(), turns };
        let willing = (0..members).filter(|&member| (sweep.takes)(placement, member));
        takers.queue = willing.map(|member| takers.entry(placement, member)).collect();
        takers
    }

    fn entry(&self, placement: &Placement<'_>, member: Member) -> Taker {
        let process = match self.sweep.reach {
            Reach::OwnProcess | Reach::State(_) => Some(placement.facts.process_of[member]),
            Reach::Members(_) | Reach::Anywhere => None,
        };
        Taker { process, load: placement.load(member), turn: self.turns[member], member }
    }

    fn send(&mut self, placement: &mut Placement<'_>, task: Task, member: Member) {
        self.queue.remove(&self.entry(placement, member));
        placement.send(task, member);
        self.queue.insert(self.entry(placement, member));
    }

    fn best(
        &mut self,
        placement: &Placement<'_>,
        task: Task,
        has_room: impl Fn(Member) -> bool + Copy,
    ) -> Option<Member> {
        let (facts, known) = (placement.facts, &placement.facts.tasks[task]);
        let rank = |&member: &Member| (Reverse(facts.warmth(task, member)), placement.load(member));
        match self.sweep.reach {
            Reach::Anywhere => self.first(placement, None, has_room),
            Reach::OwnProcess => {
                self.first(placement, Some(facts.process_of[placement.owner(task)?]), has_room)
            }
            Reach::Members(listed) => {
                let fits =
                    |&member: &Member| (self.sweep.takes)(placement, member) && has_room(member);
                listed(known).iter().copied().filter(fits).min_by_key(rank)
            }
            Reach::State(suffices) => {
                let states = known.states.iter().filter(|state| suffices(placement, task, state));
                states
                    .filter_map(|state| self.thread_for(placement, state, has_room))
                    .min_by_key(rank)
            }
        }
    }

    /// The state's keeper goes before the other threads of its process: it has the stores open.
    fn thread_for(
        &mut self,
        placement: &Placement<'_>,
        state: &LocalState,
        has_room: impl Fn(Member) -> bool,
    ) -> Option<Member> {
        match state.keeper {
            Some(keeper) if placement.may_take(keeper) && (self.sweep.takes)(placement, keeper) => {
                has_room(keeper).then_some(keeper)
            }
            _ => self.first(placement, Some(state.process), has_room),
        }
    }

    /// The first taker in `process` that has room. Drops those on the way that take no more.
    fn first(
        &mut self,
        placement: &Placement<'_>,
        process: Option<Process>,
        has_room: impl Fn(Member) -> bool,
    ) -> Option<Member> {
        let mut full = Vec::new();
        let queued = self.queue.range(Taker { process, ..Taker::default() }..);
        let willing = queued.take_while(|taker| taker.process == process).filter(|taker| {
            let takes = (self.sweep.takes)(placement, taker.member);
            full.extend((!takes).then_some(**taker));
            takes
        });
        let found = willing.take(CANDIDATES).map(|taker| taker.member).find(|&it| has_room(it));
        for taker in full {
            self.queue.remove(&taker);
        }
        found
    }
}
