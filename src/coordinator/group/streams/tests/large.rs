//! The assignor of a large group runs as a job.

use super::world::*;
use crate::group::command::{Assigned, Effect, StreamsCommand};
use crate::group::rebalance::RebalanceCause;
use ottla_protocol::messages::streams_group_heartbeat::StreamsGroupHeartbeatRequest;

/// Runs the jobs that have been asked for.
fn results(world: &mut World) -> Vec<Assigned> {
    let effects = world.bench.effects.extract_if(.., |it| matches!(it, Effect::AssignTasks(_)));
    let run = |effect| if let Effect::AssignTasks(job) = effect { Some(job.run()) } else { None };
    effects.filter_map(run).collect()
}

fn hand_in(world: &mut World, results: Vec<Assigned>) {
    for assigned in results {
        world.call(0, (), |it| StreamsCommand::Assigned(it.request_id, assigned).into());
    }
}

/// The number of active tasks in each member's target.
fn targets(world: &World) -> Vec<(&str, usize)> {
    let members = world.group().members.iter();
    members.map(|(id, it)| (&**id, it.target.as_ref().map_or(0, |it| it.active.len()))).collect()
}

#[test]
fn result_holds_for_its_epoch_and_later_changes_get_another_job() {
    let mut world = World::new(1_200);
    let as_static =
        |request| StreamsGroupHeartbeatRequest { instance_id: Some("i".into()), ..request };
    assert_eq!(world.says(as_static(join("a"))), "1 none !5");
    world.says(join("b"));
    let first = results(&mut world);
    assert_eq!((first.len(), targets(&world)), (1, vec![("a", 0), ("b", 0)]));

    world.says(as_static(beat("a", -2)));
    world.says(as_static(join("a2")));
    hand_in(&mut world, first);
    assert_eq!(targets(&world), [("a2", 1_200), ("b", 0)]);
    assert!(world.group().target_epoch < world.group().epoch);

    world.says(beat("b", 1));
    let second = results(&mut world);
    hand_in(&mut world, second);
    assert_eq!(targets(&world), [("a2", 600), ("b", 600)]);
    let rebalances =
        world.bench.rebalances().into_iter().map(|it| (it.cause, it.member.unwrap().to_string()));
    assert_eq!(
        Vec::from_iter(rebalances),
        ["a", "b"].map(|it| (RebalanceCause::MemberJoined, it.to_owned()))
    );
}

#[test]
fn slow_job_is_repeated_and_its_result_counts_unless_the_coordinator_has_moved() {
    for (fails_over, expected) in [(false, [("a", 1_200), ("b", 0)]), (true, [("a", 0), ("b", 0)])]
    {
        let mut world = World::new(1_200);
        world.says(join("a"));
        let slow = results(&mut world);
        world.bench.pass(SECOND * 30);
        if fails_over {
            world.fail_over();
        }
        world.says(join("b"));
        let repeated = results(&mut world);
        hand_in(&mut world, slow);
        assert_eq!(targets(&world), expected);
        hand_in(&mut world, repeated);
        assert_eq!(targets(&world)[1], ("b", if fails_over { 600 } else { 0 }));
    }
}
