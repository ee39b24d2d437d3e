//! Requests, connections, and the threads that serve them.

use std::fmt;

use super::families::{
    CONNECTIONS, DELAYED, ERRORS, HANDLERS_IDLE, LOCAL_TIME, NETWORK_IDLE, PURGATORY, REMOTE_TIME,
    REQUESTS, SEND_TIME, TOTAL_TIME,
};
use super::recent::{Reading, Recent};
use crate::metrics::page::{Page, Value};
use ottla_meters::histogram::Recorded;
use ottla_meters::requests::ApiRequests;
use ottla_meters::{Phase, Requests};
use ottla_net::server::Server;

/// The labels, as the exporter writes them.
const QUANTILES: [(&str, f64); 6] = [
    ("0.50", 0.5),
    ("0.75", 0.75),
    ("0.95", 0.95),
    ("0.98", 0.98),
    ("0.99", 0.99),
    ("0.999", 0.999),
];

/// Returns the counts of each API. Kafka has each Fetch twice: once more under the kind of its caller.
pub(super) fn by_name(requests: &Requests) -> Vec<(&'static str, ApiRequests)> {
    let fetches = requests.fetches();
    let apart = [("FetchConsumer", fetches.of_consumers), ("FetchFollower", fetches.of_followers)];
    let apart = apart
        .into_iter()
        .filter_map(|(name, counts)| Some((name, ApiRequests { errors: Vec::new(), ..counts? })));
    requests.all().into_iter().map(|counts| (counts.api.name(), counts)).chain(apart).collect()
}

pub(super) fn write_metrics(
    page: &mut Page<'_>,
    server: &Server,
    now: &Reading,
    recent: &Recent,
) -> fmt::Result {
    let mut totals = page.family(&REQUESTS)?;
    for (name, counts) in &now.requests {
        totals.counter(&[Value::Text(name)], phase(counts, Phase::Handling).count())?;
    }
    let mut errors = page.family(&ERRORS)?;
    for (name, counts) in &now.requests {
        for (error, count) in &counts.errors {
            errors.counter(&[Value::Text(name), Value::Text(error.name())], *count)?;
        }
    }
    write_times(page, recent)?;
    for family in [&DELAYED, &PURGATORY] {
        let mut samples = page.family(family)?;
        for operation in ["Produce", "Fetch"] {
            let counts = now.requests.iter().find(|(name, _)| *name == operation);
            samples.gauge(&[Value::Text(operation)], counts.map_or(0, |(_, it)| it.waiting))?;
        }
    }
    page.gauge(&NETWORK_IDLE, recent.idle)?;
    page.gauge(&HANDLERS_IDLE, recent.idle)?;
    let mut connections = page.family(&CONNECTIONS)?;
    for (listener, count) in server.connections_by_listener() {
        connections.gauge(&[Value::Text(&listener)], count)?;
    }
    Ok(())
}

fn write_times(page: &mut Page<'_>, recent: &Recent) -> fmt::Result {
    type Read = fn(&ApiRequests) -> Recorded;
    let families: [(_, Read); 4] = [
        (&TOTAL_TIME, |counts| counts.whole.clone()),
        (&LOCAL_TIME, |counts| phase(counts, Phase::Handling).clone()),
        (&REMOTE_TIME, waiting_of_all),
        (&SEND_TIME, |counts| phase(counts, Phase::Sending).clone()),
    ];
    for (family, read) in families {
        let mut samples = page.family(family)?;
        for (name, counts) in &recent.requests {
            let recorded = read(counts);
            for (quantile, share) in QUANTILES {
                let ms = recorded.quantile(share).as_micros() as f64 / 1e3;
                samples.gauge(&[Value::Text(name), Value::Text(quantile)], ms)?;
            }
        }
    }
    Ok(())
}

fn phase(counts: &ApiRequests, phase: Phase) -> &Recorded {
    &counts.phases[phase as usize]
}

/// Kafka counts a request that has not waited as one that has waited for no time.
fn waiting_of_all(counts: &ApiRequests) -> Recorded {
    let mut waiting = phase(counts, Phase::Waiting).clone();
    waiting.buckets[0] += counts.whole.count().saturating_sub(waiting.count());
    waiting
}
