//! An operator alters and deletes offsets, and deletes the group.

use super::world::*;
use crate::group::record::GroupRecord;
use crate::group::share::job::Initialization;
use crate::share::command::ShareStateSummary;
use ottla_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use ottla_types::ErrorCode::{
    self, CoordinatorLoadInProgress, CoordinatorNotAvailable, GroupIdNotFound, InvalidRequest,
    NonEmptyGroup, UnknownTopicOrPartition,
};
use ottla_types::Offset;
use ottla_types::share::StateEpoch;
use ottla_types::sleepers::SleeperSummary;

const DONE: ErrorCode = ErrorCode::None;

#[test]
fn reset_makes_the_group_and_a_member_that_joins_later_keeps_its_offsets() {
    let mut world = World::new(&[("t", 2)]);
    let offsets = [("t", 0, 5), ("t", 1, -1), ("t", 2, 0), ("t", -1, 0), ("u", 0, 0), ("t", 0, -2)];
    let request = world.alter(&offsets);
    assert_eq!(world.errors(request), None, "it is not durable yet");
    assert_eq!(world.says(join("a", &["t"])), "COORDINATOR_LOAD_IN_PROGRESS");
    let second = world.delete_group();
    assert_eq!(world.errors(second).unwrap(), [CoordinatorLoadInProgress]);
    world.work();
    let unknown = UnknownTopicOrPartition;
    let expected = [DONE, DONE, unknown, unknown, unknown, InvalidRequest];
    assert_eq!(world.errors(request).unwrap(), expected);
    world.fail_over();
    assert_eq!(world.says(join("a", &["t"])), "3 5000 t:0,1");
    assert!(world.next_job().is_none());
    assert_eq!(world.start_offsets("t"), [5, -1]);
}

#[test]
fn every_reset_has_a_higher_state_epoch_even_than_a_state_that_an_earlier_group_left() {
    let mut world = World::new(&[("t", 1)]);
    let partition = world.partition("t", 0);
    world.states.insert(partition, (40, Some(9)));
    for (offset, epoch) in [(7, 41), (3, 42)] {
        let request = world.alter(&[("t", 0, offset)]);
        world.work();
        assert_eq!(world.errors(request).unwrap(), [DONE]);
        assert_eq!(world.states[&partition], (epoch, Some(offset)));
    }
    world.states.insert(partition, (i32::MAX, Some(9)));
    let request = world.alter(&[("t", 0, 0)]);
    world.work();
    assert_eq!(world.errors(request).unwrap(), [ErrorCode::FencedStateEpoch]);
}

#[test]
fn reset_that_fails_or_is_interrupted_leaves_the_other_offsets_alone() {
    let mut world = World::new(&[("t", 2)]);
    world.alter(&[("t", 0, 5), ("t", 1, 6)]);
    world.work();
    let request = world.alter(&[("t", 0, 1), ("t", 1, 2)]);
    world.work_partly(1);
    assert_eq!(world.errors(request).unwrap(), [DONE, CoordinatorNotAvailable]);
    world.alter(&[("t", 1, 3)]);
    world.fail_over();
    world.visit(&["t"]);
    assert_eq!(world.start_offsets("t"), [1, 6]);
}

#[test]
fn offsets_are_deleted_by_topic_and_begin_anew() {
    let mut world = World::new(&[("t", 2), ("u", 1), ("v", 1)]);
    world.alter(&[("t", 0, 5), ("t", 1, 6), ("u", 0, 7)]);
    world.work();
    let request = world.delete_offsets(&["t", "v", "missing"]);
    world.work();
    let unknown = UnknownTopicOrPartition;
    assert_eq!(world.errors(request).unwrap(), [DONE, unknown, unknown]);
    assert_eq!((world.start_offsets("t").len(), world.start_offsets("u")), (0, vec![7]));
    world.visit(&["t"]);
    assert_eq!(world.start_offsets("t"), [-1, -1]);
}

#[test]
fn deletion_that_has_failed_is_finished_before_the_topic_is_read_again() {
    let mut world = World::new(&[("t", 2)]);
    world.alter(&[("t", 0, 5), ("t", 1, 6)]);
    world.work();
    let request = world.delete_offsets(&["t"]);
    // The states have the group's epoch, so the first job is fenced, and the next has a higher one.
    world.work_partly(1);
    world.work_partly(1);
    assert_eq!(world.errors(request).unwrap(), [CoordinatorNotAvailable]);
    assert_eq!(world.says(join("a", &["t"])), "4 50 nothing");
    world.fail_over();
    world.work();
    assert_eq!(world.says(beat("a", 4)), "5 5000 t:0,1");
    assert_eq!(world.start_offsets("t"), [-1, -1]);
}

#[test]
fn group_is_deleted_only_after_its_durable_state() {
    let mut world = World::new(&[("t", 2)]);
    world.visit(&["t"]);
    let request = world.delete_group();
    world.work_partly(1);
    assert_eq!(world.errors(request).unwrap(), [CoordinatorNotAvailable]);
    assert!(world.group().is_some());
    let request = world.delete_group();
    world.work();
    assert_eq!(world.errors(request).unwrap(), [DONE]);
    assert!(world.states.is_empty() && world.bench.replayed().groups.is_empty());
    world.visit(&["missing"]);
    let request = world.delete_group();
    assert_eq!(world.errors(request).unwrap(), [DONE]);
    assert!(world.group().is_none());
}

