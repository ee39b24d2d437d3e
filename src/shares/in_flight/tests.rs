//! Dialogues with a window, and random runs beside a model that keeps a state for each offset.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;

use super::AcknowledgeType::{Accept, Gap, Reject, Release, Renew};
use super::AcquireMode::{BatchOptimized, RecordLimit};
use super::*;
use ottla_types::share::{DeliveryState, StateBatch, StateEpoch};
use ottla_types::sleepers::Backoff;
use ottla_types::{ErrorCode, LeaderEpoch, Monotonic, Offset};

const RULES: DeliveryRules = DeliveryRules {
    lock_duration: Duration::from_secs(30),
    delivery_count_limit: 5,
    max_record_locks: 100,
    allows_renewal: true,
    has_dead_letters: true,
    backoff: Backoff::NONE,
    orders_keys: false,
};

/// A window with its log.
struct Queue {
    window: ShareWindow,
    log: Vec<LogBatch>,
    rules: DeliveryRules,
    now: Monotonic,
}

/// First offset, last offset, delivery count.
type Delivered = Vec<(i64, i64, i16)>;

fn batch(first: i64, last: i64, is_deliverable: bool) -> LogBatch {
    LogBatch { offsets: Offset(first)..Offset(last + 1), is_deliverable }
}

impl Queue {
    fn with(log: Vec<LogBatch>) -> Queue {
        let window = ShareWindow::beginning_at(Offset::ZERO);
        Queue { window, log, rules: RULES, now: Monotonic::default() }
    }

    fn of_batches(count: i64, size: i64) -> Queue {
        Queue::with((0..count).map(|n| batch(n * size, (n + 1) * size - 1, true)).collect())
    }

    fn fetch(&mut self, member: &str, mode: AcquireMode, max_records: i64) -> Delivered {
        self.fetch_within(member, AcquireLimits { mode, max_records, batch_size: 500 })
    }

    fn fetch_within(&mut self, member: &str, limits: AcquireLimits) -> Delivered {
        let Some(from) = self.window.fetch_offset(self.rules) else { return Vec::new() };
        let batches = &self.log[self.log.partition_point(|it| it.offsets.end <= from)..];
        let needed_end = self.window.needed_end(from, batches, limits, self.rules);
        assert!(batches.is_empty() || needed_end > from, "a fetch would read for ever");
        let read = &batches[..batches.partition_point(|it| it.offsets.start < needed_end)];
        let read = if read.is_empty() { &batches[..batches.len().min(1)] } else { read };
        let acquired =
            self.window.acquire(&Arc::from(member), (from, read), limits, self.rules, self.now);
        let range = |it: &Acquired| (it.offsets.start.0, it.offsets.end.0 - 1, it.delivery_count);
        acquired.iter().map(range).collect()
    }

    fn acknowledge(
        &mut self,
        member: &str,
        ranges: &[(i64, i64, AcknowledgeType)],
    ) -> Result<(), ErrorCode> {
        let acknowledgements: Vec<Acknowledgement> = ranges
            .iter()
            .map(|&(first, last, kind)| Acknowledgement {
                offsets: Offset(first)..Offset(last + 1),
                kind,
            })
            .collect();
        let result = self.window.acknowledge(member, &acknowledgements, self.rules, self.now);
        result.map_err(|error| error.code)
    }

    fn wait(&mut self, seconds: u64) {
        self.now = self.now.plus(Duration::from_secs(seconds));
        if self.window.next_expiry().is_some_and(|due| due <= self.now) {
            self.window.expire_locks(self.now, self.rules);
        }
    }

    fn start(&self) -> i64 {
        self.window.start_offset().0
    }
}

