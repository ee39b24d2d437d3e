//! The node, its quorum, and what controllers know of the cluster.

use std::fmt;

use super::families::{
    ACTIVE_BROKERS, ACTIVE_CONTROLLERS, BROKER_STATE, DISK_READ, DISK_WRITTEN, FENCED_BROKERS,
    IMBALANCE, ISR_EXPANDS, ISR_SHRINKS, OFFLINE_DIRECTORIES, OFFLINE_PARTITIONS, PARTITIONS,
    RAFT_EPOCH, RAFT_HIGH_WATERMARK, RAFT_LEADER, TOPICS, UNCLEAN_ELECTIONS,
};
use crate::health::HealthState;
use crate::metrics::cluster::Cluster;
use crate::metrics::page::Page;
use crate::metrics::process;
use crate::metrics::sources::Sources;
use ottla_controller::Controller;
use ottla_controller::tally::Turn;
use ottla_types::NodeId;

pub(super) fn write_metrics(page: &mut Page<'_>, sources: &Sources) -> fmt::Result {
    let Sources { health, directories, broker, .. } = sources;
    write_controller(page, health.is_controller.then_some(&*health.controller))?;
    for (family, turn) in [(&ISR_SHRINKS, Turn::IsrShrank), (&ISR_EXPANDS, Turn::IsrExpanded)] {
        page.counter(family, health.controller.tally().of(turn).map(|(_, count)| count).sum())?;
    }
    let quorum = health.controller.quorum();
    page.gauge(&RAFT_LEADER, i64::from(quorum.leader.unwrap_or(NodeId::NONE).0))?;
    page.gauge(&RAFT_EPOCH, quorum.epoch)?;
    page.gauge(&RAFT_HIGH_WATERMARK, quorum.high_watermark.0)?;
    let is_broker = broker.is_some();
    page.optional_gauge(&BROKER_STATE, is_broker.then(|| broker_state(health.health().state)))?;
    let failed = directories.all().iter().filter(|directory| directory.is_offline()).count();
    let offline = failed + directories.unopened.len();
    page.optional_gauge(&OFFLINE_DIRECTORIES, is_broker.then_some(offline))?;
    let [read, written] = process::disk_bytes();
    page.optional_gauge(&DISK_READ, read)?;
    page.optional_gauge(&DISK_WRITTEN, written)
}

/// In Kafka every controller reports the cluster, not only the active one.
fn write_controller(page: &mut Page<'_>, controller: Option<&Controller>) -> fmt::Result {
    page.optional_gauge(&ACTIVE_CONTROLLERS, controller.map(|it| i64::from(it.is_active())))?;
    let image = controller.map(|it| it.metadata().image());
    for (family, is_fenced) in [(&ACTIVE_BROKERS, false), (&FENCED_BROKERS, true)] {
        let brokers = image.as_ref().map(|image| image.brokers.values());
        let count = brokers.map(|all| all.filter(|broker| broker.fenced == is_fenced).count());
        page.optional_gauge(family, count)?;
    }
    let cluster = image.map(|image| Cluster::of(&image));
    let cluster = cluster.as_ref();
    page.optional_gauge(&TOPICS, cluster.map(|it| it.topics))?;
    page.optional_gauge(&PARTITIONS, cluster.map(|it| it.partitions))?;
    page.optional_gauge(&OFFLINE_PARTITIONS, cluster.map(|it| it.offline))?;
    page.optional_gauge(&IMBALANCE, cluster.map(|it| it.not_preferred + it.offline))?;
    let mut unclean = page.family(&UNCLEAN_ELECTIONS)?;
    controller.map_or(Ok(()), |it| unclean.counter(&[], it.tally().unclean_elections()))
}

/// Returns Kafka's number for the state.
fn broker_state(state: HealthState) -> i64 {
    match state {
        HealthState::Starting | HealthState::Joining | HealthState::Unregistered => 1,
        HealthState::Fenced => 2,
        HealthState::DiskFull | HealthState::CatchingUp | HealthState::Ready => 3,
        HealthState::Stopping => 6,
    }
}
