//! The mirrored partitions that this broker leads.

use std::collections::BTreeMap;
use std::fmt;

use super::families::{
    MIRROR_HALTED, MIRROR_LAG, MIRROR_LAG_SECONDS, MIRROR_STANDBY_STALE, MIRROR_UNMIRRORED,
    MIRROR_WAITING,
};
use super::page::{Page, Value};
use ottla_mirror::{MirrorDriver, PartitionStatus};

pub(super) fn write_metrics(page: &mut Page<'_>, driver: Option<&MirrorDriver>) -> fmt::Result {
    let statuses = driver.map(|it| it.fetcher.statuses()).unwrap_or_default();
    let mut topics: BTreeMap<&str, Vec<&PartitionStatus>> = BTreeMap::new();
    for status in &statuses {
        topics.entry(status.topic_partition.topic.as_str()).or_default().push(status);
    }
    let signed = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
    let mut records = page.family(&MIRROR_LAG)?;
    for (topic, partitions) in &topics {
        let known = partitions.iter().filter_map(|it| it.records_behind());
        if let Some(sum) = known.reduce(u64::saturating_add) {
            records.gauge(&[Value::Text(topic)], signed(sum))?;
        }
    }
    let mut seconds = page.family(&MIRROR_LAG_SECONDS)?;
    for (topic, partitions) in &topics {
        if let Some(most) = partitions.iter().filter_map(|it| it.behind).max() {
            seconds.gauge(&[Value::Text(topic)], signed(most.as_secs()))?;
        }
    }
    let problems = || statuses.iter().filter_map(|it| it.problem.as_ref());
    page.gauge(&MIRROR_HALTED, problems().filter(|it| it.is_halted).count())?;
    page.gauge(&MIRROR_WAITING, problems().filter(|it| !it.is_halted).count())?;
    page.gauge(&MIRROR_STANDBY_STALE, usize::from(driver.is_some_and(MirrorDriver::is_stale)))?;
    let mut unmirrored = page.family(&MIRROR_UNMIRRORED)?;
    for (source, count) in driver.map(MirrorDriver::unmirrored_topics).unwrap_or_default() {
        unmirrored.gauge(&[Value::Text(&source)], signed(count as u64))?;
    }
    Ok(())
}