#[test]
fn acquire_modes_end_at_a_batch_or_at_the_record_limit() {
    let mut queue = Queue::of_batches(5, 10);
    assert_eq!(queue.fetch("a", BatchOptimized, 11), [(0, 19, 1)]);
    assert_eq!(queue.fetch("b", RecordLimit, 11), [(20, 30, 1)]);
    let limits = AcquireLimits { mode: BatchOptimized, max_records: 15, batch_size: 5 };
    assert_eq!(queue.fetch_within("c", limits), [(31, 39, 1), (40, 49, 1)]);
}

#[test]
fn full_window_delivers_released_records_and_no_new_ones() {
    let mut queue = Queue::of_batches(20, 30);
    assert_eq!(queue.fetch("a", BatchOptimized, 500), [(0, 119, 1)]);
    queue.acknowledge("a", &[(1, 118, Accept), (119, 119, Release)]).unwrap();
    assert_eq!(queue.fetch("b", BatchOptimized, 500), [(119, 119, 2)]);
    assert_eq!(queue.window.fetch_offset(RULES), None);
    queue.acknowledge("a", &[(0, 0, Accept)]).unwrap();
    assert_eq!(queue.fetch("a", RecordLimit, 500), [(120, 218, 1)]);
}

#[test]
fn huge_batch_stretches_the_window_only_so_far() {
    assert_eq!(Queue::of_batches(1, 5_000_000).fetch("a", BatchOptimized, 1), [(0, 10_099, 1)]);
}

#[test]
fn gaps_and_markers_are_archived_without_being_acquired() {
    let log =
        vec![batch(5_000, 5_001, false), batch(5_002, 5_003, true), batch(5_004, 5_004, false)];
    let mut queue = Queue::with([log, vec![batch(5_010, 5_011, true)]].concat());
    assert_eq!(queue.fetch("a", RecordLimit, 9), [(5_002, 5_003, 1), (5_010, 5_011, 1)]);
    assert_eq!(queue.start(), 5_002);
    queue.acknowledge("a", &[(5_002, 5_002, Gap), (5_003, 5_003, Accept)]).unwrap();
    assert_eq!(queue.start(), 5_010);
}

#[test]
fn acknowledgement_of_a_record_that_is_not_held_changes_nothing() {
    let mut queue = Queue::of_batches(3, 10);
    assert_eq!(queue.acknowledge("a", &[(0, 0, Accept)]), Err(ErrorCode::InvalidRecordState));
    queue.fetch("a", RecordLimit, 10);
    queue.fetch("b", RecordLimit, 10);
    let both = [(0, 9, Accept), (10, 10, Accept)];
    assert_eq!(queue.acknowledge("a", &both), Err(ErrorCode::InvalidRecordState));
    assert_eq!(queue.acknowledge("b", &[(10, 20, Accept)]), Err(ErrorCode::InvalidRequest));
    assert_eq!((queue.start(), queue.window.in_flight()), (0, 20));
    for (kind, is_refused) in [(Accept, false), (Accept, false), (Renew, true), (Reject, true)] {
        assert_eq!(queue.acknowledge("a", &[(0, 9, kind)]).is_err(), is_refused, "{kind:?}");
    }
}

#[test]
fn renewed_lock_outlasts_the_others() {
    let mut queue = Queue::of_batches(1, 3);
    queue.fetch("a", BatchOptimized, 3);
    queue.wait(20);
    queue.acknowledge("a", &[(1, 1, Renew)]).unwrap();
    queue.wait(10);
    assert_eq!(queue.fetch("b", BatchOptimized, 3), [(0, 0, 2), (2, 2, 2)]);
    queue.rules.allows_renewal = false;
    assert_eq!(queue.acknowledge("a", &[(1, 1, Renew)]), Err(ErrorCode::InvalidRecordState));
    queue.wait(20);
    assert_eq!(queue.fetch("b", BatchOptimized, 3), [(1, 1, 2)]);
}

