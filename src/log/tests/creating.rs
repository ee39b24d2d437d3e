//! Creates many logs at once: after a crash each is found again, or was never there.

use std::sync::Arc;

use uuid::Uuid;

use super::world::{EPOCH, World, batch_at, idempotent, read_all};
use crate::{AppendOrigin, CreateError, Log, LogDirectory, NewLog};
use ottla_storage::Operation;
use ottla_topic_config::TopicConfig;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, ProducerId, TopicId, TopicPartition};

const LOGS: i32 = 4;

fn new_log(index: i32) -> NewLog {
    NewLog {
        topic_partition: TopicPartition::new("many", index),
        topic_id: TopicId(Uuid::from_u128(77)),
        config: TopicConfig::default(),
        older_producers: None,
        owner: None,
        is_stand_in: false,
    }
}

fn create(directory: &LogDirectory) -> Vec<Result<Arc<Log>, CreateError>> {
    directory.create_all((0..LOGS).map(new_log).collect())
}

#[test]
fn flushed_records_of_new_logs_survive_power_loss_before_first_checkpoint() {
    for seed in 0..200 {
        let world = World::new();
        let directory = world.open();
        for log in create(&directory) {
            let log = log.unwrap();
            log.append_as_follower(batch_at(Offset::ZERO, EPOCH, 3), EPOCH).unwrap();
            log.flush_blocking().unwrap();
        }
        let reopened = world.crash(seed).open();
        for index in 0..LOGS {
            let NewLog { topic_partition, topic_id, .. } = new_log(index);
            let log = reopened.log(&topic_partition).unwrap();
            assert_eq!(log.topic_id(), topic_id, "seed {seed}, {topic_partition}");
            assert_eq!(read_all(&log, 1_000).len(), 3, "seed {seed}, {topic_partition}");
            assert!(!log.recovery().lost_below_recovery_point, "seed {seed}");
        }
    }
}

#[test]
fn producers_older_than_topic_start_at_any_sequence_and_newer_ones_at_0() {
    let mut world = World::new();
    let older_producers = Some(ProducerId(1_999));
    let new = NewLog { older_producers, ..new_log(0) };
    assert!(world.open().create_all(vec![new]).iter().all(Result::is_ok));
    for (older, younger) in [(7, 2_000), (1_999, 2_001)] {
        // The next start knows it too.
        world = world.crash(1);
        let directory = world.open();
        let log = directory.log(&new_log(0).topic_partition).unwrap();
        let append = |batch| log.append_as_leader(batch, EPOCH, AppendOrigin::Client);
        let refused = append(idempotent(younger, 0, 4, 1)).unwrap_err();
        assert_eq!(refused.error_code(), ErrorCode::OutOfOrderSequenceNumber);
        append(idempotent(older, 0, 4, 2)).unwrap();
        let refused = append(idempotent(older, 0, 7, 1)).unwrap_err();
        assert_eq!(refused.error_code(), ErrorCode::OutOfOrderSequenceNumber, "it is known now");
        append(idempotent(younger, 0, 0, 1)).unwrap();
    }
}

#[test]
fn log_creation_is_whole_or_refused_under_faults_and_power_loss() {
    for (seed, nth) in (0..).zip(1..) {
        let world = World::new();
        let directory = world.open();
        world.disk.fail(Operation::Any, nth);
        let made = create(&directory);
        let is_made: Vec<bool> = made.iter().map(Result::is_ok).collect();
        for (index, is_made) in (0..).zip(&is_made) {
            let known = directory.log(&new_log(index).topic_partition).is_some();
            assert_eq!(known, *is_made, "operation {nth} failed: log {index}");
        }
        drop((made, directory));
        let reopened = world.crash(seed).open();
        for (index, is_made) in (0..).zip(&is_made) {
            let NewLog { topic_partition, topic_id, .. } = new_log(index);
            let found = reopened.log(&topic_partition);
            assert!(
                !is_made || found.as_ref().is_some_and(|log| log.topic_id() == topic_id),
                "operation {nth} failed, seed {seed}: log {index} is gone"
            );
            let lost = found.is_some_and(|log| log.recovery().lost_below_recovery_point);
            assert!(!lost, "operation {nth} failed, seed {seed}: log {index} had nothing to lose");
        }
        if is_made.iter().all(|is_made| *is_made) {
            assert!(nth > LOGS as u64 * 3, "only {nth} operations were tried");
            return;
        }
    }
}

