//! Operations, failovers and compaction at random: the log always replays to the live state.

use std::collections::BTreeSet;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;

fn random_operation(random: &mut StdRng, epoch: i32) -> Operation {
    let leader_epoch = LeaderEpoch(epoch + [0, 0, 0, 0, -1, 1][random.random_range(0..6)]);
    let mut starts = vec![0_i64; random.random_range(1..4)];
    starts.fill_with(|| 10 * random.random_range(0..12));
    match random.random_range(0..10) {
        0 | 1 => Operation::Claim { leader_epoch, after: None },
        2 => Operation::StartCleanup { after: random.random_bool(0.5).then(|| id(starts[0])) },
        3 => Operation::FinishCleanup(starts.into_iter().map(id).collect()),
        _ => {
            let change = |start| match random.random_range(0..6) {
                0..3 => start_copy(start),
                3 => finish_copy(start),
                4 => RemoteChange::StartDelete(id(start)),
                _ => RemoteChange::FinishDelete(id(start)),
            };
            Operation::Change(leader_epoch, starts.into_iter().map(change).collect())
        }
    }
}

/// Drops some of the records that a later one replaces, and some tombstones that replace nothing any more.
fn compact(log: &mut Vec<(Bytes, Option<Bytes>)>, random: &mut StdRng) {
    let mut later = BTreeSet::new();
    log.reverse();
    log.retain(|(key, _)| later.insert(key.clone()) || random.random_bool(0.2));
    log.reverse();
    let mut earlier = BTreeSet::new();
    log.retain(|(key, value)| {
        !earlier.insert(key.clone()) || value.is_some() || random.random_bool(0.5)
    });
}

#[test]
fn log_replays_to_the_live_state_after_any_compaction() {
    let (mut cleaned_up, mut segments_first) = (0, 0);
    for seed in 0..60 {
        let (mut random, mut world) = (StdRng::seed_from_u64(seed), World::new());
        for step in 0..300 {
            let partition =
                TopicIdPartition { partition: PartitionId(random.random_range(0..2)), ..ORDERS };
            let known = world.machine.claim(partition).cloned();
            let epoch = known.as_ref().map_or(1, |claim| claim.leader_epoch.0);
            let operation = random_operation(&mut random, epoch);
            let (before, records) = (world.machine.partitions.clone(), world.log.len());
            if world.request(partition, operation).is_err() {
                assert!(world.machine.partitions == before && world.log.len() == records, "{seed}");
            }
            match (known, world.machine.claim(partition)) {
                (Some(old), Some(new)) => assert!(
                    old.leader_epoch <= new.leader_epoch && old.deleted_below <= new.deleted_below,
                    "seed {seed}"
                ),
                (Some(_), None) => {
                    assert!(world.machine.image.offset() >= Offset(DELETED), "seed {seed}");
                    assert!(!world.machine.partitions.contains_key(&partition), "seed {seed}");
                    cleaned_up += 1;
                }
                (None, _) => {}
            }
            if random.random_bool(0.1) {
                compact(&mut world.log, &mut random);
                segments_first += usize::from(world.log.first().is_some_and(|it| it.0.len() > 22));
                assert_eq!(world.replayed().partitions, world.machine.partitions, "seed {seed}");
                // The next coordinator's metadata may be older.
                world.fail_over(CREATED + step / 10 - random.random_range(0..3));
            }
        }
    }
    assert!(cleaned_up > 0 && segments_first > 0, "{cleaned_up}, {segments_first}");
}
