//! Dialogues with a group that keeps the order of keys.

use super::log::{PLAIN, keyed};
use super::world::{LOCK_MS, NOTHING, RULES, World, with_backoff};
use crate::in_flight::AcknowledgeType::{Accept, Reject, Release};
use crate::in_flight::SleeperAction::{Cancel, Wake};
use crate::in_flight::{
    BusyKey, Crowding, DeliveryRules, MAX_HOLDING_KEYS, Reading, UNREADABLE_PAUSE_MS,
};
use ottla_types::Offset;

const BY_KEY: DeliveryRules = DeliveryRules { orders_keys: true, ..RULES };

/// Accepts all that can be had now. Returns the offsets of each response.
fn drain(world: &mut World) -> Vec<Vec<i64>> {
    let next = || {
        world.settle();
        let held = world.fetch("a");
        world.acknowledge("a", &held, Accept);
        Some(held).filter(|held| !held.is_empty())
    };
    std::iter::from_fn(next).collect()
}

#[test]
fn one_record_of_each_key_is_in_flight_and_all_without_a_key() {
    let entries = [keyed(1), keyed(1), PLAIN, keyed(2), PLAIN, keyed(1), keyed(2)];
    let mut world = World::with(BY_KEY, &entries);
    assert_eq!((world.start(), world.sleepers()), (7, vec![]));
    assert_eq!(drain(&mut world), [vec![0, 2, 3, 4], vec![1, 6], vec![5]]);
}

#[test]
fn key_goes_on_only_when_the_end_of_its_record_is_durable() {
    let accept: fn(&mut World) = |world| world.try_acknowledge("a", &[0], Accept).unwrap();
    let reject: fn(&mut World) = |world| world.try_acknowledge("a", &[0], Reject).unwrap();
    let use_up: fn(&mut World) = |world| {
        world.rules.delivery_count_limit = 1;
        world.end_session("a");
    };
    let cancel: fn(&mut World) = |world| {
        world.end_session("a");
        assert_eq!(world.alter(Cancel, None), 1);
    };
    let lose: fn(&mut World) = |world| {
        world.end_session("a");
        world.log.start = Offset(1);
        world.wait(11);
    };
    for (number, end) in [accept, reject, use_up, cancel, lose].into_iter().enumerate() {
        let mut world = World::with(with_backoff(BY_KEY, "10"), &[keyed(1), keyed(1), PLAIN]);
        assert_eq!(world.fetch("a"), [0, 2]);
        world.try_acknowledge("a", &[2], Accept).unwrap();
        assert!(world.begin_write());
        end(&mut world);
        assert_eq!(world.fetch("b"), NOTHING, "{number}");
        world.finish_write();
        assert_eq!(world.fetch("b"), NOTHING, "{number}: that write began before the end");
        assert!(world.begin_write());
        assert_eq!(world.fetch("b"), NOTHING, "{number}: the write is under way");
        world.finish_write();
        assert_eq!(world.fetch("b"), [1], "{number}");
    }
}

#[test]
fn record_that_has_failed_often_takes_turns_with_the_backlog_below_it() {
    let rules = DeliveryRules { delivery_count_limit: 4, ..BY_KEY };
    let mut world = World::with(rules, &[keyed(1), keyed(1), keyed(1), keyed(1), keyed(2)]);
    for first in [0, 1] {
        assert_eq!(world.fetch("a"), [first, 4]);
        world.acknowledge("a", &[first], Accept);
        world.acknowledge("a", &[4], Release);
    }
    assert_eq!(drain(&mut world), [[2], [4], [3]]);
}

#[test]
fn failed_record_comes_again_before_its_successor() {
    let mut world = World::with(BY_KEY, &[keyed(1), keyed(1)]);
    assert_eq!(world.fetch("a"), [0]);
    world.acknowledge("a", &[0], Release);
    assert_eq!(world.fetch_counted("a", 9), [(0, 2)]);
    world.wait(LOCK_MS);
    world.store();
    assert_eq!(world.fetch_counted("a", 9), [(0, 3)]);
    world.try_acknowledge("a", &[0], Accept).unwrap();
    world.fail_over();
    assert_eq!(drain(&mut world), [[0], [1]]);
}

