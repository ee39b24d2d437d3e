//! Metrics of this node's replicas: health and lag of those that it leads, sizes, and traffic by
//! topic.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use super::families::{
    AT_MIN_ISR, CONSUMED_BYTES, FOLLOWER_LAG, FOLLOWER_LAG_SECONDS, HIGH_WATERMARK, PARTITION_SIZE,
    PRODUCED_BYTES, PRODUCED_RECORDS, REPLICAS, REPLICATED_BYTES, UNDER_MIN_ISR, UNDER_REPLICATED,
};
use super::page::{Page, Value};
use ottla_meters::traffic::{Counted, Flow, Totals};
use ottla_replication::{Partition, PartitionDescription, Replicas};
use ottla_types::{Monotonic, NodeId, Offset};

/// Stands for all topics that have no labels of their own. It is not a valid topic name.
const OTHERS: &str = "(other)";

pub(super) fn write_metrics(
    page: &mut Page<'_>,
    replicas: Option<&Replicas>,
    now: Monotonic,
) -> fmt::Result {
    let partitions = replicas.map(Replicas::online).unwrap_or_default();
    let mut led = Led::default();
    let mut roles = [0_usize; 3];
    let mut watermarks = page.family(&HIGH_WATERMARK)?;
    for partition in &partitions {
        let described = partition.describe();
        match described.role {
            "leader" => {
                roles[0] += 1;
                led.take_in(&described, now);
                watermarks.gauge(&labels(partition), described.high_watermark.0)?;
            }
            "follower" => roles[1] += 1,
            _ => roles[2] += 1,
        }
    }
    let mut sizes = page.family(&PARTITION_SIZE)?;
    for partition in &partitions {
        sizes.gauge(&labels(partition), partition.log().size_bytes())?;
    }
    let mut by_role = page.family(&REPLICAS)?;
    for (role, count) in ["leader", "follower", "other"].into_iter().zip(roles) {
        by_role.gauge(&[Value::Text(role)], count)?;
    }
    led.write_metrics(page)?;
    traffic(page, replicas.map(|replicas| replicas.traffic().counted()))
}

pub(super) fn labels(partition: &Arc<Partition>) -> [Value<'_>; 2] {
    let place = partition.topic_partition();
    [Value::Text(place.topic.as_str()), Value::Number(place.partition.0)]
}

/// The partitions that this node leads, in numbers.
#[derive(Debug, Default, PartialEq)]
struct Led {
    under_replicated: usize,
    under_min_isr: usize,
    at_min_isr: usize,
    /// By follower: the most records that it lacks, and the seconds for which it has lacked any.
    lags: BTreeMap<NodeId, (i64, f64)>,
}

impl Led {
    fn take_in(&mut self, partition: &PartitionDescription, now: Monotonic) {
        let (in_sync, assigned) = (partition.isr.len(), partition.followers.len() + 1);
        self.under_replicated += usize::from(in_sync < assigned);
        self.under_min_isr += usize::from(in_sync < partition.min_isr);
        self.at_min_isr += usize::from(in_sync == partition.min_isr && in_sync < assigned);
        for follower in &partition.followers {
            let has = match follower.log_end_offset {
                // It has not fetched yet in this leader epoch.
                Offset::UNKNOWN => partition.log_start_offset,
                end => end,
            };
            let lacks = partition.log_end_offset.since(has).max(0);
            let since = follower.caught_up_at.filter(|_| lacks > 0);
            let seconds = since.map_or(0.0, |at| now.since(at).as_secs_f64());
            let most = self.lags.entry(follower.node).or_default();
            *most = (most.0.max(lacks), most.1.max(seconds));
        }
    }

