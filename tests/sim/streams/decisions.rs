//! Judges each decision of the coordinators by what the threads really have.

use std::time::Duration;

use super::ledger::{AWAY, Group, Member};
use super::plan::OFFSET_INTERVAL;
use super::scene::{Move, Scene};
use super::topology::{Role, Task, in_role};

/// How much older than a member's last heartbeat the offsets may be that the coordinator has of it.
const REPORT_AGE: Duration = OFFSET_INTERVAL.saturating_mul(3);

/// Checks the change from `before` to the ledger's group, and notes the moves in it.
pub fn check(scene: &mut Scene, before: &Group) -> Result<(), String> {
    let group = &scene.ledger.group;
    for (id, member) in &group.members {
        let had = |task| before.members.get(id).and_then(|it| it.assigned.get(task));
        for (task, role) in member.assigned.iter().filter(|(task, role)| had(*task) != Some(*role))
        {
            check_released(scene, (id, member), *task, *role)?;
        }
    }
    let warmups = group.members.values().flat_map(|it| in_role(&it.target, Role::Warmup)).count();
    if warmups > scene.plan.warmups {
        return Err(format!("the group is to have {warmups} warm-ups"));
    }
    for task in Task::all(scene.plan.partitions) {
        let Some((id, member)) = group.destination(task) else { continue };
        if before.destination(task).is_none_or(|(_, it)| it.process != member.process) {
            check_warm(scene, before, task, (id, member))?;
            scene.moves.push(Move { task, to: member.process.clone() });
        }
    }
    Ok(())
}

/// A task is given only when no member runs it any more, and no other thread of that process has it open. A
/// thread that the group has removed is a zombie: it may go on, but not commit.
fn check_released(
    scene: &Scene,
    to: (&str, &Member),
    task: Task,
    role: Role,
) -> Result<(), String> {
    for (id, thread) in scene.threads.iter().filter(|(id, _)| *id != to.0) {
        let member = scene.ledger.group.members.get(id).filter(|it| it.first_epoch <= thread.epoch);
        let (Some(member), Some(held)) = (member, thread.tasks.get(&task)) else { continue };
        if member.process == to.1.process || (role, *held) == (Role::Active, Role::Active) {
            return Err(format!(
                "{} gets {task:?} as {role:?} while {id} has it as {held:?}",
                to.0
            ));
        }
    }
    Ok(())
}

/// A stateful task that runs leaves its process only for one that is caught up, or that cannot report it.
fn check_warm(
    scene: &Scene,
    before: &Group,
    task: Task,
    to: (&str, &Member),
) -> Result<(), String> {
    let (members, process) = (&scene.ledger.group.members, &to.1.process);
    let runs_it = |(id, member): &(&String, &Member)| {
        let had = before.members.get(*id).and_then(|it| it.assigned.get(&task));
        had == Some(&Role::Active) && member.owns(task) && member.epoch != AWAY
    };
    let Some((owner, _)) = members.iter().find(runs_it).filter(|(_, it)| it.process != *process)
    else {
        return Ok(());
    };
    let siblings = members.iter().filter(|(_, member)| member.process == *process);
    let heard_at = siblings.map(|(id, _)| scene.heard_at[id]).min().unwrap_or_default();
    let caught_up_at = scene.caught_up_at.get(&(process.clone(), task));
    let is_warm = caught_up_at.is_some_and(|at| *at + REPORT_AGE >= heard_at);
    if is_warm || !task.is_stateful() || scene.old_processes.contains(process) {
        return Ok(());
    }
    Err(format!(
        "{task:?} is to leave {owner} for {}, which was last caught up at {caught_up_at:?}",
        to.0
    ))
}
