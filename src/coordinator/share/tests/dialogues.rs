//! Operations and their refusals.

use super::*;
use crate::share::MAX_STATE_BATCHES;

/// Group `g` in state epoch 1, from offset 10 on.
fn initialized() -> (Bench, SharePartitionKey) {
    let (mut bench, key) = (Bench::new(500), key("g"));
    bench.submit(&key, initialize(1, Some(10))).unwrap();
    (bench, key)
}

fn state(state_epoch: i32, start_offset: Option<i64>, text: &str) -> StoredShareState {
    StoredShareState {
        state_epoch: StateEpoch(state_epoch),
        start_offset: start_offset.map(Offset),
        batches: batches(text),
        sleepers: StoredSleepers::default(),
    }
}

#[test]
fn share_partition_is_initialized_written_read_and_deleted() {
    let (mut bench, key) = (Bench::new(500), key("team:a"));
    assert_eq!(bench.summary(&key), ShareStateSummary::default());
    bench.submit(&key, initialize(1, None)).unwrap();
    assert_eq!(bench.read(&key, 0), state(1, None, ""));
    assert_eq!(bench.summary(&key).delivery_complete_count, None);
    let write = ShareStateWrite { delivery_complete_count: 3, ..change(4, "6-8 acknowledged 1") };
    bench.write(&key, write).unwrap();
    bench.fail_over();
    assert_eq!(bench.read(&key, 2), state(1, Some(4), "6-8 acknowledged 1"));
    let expected = ShareStateSummary {
        state_epoch: StateEpoch(1),
        leader_epoch: LeaderEpoch(2),
        start_offset: Some(Offset(4)),
        delivery_complete_count: Some(3),
        sleepers: SleeperSummary::default(),
    };
    assert_eq!(bench.summary(&key), expected);
    for _ in 0..2 {
        bench.submit(&key, StateOperation::Delete).unwrap();
    }
    assert_eq!(bench.kinds(), "Suux");
    assert_eq!(bench.summary(&key), ShareStateSummary::default());
}

#[test]
fn deletion_that_arrives_late_leaves_the_next_state_alone() {
    let (mut bench, key) = initialized();
    let delete = || StateOperation::DeleteBefore(StateEpoch(2));
    bench.submit(&key, delete()).unwrap();
    assert_eq!(bench.summary(&key), ShareStateSummary::default());
    bench.submit(&key, initialize(2, Some(20))).unwrap();
    bench.fail_over();
    assert_eq!(bench.submit(&key, delete()), Err(ErrorCode::FencedStateEpoch));
    assert_eq!(bench.read(&key, 0), state(2, Some(20), ""));
}

#[test]
fn read_fences_earlier_leaders_across_failovers_and_resets() {
    let (mut bench, key) = initialized();
    bench.read(&key, 3);
    bench.fail_over();
    assert_eq!(bench.write(&key, change(11, "")), Err(ErrorCode::FencedLeaderEpoch));
    bench.submit(&key, initialize(2, Some(0))).unwrap();
    bench.pass(INTERVAL);
    bench.fail_over();
    let read = bench.submit(&key, StateOperation::Read(LeaderEpoch(2)));
    assert_eq!(read, Err(ErrorCode::FencedLeaderEpoch));
}

#[test]
fn only_a_newer_state_epoch_takes_progress_back() {
    let (mut bench, key) = initialized();
    bench.write(&key, change(20, "22-23 archived 1")).unwrap();
    for start_offset in [Some(10), None, Some(20)] {
        bench.submit(&key, initialize(1, start_offset)).unwrap();
        assert_eq!(bench.read(&key, 0), state(1, Some(20), "22-23 archived 1"));
    }
    bench.submit(&key, initialize(1, Some(23))).unwrap();
    assert_eq!(bench.read(&key, 0), state(1, Some(23), "23-23 archived 1"));
    assert_eq!(bench.summary(&key).delivery_complete_count, Some(1));
    bench.submit(&key, initialize(2, Some(5))).unwrap();
    assert_eq!(bench.write(&key, change(30, "")), Err(ErrorCode::FencedStateEpoch));
    assert_eq!(bench.submit(&key, initialize(1, Some(10))), Err(ErrorCode::FencedStateEpoch));
    assert_eq!(bench.read(&key, 0), state(2, Some(5), ""));
}

