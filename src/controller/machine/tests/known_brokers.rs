//! The stored number of brokers that a broker knows is never more than its metadata may have (rule `revocation`).

use super::*;
use ottla_metadata::features::known_brokers;

fn stored(world: &World) -> Vec<usize> {
    world.image.brokers.values().map(|it| known_brokers(&it.features)).collect()
}

/// Returns what `node` reports once it has the present metadata.
fn report(world: &World, node: i32) -> Command {
    Command::ReportKnownBrokers(KnownBrokers {
        node_id: NodeId(node),
        broker_epoch: world.epoch(node),
        count: world.image.brokers.len(),
        next_broker_epoch: world.image.next_broker_epoch(),
    })
}

#[test]
fn rule_revocation_broker_knows_later_ones_only_by_its_report() {
    let mut world = World::of(3);
    assert_eq!(stored(&world), [1, 2, 3]);
    world.run(report(&world, 1));
    let incarnation = world.image.broker(NodeId(1)).unwrap().incarnation.0.as_u128();
    world.register(1, incarnation, PreviousRun::Fresh);
    assert_eq!(stored(&world), [3, 2, 3]);
}

#[test]
fn rule_revocation_replacement_does_not_hide_that_a_broker_was_unregistered() {
    let mut world = World::of(4);
    world.run(report(&world, 2));
    let (late, later) = (report(&world, 1), report(&world, 3));
    world.run(Command::UnregisterBroker { node_id: NodeId(4) });
    world.run(late);
    assert_eq!(stored(&world), [3, 3, 3]);
    world.start(5, PreviousRun::Fresh);
    world.run(later);
    assert_eq!(stored(&world), [3, 3, 3, 4]);
}
