//! Single situations. Targets are written as `World::show` writes them.

use super::world::{END, STATEFUL, STATELESS, World, task};

/// A world with a process of one thread for each of the targets, named `a`, `b` and so on.
fn given(subtopologies: &[(i32, bool)], targets: &str) -> World {
    let mut world = World::new(subtopologies);
    for (name, _) in ('a'..).zip(targets.split('|')) {
        world.start(&name.to_string(), 1);
    }
    world.given(targets);
    world
}

fn next(world: &mut World) -> String {
    world.assign();
    world.all_follow();
    world.show()
}

fn put_on_disk(world: &mut World, process: &str, offsets: &[(&str, i64)]) {
    let disk = &mut world.instances.get_mut(process).unwrap().disk;
    disk.extend(offsets.iter().map(|&(name, offset)| (task(name), offset)));
}

#[test]
fn group_without_members_or_tasks_gets_nothing() {
    assert_eq!(next(&mut World::new(&[(3, STATEFUL)])), "");
    assert_eq!(next(&mut given(&[], "0_0 | s0_0")), " | ");
    assert_eq!(next(&mut given(&[(1, STATEFUL)], "0_-1 0_0 0_1 7_0 | w0_1")), "0_0 | ");
}

/// Kafka's DescribeStreamsGroupTest demands these.
#[test]
fn two_threads_get_the_same_partitions_as_from_kafka() {
    for before in ["|", "0_0 0_1 1_0 1_1 |"] {
        let mut world = World::new(&[(2, STATELESS), (2, STATEFUL)]);
        world.start("a", 2);
        world.given(before);
        assert_eq!(next(&mut world), "0_0 1_0 | 0_1 1_1");
    }
}

#[test]
fn few_tasks_go_to_different_processes() {
    let mut world = World::new(&[(3, STATEFUL)]);
    world.start("a", 4);
    world.start("b", 2);
    assert_eq!(next(&mut world), "0_0 | 0_2 |  |  | 0_1 | ");
}

#[test]
fn stateless_tasks_move_at_once_and_stateful_ones_after_their_warmups() {
    let mut world = given(&[(2, STATELESS), (6, STATEFUL)], "0_0 0_1 1_0 1_1 1_2 1_3 1_4 1_5 |");
    assert_eq!(next(&mut world), "0_0 1_0 1_1 1_2 1_3 1_4 1_5 | 0_1 w1_4 w1_5");
    world.catch_up(1, &task("1_4"));
    assert_eq!(next(&mut world), "0_0 1_0 1_1 1_2 1_3 1_5 | 0_1 1_4 w1_3 w1_5");
    world.settle();
    assert_eq!(world.show(), "0_0 1_0 1_1 1_2 | 0_1 1_3 1_4 1_5");
}

#[test]
fn tasks_move_at_once_where_a_warmup_is_impossible_or_useless() {
    let changes: [fn(&mut World); 5] = [
        |world| world.small = world.all_tasks().collect(),
        |world| world.warmup_replicas = 0,
        |world| world.start("b", 0).is_old = true,
        |world| world.threads[1].process = "a".to_owned(),
        |world| {
            world.threads[0].running.clear();
            world.start("a", 0).disk.clear();
        },
    ];
    for change in changes {
        let mut world = given(&[(2, STATEFUL)], "0_0 0_1 |");
        change(&mut world);
        assert_eq!(next(&mut world), "0_0 | 0_1");
    }
}

#[test]
fn small_tasks_move_at_once_but_not_instead_of_the_large_ones() {
    let mut world = given(&[(2, STATEFUL), (4, STATEFUL)], "0_0 0_1 1_0 1_1 1_2 1_3 |");
    world.small = ["0_0", "0_1"].map(task).into();
    put_on_disk(&mut world, "b", &[("0_0", 5)]);
    assert_eq!(next(&mut world), "0_1 1_0 1_1 1_2 1_3 | 0_0 w1_2 w1_3");
}

