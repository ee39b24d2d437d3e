//! Finds records that are lost, that come again, or that should never have come, and wrong dead letters.

use std::collections::BTreeSet;

use super::trail::{Acknowledgement, Acquired, Era, Trail, Trails};
use super::{Anomaly, Findings};
use crate::queues::history::{Alteration, Change, DeadLetter, History, RecordId, Verdict};

pub fn check(history: &History, trails: &Trails<'_>, findings: &mut Findings) {
    for (&(record, era), trail) in trails {
        settled(history, record, trail, findings);
        cancelled(history, (record, era), trail, findings);
        for acquired in &trail.deliveries {
            foreign(history, era, acquired, findings);
        }
    }
    lost(history, trails, findings);
    for (&partition, &start) in history.reset.iter().flat_map(|reset| &reset.offsets) {
        if let Some(text) = passed_over(history, trails, RecordId { partition, offset: start }) {
            findings.add(Anomaly::WrongStart, text);
        }
    }
    for letter in &history.dead_letters {
        if let Some(fault) = fault_of(history, trails, letter) {
            let text = format!("the dead letter of {} {fault}", letter.record);
            findings.add(Anomaly::WrongDeadLetter, text);
        }
    }
}

/// Once a member is told that it has settled a record, nobody else settles it or gets it. But an acquisition
/// is not written down: so a leader that has yet to learn of its successor may still hand the record out.
fn settled(history: &History, record: RecordId, trail: &Trail<'_>, findings: &mut Findings) {
    let confirmed = || trail.acknowledgements.iter().filter(|it| it.settles() && it.is_confirmed());
    let mut by_holders = confirmed().filter(|it| it.is_by_holder);
    if let (Some(one), Some(other)) = (by_holders.next(), by_holders.next()) {
        let said = |it: &Acknowledgement<'_>| format!("{:?} by {}", it.verdict, it.exchange);
        findings
            .add(Anomaly::SettledTwice, format!("{record}: {}, and {}", said(one), said(other)));
    }
    let Some(first) = confirmed().min_by_key(|it| it.exchange.completed) else { return };
    let (by, verdict) = (first.exchange, first.verdict);
    let epoch = history.reigns_of(by, record.partition).iter().map(|reign| reign.epoch).max();
    let is_again = |acquired: &&Acquired<'_>| {
        // The acknowledgements in a fetch come first.
        let is_later =
            by.completed < acquired.exchange.invoked || std::ptr::eq(by, acquired.exchange);
        is_later && acquired.reigns.iter().all(|reign| Some(reign.epoch) >= epoch)
    };
    if let Some(again) = trail.deliveries.iter().find(is_again) {
        let text = format!("{record}: {verdict:?} by {by}, then acquired by {}", again.exchange);
        findings.add(Anomaly::Redelivered, text);
    }
}

/// Returns a request that has cancelled the record in that era, for certain.
fn cancellation(history: &History, (record, era): (RecordId, Era)) -> Option<&Alteration> {
    let is_in_era = |it: &Alteration| Era::at(history, it.invoked, record.partition) == era;
    history.alterations_of(record, Change::Cancel).find(|it| it.is_certain() && is_in_era(it))
}

/// Once the operator is told that a record is cancelled, only a deposed leader may hand it out.
fn cancelled(history: &History, key: (RecordId, Era), trail: &Trail<'_>, findings: &mut Findings) {
    let Some(by) = cancellation(history, key) else { return };
    let reigns = history.reigns_during(by.node, by.partition, by.invoked..by.completed);
    let epoch = reigns.iter().map(|reign| reign.epoch).max();
    let is_again = |it: &&Acquired<'_>| {
        by.completed < it.exchange.invoked && it.reigns.iter().all(|it| Some(it.epoch) >= epoch)
    };
    if let Some(again) = trail.deliveries.iter().find(is_again) {
        let (record, at) = (key.0, by.completed.as_secs_f64());
        let text = format!("{record}: cancelled at {at:.3}, then acquired by {}", again.exchange);
        findings.add(Anomaly::Redelivered, text);
    }
}

