//! A broker's replicas, their logs, and traffic by topic.

use std::fmt;
use std::sync::Arc;

use super::families::{
    ASSIGNED, AT_MIN_ISR, BYTES_IN, BYTES_OUT, FAILED_FETCHES, FAILED_PRODUCES, FETCHES, IN_SYNC,
    IS_AT_MIN_ISR, IS_UNDER_MIN_ISR, IS_UNDER_REPLICATED, LEADERS, LOG_END, LOG_SEGMENTS, LOG_SIZE,
    LOG_START, MESSAGES_IN, PRODUCES, REPLICAS, REPLICATION_IN, REPLICATION_OUT, UNDER_MIN_ISR,
    UNDER_REPLICATED,
};
use crate::metrics::page::{Page, Value};
use crate::metrics::replicas::{by_topic, labels};
use ottla_log::Log;
use ottla_meters::traffic::{Counted, Flow, RequestCount, Totals};
use ottla_replication::{Partition, Replicas};

/// What a leader knows of its partition. Other replicas report zeros, as in Kafka.
#[derive(Debug, Clone, Copy)]
struct Leadership {
    /// Without those that a reassignment adds (KIP-352), or each move would ring the alarm.
    assigned: usize,
    in_sync: usize,
    min_isr: usize,
}

impl Leadership {
    fn of(partition: &Partition) -> Option<Leadership> {
        let described = partition.describe();
        (described.role == "leader").then(|| Leadership {
            assigned: described.followers.len() + 1 - described.adding,
            in_sync: described.isr.len(),
            min_isr: described.min_isr,
        })
    }
}

pub(super) fn write_metrics(page: &mut Page<'_>, replicas: Option<&Replicas>) -> fmt::Result {
    let partitions = replicas.map(Replicas::online).unwrap_or_default();
    let leaderships: Vec<_> = partitions.iter().map(|it| Leadership::of(it)).collect();
    let of_broker = |count: usize| replicas.map(|_| count);
    page.optional_gauge(&REPLICAS, of_broker(partitions.len()))?;
    page.optional_gauge(&LEADERS, of_broker(leaderships.iter().flatten().count()))?;
    type Read = fn(Leadership) -> usize;
    let families: [(_, Option<_>, Read); 5] = [
        (&ASSIGNED, None, |it| it.assigned),
        (&IN_SYNC, None, |it| it.in_sync),
        (&IS_UNDER_REPLICATED, Some(&UNDER_REPLICATED), |it| usize::from(it.in_sync < it.assigned)),
        (&IS_UNDER_MIN_ISR, Some(&UNDER_MIN_ISR), |it| usize::from(it.in_sync < it.min_isr)),
        (&IS_AT_MIN_ISR, Some(&AT_MIN_ISR), |it| usize::from(it.in_sync == it.min_isr)),
    ];
    for (of_partition, of_all, read) in families {
        let values = || leaderships.iter().map(|leadership| leadership.map_or(0, read));
        let mut samples = page.family(of_partition)?;
        for (partition, value) in partitions.iter().zip(values()) {
            samples.gauge(&labels(partition), value)?;
        }
        if let Some(of_all) = of_all {
            page.optional_gauge(of_all, of_broker(values().sum()))?;
        }
    }
    write_logs(page, &partitions)?;
    write_traffic(page, replicas.map(|replicas| replicas.traffic().counted()))
}

fn write_logs(page: &mut Page<'_>, partitions: &[Arc<Partition>]) -> fmt::Result {
    type Read = fn(&Log) -> i64;
    let families: [(_, Read); 4] = [
        (&LOG_SIZE, |log| log.size_bytes() as i64),
        (&LOG_START, |log| log.log_start_offset().0),
        (&LOG_END, |log| log.log_end_offset().0),
        (&LOG_SEGMENTS, |log| log.segment_count() as i64),
    ];
    for (family, read) in families {
        let mut samples = page.family(family)?;
        for partition in partitions {
            samples.gauge(&labels(partition), read(&partition.log()))?;
        }
    }
    Ok(())
}

fn write_traffic(page: &mut Page<'_>, counted: Option<Counted>) -> fmt::Result {
    let all = counted.as_ref().map(|counted| counted.all);
    let mut topics = counted.as_ref().map(by_topic).unwrap_or_default();
    // For Prometheus an empty label is none.
    topics.extend(all.map(|all| ("", all)));
    type Read = fn(&Totals) -> u64;
    let families: [(_, Read); 7] = [
        (&BYTES_IN, |totals| totals.bytes(Flow::Produced)),
        (&BYTES_OUT, |totals| totals.bytes(Flow::Consumed)),
        (&MESSAGES_IN, |totals| totals.produced_records),
        (&PRODUCES, |totals| totals.requests(RequestCount::Produce)),
        (&FAILED_PRODUCES, |totals| totals.requests(RequestCount::FailedProduce)),
        (&FETCHES, |totals| totals.requests(RequestCount::Fetch)),
        (&FAILED_FETCHES, |totals| totals.requests(RequestCount::FailedFetch)),
    ];
    for (family, read) in families {
        let mut samples = page.family(family)?;
        for (topic, totals) in &topics {
            samples.counter(&[Value::Text(topic)], read(totals))?;
        }
    }
    for (family, flow) in [(&REPLICATION_IN, Flow::Followed), (&REPLICATION_OUT, Flow::Replicated)]
    {
        let mut samples = page.family(family)?;
        all.map_or(Ok(()), |all| samples.counter(&[], all.bytes(flow)))?;
    }
    Ok(())
}