#[test]
fn stateless_task_fills_the_room_for_a_stateful_one_that_nobody_can_spare() {
    let before = "0_0 0_1 0_2 0_3 | 1_0 1_1 1_2 | 0_4 0_5";
    let mut world = given(&[(6, STATELESS), (3, STATEFUL)], before);
    assert_eq!(next(&mut world), "0_0 0_1 0_2 | 1_0 1_1 1_2 | 0_3 0_4 0_5");
}

#[test]
fn move_inside_a_process_goes_before_one_to_a_caught_up_standby() {
    let mut world = given(&[(2, STATEFUL)], "0_0 0_1 | s0_1 |");
    world.threads[2].process = "a".to_owned();
    world.catch_up(1, &task("0_1"));
    assert_eq!(next(&mut world), "0_0 |  | 0_1");
}

#[test]
fn standby_becomes_the_warmup_and_then_changes_roles_with_the_owner() {
    let mut world = given(&[(3, STATEFUL)], "0_0 0_1 s0_2 | 0_2 s0_1 | s0_0");
    world.standby_replicas = 1;
    assert_eq!(next(&mut world), "0_0 0_1 | 0_2 s0_1 | s0_2 w0_0");
    world.catch_up(2, &task("0_0"));
    assert_eq!(next(&mut world), "0_1 s0_0 | 0_2 s0_1 | 0_0 s0_2");
}

#[test]
fn thread_beside_a_caught_up_standby_warms_up_first() {
    let mut world = given(&[(4, STATEFUL)], "0_0 0_1 0_2 | 0_3 s0_0 |");
    world.threads[2].process = "b".to_owned();
    world.catch_up(1, &task("0_0"));
    assert_eq!(next(&mut world), "0_0 0_1 0_2 | 0_3 | w0_0");
}

#[test]
fn warmup_is_for_a_task_that_is_on_the_disk() {
    let mut world = given(&[(3, STATEFUL)], "0_0 0_1 0_2 |");
    put_on_disk(&mut world, "b", &[("0_1", 5)]);
    assert_eq!(next(&mut world), "0_0 0_1 0_2 | w0_1");
}

#[test]
fn warmup_ends_when_balance_no_longer_needs_it() {
    let mut world = given(&[(4, STATEFUL)], "0_0 0_1 | 0_2 0_3 w0_1");
    world.catch_up(1, &task("0_1"));
    assert_eq!(next(&mut world), "0_0 0_1 | 0_2 0_3");
}

#[test]
fn orphan_goes_to_its_standby_beyond_the_share_only_if_warmups_can_mend_that() {
    for (warmup_replicas, expected) in [(2, "0_0 0_1 0_3 | 0_2 w0_3"), (0, "0_0 0_1 | 0_2 0_3")] {
        let mut world = given(&[(4, STATEFUL)], "0_0 0_1 s0_3 | 0_2");
        world.warmup_replicas = warmup_replicas;
        world.catch_up(0, &task("0_3"));
        assert_eq!(next(&mut world), expected);
    }
}

#[test]
fn orphan_returns_to_a_restarted_process_unless_its_disk_is_behind_the_standby() {
    for (offset, expected) in [(END, "0_0 | 0_1"), (END - 1, "0_0 0_1 | w0_1")] {
        let mut world = given(&[(2, STATEFUL)], "0_0 s0_1 |");
        world.catch_up(0, &task("0_1"));
        put_on_disk(&mut world, "b", &[("0_1", offset)]);
        assert_eq!(next(&mut world), expected);
    }
}

#[test]
fn orphan_goes_to_the_standby_of_a_client_that_reports_no_offsets() {
    let mut world = given(&[(2, STATEFUL)], "s0_1 | s0_0");
    world.instances.values_mut().for_each(|instance| instance.is_old = true);
    assert_eq!(next(&mut world), "0_1 | 0_0");
}

