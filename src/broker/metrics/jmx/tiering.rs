//! Tiered storage. Kafka's counts of requests and errors are left out: they count whole segments and
//! clients' fetches, and would mislead beside the store's requests.

use std::fmt;

use super::families::{
    REMOTE_COPY_BYTES, REMOTE_COPY_LAG_BYTES, REMOTE_COPY_LAG_SEGMENTS, REMOTE_DELETE_LAG_BYTES,
    REMOTE_DELETE_LAG_SEGMENTS, REMOTE_FETCH_BYTES, REMOTE_LOG_SIZE, REMOTE_SEGMENTS,
};
use crate::metrics::page::Page;
use crate::metrics::tiering::{add, sums_by_topic, write_by_topic, write_counters};
use ottla_tiering::Tiering;
use ottla_types::TopicName;

pub(super) fn write_metrics(page: &mut Page<'_>, tiering: Option<&Tiering>) -> fmt::Result {
    let mut topics = sums_by_topic(tiering);
    if tiering.is_some() {
        let mut all = Default::default();
        topics.values().for_each(|sums| add(&mut all, sums));
        // For Prometheus an empty label is none.
        topics.insert(TopicName::new(""), all);
    }
    let families = [
        &REMOTE_SEGMENTS,
        &REMOTE_LOG_SIZE,
        &REMOTE_COPY_LAG_SEGMENTS,
        &REMOTE_COPY_LAG_BYTES,
        &REMOTE_DELETE_LAG_SEGMENTS,
        &REMOTE_DELETE_LAG_BYTES,
    ];
    write_by_topic(page, families, &topics)?;
    let counts = tiering.map(|it| it.bucket().counts());
    write_counters(page, &REMOTE_COPY_BYTES, counts.map(|it| ("", it.uploaded_bytes)))?;
    write_counters(page, &REMOTE_FETCH_BYTES, counts.map(|it| ("", it.downloaded_bytes)))
}