#[test]
fn record_in_back_off_holds_its_key_also_with_a_new_leader() {
    let mut world = World::with(with_backoff(BY_KEY, "500"), &[keyed(1), keyed(1), keyed(2)]);
    assert_eq!(world.fetch_counted("a", 1), [(0, 1)]);
    world.acknowledge("a", &[0], Release);
    world.fail_over();
    assert_eq!(drain(&mut world), [[2]]);
    assert_eq!(world.sleepers(), [(0, 501)], "a record that waits for its key does not sleep");
    assert_eq!([Wake, Cancel].map(|action| world.alter(action, Some(&[1]))), [0, 0]);
    assert_eq!(world.alter(Wake, None), 1);
    assert_eq!(drain(&mut world), [[0], [1]]);
}

#[test]
fn delayed_record_takes_its_place_only_when_it_is_due() {
    let mut world = World::with(BY_KEY, &[keyed(1).after(20), keyed(1).after(10), keyed(1)]);
    assert_eq!(drain(&mut world), [[2]]);
    world.wait(10);
    world.produce(&[keyed(1)]);
    assert_eq!(world.fetch("b"), [1]);
    world.acknowledge("b", &[1], Accept);
    assert_eq!(world.fetch("b"), [3]);
    world.wait(10);
    assert_eq!(drain(&mut world), [NOTHING; 0]);
    world.acknowledge("b", &[3], Accept);
    assert_eq!(drain(&mut world), [[0]]);
}

#[test]
fn delayed_records_of_one_key_come_in_the_order_of_their_times() {
    let mut world = World::with(BY_KEY, &[30, 10, 20, 10].map(|ms| keyed(1).after(ms)));
    world.wait(30);
    assert_eq!(drain(&mut world), [[1], [3], [2], [0]]);
}

#[test]
fn delayed_record_does_not_come_between_two_deliveries_of_another() {
    let release: fn(&mut World) = |world| world.acknowledge("b", &[1], Release);
    let fail_over: fn(&mut World) = World::fail_over;
    for (pauses, fail) in [("", release), ("5", release), ("", fail_over)] {
        let mut world = World::with(with_backoff(BY_KEY, pauses), &[keyed(1).after(10), keyed(1)]);
        assert_eq!(world.fetch("b"), [1]);
        world.wait(10);
        world.store();
        fail(&mut world);
        world.wait(6);
        assert_eq!(drain(&mut world), [[1], [0]], "with the pauses '{pauses}'");
    }
}

#[test]
fn cancelled_record_cannot_come_back_between_two_deliveries_of_another() {
    let mut world = World::with(BY_KEY, &[keyed(1).after(10)]);
    assert_eq!(world.alter(Cancel, None), 1);
    world.log.append(&[keyed(1)], world.now.wall);
    assert_eq!(world.fetch("a"), NOTHING, "the next leader would wake the cancelled one first");
    world.store();
    assert_eq!(world.fetch("a"), [1]);
}

#[test]
fn record_whose_key_is_free_waits_for_no_write_where_none_was_delayed() {
    let mut world = World::new(BY_KEY);
    world.log.append(&[keyed(1)], world.now.wall);
    assert_eq!(world.fetch("a"), [0]);
}

#[test]
fn record_that_is_gone_while_it_waits_for_its_key_is_no_lost_sleeper() {
    let mut world = World::with(BY_KEY, &[keyed(1); 3]);
    world.log.start = Offset(2);
    for _ in 0..2 {
        assert_eq!(world.fetch("a"), NOTHING);
        world.store();
    }
    assert_eq!((world.fetch("a"), world.queue.losses().count), (vec![2], 0));
}

#[test]
fn record_that_cannot_be_read_in_its_turn_is_not_cancelled_with_the_delayed_ones() {
    let mut world = World::with(BY_KEY, &[keyed(1); 2]);
    let now = world.now;
    world.change(|queue| {
        let first =
            queue.acquire_sleepers(&"a".into(), (1, Offset(2)), true, BY_KEY, now.monotonic);
        assert!(!queue.sleepers.note_reading("a", first[0], Reading::Unreadable, now.wall));
    });
    assert_eq!(world.alter(Cancel, None), 0);
    assert_eq!(world.fetch("a"), NOTHING);
    world.wait(UNREADABLE_PAUSE_MS);
    assert_eq!(world.fetch_counted("a", 9), [(0, 1)]);
}

