//! Claims, the life of a segment, and deleted topics.

use super::*;
use crate::remote::command::MAX_SEGMENTS;
use ottla_types::remote::RemoteChange::{FinishDelete, StartDelete};
use ottla_types::remote::RemoteSegmentState::{CopyFinished, CopyStarted, DeleteStarted};

const FENCED: ErrorCode = ErrorCode::FencedLeaderEpoch;
const INVALID: ErrorCode = ErrorCode::InvalidRequest;

fn claimed() -> World {
    let mut world = World::new();
    world.claim(3).unwrap();
    world
}

#[test]
fn only_the_epoch_of_the_last_claim_changes_segments() {
    let mut world = World::new();
    assert_eq!(world.change(3, &[start_copy(0)]), Err(FENCED));
    assert!(!world.is_known());
    assert_eq!(world.claim(-1), Err(INVALID));
    assert_eq!(world.claim(3), Ok(Page::default()));
    assert!(world.is_known());
    world.change(3, &[start_copy(0)]).unwrap();
    assert_eq!(world.change(4, &[finish_copy(0)]), Err(FENCED));
    assert_eq!(world.claim(4).unwrap().segments, [started(0)]);
    world.fail_over(CREATED);
    let records = world.log.len();
    assert_eq!(world.change(3, &[finish_copy(0)]), Err(FENCED));
    assert_eq!(world.claim(3), Err(FENCED));
    assert_eq!(world.claim(4).unwrap().segments, [started(0)]);
    assert_eq!(world.log.len(), records);
}

#[test]
fn each_change_in_each_state_has_the_outcome_of_the_table() {
    let life = [start_copy(0), finish_copy(0), StartDelete(id(0)), FinishDelete(id(0))];
    let (started, finished, deleting) =
        (Ok(Some(CopyStarted)), Ok(Some(CopyFinished)), Ok(Some(DeleteStarted)));
    let table = [
        [started, Err(INVALID), Ok(None), Ok(None)],
        [started, finished, deleting, Err(INVALID)],
        [finished, finished, deleting, Err(INVALID)],
        [deleting, Err(INVALID), deleting, Ok(None)],
        // A late request does not bring it back.
        [Ok(None), Err(INVALID), Ok(None), Ok(None)],
    ];
    for (steps, outcomes) in table.into_iter().enumerate() {
        for (change, expected) in life.iter().zip(outcomes) {
            let mut world = claimed();
            life[..steps].iter().for_each(|it| world.change(3, std::slice::from_ref(it)).unwrap());
            let (before, records) = (world.claim(3).unwrap(), world.log.len());
            let result = world.change(3, std::slice::from_ref(change));
            let after = world.claim(3).unwrap();
            let state = after.segments.first().map(|it| it.state);
            assert_eq!(result.map(|()| state), expected, "{change:?} after {steps} steps");
            assert_eq!(before == after, world.log.len() == records, "{change:?}, {steps} steps");
        }
    }
}

#[test]
fn finished_copy_has_its_footer_and_keeps_it() {
    let mut world = claimed();
    world.change(3, &[start_copy(0), finish_copy(0)]).unwrap();
    let other = RemoteChange::FinishCopy { id: id(0), footer_bytes: 10, footer_crc: 8 };
    assert_eq!(world.change(3, &[other]), Err(INVALID));
    assert_eq!(world.claim(3).unwrap().segments, [segment(0..10, &[(1, 0)])]);
}

#[test]
fn refused_change_undoes_those_before_it() {
    let mut world = claimed();
    let empty = RemoteSegment { next_offset: Offset(10), ..started(10) };
    let too_many = vec![start_copy(10); MAX_SEGMENTS];
    for bad in [vec![finish_copy(10)], vec![RemoteChange::StartCopy(empty)], too_many] {
        assert_eq!(world.change(3, &[vec![start_copy(0)], bad].concat()), Err(INVALID));
    }
    assert_eq!((world.claim(3), world.log.len()), (Ok(Page::default()), 1));
}

#[test]
fn deleted_below_follows_finished_segments_and_outlasts_them() {
    let mut world = claimed();
    let copies = [start_copy(0), finish_copy(0), start_copy(10), finish_copy(10), start_copy(20)];
    world.change(3, &copies).unwrap();
    for (start, deleted_below) in [(20, 0), (10, 20), (0, 20)] {
        world.change(3, &[StartDelete(id(start))]).unwrap();
        assert_eq!(world.claim(3).unwrap().deleted_below, Offset(deleted_below));
    }
    let abandoned = world.claim(3).unwrap().segments.pop().unwrap();
    assert_eq!(abandoned.upload_id.as_deref(), Some("up"));
    world.change(3, &[0, 10, 20].map(id).map(FinishDelete)).unwrap();
    world.fail_over(CREATED);
    assert_eq!(world.claim(4), Ok(Page { deleted_below: Offset(20), ..Page::default() }));
}