/// A deletion that is still on its way spares states from its own epoch on.
#[test]
fn state_after_a_deletion_has_at_least_the_deletions_epoch() {
    for deletes_group in [false, true] {
        let mut world = World::new(&[("t", 1)]);
        // The reset leaves the state in the group's own epoch.
        world.alter(&[("t", 0, 5)]);
        world.work();
        let request =
            if deletes_group { world.delete_group() } else { world.delete_offsets(&["t"]) };
        let mut epoch = 0;
        while let Some(job) = world.next_job() {
            epoch = job.state_epoch.0;
            let outcome = world.carry_out(job, usize::MAX);
            world.report(outcome);
        }
        assert_eq!(world.errors(request).unwrap(), [DONE]);
        assert!(world.states.is_empty());
        world.bench.log = world.bench.compacted();
        world.fail_over();
        world.visit(&["t"]);
        assert!(
            world.states[&world.partition("t", 0)].0 >= epoch,
            "deletes the group: {deletes_group}"
        );
    }
}

/// Otherwise a late write of the old group could move the start offset of the new one.
#[test]
fn new_group_begins_above_a_deleted_one_however_many_were_deleted_since() {
    for resets in [false, true] {
        let mut world = World::new(&[("t", 1)]);
        let others: Vec<String> = (0..2_000).map(|number| format!("other-{number}")).collect();
        for other in &others {
            for request in [join("a", &["missing"]), beat("a", -1)] {
                world.says(ShareGroupHeartbeatRequest { group_id: (&**other).into(), ..request });
            }
        }
        (0..5).for_each(|_| world.visit(&["t"]));
        let last = world.group().unwrap().epoch;
        for id in [GROUP].into_iter().chain(others.iter().map(String::as_str)) {
            let request = world.delete_group_named(id);
            world.work();
            assert_eq!(world.errors(request).unwrap(), [DONE]);
        }
        world.bench.log = world.bench.compacted();
        assert_eq!(world.bench.log, [GroupRecord::DeletedShareEpoch(last)]);
        world.fail_over();
        if resets {
            world.alter(&[("t", 0, 0)]);
            world.work();
        } else {
            world.visit(&["t"]);
        }
        assert_eq!(world.states[&world.partition("t", 0)].0, last + 1, "resets: {resets}");
    }
}

#[test]
fn reset_that_is_repeated_after_a_deletion_makes_no_member_skip_records() {
    for deletes_group in [false, true] {
        let mut world = World::new(&[("t", 1)]);
        world.alter(&[("t", 0, 15)]);
        world.work();
        let (one, reset) = world.sent[0];
        _ = if deletes_group { world.delete_group() } else { world.delete_offsets(&["t"]) };
        world.work();
        world.receive(one, reset);
        assert_eq!(world.start_offsets("t"), [15]);
        world.bench.log = world.bench.compacted();
        world.fail_over();
        world.visit(&["t"]);
        assert_eq!(world.start_offsets("t"), [-1], "deletes the group: {deletes_group}");
    }
}

#[test]
fn initialisation_that_has_timed_out_cannot_wipe_progress_later() {
    let mut world = World::new(&[("t", 1)]);
    for member in ["a", "b"] {
        world.says(join(member, &["t"]));
        world.work_partly(0);
        if member == "a" {
            world.says(beat("a", -1));
            world.bench.pass(SECOND);
        }
    }
    let [(one, first), (_, second)] = world.sent[..] else { panic!("{:?}", world.sent) };
    world.receive(one, first);
    world.bench.pass(SECOND);
    world.work();
    assert!(world.says(join("b", &["t"])).ends_with("t:0"));
    world.states.get_mut(&one).unwrap().1 = Some(7);
    world.receive(one, second);
    assert_eq!(world.start_offsets("t"), [7]);
}

#[test]
fn group_that_has_lost_its_records_keeps_the_progress_of_its_state() {
    let mut world = World::new(&[("t", 1)]);
    world.says(join("a", &["t"]));
    let job = world.next_job().unwrap();
    let (state_epoch, start_offset) = (StateEpoch(1), Some(Offset(7)));
    let plain = ShareStateSummary { state_epoch, start_offset, ..Default::default() };
    assert_eq!(job.initialization(None, &plain), Initialization::StartAt(start_offset));
    for found in [
        ShareStateSummary { state_epoch: StateEpoch(9), ..plain },
        ShareStateSummary { delivery_complete_count: Some(1), ..plain },
        ShareStateSummary {
            sleepers: SleeperSummary { sleeping: 1, ..Default::default() },
            ..plain
        },
    ] {
        assert_eq!(job.initialization(None, &found), Initialization::Keep, "{found:?}");
    }
}

#[test]
fn deleted_group_near_the_last_epoch_leaves_epochs_to_new_groups() {
    let mut world = World::new(&[("t", 1)]);
    world.states.insert(world.partition("t", 0), (i32::MAX - 9, Some(0)));
    world.visit(&["t"]);
    assert!(world.group().unwrap().epoch > i32::MAX - 9);
    world.delete_group();
    world.work();
    assert_eq!(world.says(join("a", &["t"])), "2 50 nothing");
}

#[test]
fn operator_is_refused_by_a_group_that_is_missing_or_has_members() {
    let mut world = World::new(&[("t", 1)]);
    for request in [world.delete_offsets(&["t"]), world.delete_group()] {
        assert_eq!(world.errors(request).unwrap(), [GroupIdNotFound]);
    }
    world.says(join("a", &["t"]));
    for request in [world.alter(&[("t", 0, 0)]), world.delete_offsets(&["t"]), world.delete_group()]
    {
        assert_eq!(world.errors(request).unwrap(), [NonEmptyGroup]);
    }
}