#[test]
fn late_writes_change_nothing() {
    let (mut bench, key) = initialized();
    let writes = [
        (10, 0, "10-19 available 1"),
        (10, 5, "12-16 acknowledged 2"),
        (15, 2, ""),
        (15, 3, "18-18 archived 2"),
    ];
    let writes = writes.map(|(start_offset, delivery_complete_count, text)| ShareStateWrite {
        delivery_complete_count,
        ..change(start_offset, text)
    });
    for write in &writes {
        bench.write(&key, write.clone()).unwrap();
    }
    let expected = "15-16 acknowledged 2, 17-17 available 1, 18-18 archived 2, 19-19 available 1";
    for write in writes {
        bench.write(&key, write).unwrap();
        assert_eq!(bench.read(&key, 0), state(1, Some(15), expected));
        assert_eq!(bench.summary(&key).delivery_complete_count, Some(3));
    }
}

#[test]
fn bad_operations_are_refused_and_write_nothing() {
    use ErrorCode::{FencedStateEpoch, InvalidRequest, UnknownTopicOrPartition};
    let (mut bench, known) = initialized();
    let partition = |index| SharePartitionKey { partition: PartitionId(index), ..key("g") };
    let no_topic = SharePartitionKey { topic_id: topic_id(9), ..key("g") };
    let write = |edit: fn(&mut ShareStateWrite)| {
        let mut write = change(10, "10-11 available 1");
        edit(&mut write);
        StateOperation::Write(write)
    };
    for (key, operation, expected) in [
        (key(""), initialize(1, None), InvalidRequest),
        (key(&"g".repeat(32_768)), initialize(1, None), InvalidRequest),
        (partition(-1), StateOperation::Delete, InvalidRequest),
        (key("new"), initialize(-1, None), InvalidRequest),
        (key("new"), StateOperation::Read(LeaderEpoch(0)), InvalidRequest),
        (key("new"), write(|_| ()), InvalidRequest),
        (partition(1), initialize(1, None), UnknownTopicOrPartition),
        (no_topic.clone(), StateOperation::Summarize, UnknownTopicOrPartition),
        (no_topic, StateOperation::Delete, UnknownTopicOrPartition),
        (known.clone(), StateOperation::Read(LeaderEpoch(-1)), InvalidRequest),
        (known.clone(), write(|it| it.leader_epoch.0 = -1), InvalidRequest),
        (known.clone(), write(|it| it.state_epoch.0 = -1), InvalidRequest),
        (known.clone(), write(|it| it.state_epoch.0 = 2), FencedStateEpoch),
        (known.clone(), write(|it| it.batches[0].first_offset.0 = 12), InvalidRequest),
        (known.clone(), write(|it| it.batches[0].first_offset.0 = -1), InvalidRequest),
        (known.clone(), write(|it| it.batches[0].last_offset.0 = i64::MAX), InvalidRequest),
        (known, write(|it| it.batches[0].delivery_count = -1), InvalidRequest),
    ] {
        assert_eq!(bench.submit(&key, operation.clone()), Err(expected), "{operation:?}");
    }
    assert_eq!(bench.kinds(), "S");
}

#[test]
fn state_of_a_share_partition_stays_within_one_record_batch() {
    let (mut bench, key) = (Bench::new(0), key(&"g".repeat(32_767)));
    bench.submit(&key, initialize(1, Some(0))).unwrap();
    let template = batches("0-0 acknowledged 1")[0];
    let apart = (0..).step_by(2).map(Offset).take(MAX_STATE_BATCHES);
    let apart = apart.map(|at| StateBatch { first_offset: at, last_offset: at, ..template });
    bench.write(&key, ShareStateWrite { batches: apart.collect(), ..change(0, "") }).unwrap();
    assert!(bench.most_bytes < 1_048_000, "{}", bench.most_bytes);
    let one_more = "1000000-1000000 archived 1";
    assert_eq!(bench.write(&key, change(0, one_more)), Err(ErrorCode::InvalidRequest));
    assert_eq!(bench.write(&key, change(1, one_more)), Ok(()), "a write that makes room is taken");
}
