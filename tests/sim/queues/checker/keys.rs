//! Finds records of one key that overtake each other, or are in flight together.
//!
//! A record has its place in the order of its key once it is delivered. Before that, it is ahead of a later
//! record if its delay ends no later. It is ahead of an earlier one only if it was taken up while that one
//! still slept.
//!
//! A record that was written with a time in the past is due at once, and stays due. If the leader's clock goes
//! back, it may pass one that waits again, as an undelayed record does.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_types::TimestampMs;

use super::times::clock_limit_ms;
use super::trail::{Acquired, Era, Trails};
use super::{Anomaly, Findings};
use crate::checker::history::Outcome;
use crate::queues::history::{Change, History, RecordId};

/// What became of one record in one era.
struct Course<'a> {
    record: RecordId,
    due: Option<TimestampMs>,
    /// True if it may have been woken. That gives it another due time.
    is_woken: bool,
    /// True if it was overdue when it was written, and a leader's clock may have gone back.
    may_pass_as_undelayed: bool,
    /// No leader's clock had passed this time when it was durably out of the window.
    taken_up_by_ms: i64,
    deliveries: &'a [Acquired<'a>],
    /// It was not finished before this time.
    earliest_end: Duration,
}

pub fn check(history: &History, trails: &Trails<'_>, findings: &mut Findings) {
    if !history.settings.orders_keys {
        return;
    }
    for courses in courses_by_key(history, trails).values() {
        for one in courses {
            for other in courses.iter().filter(|other| other.record != one.record) {
                if one.record < other.record {
                    in_flight_together(one, other, findings);
                }
                overtaken(one, other, findings);
            }
        }
    }
}

/// Returns the records by their partition, era and key.
fn courses_by_key<'a>(
    history: &'a History,
    trails: &'a Trails<'a>,
) -> BTreeMap<(i32, Era, &'a [u8]), Vec<Course<'a>>> {
    // Deliveries may be lost on their way, so nobody knows when a record has reached the limit.
    let limit = history.settings.delivery_limit;
    let given_up = history.dead_letters.iter().filter(|letter| letter.delivery_count >= limit);
    let given_up: BTreeSet<_> = given_up.map(|letter| letter.record).collect();
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (&partition, contents) in &history.contents {
        // Records leave the window in their order, so an answer about one tells of all before it.
        let mut answered_at = BTreeMap::new();
        for (&offset, key) in contents.keys.iter().rev() {
            let record = RecordId { partition, offset };
            let eras = match history.reset_of(partition) {
                None => &[Era::Last][..],
                Some((_, start)) if offset < start => &[Era::BeforeReset],
                Some(_) => &[Era::BeforeReset, Era::Last],
            };
            for &era in eras {
                let mut course = Course::of(history, trails, record, era);
                let trail = trails.get(&(record, era)).into_iter();
                let all_said = trail.flat_map(|trail| &trail.acknowledgements);
                let confirmed = all_said.filter(|it| it.is_confirmed() && it.is_by_holder);
                let at = answered_at.entry(era).or_insert(Duration::MAX);
                *at = confirmed.map(|it| it.exchange.completed).fold(*at, Duration::min);
                course.taken_up_by_ms = clock_limit_ms(history, partition, *at);
                // Before a reset it may have reached the limit without getting its letter.
                let may_lack_letter = era == Era::BeforeReset
                    && course.deliveries.iter().any(|it| it.delivery.count + 1 >= limit);
                if given_up.contains(&record) || may_lack_letter {
                    course.earliest_end = Duration::ZERO;
                }
                all.entry((partition, era, &key[..])).or_default().push(course);
            }
        }
    }
    all
}

impl<'a> Course<'a> {
    fn of(history: &History, trails: &'a Trails<'a>, record: RecordId, era: Era) -> Course<'a> {
        let (trail, since) = (trails.get(&(record, era)), era.since(history, record.partition));
        let altered =
            |change| history.alterations_of(record, change).filter(move |it| it.completed > since);
        let acknowledgements = trail.into_iter().flat_map(|trail| &trail.acknowledgements);
        let settling = acknowledgements.filter(|it| it.settles() && it.outcome != Outcome::Failed);
        let settled = settling.map(|it| it.exchange.invoked);
        let ends = settled.chain(altered(Change::Cancel).map(|it| it.invoked));
        let mut reigns = history.reigns.iter().filter(|it| it.partition == record.partition);
        let is_overdue = history.contents[&record.partition].overdue.contains(&record.offset);
        Course {
            record,
            due: history.due(record),
            is_woken: altered(Change::Wake).next().is_some(),
            may_pass_as_undelayed: is_overdue
                && reigns.any(|it| it.ahead_ms.least < it.ahead_ms.most),
            taken_up_by_ms: i64::MAX,
            deliveries: trail.map_or(&[][..], |trail| &trail.deliveries),
            earliest_end: ends.min().unwrap_or(Duration::MAX),
        }
    }

    /// True if it takes its place before `other` for certain.
    fn is_ahead_of(&self, other: &Course<'_>) -> bool {
        match (self.due, other.due) {
            (None, _) => self.record < other.record,
            (Some(_), _) if other.may_pass_as_undelayed => false,
            (Some(due), Some(others)) if !self.is_woken && !other.is_woken => {
                (due, self.record) < (others, other.record)
                    && (self.record < other.record || self.taken_up_by_ms < others.0)
            }
            (Some(_), _) => false,
        }
    }
}

fn in_flight_together(one: &Course<'_>, other: &Course<'_>, findings: &mut Findings) {
    for a in one.deliveries {
        let is_together = |b: &&Acquired<'_>| std::ptr::eq(a.exchange, b.exchange) || a.overlaps(b);
        if let Some(b) = other.deliveries.iter().find(is_together) {
            let (one, other) = (one.record, other.record);
            let text = format!("{} holds {one}, and {} holds {other}", a.exchange, b.exchange);
            return findings.add(Anomaly::KeyInFlightTwice, text);
        }
    }
}

/// Finds a delivery of `other` while `one` has its place before it, and is not finished for good.
fn overtaken(one: &Course<'_>, other: &Course<'_>, findings: &mut Findings) {
    for passing in other.deliveries {
        if !one.is_ahead_of(other) && !one.deliveries.iter().any(|it| it.precedes(passing)) {
            continue;
        }
        let (by, first, second) = (passing.exchange, one.record, other.record);
        let text = match one.deliveries.iter().find(|it| passing.precedes(it)) {
            Some(again) => format!("{by} gets {second}, and then {} gets {first}", again.exchange),
            None if one.earliest_end > by.completed => {
                format!("{by} gets {second} before {first} is finished")
            }
            None => continue,
        };
        return findings.add(Anomaly::Overtaken, text);
    }
}
