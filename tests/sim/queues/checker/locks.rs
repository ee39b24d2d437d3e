//! Finds records that two members hold, locks that end too soon or too late, and deliveries beyond the limit.
//! A lock ends by an acknowledgement, by its time, with its session, or with the leader epoch.

use std::collections::BTreeSet;
use std::time::Duration;

use super::trail::{Era, Trail, Trails};
use super::{Anomaly, Findings};
use crate::checker::history::Outcome;
use crate::queues::history::{Change, Exchange, History, NOT_HELD, RecordId, Verdict};

/// The longest time from the end of a lock to the next delivery, in a calm cluster. The partition may belong
/// to a member that has stalled or died: the group has to find that out, and the others have to hear of it.
const REDELIVERY: Duration = Duration::from_secs(3);

struct Locks<'a> {
    history: &'a History,
}

pub fn check(history: &History, trails: &Trails<'_>, findings: &mut Findings) {
    let locks = Locks { history };
    for (&(record, era), trail) in trails {
        locks.held_twice(record, trail, findings);
        locks.too_often(record, trail, findings);
        if era == Era::Last && !history.is_deleted(record) && !history.has_crowd {
            locks.late(record, trail, findings);
        }
    }
    for exchange in &history.exchanges {
        locks.lost(exchange, trails, findings);
    }
}

impl Locks<'_> {
    /// Of two locks in one leader epoch, one has ended before the other began.
    fn held_twice(&self, record: RecordId, trail: &Trail<'_>, findings: &mut Findings) {
        for (at, one) in trail.deliveries.iter().enumerate() {
            if let Some(other) = trail.deliveries[at + 1..].iter().find(|other| one.overlaps(other))
            {
                let text =
                    format!("{record} is held by {} and by {}", one.exchange, other.exchange);
                findings.add(Anomaly::HeldTwice, text);
            }
        }
    }

    /// A partition's acknowledgements are refused together, so one lock that may have ended excuses that.
    fn lost(&self, exchange: &Exchange, trails: &Trails<'_>, findings: &mut Findings) {
        let results = exchange.response().into_iter().flat_map(|response| &response.acknowledged);
        for (&partition, _) in results.filter(|(_, code)| NOT_HELD.contains(code)) {
            // A deposed leader learns it when the coordinator fences it, and drops its locks then.
            if self.may_be_deposed(exchange, partition) {
                continue;
            }
            let is_held = |record: &RecordId| {
                let trail = &trails[&(*record, Era::of(self.history, exchange, partition))];
                trail
                    .acknowledgements
                    .iter()
                    .any(|it| it.is_by_holder && std::ptr::eq(it.exchange, exchange))
            };
            let all = exchange.request.acknowledgements.keys().copied();
            let records: Vec<_> = all.filter(|record| record.partition == partition).collect();
            if let Some(first) = records.first().filter(|_| records.iter().all(is_held)) {
                let text = format!("{exchange} holds {first}, and may not acknowledge it");
                findings.add(Anomaly::LockLost, text);
            }
        }
    }

    /// True if a later leader of the partition may have begun before the response.
    fn may_be_deposed(&self, exchange: &Exchange, partition: i32) -> bool {
        let reigns = self.history.reigns.iter().filter(|reign| reign.partition == partition);
        let newest =
            reigns.filter(|it| it.may_have_begun(exchange.completed)).max_by_key(|it| it.epoch);
        newest.is_some_and(|reign| reign.node != exchange.node)
    }

    /// A new leader does not know the deliveries that were under way, so it may count them again.
    fn too_often(&self, record: RecordId, trail: &Trail<'_>, findings: &mut Findings) {
        let limit = self.history.settings.delivery_limit;
        if let Some(it) =
            trail.deliveries.iter().find(|it| !(1..=limit).contains(&it.delivery.count))
        {
            let text = format!("{} gets {record} with count {}", it.exchange, it.delivery.count);
            findings.add(Anomaly::TooOften, text);
        }
        let epochs = || trail.deliveries.iter().filter_map(|it| Some(it.reign()?.epoch));
        for epoch in epochs().collect::<BTreeSet<_>>() {
            let times = epochs().filter(|other| *other == epoch).count();
            if times > usize::from(limit.unsigned_abs()) {
                let text = format!("{record} is delivered {times} times in leader epoch {epoch}");
                findings.add(Anomaly::TooOften, text);
            }
        }
    }

    /// Each delivery follows the one before in time. That the last one comes is the concern of `records`.
    fn late(&self, record: RecordId, trail: &Trail<'_>, findings: &mut Findings) {
        let longest_pause_ms = self.history.settings.backoff_ms.iter().copied().max();
        // The operator wakes those that got their time from a clock which had jumped far ahead.
        if self.history.alterations_of(record, Change::Wake).next().is_some() {
            return;
        }
        let pause = Duration::from_millis(longest_pause_ms.unwrap_or(0));
        let mut times: Vec<_> = trail.deliveries.iter().map(|it| it.exchange.completed).collect();
        times.sort_unstable();
        for pair in times.windows(2) {
            let renewals = trail
                .acknowledgements
                .iter()
                .filter(|it| it.verdict == Verdict::Renew && it.outcome != Outcome::Failed);
            let renewed = renewals.map(|it| it.exchange.invoked).filter(|at| *at < pair[1]).max();
            let since = pair[0].max(renewed.unwrap_or_default()).max(self.history.calm_since);
            if pair[1] > since + self.history.settings.lock_duration + pause + REDELIVERY {
                let (before, after) = (pair[0].as_secs_f64(), pair[1].as_secs_f64());
                let text = format!("{record} came at {before:.3}, and again only at {after:.3}");
                findings.add(Anomaly::Late, text);
            }
        }
    }
}