/// Finds a delivery of something that the group is not to get.
fn foreign(history: &History, era: Era, acquired: &Acquired<'_>, findings: &mut Findings) {
    let (record, by) = (acquired.delivery.record, acquired.exchange);
    if let Some((_, start)) = history.reset_of(record.partition)
        && era == Era::Last
        && record.offset < start
    {
        findings.add(Anomaly::WrongStart, format!("{by} gets {record} after a reset to {start}"));
    }
    if history.is_deleted(record) {
        return;
    }
    match (acquired.delivery.value, history.value(record)) {
        (_, None) if history.settings.read_committed => {
            findings.add(Anomaly::Uncommitted, format!("{by} gets {record}: no committed record"));
        }
        (Some(got), logged) if Some(got) != logged => {
            findings.add(Anomaly::Phantom, format!("{by} gets {got} at {record}, not {logged:?}"));
        }
        _ => {}
    }
}

/// Finds a record that is delivered before the first one after a reset. Others may have held that one, if its
/// delivery count says so, or if they had it from another leader.
fn passed_over(history: &History, trails: &Trails<'_>, start: RecordId) -> Option<String> {
    let (&offset, _) =
        history.contents.get(&start.partition)?.records.range(start.offset..).next()?;
    let record = RecordId { offset, ..start };
    // Sleepers come beside the window, in no order with its records.
    if history.settings.orders_keys || !history.contents[&start.partition].due.is_empty() {
        return None;
    }
    let first = trails.get(&(record, Era::Last))?.deliveries.first()?;
    let reign = first.reign().filter(|_| first.delivery.count == 1)?;
    let later = trails.iter().filter(|((other, era), _)| *other > record && *era == Era::Last);
    let mut deliveries = later.flat_map(|(_, trail)| &trail.deliveries);
    let sooner = deliveries
        .find(|it| it.reign() == Some(reign) && it.exchange.completed < first.exchange.invoked)?;
    Some(format!("{} gets {} after a reset to {start}", sooner.exchange, sooner.delivery.record))
}

/// Every record from the group's start on was accepted or cancelled, or has its dead letter.
fn lost(history: &History, trails: &Trails<'_>, findings: &mut Findings) {
    let dead: BTreeSet<RecordId> = history.dead_letters.iter().map(|it| it.record).collect();
    let never = Trail::default();
    for (&partition, contents) in &history.contents {
        let start = history.reset_of(partition).map_or(contents.start, |(_, start)| start);
        for (&offset, _) in contents.records.range(start..) {
            let record = RecordId { partition, offset };
            let trail = trails.get(&(record, Era::Last)).unwrap_or(&never);
            let is_accepted = trail.may_have(Verdict::Accept) && !trail.has(Verdict::Reject);
            let since = Era::Last.since(history, partition);
            let is_cancelled =
                || history.alterations_of(record, Change::Cancel).any(|it| it.completed > since);
            if !is_accepted && !dead.contains(&record) && !is_cancelled() {
                let times = trail.deliveries.len();
                let text = format!("{record}: {times} deliveries, not accepted, no dead letter");
                findings.add(Anomaly::Lost, text);
            }
        }
    }
}

/// Says what is wrong with a dead letter. There may be several of one record: a leader may die after it
/// has written one.
fn fault_of(history: &History, trails: &Trails<'_>, letter: &DeadLetter) -> Option<&'static str> {
    let (record, settings) = (letter.record, history.settings);
    if history.is_deleted(record) {
        return None;
    }
    let Some(value) = history.value(record) else { return Some("names no record of the group") };
    if letter.value != settings.copies_records.then_some(value) {
        return Some("has the wrong value");
    }
    let never = Trail::default();
    let has_reason = |era: Era| {
        let trail = trails.get(&(record, era)).unwrap_or(&never);
        // Deliveries may have been lost on their way, so only the letter knows their number.
        let has_failed =
            trail.may_have(Verdict::Reject) || letter.delivery_count >= settings.delivery_limit;
        has_failed && !trail.has(Verdict::Accept) && cancellation(history, (record, era)).is_none()
    };
    let is_reset = history.reset_of(record.partition).is_some();
    let is_justified = has_reason(Era::Last) || (is_reset && has_reason(Era::BeforeReset));
    (!is_justified)
        .then_some("is of a record that was accepted or cancelled, or had deliveries left")
}
