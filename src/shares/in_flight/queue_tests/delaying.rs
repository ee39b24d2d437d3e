//! Dialogues about delays and back-off, and about waking and cancelling.

use super::log::{Delay, Entry, PLAIN, delayed};
use super::world::{LOCK_MS, NOTHING, RULES, World, with_backoff};
use crate::in_flight::AcknowledgeType::{Accept, Gap, Reject, Release, Renew, Undelivered};
use crate::in_flight::SleeperAction::{Cancel, Wake};
use crate::in_flight::{DeathCause, DeliveryRules, Offer, Reading, UNREADABLE_PAUSE_MS};
use ottla_types::{ErrorCode, Offset};

const REFUSED: Result<(), ErrorCode> = Err(ErrorCode::InvalidRecordState);

fn dead(world: &World) -> Vec<(i64, i16, DeathCause)> {
    world.queue.dead_records().map(|it| (it.offsets.start.0, it.delivery_count, it.cause)).collect()
}

#[test]
fn delayed_record_lets_later_ones_pass_and_comes_in_its_millisecond() {
    let mut world = World::with(RULES, &[PLAIN, delayed(500), PLAIN]);
    assert_eq!(world.fetch("a"), [0, 2]);
    world.acknowledge("a", &[0, 2], Accept);
    assert_eq!((world.start(), world.sleepers()), (3, vec![(1, 500)]));
    world.wait(499);
    assert_eq!(world.fetch("a"), NOTHING);
    world.wait(1);
    assert_eq!(world.fetch_counted("a", 9), [(1, 1)]);
    world.acknowledge("a", &[1], Accept);
    world.fail_over();
    assert_eq!((world.fetch("a"), world.sleepers()), (vec![], vec![]));
}

#[test]
fn undelivered_record_comes_again_at_once_and_is_not_counted() {
    for orders_keys in [false, true] {
        let rules = DeliveryRules { orders_keys, ..with_backoff(RULES, "1000") };
        for entry in [PLAIN, delayed(500)] {
            let mut world = World::with(rules, &[entry]);
            world.wait(500);
            for _ in 0..=rules.delivery_count_limit {
                assert_eq!(world.fetch_counted("a", 9), [(0, 1)]);
                world.acknowledge("a", &[0], Undelivered);
            }
            world.fail_over();
            assert_eq!(world.fetch_counted("a", 9), [(0, 1)]);
        }
    }
}

#[test]
fn record_with_a_past_or_unreadable_delay_comes_at_once() {
    let delays = [Delay::Until(-5), Delay::For(-1), Delay::For(0), Delay::Unreadable];
    let mut world = World::with(RULES, &delays.map(|delay| Entry { delay, ..PLAIN }));
    assert_eq!((world.sleepers(), world.fetch("a")), (vec![], vec![0, 1, 2, 3]));
    assert_eq!(world.faults.unusable, 1);
    assert_eq!(world.faults.last_unusable.map(|(offset, _)| offset), Some(Offset(3)));
}

#[test]
fn window_offers_only_records_that_are_known_to_have_no_delay() {
    let mut world = World::new(RULES);
    world.log.append(&[PLAIN; 2], world.now.wall);
    assert_eq!(world.read_scan(9), None, "a log without delays is never scanned");
    assert_eq!(world.offer(), Some(Offer::Window(Offset(0)..Offset(2))));
    world.log.append(&[PLAIN, delayed(9)], world.now.wall);
    assert_eq!(world.offer(), None);
    let first_batch = world.read_scan(1).unwrap();
    world.change(|queue| queue.add_scan(first_batch));
    assert_eq!(world.offer(), Some(Offer::Window(Offset(0)..Offset(2))));
}

#[test]
fn waiting_fetch_is_woken_when_the_last_delayed_record_has_left_the_window() {
    for is_deleted in [false, true] {
        let mut world = World::new(RULES);
        world.log.append(&[delayed(9)], world.now.wall);
        world.log.append(&[PLAIN], world.now.wall);
        world.log.start = Offset(is_deleted.into());
        // Each change checks it.
        if let Some(first_batch) = world.read_scan(1) {
            world.change(|queue| queue.add_scan(first_batch));
        }
        assert_eq!(world.offer(), Some(Offer::Window(Offset(1)..Offset(2))));
    }
}

