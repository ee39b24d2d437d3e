//! The state to which the group has to come when nothing fails.

use std::collections::BTreeSet;

use super::scene::{self, Endpoints, Order, Scene};
use super::topology::{Role, Task, in_role};

/// Says what keeps the group from being stable and balanced, with its standbys and its endpoints known to all.
pub fn check(scene: &Scene) -> Result<(), String> {
    check_members(scene)?;
    Task::all(scene.plan.partitions).try_for_each(|task| check_copies(scene, task))?;
    let loads = scene.threads.values().map(|thread| in_role(&thread.tasks, Role::Active).count());
    let loads: Vec<_> = loads.collect();
    if loads.iter().any(|more| loads.iter().any(|less| *more > less + 1)) {
        return Err(format!("the members have {loads:?} active tasks"));
    }
    check_endpoints(scene)
}

fn running(scene: &Scene) -> impl Iterator<Item = usize> {
    (0..scene.instances.len()).filter(|number| scene.instances[*number].order == Order::Run)
}

/// The members are the threads that are to run, and each has its target.
fn check_members(scene: &Scene) -> Result<(), String> {
    let group = &scene.ledger.group;
    let wanted: usize = running(scene).map(|number| scene.plan.instances[number].threads).sum();
    let (members, threads) = (group.members.keys(), scene.threads.keys());
    if threads.len() != wanted || !members.clone().eq(threads.clone()) {
        return Err(format!("the members are {members:?}, and the threads {threads:?}"));
    }
    if group.epoch != Some(group.target_epoch) {
        return Err(format!(
            "the target is of epoch {}, not {:?}",
            group.target_epoch, group.epoch
        ));
    }
    for ((id, member), thread) in group.members.iter().zip(scene.threads.values()) {
        if (thread.epoch, &thread.tasks) != (group.target_epoch, &member.target) {
            return Err(format!(
                "{id} has {:?} in epoch {}: {member:?}",
                thread.tasks, thread.epoch
            ));
        }
    }
    Ok(())
}

/// The task has its owner and its standbys, in as many racks as can be.
fn check_copies(scene: &Scene, task: Task) -> Result<(), String> {
    let copies = scene.threads.values().filter_map(|it| Some((it.instance, *it.tasks.get(&task)?)));
    let copies: Vec<_> = copies.collect();
    let count = |role| copies.iter().filter(|(_, it)| *it == role).count();
    let standbys =
        if task.is_stateful() { scene.plan.standbys.min(running(scene).count() - 1) } else { 0 };
    let rack = |number: usize| scene.plan.instances[number].rack;
    let used: BTreeSet<_> = copies.iter().map(|(number, _)| rack(*number)).collect();
    let racks = running(scene).map(rack).collect::<BTreeSet<_>>().len().min(1 + standbys);
    let found = [count(Role::Active), count(Role::Standby), count(Role::Warmup), used.len()];
    if found == [1, standbys, 0, racks] {
        return Ok(());
    }
    Err(format!("{task:?} is on the instances {copies:?}, in the racks {used:?}"))
}

fn check_endpoints(scene: &Scene) -> Result<(), String> {
    let mut endpoints = Endpoints::new();
    for thread in scene.threads.values().filter(|thread| !thread.tasks.is_empty()) {
        endpoints.entry(scene::host(thread.instance)).or_default().extend(&thread.tasks);
    }
    match scene.threads.iter().find(|(_, thread)| thread.endpoints != endpoints) {
        Some((id, it)) => {
            Err(format!("{id} has the endpoints {:?}, not {endpoints:?}", it.endpoints))
        }
        None => Ok(()),
    }
}