#[test]
fn record_that_crashes_every_worker_dies_alone() {
    let mut queue = Queue::of_batches(1, 64);
    for _ in 0..1_000 {
        let delivered = queue.fetch("a", BatchOptimized, 500);
        match delivered.iter().any(|(first, last, _)| (*first..=*last).contains(&37)) {
            true => queue.window.release_member("a", RULES),
            false => {
                let all: Vec<_> = delivered.iter().map(|it| (it.0, it.1, Accept)).collect();
                queue.acknowledge("a", &all).unwrap();
            }
        }
    }
    let (offsets, cause) = (Offset(37)..Offset(38), DeathCause::DeliveryLimit);
    let dead = DeadRecords { offsets: offsets.clone(), delivery_count: 5, cause };
    assert_eq!(queue.window.dead_records().collect::<Vec<_>>(), [dead]);
    assert_eq!(queue.start(), 37, "the record is kept until its letter is written");
    queue.window.archive_dead(offsets);
    assert_eq!(queue.start(), 64);
}

#[test]
fn retention_takes_waiting_records_and_leaves_held_ones() {
    let mut queue = Queue::of_batches(3, 10);
    queue.fetch("a", RecordLimit, 5);
    queue.window.skip_to(Offset(20));
    assert_eq!(queue.fetch("b", RecordLimit, 5), [(20, 24, 1)]);
    queue.acknowledge("a", &[(0, 4, Accept)]).unwrap();
    assert_eq!(queue.start(), 20);
}

#[derive(Debug, Clone)]
enum Step {
    Fetch(usize, bool, i64),
    /// A member, which of its records, how many in a row, and what it says.
    Acknowledge(usize, usize, usize, i8),
    EndSession(usize),
    Wait(u64),
    WriteLetters,
    Store,
    FailOver,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => (0..3_usize, any::<bool>(), 1..12_i64).prop_map(|(a, b, c)| Step::Fetch(a, b, c)),
        9 => (0..3_usize, 0..9_usize, 1..9_usize, 1..5_i8)
            .prop_map(|(a, b, c, d)| Step::Acknowledge(a, b, c, d)),
        1 => (0..3_usize).prop_map(Step::EndSession),
        2 => (1..25_u64).prop_map(Step::Wait),
        1 => Just(Step::WriteLetters),
        3 => Just(Step::Store),
        1 => Just(Step::FailOver),
    ];
    prop::collection::vec(step, 0..150)
}

/// What members and the coordinator know, by offset.
#[derive(Default)]
struct Model {
    locks: BTreeMap<i64, (usize, Monotonic)>,
    /// Accepted or rejected; true once that is stored.
    finished: BTreeMap<i64, bool>,
    letters: Vec<i64>,
    stored_start: i64,
    /// The greater wins, as with the coordinator.
    stored: BTreeMap<i64, (i16, DeliveryState)>,
}

const MEMBERS: [&str; 3] = ["a", "b", "c"];

