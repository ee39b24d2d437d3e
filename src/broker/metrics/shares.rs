//! Share groups: the lag and the sleepers where this broker keeps the state, and the records in flight
//! where it leads.

use std::fmt;

use super::families::{
    SHARE_BAD_DELAYS, SHARE_DEAD_LETTERS, SHARE_DELIVERIES, SHARE_DROPPED_SLEEPERS,
    SHARE_IN_FLIGHT, SHARE_LAG, SHARE_LOST, SHARE_OUTCOMES, SHARE_RETRYING, SHARE_SESSIONS,
    SHARE_SLEEPERS, SHARE_SLEEPING,
};
use super::page::{Page, Value};
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_metadata::Image;
use ottla_node::background::group_lag::share_progress;
use ottla_shares::ShareServices;
use ottla_types::TopicPartition;

pub(super) fn write_metrics(
    page: &mut Page<'_>,
    broker: Option<(&ShareServices, &GroupCoordinator)>,
    image: &Image,
) -> fmt::Result {
    let kept = broker.map(|(shares, _)| share_progress(&shares.coordinator, image));
    let kept = kept.unwrap_or_default();
    let mut lags = page.family(&SHARE_LAG)?;
    for progress in &kept {
        if let Some((_, groups)) = broker
            && let Some(end) = groups.known_end(&progress.partition)
        {
            // The stored start offset passes deleted records only with the next fetch.
            let in_log = end.since(groups.known_start(&progress.partition).unwrap_or_default());
            let lag = progress.lag(end).min(in_log.max(0));
            lags.gauge(&labels(&progress.group, &progress.partition), lag)?;
        }
    }
    // Groups without delays and back-off get no further series.
    let mut sleeping = page.family(&SHARE_SLEEPING)?;
    for progress in kept.iter().filter(|it| it.sleepers.sleeping > 0) {
        sleeping
            .gauge(&labels(&progress.group, &progress.partition), progress.sleepers.sleeping)?;
    }
    let mut lost = page.family(&SHARE_LOST)?;
    for progress in kept.iter().filter(|it| it.sleepers.lost > 0) {
        lost.gauge(&labels(&progress.group, &progress.partition), progress.sleepers.lost)?;
    }
    let overview = broker.map(|(shares, _)| shares.partitions.overview()).unwrap_or_default();
    let mut in_flight = page.family(&SHARE_IN_FLIGHT)?;
    for (group, partition, counts) in &overview.partitions {
        in_flight.gauge(&labels(group, partition), counts.in_flight)?;
    }
    let mut retrying = page.family(&SHARE_RETRYING)?;
    for (group, partition, counts) in &overview.partitions {
        retrying.gauge(&labels(group, partition), counts.retrying)?;
    }
    page.gauge(&SHARE_SESSIONS, overview.sessions)?;
    page.counter(&SHARE_DELIVERIES, overview.acquired)?;
    let mut outcomes = page.family(&SHARE_OUTCOMES)?;
    for (outcome, count) in [
        ("accepted", overview.accepted),
        ("released", overview.released),
        ("rejected", overview.rejected),
        ("renewed", overview.renewed),
        ("expired", overview.expired),
    ] {
        outcomes.counter(&[Value::Text(outcome)], count)?;
    }
    page.counter(&SHARE_DEAD_LETTERS, overview.dead_letters)?;
    for (family, causes) in [
        (&SHARE_SLEEPERS, [("delay", overview.delayed), ("backoff", overview.backed_off)]),
        (&SHARE_DROPPED_SLEEPERS, [("lost", overview.lost), ("cancelled", overview.cancelled)]),
    ] {
        let mut samples = page.family(family)?;
        for (cause, count) in causes {
            samples.counter(&[Value::Text(cause)], count)?;
        }
    }
    page.counter(&SHARE_BAD_DELAYS, overview.bad_delays)
}

fn labels<'a>(group: &'a str, partition: &'a TopicPartition) -> [Value<'a>; 3] {
    [
        Value::Text(group),
        Value::Text(partition.topic.as_str()),
        Value::Number(partition.partition.0),
    ]
}