#[test]
fn due_sleepers_come_in_ascending_offsets_and_take_turns_with_the_window() {
    let mut world = World::with(RULES, &[delayed(3), delayed(2), delayed(1), PLAIN, PLAIN]);
    world.wait(3);
    let responses = [2, 1, 9, 9].map(|most| world.fetch_counted("a", most));
    assert_eq!(responses, [vec![(0, 1), (1, 1)], vec![(3, 1)], vec![(2, 1)], vec![(4, 1)]]);
}

#[test]
fn sleepers_and_window_share_the_limit_of_locks() {
    let rules = DeliveryRules { max_record_locks: 3, ..RULES };
    let mut world = World::with(rules, &[delayed(1), delayed(1), PLAIN, PLAIN, PLAIN]);
    world.wait(1);
    assert_eq!(["a", "b", "c"].map(|it| world.fetch(it)), [vec![0, 1], vec![2], vec![]]);
    world.acknowledge("a", &[0], Release);
    assert_eq!(["c", "c"].map(|it| world.fetch(it)), [vec![0], vec![]]);
}

#[test]
fn delays_behind_a_backlog_are_taken_up_when_the_window_reaches_them() {
    let rules = DeliveryRules { max_record_locks: 2, ..RULES };
    let mut world = World::with(rules, &[PLAIN, PLAIN, delayed(50), delayed(60), delayed(70)]);
    assert_eq!((world.fetch("a"), world.sleepers()), (vec![0, 1], vec![]));
    assert_eq!(world.queue.unscanned_offset(Offset(5), rules), Some(Offset(2)));
    world.acknowledge("a", &[0, 1], Accept);
    assert_eq!((world.start(), world.sleepers()), (5, vec![(2, 50), (3, 60), (4, 70)]));
}

#[test]
fn delayed_records_behind_a_slow_one_take_no_room_in_the_window() {
    let rules = DeliveryRules { max_record_locks: 3, ..RULES };
    let mut world = World::with(rules, &[PLAIN]);
    assert_eq!(world.fetch("slow"), [0]);
    world.produce(&[delayed(500); 50]);
    world.produce(&[PLAIN; 9]);
    assert_eq!((world.sleepers().len(), world.fetch("a")), (50, vec![51, 52]));
    world.acknowledge("slow", &[0], Accept);
    assert_eq!(world.fetch("a"), [53]);
}

#[test]
fn new_leader_finds_a_delay_whether_or_not_its_sleeper_was_stored() {
    for is_stored in [false, true] {
        let mut world = World::new(RULES);
        world.log.append(&[delayed(50), PLAIN], world.now.wall);
        world.scan();
        if is_stored {
            world.store();
        }
        world.fail_over();
        assert_eq!(world.start(), i64::from(is_stored));
        assert_eq!((world.fetch("a"), world.sleepers()), (vec![1], vec![(0, 50)]));
    }
}

#[test]
fn each_kind_of_failure_is_followed_by_its_pause_until_the_limit() {
    let mut world = World::with(with_backoff(RULES, "100,2000"), &[PLAIN]);
    let release: fn(&mut World) = |world| world.acknowledge("a", &[0], Release);
    let expire: fn(&mut World) = |world| world.wait(LOCK_MS);
    let leave: fn(&mut World) = |world| world.end_session("a");
    for (count, (fail, pause_ms)) in
        (1..).zip([(expire, 100), (release, 2_000), (leave, 2_000), (expire, 2_000)])
    {
        assert_eq!(world.fetch_counted("a", 1), [(0, count)]);
        fail(&mut world);
        world.store();
        world.fail_over();
        // The time of the failure was rounded down.
        world.wait(pause_ms);
        assert_eq!((world.start(), world.fetch("a")), (1, vec![]));
        world.wait(1);
    }
    assert_eq!(world.fetch_counted("a", 1), [(0, 5)]);
    release(&mut world);
    assert_eq!((dead(&world), world.sleepers()), (vec![(0, 5, DeathCause::DeliveryLimit)], vec![]));
}