#[test]
fn record_that_cannot_be_read_is_tried_again_soon_although_the_clock_goes_back() {
    let mut world = World::with(BY_KEY, &[keyed(1); 2]);
    let now = world.now;
    world.change(|queue| {
        let first =
            queue.acquire_sleepers(&"a".into(), (1, Offset(2)), true, BY_KEY, now.monotonic);
        assert!(!queue.sleepers.note_reading("a", first[0], Reading::Unreadable, now.wall));
    });
    world.move_clocks(-3_600_000);
    // The shell looks at the clock every second.
    world.change(|_| ());
    assert_eq!(world.fetch("a"), NOTHING);
    world.wait(UNREADABLE_PAUSE_MS);
    assert_eq!(world.fetch_counted("a", 9), [(0, 1)]);
}

#[test]
fn hot_key_fills_the_places_and_is_named() {
    let rules = DeliveryRules { max_record_locks: 3, ..BY_KEY };
    let mut world = World::with(rules, &[keyed(1), keyed(1), keyed(1), keyed(2)]);
    assert_eq!([world.fetch("a"), world.fetch("b")], [vec![0], vec![]]);
    assert_eq!(world.queue.crowding(rules), Some(Crowding::WaitingForKeys));
    let hot = BusyKey { first_offset: Offset(0), due: None, records: 3 };
    assert_eq!(world.queue.busy_keys(5), [hot]);
    world.acknowledge("a", &[0], Accept);
    assert_eq!((world.queue.crowding(rules), world.fetch("b")), (None, vec![1, 3]));
}

#[test]
fn record_in_back_off_wakes_although_its_successors_fill_the_places() {
    let rules = DeliveryRules { max_record_locks: 2, ..with_backoff(BY_KEY, "10") };
    let mut world = World::with(rules, &[keyed(1); 4]);
    assert_eq!(world.fetch("a"), [0]);
    world.acknowledge("a", &[0], Release);
    assert_eq!((world.start(), world.fetch("a")), (3, vec![]));
    world.wait(11);
    assert_eq!(drain(&mut world), [[0], [1], [2], [3]]);
}

#[test]
fn records_in_back_off_that_hold_keys_are_bounded() {
    let rules = DeliveryRules { max_record_locks: 2_000, ..with_backoff(BY_KEY, "10") };
    let most = MAX_HOLDING_KEYS + 2_000;
    let entries: Vec<_> = (0..=most).map(|key| keyed(u16::try_from(key).unwrap())).collect();
    let mut world = World::with(rules, &entries);
    for _ in 0..most / 2_000 {
        assert_eq!(world.fetch("a").len(), 2_000);
        world.end_session("a");
    }
    assert_eq!(world.fetch("a"), NOTHING);
    assert_eq!(world.queue.crowding(rules), Some(Crowding::TooManyInBackoff));
    assert_eq!(world.alter(Cancel, Some(&[7])), 1);
    world.store();
    assert_eq!(world.fetch("a"), [most as i64]);
}

#[test]
fn change_of_the_order_counts_for_records_that_are_not_taken_up() {
    let mut world = World::with(RULES, &[keyed(1); 4]);
    assert_eq!(world.fetch_counted("b", 2), [(0, 1), (1, 1)]);
    world.set_rules(BY_KEY);
    assert_eq!(world.fetch("c"), [2]);
    world.set_rules(RULES);
    world.produce(&[keyed(1); 2]);
    assert_eq!(drain(&mut world), [[4, 5]]);
    world.acknowledge("b", &[0, 1], Accept);
    world.acknowledge("c", &[2], Accept);
    assert_eq!(drain(&mut world), [[3]]);
}

#[test]
fn record_that_was_held_when_the_order_began_is_taken_up_before_later_ones() {
    let rules = DeliveryRules { max_record_locks: 2, ..RULES };
    let mut world = World::with(rules, &[keyed(1), keyed(2), keyed(2), keyed(1)]);
    assert_eq!(world.fetch_counted("b", 1), [(0, 1)]);
    world.set_rules(DeliveryRules { orders_keys: true, ..rules });
    assert_eq!(world.fetch("a"), [1]);
    world.acknowledge("b", &[0], Release);
    world.acknowledge("a", &[1], Accept);
    assert_eq!(drain(&mut world), [vec![0, 2], vec![3]]);
}