/// KAFKA-20719.
#[test]
fn cold_start_puts_each_task_where_its_state_is_best() {
    for before in ["|", "0_0 0_1 0_2 0_3 |"] {
        let mut world = given(&[(4, STATEFUL)], before);
        world.threads[0].running.clear();
        put_on_disk(&mut world, "a", &[("0_0", 7), ("0_1", 9), ("0_2", 9), ("0_3", 7)]);
        put_on_disk(&mut world, "b", &[("0_0", 8), ("0_1", 8), ("0_2", 8), ("0_3", 8)]);
        assert_eq!(next(&mut world), "0_1 0_2 | 0_0 0_3");
    }
}

/// A settled group of processes `0`, `1` and so on, with 24 stateful tasks and a standby for each.
fn settled(processes: usize, threads: usize) -> World {
    let mut world = World::new(&[(12, STATEFUL), (12, STATEFUL)]);
    world.standby_replicas = 1;
    (0..processes).for_each(|number| _ = world.start(&number.to_string(), threads));
    world.settle();
    world
}

#[test]
fn new_process_restores_only_what_it_keeps() {
    for (processes, threads) in [(1, 1), (2, 1), (3, 1), (5, 1), (2, 2)] {
        let mut world = settled(processes, threads);
        world.start("new", threads);
        let share = 24 / (processes + 1);
        assert_eq!(world.cost_of_settling(), (share, 2 * share), "{processes} x {threads}");
    }
}

#[test]
fn work_of_a_failed_process_is_shared_without_further_moves() {
    for (processes, threads) in [(3, 1), (4, 1), (3, 2), (4, 2)] {
        let mut world = settled(processes, threads);
        world.stop("1");
        assert_eq!(world.cost_of_settling().0, 0, "{processes} x {threads}");
    }
}

#[test]
fn process_that_returns_with_its_disk_restores_next_to_nothing() {
    for (processes, threads) in [(2, 1), (3, 1), (4, 1), (3, 2)] {
        let mut world = settled(processes, threads);
        world.stop("1");
        world.settle();
        world.start("1", threads);
        let (moves, restores) = world.cost_of_settling();
        assert!(
            moves == 24 / processes && restores <= 2,
            "{processes} x {threads}: {moves}, {restores}"
        );
    }
}

#[test]
fn growing_group_keeps_its_subtopologies_spread() {
    let mut world = World::new(&[(12, STATELESS), (12, STATEFUL), (12, STATEFUL)]);
    for processes in 1..=4 {
        world.start(&processes.to_string(), 1);
        world.settle();
        for (thread, name) in
            world.threads.iter().flat_map(|it| world.tasks.keys().map(move |name| (it, name)))
        {
            let tasks = thread.target.active.iter().filter(|task| task.subtopology == *name);
            assert_eq!(tasks.count(), 12 / processes, "{}", world.show());
        }
    }
}

#[test]
fn standbys_go_to_another_rack_even_if_that_is_uneven_and_tags_go_before_racks() {
    let mut world = given(&[(3, STATEFUL)], "0_0 s0_1 | 0_1 s0_2 | 0_2 s0_0");
    world.standby_replicas = 1;
    for (process, rack, zone) in [("a", "1", "x"), ("b", "1", "y"), ("c", "2", "y")] {
        let instance = world.start(process, 0);
        instance.rack = Some(rack.to_owned());
        instance.tags.insert("zone".into(), zone.into());
    }
    assert_eq!(next(&mut world), "0_0 | 0_1 s0_2 | 0_2 s0_0 s0_1");
    world.rack_tags = vec!["zone".to_owned()];
    assert_eq!(next(&mut world), "0_0 s0_1 s0_2 | 0_1 | 0_2 s0_0");
}

#[test]
fn fewer_standbys_keep_the_caught_up_one() {
    let mut world = given(&[(1, STATEFUL)], "0_0 | s0_0 | s0_0");
    world.standby_replicas = 1;
    world.catch_up(2, &task("0_0"));
    assert_eq!(next(&mut world), "0_0 |  | s0_0");
}
