//! Tiered storage: the requests to the store, the cache, and the partitions that this broker leads.

use std::collections::BTreeMap;
use std::fmt;

use super::families::{
    Family, REMOTE_BYTES, REMOTE_CACHE, REMOTE_COPY_LAG, REMOTE_COPY_LAG_BYTES, REMOTE_DELETE_LAG,
    REMOTE_DELETE_LAG_BYTES, REMOTE_FAILURES, REMOTE_MANIFEST_AGE, REMOTE_OBJECTS, REMOTE_REQUESTS,
    REMOTE_TRANSFERRED, REMOTE_TROUBLED,
};
use super::page::{Page, Value};
use ottla_tiering::Tiering;
use ottla_tiering::view::RemoteSummary;
use ottla_types::TopicName;

/// What is known of each topic's partitions, in the order of [`write_by_topic`]'s families.
type Sums = [u64; 6];

pub(super) fn write_metrics(page: &mut Page<'_>, tiering: Option<&Tiering>) -> fmt::Result {
    let counts = tiering.map(|it| it.bucket().counts());
    let requests = counts.into_iter().flat_map(|it| {
        [("put", it.puts), ("get", it.gets), ("head", it.heads), ("list", it.lists)]
            .into_iter()
            .chain([("delete", it.deletes)])
    });
    write_counters(page, &REMOTE_REQUESTS, requests)?;
    let mut failures = page.family(&REMOTE_FAILURES)?;
    counts.map_or(Ok(()), |it| failures.counter(&[], it.failed))?;
    let bytes = counts.map(|it| [("up", it.uploaded_bytes), ("down", it.downloaded_bytes)]);
    write_counters(page, &REMOTE_TRANSFERRED, bytes.into_iter().flatten())?;
    page.optional_gauge(&REMOTE_CACHE, tiering.map(|it| it.cache().used_bytes()))?;
    page.optional_gauge(&REMOTE_TROUBLED, tiering.map(Tiering::troubled_partitions))?;
    page.optional_gauge(
        &REMOTE_MANIFEST_AGE,
        tiering.and_then(Tiering::manifest_age).map(|it| it.as_secs()),
    )?;
    let families = [
        &REMOTE_OBJECTS,
        &REMOTE_BYTES,
        &REMOTE_COPY_LAG,
        &REMOTE_COPY_LAG_BYTES,
        &REMOTE_DELETE_LAG,
        &REMOTE_DELETE_LAG_BYTES,
    ];
    write_by_topic(page, families, &sums_by_topic(tiering))
}

pub(super) fn write_counters<'a>(
    page: &mut Page<'_>,
    family: &'static Family,
    values: impl IntoIterator<Item = (&'a str, u64)>,
) -> fmt::Result {
    let mut samples = page.family(family)?;
    values.into_iter().try_for_each(|(label, value)| samples.counter(&[Value::Text(label)], value))
}

pub(super) fn sums_by_topic(tiering: Option<&Tiering>) -> BTreeMap<TopicName, Sums> {
    let mut topics = BTreeMap::new();
    for view in tiering.map(Tiering::views).unwrap_or_default() {
        add(topics.entry(view.name().topic.clone()).or_default(), &sums(&view.summary()));
    }
    topics
}

fn sums(it: &RemoteSummary) -> Sums {
    let RemoteSummary { objects, bytes, pending_segments, pending_bytes, .. } = *it;
    [objects, bytes, pending_segments, pending_bytes, it.deleting_objects, it.deleting_bytes]
}

pub(super) fn add(sums: &mut Sums, more: &Sums) {
    for (sum, more) in sums.iter_mut().zip(more) {
        *sum = sum.saturating_add(*more);
    }
}

/// Writes the objects, the segments to be copied and the objects to be deleted: of each the number,
/// then the size.
pub(super) fn write_by_topic(
    page: &mut Page<'_>,
    families: [&'static Family; 6],
    topics: &BTreeMap<TopicName, Sums>,
) -> fmt::Result {
    for (index, family) in families.into_iter().enumerate() {
        let mut samples = page.family(family)?;
        for (topic, sums) in topics {
            samples.gauge(&[Value::Text(topic.as_str())], sums[index])?;
        }
    }
    Ok(())
}