    fn write_metrics(&self, page: &mut Page<'_>) -> fmt::Result {
        page.gauge(&UNDER_REPLICATED, self.under_replicated)?;
        page.gauge(&UNDER_MIN_ISR, self.under_min_isr)?;
        page.gauge(&AT_MIN_ISR, self.at_min_isr)?;
        let mut records = page.family(&FOLLOWER_LAG)?;
        for (follower, (lacks, _)) in &self.lags {
            records.gauge(&[Value::Number(follower.0)], *lacks)?;
        }
        let mut seconds = page.family(&FOLLOWER_LAG_SECONDS)?;
        for (follower, (_, since)) in &self.lags {
            seconds.gauge(&[Value::Number(follower.0)], *since)?;
        }
        Ok(())
    }
}

/// Returns the totals of each topic that has labels of its own, and of all others as one.
pub(super) fn by_topic(counted: &Counted) -> Vec<(&str, Totals)> {
    let named = counted.topics.iter().filter(|(_, topic)| topic.is_named());
    let named = named.map(|(totals, topic)| (topic.topic().as_str(), *totals));
    let others = (counted.unnamed != Totals::default()).then_some((OTHERS, counted.unnamed));
    named.chain(others).collect()
}

fn traffic(page: &mut Page<'_>, counted: Option<Counted>) -> fmt::Result {
    let topics = counted.as_ref().map(by_topic).unwrap_or_default();
    type Read = fn(&Totals) -> u64;
    let families: [(_, Read); 3] = [
        (&PRODUCED_BYTES, |totals| totals.bytes(Flow::Produced)),
        (&PRODUCED_RECORDS, |totals| totals.produced_records),
        (&CONSUMED_BYTES, |totals| totals.bytes(Flow::Consumed)),
    ];
    for (family, read) in families {
        let mut samples = page.family(family)?;
        for (topic, totals) in &topics {
            samples.counter(&[Value::Text(topic)], read(totals))?;
        }
    }
    let mut replicated = page.family(&REPLICATED_BYTES)?;
    for (topic, totals) in &topics {
        for (direction, flow) in [("in", Flow::Followed), ("out", Flow::Replicated)] {
            let labels = [Value::Text(topic), Value::Text(direction)];
            replicated.counter(&labels, totals.bytes(flow))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use ottla_replication::FollowerDescription;
    use ottla_types::{LeaderEpoch, PartitionEpoch};

    fn led(isr: &[i32], min_isr: usize, followers: &[(i32, i64, u64)]) -> PartitionDescription {
        let follower = |&(node, log_end, caught_up): &(i32, i64, u64)| FollowerDescription {
            node: NodeId(node),
            broker_epoch: None,
            log_end_offset: Offset(log_end),
            caught_up_at: Some(Monotonic(Duration::from_secs(caught_up))),
            last_fetch_at: None,
        };
        PartitionDescription {
            role: "leader",
            leader: Some(NodeId(1)),
            leader_epoch: LeaderEpoch(1),
            partition_epoch: PartitionEpoch(1),
            log_start_offset: Offset(10),
            high_watermark: Offset(50),
            last_stable_offset: Offset(50),
            log_end_offset: Offset(100),
            isr: isr.iter().copied().map(NodeId).collect(),
            isr_change_pending: false,
            min_isr,
            adding: 0,
            followers: followers.iter().map(follower).collect(),
        }
    }

    #[test]
    fn led_partitions_give_under_replicated_min_isr_and_lag_metrics() {
        let now = Monotonic(Duration::from_secs(100));
        let mut seen = Led::default();
        for partition in [
            led(&[1, 2, 3], 2, &[(2, 100, 40), (3, 90, 98)]),
            led(&[1, 2], 2, &[(2, 99, 99), (3, -1, 70)]),
            led(&[1], 2, &[(2, 100, 100), (3, 100, 100)]),
            led(&[1], 1, &[]),
        ] {
            seen.take_in(&partition, now);
        }
        let lags = [(NodeId(2), (1, 1.0)), (NodeId(3), (90, 30.0))].into();
        let expected = Led { under_replicated: 2, under_min_isr: 1, at_min_isr: 1, lags };
        assert_eq!(seen, expected);
    }
}