#[test]
fn rejected_sleeper_is_kept_until_its_dead_letter_is_written() {
    let mut world = World::with(RULES, &[delayed(1), delayed(1)]);
    world.wait(1);
    assert_eq!(world.fetch("a"), [0, 1]);
    world.acknowledge("a", &[0], Reject);
    world.set_rules(DeliveryRules { has_dead_letters: false, ..RULES });
    world.acknowledge("a", &[1], Reject);
    world.fail_over();
    assert_eq!((world.alter(Cancel, None), world.fetch("a")), (0, vec![]));
    assert_eq!(dead(&world), [(0, 1, DeathCause::Rejected)]);
    world.change(|queue| queue.archive_dead(Offset(0)));
    world.store();
    assert!(world.coordinator.loose.is_empty());
}

#[test]
fn acknowledgement_of_a_sleeper_that_is_not_held_changes_nothing() {
    let mut world = World::with(RULES, &[delayed(1), PLAIN, delayed(99_000)]);
    assert_eq!(world.fetch("a"), [1]);
    assert_eq!(world.try_acknowledge("a", &[0, 1], Accept), REFUSED, "it is delayed");
    world.wait(1);
    assert_eq!(world.try_acknowledge("a", &[0, 1], Gap), REFUSED, "it is due");
    assert_eq!(world.fetch("b"), [0]);
    assert_eq!(world.try_acknowledge("a", &[0, 1], Accept), REFUSED, "another holds it");
    assert_eq!(world.try_acknowledge("b", &[0, 1], Accept), REFUSED, "the window refuses");
    assert_eq!(world.queue.counts(world.now.wall).in_flight, 2);
    world.wait(LOCK_MS);
    assert_eq!(world.try_acknowledge("b", &[0], Accept), REFUSED, "its lock has expired");
    assert_eq!([world.fetch("a"), world.fetch("a")], [[1], [0]]);
    assert_eq!(world.try_acknowledge("a", &[0, 1], Accept), Ok(()), "across the window's start");
    assert_eq!((world.start(), world.queue.has_locks()), (3, false));
}

#[test]
fn renewed_lock_of_a_sleeper_outlasts_the_others() {
    let mut world = World::with(RULES, &[delayed(1), delayed(1)]);
    world.wait(1);
    assert_eq!(world.fetch("a"), [0, 1]);
    world.wait(LOCK_MS - 1);
    world.acknowledge("a", &[1], Renew);
    world.wait(1);
    assert_eq!(world.fetch_counted("b", 9), [(0, 2)]);
    world.set_rules(DeliveryRules { allows_renewal: false, ..RULES });
    assert_eq!(world.try_acknowledge("a", &[1], Renew), REFUSED);
    world.wait(LOCK_MS - 1);
    assert_eq!(world.fetch_counted("b", 9), [(1, 2)]);
}

#[test]
fn sleeper_that_does_not_fit_into_the_response_was_not_delivered() {
    let mut world = World::with(with_backoff(RULES, "1000"), &[delayed(1), delayed(1)]);
    world.wait(1);
    assert_eq!(world.fetch_sleepers("a", 9, 1).records, [(Offset(0), 1)]);
    assert_eq!(world.fetch_counted("b", 9), [(1, 1)]);
    assert_eq!(world.queue.totals().acquired, 2);
}

#[test]
fn sleeper_that_cannot_be_read_is_tried_again_later_and_lets_others_pass() {
    let mut world = World::with(RULES, &[delayed(1), delayed(1)]);
    world.wait(1);
    let now = world.now;
    world.change(|queue| {
        let first = queue.acquire_sleepers(&"a".into(), (1, Offset(2)), true, RULES, now.monotonic);
        assert!(!queue.sleepers.note_reading("a", first[0], Reading::Unreadable, now.wall));
    });
    assert_eq!(world.fetch("a"), [1]);
    world.wait(UNREADABLE_PAUSE_MS);
    assert_eq!(world.fetch_counted("a", 9), [(0, 1)]);
}

