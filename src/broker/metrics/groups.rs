//! The groups that this broker coordinates.

use std::fmt;

use super::families::{COMMITTED, GROUP_LAG, GROUP_LAG_SECONDS, GROUPS, REBALANCES};
use super::page::{Page, Value};
use super::rebalances::Rebalances;
use ottla_coordinator::group_coordinator::{CommittedOffset, GroupCoordinator, GroupsOverview};
use ottla_node::background::lag_times::LagTimes;
use ottla_types::TimestampMs;

/// The states of groups of all protocols.
const STATES: [&str; 8] = [
    "Empty",
    "PreparingRebalance",
    "CompletingRebalance",
    "NotReady",
    "Assigning",
    "Reconciling",
    "Stable",
    "Dead",
];

pub(super) fn write_metrics(
    page: &mut Page<'_>,
    groups: Option<(&GroupCoordinator, &Rebalances, &LagTimes)>,
    now: TimestampMs,
) -> fmt::Result {
    let overview = groups.map_or_else(GroupsOverview::default, |(groups, ..)| groups.overview());
    let mut states = page.family(&GROUPS)?;
    for state in STATES {
        let count = overview.states.get(state).copied().unwrap_or_default();
        states.gauge(&[Value::Text(state)], count)?;
    }
    let mut rebalances = page.family(&REBALANCES)?;
    for (cause, count) in groups.iter().flat_map(|(_, rebalances, _)| rebalances.all()) {
        rebalances.counter(&[Value::Text(cause)], count)?;
    }
    let mut committed = page.family(&COMMITTED)?;
    for offset in &overview.committed {
        committed.gauge(&labels(offset), offset.offset.0)?;
    }
    let mut lags = page.family(&GROUP_LAG)?;
    for offset in &overview.committed {
        if let Some(lag) = offset.lag {
            lags.gauge(&labels(offset), lag)?;
        }
    }
    let mut lags = page.family(&GROUP_LAG_SECONDS)?;
    for offset in &overview.committed {
        if let Some(lag_ms) = groups.and_then(|(.., times)| times.lag_ms(offset, now)) {
            lags.gauge(&labels(offset), lag_ms as f64 / 1e3)?;
        }
    }
    Ok(())
}

fn labels(offset: &CommittedOffset) -> [Value<'_>; 3] {
    let topic_partition = &offset.partition;
    [
        Value::Text(&offset.group),
        Value::Text(topic_partition.topic.as_str()),
        Value::Number(topic_partition.partition.0),
    ]
}
