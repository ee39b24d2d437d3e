//! Metrics of the cluster, which the active controller reports, and of the metadata quorum.

use std::fmt;

use super::families::{
    BROKERS, CLOCK_OFFSET, CONTROLLER_ACTIVE, ELECTIONS, ISR_EXPANDS, ISR_SHRINKS, METADATA_AGE,
    NOT_PREFERRED, OFFLINE, PARTITIONS, RAFT_LOG_END, RAFT_MEMBER_LAG, RAFT_TERM, RAFT_UNAPPLIED,
    RAFT_UNCOMMITTED, TOPICS,
};
use super::page::{Page, Value};
use ottla_controller::tally::Turn;
use ottla_controller::{Controller, QuorumInfo, QuorumMember};
use ottla_metadata::{BrokerRegistration, Image};
use ottla_types::{NodeId, Offset};

pub(super) fn write_metrics(
    page: &mut Page<'_>,
    node: NodeId,
    controller: &Controller,
) -> fmt::Result {
    let is_active = controller.is_active();
    page.gauge(&CONTROLLER_ACTIVE, i64::from(is_active))?;
    let image = controller.metadata().image();
    let cluster = if is_active { Cluster::of(&image) } else { Cluster::default() };
    let mut brokers = page.family(&BROKERS)?;
    for (state, count) in ["active", "fenced", "stopping"].into_iter().zip(cluster.brokers) {
        brokers.gauge(&[Value::Text(state)], count)?;
    }
    page.gauge(&TOPICS, cluster.topics)?;
    page.gauge(&PARTITIONS, cluster.partitions)?;
    page.gauge(&OFFLINE, cluster.offline)?;
    page.gauge(&NOT_PREFERRED, cluster.not_preferred)?;
    for (family, turn) in [
        (&ELECTIONS, Turn::Elected),
        (&ISR_SHRINKS, Turn::IsrShrank),
        (&ISR_EXPANDS, Turn::IsrExpanded),
    ] {
        let mut samples = page.family(family)?;
        for (cause, count) in controller.tally().of(turn) {
            samples.counter(&[Value::Text(cause)], count)?;
        }
    }
    page.gauge(&METADATA_AGE, controller.metadata_age().as_secs_f64())?;
    let ahead_ms = controller.clock_offset().map_or(0, |offset| offset.ahead.0);
    page.gauge(&CLOCK_OFFSET, ahead_ms as f64 / 1e3)?;
    quorum(page, node, &controller.quorum())
}

/// The cluster in numbers.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Cluster {
    /// Active, fenced, stopping.
    brokers: [usize; 3],
    pub topics: usize,
    pub partitions: usize,
    pub offline: usize,
    pub not_preferred: usize,
}

impl Cluster {
    pub fn of(image: &Image) -> Cluster {
        let mut cluster = Cluster { topics: image.topics.len(), ..Cluster::default() };
        for broker in image.brokers.values() {
            cluster.brokers[state_index(broker)] += 1;
        }
        for (_, _, partition) in image.partitions() {
            cluster.partitions += 1;
            match partition.leader {
                None => cluster.offline += 1,
                leader if leader != partition.preferred_leader() => cluster.not_preferred += 1,
                Some(_) => {}
            }
        }
        cluster
    }
}

fn state_index(broker: &BrokerRegistration) -> usize {
    match (broker.fenced, broker.in_controlled_shutdown) {
        (false, false) => 0,
        (true, false) => 1,
        (_, true) => 2,
    }
}

fn quorum(page: &mut Page<'_>, node: NodeId, quorum: &QuorumInfo) -> fmt::Result {
    let mut members = quorum.voters.iter().chain(&quorum.observers);
    let log_end = members.find(|member| member.node_id == node).map(|member| member.log_end);
    let log_end = log_end.unwrap_or(quorum.high_watermark);
    let uncommitted = match quorum.leader == Some(node) {
        true => log_end.since(majority_end(&quorum.voters)).max(0),
        false => 0,
    };
    page.gauge(&RAFT_TERM, quorum.epoch)?;
    page.gauge(&RAFT_LOG_END, log_end.0)?;
    page.gauge(&RAFT_UNCOMMITTED, uncommitted)?;
    let unapplied = log_end.since(quorum.high_watermark) - uncommitted;
    page.gauge(&RAFT_UNAPPLIED, unapplied.max(0))?;
    let mut lags = page.family(&RAFT_MEMBER_LAG)?;
    if quorum.leader != Some(node) {
        return Ok(());
    }
    for member in quorum.voters.iter().chain(&quorum.observers) {
        let lacks = log_end.since(member.log_end.max(Offset::ZERO)).max(0);
        lags.gauge(&[Value::Number(member.node_id.0)], lacks)?;
    }
    Ok(())
}

/// Returns the end of the log that a majority of the voters has.
fn majority_end(voters: &[QuorumMember]) -> Offset {
    let mut ends: Vec<Offset> = voters.iter().map(|voter| voter.log_end).collect();
    ends.sort();
    // The ends from this index on are those of a majority.
    let behind = ends.len().saturating_sub(1) / 2;
    ends.get(behind).copied().unwrap_or(Offset::ZERO)
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use ottla_node::testing::image;
    use ottla_types::{DirectoryId, TimestampMs};

    #[test]
    fn cluster_metrics_are_counted_from_the_metadata_image() {
        let image = image(&[("a", &[1, 2]), ("b", &[3])]);
        let expected =
            Cluster { brokers: [2, 1, 0], topics: 2, partitions: 3, offline: 0, not_preferred: 0 };
        assert_eq!(Cluster::of(&image), expected);
    }

    #[test]
    fn majority_end_is_the_highest_offset_that_most_voters_have() {
        for (ends, expected) in
            [(vec![], 0), (vec![7], 7), (vec![9, 5], 5), (vec![9, 3, 5], 5), (vec![9, 1, 8, 2], 2)]
        {
            let voter = |end: &i64| QuorumMember {
                node_id: NodeId(1),
                directory_id: DirectoryId(Uuid::nil()),
                host: String::new(),
                port: 0,
                log_end: Offset(*end),
                last_fetch: TimestampMs::NONE,
                last_caught_up: TimestampMs::NONE,
                build: None,
            };
            let voters: Vec<_> = ends.iter().map(voter).collect();
            assert_eq!(majority_end(&voters), Offset(expected), "{ends:?}");
        }
    }
}