#[test]
fn local_sleepers_get_the_turn_after_one_in_a_store_has_failed() {
    let mut world = World::with(RULES, &[delayed(1), delayed(1), delayed(1)]);
    world.wait(1);
    for expected in [2, 0] {
        world.change(|queue| queue.sleepers.prefer_from(Offset(2)));
        assert_eq!(world.fetch_counted("a", 1), [(expected, 1)]);
    }
}

#[test]
fn sleepers_in_a_store_that_is_away_pause_together() {
    let mut world = World::with(RULES, &[delayed(1), delayed(1), delayed(1)]);
    world.wait(1);
    let now = world.now;
    world.change(|queue| queue.sleepers.pause_before(Offset(2), now.wall));
    assert_eq!(world.fetch("a"), [2]);
    world.wait(UNREADABLE_PAUSE_MS);
    assert_eq!(world.fetch_counted("a", 9), [(0, 1), (1, 1)]);
}

#[test]
fn sleeper_that_crashes_every_worker_dies_alone() {
    let mut world = World::with(RULES, &[delayed(1); 64]);
    world.wait(1);
    for _ in 0..100 {
        match world.fetch("a") {
            held if held.contains(&37) => world.end_session("a"),
            held => world.acknowledge("a", &held, Accept),
        }
    }
    assert_eq!(dead(&world), [(37, 5, DeathCause::DeliveryLimit)]);
    assert_eq!(world.queue.totals().accepted, 63);
}

#[test]
fn sleeper_whose_record_is_gone_is_counted_as_lost_for_good() {
    let mut world = World::with(RULES, &[delayed(5), delayed(5), delayed(5)]);
    world.log.start = Offset(2);
    world.wait(5);
    assert_eq!(world.fetch("a"), [2]);
    world.store();
    world.fail_over();
    let losses = world.queue.losses();
    assert_eq!((losses.count, losses.offset, losses.at), (2, Offset(1), world.now.wall));
    assert_eq!(world.sleepers(), [(2, 0)]);
}

#[test]
fn only_due_sleepers_count_as_waiting() {
    let mut world = World::with(RULES, &[delayed(5), delayed(5), delayed(9), PLAIN]);
    let counts = |world: &World| {
        let (counts, wall) = (world.queue.counts(world.now.wall), world.now.wall);
        (world.queue.waiting(world.log.end, wall), counts.sleeping, counts.in_flight)
    };
    assert_eq!(counts(&world), (1, 3, 0));
    world.wait(5);
    assert_eq!(counts(&world), (3, 1, 0));
    world.fetch_counted("a", 1);
    assert_eq!(counts(&world), (2, 1, 1));
}

#[test]
fn wake_and_cancel_leave_held_and_undelayed_records_alone() {
    let entries = [delayed(1), delayed(1), delayed(700), delayed(800), delayed(900), PLAIN];
    let mut world = World::with(RULES, &entries);
    world.wait(1);
    assert_eq!(world.fetch_counted("a", 1), [(0, 1)]);
    assert_eq!(world.alter(Wake, Some(&[0, 1, 2, 5, 77])), 1, "only 2 is not due");
    assert_eq!(world.alter(Cancel, Some(&[0, 1, 3, 5, 77])), 2, "1 is due, 3 is not");
    world.store();
    world.fail_over();
    assert_eq!(world.sleepers(), [(0, 0), (2, 0), (4, 899)]);
    assert_eq!([world.alter(Wake, None), world.alter(Wake, None)], [1, 0]);
    assert_eq!([world.fetch("a"), world.fetch("a")], [vec![0, 2, 4], vec![5]]);
    assert_eq!(dead(&world), []);
}
