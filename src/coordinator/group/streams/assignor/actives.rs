//! Places the active tasks and the warm-ups: the kinds of moves, from the cheapest to the dearest.
//!
//! An orphan is a task without an owner: it is new, or its member has gone. Every kind of move is
//! made until no more of it can be, and none makes room for an earlier kind. That is why a second
//! call with the same reports changes nothing.

use super::facts::{Facts, Member, Task, Warmth};
use super::placement::Placement;
use super::sweep::{Reach, Sweep};

const ANY_STATE: Reach = Reach::State(|_, _, _| true);
const BEST_STATE: Reach = Reach::State(|placement, task, state| {
    Some(state.warmth()) == placement.facts.tasks[task].best_warmth
});
const STATE_AS_GOOD_AS_OWNERS: Reach =
    Reach::State(|placement, task, state| !placement.would_wait_in(task, state.process));

pub(super) fn place<'a>(facts: &'a Facts<'a>) -> Placement<'a> {
    let mut placement = Placement::new(facts);
    adopt_orphans_with_state(&mut placement);
    continue_warmups(&mut placement);
    adopt_other_orphans(&mut placement);
    move_without_restoring(&mut placement);
    move_small_tasks(&mut placement);
    move_with_restoring(&mut placement);
    placement
}

/// Nobody processes an orphan, so it goes where it starts soonest.
fn adopt_orphans_with_state(placement: &mut Placement<'_>) {
    Sweep::of(is_orphan, BEST_STATE).run(placement);
    let mut members = 0..placement.facts.spec.members.len();
    if members.any(|member| placement.may_take(member) && placement.warms_up(member)) {
        // Too many tasks for a while are better than a task that waits for its state.
        Sweep::of(is_large_orphan, BEST_STATE).to(|_, _| true).run(placement);
        // To pass on a task that has only just come is no further move.
        Sweep::of(is_spare_adopted, STATE_AS_GOOD_AS_OWNERS).run(placement);
    }
    Sweep::of(is_orphan, ANY_STATE).run(placement);
}

/// Ends the warm-ups that have caught up and keeps the others, as far as balance still needs them.
fn continue_warmups(placement: &mut Placement<'_>) {
    let tasks = placement.facts.tasks.iter().enumerate();
    let mut warmups: Vec<(Task, Member)> =
        tasks.filter_map(|(task, known)| Some((task, known.warmup?))).collect();
    warmups.sort_by_key(|&(task, member)| placement.needs_warmup(task, member));
    for (task, member) in warmups {
        let is_allowed = placement.may_restore(member) || !placement.needs_warmup(task, member);
        if is_allowed && is_spare(placement, task) && placement.may_take(member) {
            placement.send(task, member);
        }
    }
}

/// The stateful ones go first, so that each member gets its share of them.
fn adopt_other_orphans(placement: &mut Placement<'_>) {
    Sweep::of(is_stateful_orphan, Reach::Anywhere).run(placement);
    Sweep::of(is_orphan, Reach::Anywhere).run(placement);
}

fn move_without_restoring(placement: &mut Placement<'_>) {
    Sweep::of(is_spare, Reach::OwnProcess).run(placement);
    // Stateless tasks leave room for the stateful ones. Otherwise a new member would get only them.
    Sweep::of(is_stateless_beyond_share, Reach::Anywhere)
        .to(|placement, member| placement.may_take_stateless(member))
        .run(placement);
    Sweep::of(is_spare_stateful, Reach::Members(|task| &task.caught_up)).run(placement);
    Sweep::of(is_spare_stateful, STATE_AS_GOOD_AS_OWNERS).run(placement);
    Sweep::of(is_spare_and_not_begun, Reach::Anywhere).run(placement);
}

/// Only within their shares. Otherwise a new member would get the small tasks and none of the large.
fn move_small_tasks(placement: &mut Placement<'_>) {
    for reach in [ANY_STATE, Reach::Anywhere] {
        Sweep::of(is_spare_small, reach).run_within_shares(placement);
    }
}

/// Begins warm-ups, as many as are allowed. A member that cannot warm up gets its tasks at once.
fn move_with_restoring(placement: &mut Placement<'_>) {
    for reach in [Reach::Members(|task| &task.standbys), ANY_STATE, Reach::Anywhere] {
        Sweep::of(is_stateful_beyond_share, reach)
            .to(|placement, member| placement.may_take(member) && placement.may_restore(member))
            .run(placement);
    }
    // Room may have been left for stateful tasks that nobody can spare.
    if !(0..placement.facts.tasks.len()).any(|task| is_stateful_beyond_share(placement, task)) {
        Sweep::of(is_spare_stateless, Reach::Anywhere).run(placement);
    }
}

fn is_orphan(placement: &Placement<'_>, task: Task) -> bool {
    placement.owner(task).is_none()
}

fn is_stateful_orphan(placement: &Placement<'_>, task: Task) -> bool {
    is_orphan(placement, task) && placement.facts.tasks[task].is_stateful
}

fn is_large_orphan(placement: &Placement<'_>, task: Task) -> bool {
    is_orphan(placement, task) && !placement.facts.tasks[task].is_small
}

/// Its owner has too many tasks.
fn is_spare(placement: &Placement<'_>, task: Task) -> bool {
    placement.giver(task).is_some()
}

fn is_spare_adopted(placement: &Placement<'_>, task: Task) -> bool {
    is_spare(placement, task) && placement.facts.tasks[task].owner.is_none()
}

fn is_spare_stateless(placement: &Placement<'_>, task: Task) -> bool {
    is_spare(placement, task) && !placement.facts.tasks[task].is_stateful
}

fn is_spare_stateful(placement: &Placement<'_>, task: Task) -> bool {
    is_spare(placement, task) && placement.facts.tasks[task].is_stateful
}

fn is_spare_small(placement: &Placement<'_>, task: Task) -> bool {
    is_spare_stateful(placement, task) && placement.facts.tasks[task].is_small
}

/// Nobody runs it yet and its owner has no state for it, so a move loses nothing.
fn is_spare_and_not_begun(placement: &Placement<'_>, task: Task) -> bool {
    let (facts, known) = (placement.facts, &placement.facts.tasks[task]);
    let is_cold = |owner: Member| known.reported_in(facts.process_of[owner]) == Warmth::Cold;
    known.is_stateful && !known.is_running && placement.giver(task).is_some_and(is_cold)
}

fn is_stateless_beyond_share(placement: &Placement<'_>, task: Task) -> bool {
    !placement.facts.tasks[task].is_stateful
        && placement.giver(task).is_some_and(|giver| placement.may_give_stateless(giver))
}

fn is_stateful_beyond_share(placement: &Placement<'_>, task: Task) -> bool {
    placement.facts.tasks[task].is_stateful
        && placement.giver(task).is_some_and(|giver| placement.can_spare_stateful(giver))
}