#[test]
fn log_requested_twice_is_created_once() {
    let world = World::new();
    let directory = world.open();
    let made = directory.create_all(vec![new_log(0), new_log(0)]);
    let [first, second] = &made[..] else { panic!("{} answers", made.len()) };
    assert!(Arc::ptr_eq(first.as_ref().unwrap(), second.as_ref().unwrap()));
    let other = NewLog { topic_id: TopicId(Uuid::from_u128(78)), ..new_log(0) };
    let refused = directory.create_all(vec![other, new_log(1)]);
    assert!(matches!(&refused[0], Err(CreateError::OtherTopic { .. })));
    assert!(refused[1].is_ok(), "one that is refused does not hold up the others");
}

/// On macOS the new log would push the other one out of its place.
#[test]
fn log_name_differing_only_in_case_leaves_the_other_log_alone() {
    for ignores_case in [true, false] {
        let world = World::new();
        world.disk.set_ignores_case(ignores_case);
        let directory = world.open();
        let make = |topic: &str| {
            let topic_partition = TopicPartition::new(topic, 0);
            let topic_id = TopicId(Uuid::from_u128(topic.as_bytes()[0].into()));
            directory.create_all(vec![NewLog { topic_partition, topic_id, ..new_log(0) }]).remove(0)
        };
        let log = make("orders").unwrap();
        log.append_as_follower(batch_at(Offset::ZERO, EPOCH, 3), EPOCH).unwrap();
        match make("Orders") {
            Err(CreateError::DiffersInCase { found, .. }) => assert_eq!(found, "orders-0"),
            made => assert!(made.is_ok() && !ignores_case),
        }
        drop((log, directory));
        let log = world.kill().open().log(&TopicPartition::new("orders", 0)).unwrap();
        assert_eq!(read_all(&log, 1_000).len(), 3);
    }
}

#[tokio::test]
async fn concurrently_created_logs_and_leader_epochs_are_durable_on_return() {
    let world = World::new();
    let directory = world.open();
    let made = (0..LOGS).map(|index| directory.create_together(new_log(index)));
    let logs: Vec<Arc<Log>> =
        futures::future::join_all(made).await.into_iter().map(Result::unwrap).collect();
    let new_epochs = logs.iter().map(|log| log.assign_epoch(LeaderEpoch(5)));
    for begun in futures::future::join_all(new_epochs).await {
        begun.unwrap();
    }
    let reopened = world.crash(3).open();
    for index in 0..LOGS {
        let log = reopened.log(&new_log(index).topic_partition).unwrap();
        assert_eq!(log.latest_epoch(), Some(LeaderEpoch(5)), "rule `reigns`, log {index}");
    }
}

#[test]
fn empty_logs_cost_a_checkpoint_nothing_until_they_are_written_to() {
    let world = World::new();
    let directory = world.open();
    let logs: Vec<Arc<Log>> = create(&directory).into_iter().map(Result::unwrap).collect();
    directory.checkpoint_blocking().unwrap();
    let before = world.disk.operations();
    directory.checkpoint_blocking().unwrap();
    let idle = world.disk.operations() - before;
    assert!(idle <= 1, "{idle} operations on the disk, for nothing but its room");
    let batch = super::world::batch(2);
    logs[1].append_as_leader(batch, LeaderEpoch(1), AppendOrigin::Client).unwrap();
    directory.checkpoint_blocking().unwrap();
    let reopened = world.crash(9).open();
    let log = reopened.log(&new_log(1).topic_partition).unwrap();
    assert_eq!(read_all(&log, 1_000).len(), 2);
    assert_eq!(log.recovery().scanned_bytes, 0, "the checkpoint covers it");
}
