//! Finds records that come before their delay or their back-off is over.
//!
//! Due times follow the leaders' wall clocks. A record that one leader has found due stays due, also if that
//! clock goes back or another leader follows. So a delivery is early only if it is by all clocks so far.

use std::time::Duration;

use super::trail::{Acquired, Trail, Trails};
use super::{Anomaly, Findings};
use crate::queues::history::{Change, History, Reign, Verdict, wall_ms};

/// A node's clock may be a step of the simulation ahead of a worker's, and both are rounded.
const BLUR_MS: i64 = 4;

pub fn check(history: &History, trails: &Trails<'_>, findings: &mut Findings) {
    for (&(record, era), trail) in trails {
        let is_early = |acquired: &Acquired<'_>, due_ms: i64, asleep_since: Duration| {
            let mut wakes = history.alterations_of(record, Change::Wake);
            let is_woken = wakes
                .any(|it| it.completed > asleep_since && it.invoked < acquired.exchange.completed);
            let early_ms =
                due_ms - clock_limit_ms(history, record.partition, acquired.exchange.completed);
            (early_ms > 0 && !is_woken).then_some(early_ms)
        };
        for acquired in &trail.deliveries {
            let (by, since) = (acquired.exchange, era.since(history, record.partition));
            if let Some(ms) = history.due(record).and_then(|due| is_early(acquired, due.0, since)) {
                let text = format!("{by} gets {record} {ms} ms before its delay is over");
                findings.add(Anomaly::Early, text);
            }
            for failed in trail.deliveries.iter().filter(|it| is_after(trail, it, acquired)) {
                let due_ms = backoff_end_ms(history, failed);
                let since = failed.exchange.invoked;
                if let Some(ms) = due_ms.and_then(|due_ms| is_early(acquired, due_ms, since)) {
                    let text = format!("{by} gets {record} {ms} ms before its back-off is over");
                    findings.add(Anomaly::Early, text);
                }
            }
        }
    }
}

/// Returns the latest time that the clock of any leader of the partition may have shown until `time`.
pub fn clock_limit_ms(history: &History, partition: i32, time: Duration) -> i64 {
    let has_begun = |it: &&Reign| it.partition == partition && it.may_have_begun(time);
    let ahead = history.reigns.iter().filter(has_begun).map(|reign| reign.ahead_ms.most);
    wall_ms(time) + ahead.max().unwrap_or(0) + BLUR_MS
}

/// True if the leader that made the delivery `next` knew that `failed` had failed. A new leader does not
/// know the deliveries that were under way.
fn is_after(trail: &Trail<'_>, failed: &Acquired<'_>, next: &Acquired<'_>) -> bool {
    let Some(reign) = failed.reign() else { return false };
    let is_counted = next.delivery.count > failed.delivery.count;
    if is_counted && next.reign() == Some(reign) {
        return next.exchange.completed > failed.exchange.invoked;
    }
    let releases = trail.acknowledgements.iter().filter(|it| {
        it.verdict == Verdict::Release
            && it.is_confirmed()
            && it.is_by_holder
            // One that is sent with the fetch, or before its response, may be for an earlier delivery.
            && !std::ptr::eq(it.exchange, failed.exchange)
            && it.exchange.invoked >= failed.exchange.completed
            && it.exchange.session == failed.exchange.session
            && it.exchange.invoked == failed.held_until
            // A session outlives leader epochs, and may have got the record again.
            && !trail.deliveries.iter().any(|other| {
                other.exchange.session == failed.exchange.session
                    && failed.exchange.completed < other.exchange.completed
                    && other.exchange.completed < it.exchange.invoked
            })
    });
    releases.map(|it| it.exchange).any(|release| {
        let is_later = release.completed < next.exchange.invoked
            || (is_counted && release.invoked < next.exchange.completed);
        is_later && next.reigns.iter().all(|other| other.epoch >= reign.epoch)
    })
}

/// Returns the earliest time at which the back-off after that delivery may end; none if there is none.
fn backoff_end_ms(history: &History, failed: &Acquired<'_>) -> Option<i64> {
    let pause = history.settings.backoff(failed.delivery.count);
    let reign = failed.reign().filter(|_| !pause.is_zero())?;
    Some(wall_ms(failed.held_until + pause) + reign.ahead_ms.least)
}
