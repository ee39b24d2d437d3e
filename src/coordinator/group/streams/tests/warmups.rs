//! A task with state moves only when its next owner is ready.

use super::world::*;
use crate::group::rebalance::RebalanceCause;

const UNKNOWN: i64 = i64::MAX;
const MILLION: i64 = 1_000_000;

/// `a` runs both tasks, and `b` has taken up task 1 as a warm-up, in epoch 3.
fn warming() -> World {
    let mut world = World::new(2);
    assert_eq!(world.says(join_reporting("a")), "2 a0,1");
    assert_eq!(world.says(join_reporting("b")), "3 w1");
    assert_eq!(world.says(owning("a", 2, [&[0, 1], &[], &[]])), "3");
    assert_eq!(world.says(owning("b", 3, [&[], &[], &[1]])), "3");
    world
}

/// True if the report of `b` ends its warm-up.
fn ends_warmup(world: &mut World, tasks: &[(i32, i64, i64)]) -> bool {
    world.says(beat("a", 3));
    world.says(reporting(beat("b", 3), tasks));
    world.group().warmups().len() == 0
}

#[test]
fn task_moves_when_its_warmup_has_caught_up_and_the_copy_is_never_closed() {
    let mut world = warming();
    let response = world.heartbeat(reporting(beat("b", 3), &[(1, MILLION - 10_001, MILLION)]));
    assert_eq!((response.member_epoch, response.task_offset_interval_ms), (3, 500));
    assert_eq!(world.heartbeat(beat("a", 3)).heartbeat_interval_ms, 500);
    world.fail_over();
    assert_eq!(world.says(reporting(beat("b", 3), &[(1, MILLION - 10_000, MILLION)])), "4");
    assert_eq!(world.says(beat("a", 3)), "3 a0");
    assert_eq!(world.says(beat("b", 4)), "4", "it keeps the warm-up while a has the task");
    assert_eq!(world.says(owning("a", 3, [&[0], &[], &[]])), "4");
    assert_eq!(world.says(beat("b", 4)), "4 a1");
    let calm = world.heartbeat(owning("b", 4, [&[1], &[], &[]]));
    assert_eq!((calm.heartbeat_interval_ms, calm.task_offset_interval_ms), (5_000, 60_000));
    let rebalance = world.bench.rebalances().pop().unwrap();
    assert_eq!((rebalance.cause, rebalance.reason.as_str()), (RebalanceCause::WarmedUp, "0_1"));
}

#[test]
fn measured_end_stands_in_for_one_that_the_member_does_not_know() {
    for unknown in [UNKNOWN, 0] {
        let mut world = warming();
        assert!(!ends_warmup(&mut world, &[(1, 0, unknown)]));
        world.measure(&[MILLION, MILLION]);
        assert!(!ends_warmup(&mut world, &[(1, 5, unknown)]));
        world.bench.pass(3 * SECOND);
        assert!(!ends_warmup(&mut world, &[(1, MILLION, unknown)]), "the measurement is old");
        world.measure(&[MILLION, MILLION]);
        assert!(ends_warmup(&mut world, &[(1, MILLION, unknown)]));
    }
}

#[test]
fn warmup_without_a_known_end_is_over_when_it_stands_still_or_after_ten_minutes() {
    for (step, end, expected) in
        [(0, UNKNOWN, Some(2)), (9, UNKNOWN, Some(120)), (0, MILLION, None)]
    {
        let mut world = warming();
        let last = (1..200).find(|round| {
            world.bench.pass(5 * SECOND);
            ends_warmup(&mut world, &[(1, step * round, end)])
        });
        assert_eq!(last, expected, "{step} records in each round, end {end}");
    }
}

#[test]
fn changelogs_are_measured_only_during_warmups_and_small_tasks_then_move_together() {
    let mut world = World::new(8);
    assert!(world.outcome(join_reporting("a")).changelogs_to_measure.is_empty());
    let joined = world.outcome(join_reporting("b"));
    assert_eq!(joined.changelogs_to_measure.len(), 8);
    let warmups = joined.response.warmup_tasks.unwrap().remove(0).partitions;
    assert!(world.outcome(beat("b", 3)).changelogs_to_measure.is_empty());
    world.bench.pass(SECOND);
    assert_eq!(world.outcome(beat("b", 3)).changelogs_to_measure.len(), 2);
    world.measure(&[10_000; 8]);
    world.says(owning("b", 3, [&[], &[], &warmups]));
    let target = world.group().members["b"].target.clone().unwrap();
    assert_eq!((target.active.len(), target.warmup.len()), (4, 0));
}

#[test]
fn no_warmup_replicas_end_the_warmups_at_once() {
    let mut world = warming();
    world.set("streams.num.warmup.replicas", "0");
    assert_eq!(world.says(beat("a", 3)), "3 a0");
}
