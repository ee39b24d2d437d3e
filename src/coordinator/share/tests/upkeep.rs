//! Snapshots, pruning, deleted topics.

use super::*;

fn on_topic_two(group: &str) -> SharePartitionKey {
    SharePartitionKey { topic_id: topic_id(2), ..key(group) }
}

/// Metadata that has `topics`, and has deleted the topic with the id `number`.
fn after_deleting(number: u128, topics: &[(&str, u128)]) -> Arc<Image> {
    let (mut image, topic_id) = (Image::clone(&image(topics)), topic_id(number));
    image.apply(&MetadataRecord::Topic { name: "deleted".into(), topic_id }).unwrap();
    image.apply(&MetadataRecord::TopicRemoved { topic_id }).unwrap();
    Arc::new(image)
}

#[test]
fn snapshot_follows_so_many_updates() {
    for (updates_per_snapshot, expected) in [(0, "SSSSSSSS"), (2, "SuuSuuSu"), (500, "Suuuuuuu")] {
        let (mut bench, key) = (Bench::new(updates_per_snapshot), key("g"));
        bench.submit(&key, initialize(1, Some(0))).unwrap();
        for start_offset in 1..8 {
            bench.write(&key, change(start_offset, "")).unwrap();
            bench.fail_over();
        }
        assert_eq!(bench.kinds(), expected);
    }
}

#[test]
fn cold_share_partition_holds_the_log_back_for_one_round_and_an_idle_log_rests() {
    let (mut bench, cold, busy) = (Bench::new(2), key("cold"), key("busy"));
    for key in [&cold, &busy] {
        bench.submit(key, initialize(1, Some(0))).unwrap();
    }
    bench.write(&cold, change(3, "5-5 archiving 5")).unwrap();
    bench.pass(INTERVAL);
    assert_eq!(bench.kinds(), "SSu", "neither is cold yet");
    for start_offset in 1..5 {
        bench.write(&busy, change(start_offset, "")).unwrap();
    }
    bench.pass(INTERVAL);
    assert_eq!(bench.kinds(), "SuS");
    bench.pass(INTERVAL);
    assert_eq!(bench.kinds(), "SS");
    let written = bench.log.len();
    for _ in 0..3 {
        bench.pass(INTERVAL);
        bench.fail_over();
    }
    assert_eq!(bench.log.len(), written);
    assert_eq!(bench.read(&cold, 0).batches, batches("5-5 archiving 5"));
    for key in [&cold, &busy] {
        bench.submit(key, StateOperation::Delete).unwrap();
    }
    bench.pass(INTERVAL);
    assert_eq!(bench.kinds(), "");
}

#[test]
fn state_of_a_topic_goes_when_it_is_deleted_or_made_again() {
    for topics in [&[("one", 1)][..], &[("one", 1), ("two", 3)][..]] {
        let mut bench = Bench::new(500);
        for key in [key("g"), on_topic_two("g"), on_topic_two("h")] {
            bench.submit(&key, initialize(1, None)).unwrap();
        }
        bench.run(Command::MetadataChanged(after_deleting(2, topics)));
        bench.pass(Duration::ZERO);
        assert_eq!(bench.kinds(), "SSSxx");
        assert!(bench.machine.states.keys().eq([&key("g")]));
    }
}

#[test]
fn new_coordinator_removes_the_state_of_a_deleted_topic_but_not_of_an_unknown_one() {
    for (metadata, left) in [(image(&[("one", 1)]), 1), (after_deleting(2, &[("one", 1)]), 0)] {
        let mut bench = Bench::new(500);
        bench.submit(&on_topic_two("g"), initialize(1, None)).unwrap();
        bench.fail_over_with(metadata);
        bench.pass(INTERVAL);
        assert_eq!(bench.machine.states.len(), left);
    }
}

#[test]
fn upkeep_of_many_share_partitions_is_split_into_small_batches() {
    let mut bench = Bench::new(500);
    for number in 0..100 {
        let key = key(&format!("{number:-<20000}"));
        bench.submit(&key, initialize(1, None)).unwrap();
        bench.write(&key, change(1, "")).unwrap();
    }
    bench.pass(INTERVAL);
    bench.pass(INTERVAL);
    assert_eq!(bench.kinds(), "S".repeat(100));
    bench.run(Command::MetadataChanged(after_deleting(1, &[])));
    bench.pass(Duration::ZERO);
    assert!(bench.machine.states.is_empty());
    assert!(bench.most_bytes < 200_000, "{}", bench.most_bytes);
}
