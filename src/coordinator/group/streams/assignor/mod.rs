//! The `sticky` task assignor: a pure function of the tasks, the previous target and the state that
//! the members report. Unlike Kafka's, it lets a member warm up before a task with state moves to
//! it, and it keeps the copies of a task in different racks.
//!
//! It remembers nothing but the target. Each call makes the moves that can be made now and begins
//! warm-ups for some of the others; the group calls again when one has caught up. Every move for
//! balance is one of the fewest that lead there, so no task moves twice on the way.
//!
//! - `spec`: the input
//! - `facts`: the input by task, with numbers for names
//! - `quota`: who may give and who may take a task
//! - `placement`: the active tasks and warm-ups so far; whether a move needs a warm-up
//! - `sweep`: one kind of move, made wherever it can be, so that subtopologies are spread
//! - `actives`: the kinds of moves, from the cheapest to the dearest
//! - `racks`: finds the member that is farthest from a task's copies and has the least to do
//! - `standbys`: keeps, adds and moves standby tasks

mod actives;
mod facts;
mod placement;
mod quota;
mod racks;
mod spec;
mod standbys;
mod sweep;
#[cfg(test)]
mod tests;

use super::task::Assignment;
use facts::Facts;
pub(super) use spec::{MemberSpec, Spec};

/// Returns the new target of each member, in the members' order.
pub(super) fn assign(spec: &Spec<'_>) -> Vec<Assignment> {
    if spec.members.is_empty() {
        return Vec::new();
    }
    let facts = Facts::new(spec);
    let placement = actives::place(&facts);
    let standbys = standbys::place(&placement);
    let mut targets = vec![Assignment::default(); spec.members.len()];
    for (task, id) in facts.task_ids().enumerate() {
        for &member in &standbys[task] {
            targets[member].standby.insert(id.clone());
        }
        if let Some(member) = placement.warmup(task) {
            targets[member].warmup.insert(id.clone());
        }
        if let Some(member) = placement.owner(task) {
            targets[member].active.insert(id);
        }
    }
    targets
}