impl Model {
    fn play(&mut self, queue: &mut Queue, step: &Step) {
        match *step {
            Step::Fetch(member, is_exact, max_records) => {
                let mode = if is_exact { RecordLimit } else { BatchOptimized };
                let delivered = queue.fetch(MEMBERS[member], mode, max_records);
                let offsets: Vec<i64> = delivered.iter().flat_map(|it| it.0..=it.1).collect();
                assert!(!is_exact || offsets.len() as i64 <= max_records);
                assert!(delivered.iter().all(|it| it.2 <= queue.rules.delivery_count_limit));
                for offset in offsets {
                    assert!(has_record(&queue.log, offset) && !self.finished.contains_key(&offset));
                    let lock = (member, queue.now.plus(RULES.lock_duration));
                    assert_eq!(self.locks.insert(offset, lock), None, "{offset} is held twice");
                }
            }
            Step::Acknowledge(member, skipped, count, code) => {
                let kind = AcknowledgeType::from_code(code).unwrap();
                let held = self.locks.iter().filter(|(_, lock)| lock.0 == member);
                let chosen: Vec<_> =
                    held.skip(skipped).take(count).map(|(at, _)| (*at, *at, kind)).collect();
                queue.acknowledge(MEMBERS[member], &chosen).unwrap();
                for (offset, ..) in chosen {
                    self.locks.remove(&offset);
                    match kind {
                        Accept | Reject | Gap => _ = self.finished.insert(offset, false),
                        Renew => {
                            self.locks
                                .insert(offset, (member, queue.now.plus(RULES.lock_duration)));
                        }
                        Release | AcknowledgeType::Undelivered => {}
                    }
                }
            }
            Step::EndSession(member) => {
                queue.window.release_member(MEMBERS[member], queue.rules);
                self.locks.retain(|_, lock| lock.0 != member);
            }
            Step::Wait(seconds) => {
                queue.wait(seconds);
                self.locks.retain(|_, lock| lock.1 > queue.now);
            }
            Step::WriteLetters => {
                for dead in queue.window.dead_records().collect::<Vec<_>>() {
                    self.letters.extend(dead.offsets.start.0..dead.offsets.end.0);
                    queue.window.archive_dead(dead.offsets);
                }
            }
            Step::Store => self.store(queue),
            Step::FailOver => {
                let batches = self.stored.iter().map(|(at, &(delivery_count, state))| StateBatch {
                    first_offset: Offset(*at),
                    last_offset: Offset(*at),
                    state,
                    delivery_count,
                });
                let batches: Vec<StateBatch> = batches.collect();
                queue.window =
                    ShareWindow::restored(Offset(self.stored_start), &batches, queue.rules);
                self.locks.clear();
                self.finished.retain(|_, is_stored| *is_stored);
            }
        }
        assert_eq!(queue.window.in_flight(), self.locks.len() as i64);
    }

    fn store(&mut self, queue: &mut Queue) {
        if let Some(write) = queue.window.take_write(StateEpoch(1), LeaderEpoch(1)) {
            assert!(write.start_offset.0 >= self.stored_start);
            self.stored_start = write.start_offset.0;
            for batch in write.batches {
                let new = (batch.delivery_count, batch.state);
                for offset in batch.first_offset.0..=batch.last_offset.0 {
                    let stored = self.stored.entry(offset).or_insert(new);
                    *stored = new.max(*stored);
                }
            }
            let within = self.stored.range(self.stored_start..);
            let complete = within.filter(|(_, (_, state))| state.is_complete()).count();
            assert_eq!(write.delivery_complete_count as usize, complete);
        }
        self.finished.values_mut().for_each(|is_stored| *is_stored = true);
    }
}

fn has_record(log: &[LogBatch], offset: i64) -> bool {
    log.iter().any(|batch| batch.is_deliverable && batch.offsets.contains(&Offset(offset)))
}

proptest! {
    #[test]
    fn no_record_is_held_twice_delivered_after_its_acceptance_or_lost(
        shapes in prop::collection::vec((0..6_i64, 1..8_i64, 0..6_u8), 1..25),
        steps in steps(),
    ) {
        let mut end = 0;
        let log = shapes.iter().map(|&(gap, size, kind)| {
            let first = end + (gap - 3).max(0);
            end = first + size;
            batch(first, end - 1, kind > 0)
        });
        let mut queue = Queue::with(log.collect());
        queue.rules = DeliveryRules { max_record_locks: 25, delivery_count_limit: 4, ..RULES };
        let mut model = Model::default();
        steps.iter().for_each(|step| model.play(&mut queue, step));
        let round =
            [Step::Wait(30), Step::WriteLetters, Step::Fetch(0, false, 9), Step::Acknowledge(0, 0, 99, 1)];
        (0..400).for_each(|at| model.play(&mut queue, &round[at % 4]));
        prop_assert_eq!(queue.start(), end);
        for offset in (0..end).filter(|offset| has_record(&queue.log, *offset)) {
            let is_done = model.finished.contains_key(&offset) || model.letters.contains(&offset);
            prop_assert!(is_done, "{} is lost", offset);
        }
    }
}
