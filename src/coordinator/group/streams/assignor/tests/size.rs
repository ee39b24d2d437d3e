//! The time for large groups:
//!
//!     cargo test --release -p ottla-coordinator --lib time_for_large_groups -- --ignored --nocapture

use std::time::Instant;

use super::world::{STATEFUL, STATELESS, World};
use crate::group::streams::assignor::assign;

/// Assigns, without the slow checks, and prints the best time of three. Then all state catches up.
fn measure(world: &mut World, what: &str) {
    let spec = world.spec();
    let time = |_| {
        let start = Instant::now();
        assign(&spec);
        start.elapsed()
    };
    println!("  {what}: {:.1?}", (0..3).map(time).min().unwrap());
    let targets = assign(&spec);
    world.set_targets(targets.clone());
    assert!(assign(&world.spec()) == targets, "a second run has changed the targets");
    for member in 0..world.threads.len() {
        let target = world.threads[member].target.clone();
        target.all().for_each(|task| world.catch_up(member, task));
        world.threads[member].caught_up = &target.standby | &target.warmup;
        world.threads[member].running = target.active;
    }
}

fn start(world: &mut World, processes: std::ops::Range<usize>, threads: usize) {
    for number in processes {
        let tags = [("zone", number % 5 % 3), ("host", number / 2)];
        world.start(&number.to_string(), threads).tags =
            tags.map(|(name, value)| (name.into(), value.to_string().into())).into();
    }
}

#[test]
#[ignore = "it measures"]
fn time_for_large_groups() {
    let mixed: Vec<_> = (0..100).map(|it| (100, [STATEFUL, STATELESS][it % 2])).collect();
    for (subtopologies, processes, threads, tags) in [
        (vec![(1_000, STATEFUL); 10], 1_000, 1, &[][..]),
        (vec![(1_000, STATEFUL); 10], 1_000, 1, &["host", "zone"]),
        (mixed, 250, 4, &["zone"]),
        (vec![(1, STATEFUL); 10_000], 1_000, 1, &["zone"]),
        (vec![(10_000, STATEFUL); 10], 10_000, 1, &["zone"]),
    ] {
        let mut world = World::new(&subtopologies);
        world.standby_replicas = 2;
        world.rack_tags = tags.iter().map(|&tag| tag.to_owned()).collect();
        let (tasks, parts) = (world.all_tasks().count(), subtopologies.len());
        println!(
            "{tasks} tasks of {parts} subtopologies, {processes} x {threads} threads, {tags:?}"
        );
        start(&mut world, 0..processes, threads);
        measure(&mut world, "first assignment");
        measure(&mut world, "no change");
        world.stop("0");
        measure(&mut world, "one process fails");
        (1..processes / 2).for_each(|number| world.stop(&number.to_string()));
        measure(&mut world, "half of them fail");
        start(&mut world, processes..processes * 3 / 2, threads);
        measure(&mut world, "as many new ones join");
        measure(&mut world, "their copies have caught up");
        world.threads.clear();
        start(&mut world, 0..processes, threads);
        measure(&mut world, "cold start");
    }
}