#[test]
fn claim_needs_a_partition_that_the_image_has() {
    let mut world = World::new();
    let later = TopicIdPartition { partition: PartitionId(2), ..ORDERS };
    let claim = Operation::Claim { leader_epoch: LeaderEpoch(0), after: None };
    assert_eq!(world.request(later, claim), Err(ErrorCode::UnknownTopicId));
    world.learn(CREATED - 1);
    assert_eq!(world.claim(0), Err(ErrorCode::UnknownTopicId));
    assert_eq!(world.log, []);
}

#[test]
fn topic_that_an_older_image_lacks_is_not_deleted() {
    let mut world = claimed();
    world.change(3, &[start_copy(0)]).unwrap();
    for offset in [CREATED - 1, CREATED, DELETED - 1] {
        world.fail_over(offset);
        assert_eq!(world.machine.deleted_partitions().count(), 0, "{offset}");
        assert_eq!(world.page(Operation::StartCleanup { after: None }), Err(INVALID));
        assert_eq!(world.request(ORDERS, Operation::FinishCleanup(Vec::new())), Err(INVALID));
        assert_eq!(world.change(3, &[finish_copy(0)]), Ok(()));
    }
    world.learn(DELETED);
    assert!(world.machine.deleted_partitions().eq([ORDERS]));
    assert_eq!(world.change(3, &[start_copy(10)]), Err(ErrorCode::UnknownTopicId));
    assert_eq!(world.claim(4), Err(ErrorCode::UnknownTopicId));
}

#[test]
fn topic_that_the_metadata_has_lost_is_not_deleted() {
    let mut world = claimed();
    world.change(3, &[start_copy(0), finish_copy(0)]).unwrap();
    // An unsafe recovery went back behind the topic's creation, and the new history has grown since.
    let mut recovered = Image::default();
    recovered.apply_entry([], Offset(DELETED)).unwrap();
    world.decide(RemoteMachine::metadata_changed(Arc::new(recovered)));
    assert_eq!(world.machine.deleted_partitions().count(), 0);
    assert_eq!(world.page(Operation::StartCleanup { after: None }), Err(INVALID));
    assert!(world.machine.lost_topics().eq([(TOPIC, TopicName::new("orders"))]));
}

#[test]
fn coordinator_finds_a_deletion_in_a_snapshot_of_the_metadata() {
    let mut world = claimed();
    world.machine = world.replayed();
    let snapshot = Image::from_records(&image_at(DELETED).to_records()).unwrap();
    world.decide(RemoteMachine::metadata_changed(Arc::new(snapshot)));
    assert!(world.machine.deleted_partitions().eq([ORDERS]));
    assert_eq!(world.machine.lost_topics().count(), 0);
}

#[test]
fn deleted_partition_is_known_until_its_last_object_is_gone() {
    let mut world = claimed();
    let starts: Vec<i64> = (0..).step_by(10).take(MAX_SEGMENTS + 1).collect();
    starts.iter().for_each(|start| world.change(3, &[start_copy(*start)]).unwrap());
    world.learn(DELETED);
    let finish = |world: &mut World, page: &Page| {
        let ids = page.segments.iter().map(|it| it.id).collect();
        world.request(ORDERS, Operation::FinishCleanup(ids)).map(drop)
    };
    let unmarked = Page { segments: vec![started(0)], ..Page::default() };
    assert_eq!(finish(&mut world, &unmarked), Err(INVALID));
    let first = world.page(Operation::StartCleanup { after: None }).unwrap();
    let second = world.page(Operation::StartCleanup { after: first.next_after() }).unwrap();
    assert_eq!((first.segments.len(), second.segments.len()), (MAX_SEGMENTS, 1));
    assert_eq!(second.next_after(), None);
    for (page, is_known) in [(&second, true), (&second, true), (&first, false)] {
        world.fail_over(DELETED);
        finish(&mut world, page).unwrap();
        assert_eq!(world.is_known(), is_known);
    }
    assert!(world.replayed().partitions.is_empty());
}
