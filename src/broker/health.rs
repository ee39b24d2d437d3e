//! The health of a node, for those who only want to know whether to send it work: load balancers,
//! container engines, people.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::start::this_broker::reason_to_require_quorum;
use ottla_config::{BrokerConfig, LiveConfig};
use ottla_controller::Controller;
use ottla_controller::lifecycle::{BrokerLifecycle, BrokerState};
use ottla_log::LogDirectory;
use ottla_metadata::{Image, MetadataSource};
use ottla_node::background::full_directories::Fullness;
use ottla_node::background::log_ends::lacking_logs;
use ottla_node::background::unreachable;
use ottla_replication::Replicas;
use ottla_tiering::Tiering;
use ottla_types::{NodeId, Offset, watch};

/// A node's health at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    /// The node's id.
    pub node_id: NodeId,
    /// `broker`, `controller`, or both.
    pub roles: Vec<&'static str>,
    /// The state that tools read.
    pub state: HealthState,
    /// The reason for the state, for people.
    pub reason: String,
}

impl Health {
    /// Returns the health of a node that still starts, before anything in it can be asked.
    pub fn of_start(config: &BrokerConfig) -> Health {
        Health {
            node_id: config.node_id,
            roles: roles(config.is_broker, config.is_controller),
            state: HealthState::Starting,
            reason: "it opens its data directories and checks its logs".to_owned(),
        }
    }
}

fn roles(is_broker: bool, is_controller: bool) -> Vec<&'static str> {
    let roles = [(is_broker, "broker"), (is_controller, "controller")];
    roles.into_iter().filter_map(|(has_it, role)| has_it.then_some(role)).collect()
}

/// The state of a node on its way into service and out of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HealthState {
    /// The node opens its data directories and checks its logs: after a crash that can take a
    /// while.
    Starting,
    /// A controller knows no active one, or still lacks metadata, its vote or its peers' connections.
    Joining,
    /// The controller does not know this broker yet, or not any more.
    Unregistered,
    /// Registered, but not in service.
    Fenced,
    /// In service, but a data directory has no disk space for records: other brokers lead.
    DiskFull,
    /// In service, but no other node may stop yet: replicas are not in sync, peers have not connected, or its vote is missing.
    CatchingUp,
    /// In service and caught up.
    Ready,
    /// The node is about to stop.
    Stopping,
}

impl HealthState {
    /// Returns the name that tools see.
    pub fn name(self) -> &'static str {
        match self {
            HealthState::Starting => "starting",
            HealthState::Joining => "joining",
            HealthState::Unregistered => "unregistered",
            HealthState::Fenced => "fenced",
            HealthState::DiskFull => "disk_full",
            HealthState::CatchingUp => "catching_up",
            HealthState::Ready => "ready",
            HealthState::Stopping => "stopping",
        }
    }
}

/// Returns this node's health, as often as it is asked.
#[derive(Clone)]
pub struct HealthProbe {
    pub(super) node_id: NodeId,
    pub(super) is_controller: bool,
    pub(super) controller: Arc<Controller>,
    pub(super) broker: Option<BrokerProbe>,
}

/// The parts of a broker that its health depends on.
#[derive(Clone)]
pub(super) struct BrokerProbe {
    pub lifecycle: Arc<BrokerLifecycle>,
    pub replicas: Arc<Replicas>,
    pub caught_up: watch::Receiver<bool>,
    pub directories: Vec<Arc<LogDirectory>>,
    pub tiering: Option<Arc<Tiering>>,
    pub live: LiveConfig,
}

impl BrokerProbe {
    /// A broker that still serves stays ready in trouble that all share: else load balancers would lead nowhere.
    fn state(&self, controller: &Controller, lost: Option<String>) -> (HealthState, String) {
        let Self { lifecycle, replicas, .. } = self;
        let is_live = lifecycle.is_live();
        let is_unreachable = lifecycle.is_unreachable();
        let goes_on = !is_live && !is_unreachable && replicas.serves_without_controller();
        let lost = is_unreachable.then(|| unreachable::REASON.to_owned()).or(lost);
        let (state, caught_up) = (*lifecycle.state().borrow(), *self.caught_up.borrow());
        match broker_state(state, is_live || goes_on, lost.clone(), self.shortage(), caught_up) {
            (HealthState::DiskFull, reason)
                if is_last_in_sync(&replicas.image(), replicas.node_id()) =>
            {
                (
                    HealthState::Ready,
                    format!("serves reads and deletions as the last in-sync replica, but {reason}"),
                )
            }
            (HealthState::Ready, _) if goes_on => {
                let lost = lost.unwrap_or_else(|| "none answers its heartbeats".to_owned());
                (
                    HealthState::Ready,
                    format!(
                        "serves without a controller; do not restart it before one is back: {lost}"
                    ),
                )
            }
            (HealthState::Fenced, reason)
                if !is_unreachable
                    && let Some(why) = reason_to_require_quorum(&self.live, controller) =>
            {
                (HealthState::Fenced, format!("{reason}; {why} it serves nothing meanwhile"))
            }
            other => other,
        }
    }

    /// Describes the directories that are full.
    fn shortage(&self) -> Option<String> {
        let short = self.directories.iter().filter(|directory| !directory.is_offline());
        let said: Vec<String> =
            short.filter_map(|directory| Some(directory.shortage()?.to_string())).collect();
        (!said.is_empty()).then(|| said.join("; "))
    }

    /// Counts the partitions that wait for this broker's logs. Only its log names them.
    fn missing_logs(&self, image: &Image, node: NodeId) -> Option<String> {
        let count = lacking_logs(image, node, &self.directories).len();
        let missing = (count > 0).then(|| {
            format!(
                "{count} partitions have no leader because this node lacks their logs, or may have old \
                 copies: mount the latest disk or correct log.dirs, and restart it. If they still wait, \
                 `ottla leader-election --election-type unclean --all-topic-partitions` goes on with the \
                 logs that are there, and gives up what these lack"
            )
        });
        missing.or_else(|| {
            let count = self.unserved_with_gaps(image, node);
            (count > 0).then(|| {
                format!(
                    "{count} partitions are not served, and this node has lost some of their segments: its \
                     log names the missing offsets, and says what to do"
                )
            })
        })
    }

    /// Counts the logs with salvageable segments whose partitions have no leader, or wait for this one.
    fn unserved_with_gaps(&self, image: &Image, node: NodeId) -> usize {
        let logs = self.directories.iter().flat_map(|it| it.logs());
        let partitions = logs
            .filter(|it| it.has_salvageable())
            .filter_map(|it| image.partition(it.topic_partition()));
        partitions.filter(|it| it.is_lost() || it.leader == Some(node)).count()
    }

    /// Anybody may ask for a node's health, so this names neither topics nor the store.
    fn tiering_trouble(&self) -> Option<String> {
        let count = self.tiering.as_ref()?.troubled_partitions();
        (count > 0).then(|| {
            format!(
                "tiered storage has trouble with {count} of the partitions led here: \
                 `ottla remote --describe` says why"
            )
        })
    }
}

impl HealthProbe {
    /// Returns the node's present health.
    pub fn health(&self) -> Health {
        let roles = roles(self.broker.is_some(), self.is_controller);
        let lost = self.controller.reason_without_leader();
        let (state, reason) = match &self.broker {
            Some(broker) => broker.state(&self.controller, lost),
            None => {
                let has_applied = self.controller.metadata().image().offset() >= Offset(0);
                controller_state(self.controller.active_controller(), lost, has_applied)
            }
        };
        let (state, reason) = match (state == HealthState::Ready).then(|| self.awaited()).flatten()
        {
            Some(awaited) if self.broker.is_some() => (HealthState::CatchingUp, awaited),
            Some(awaited) => (HealthState::Joining, awaited),
            None => (state, reason),
        };
        // No reason to send clients away: it may be the controller's clock that is wrong.
        let clock = self.controller.clock_offset().filter(|offset| offset.is_large());
        // Nor is this: all brokers have the same store, and local records are served.
        let tiering = self.broker.as_ref().and_then(BrokerProbe::tiering_trouble);
        // Nor this: the other partitions are served.
        let image = self.controller.metadata().image();
        let missing = self.broker.as_ref().and_then(|it| it.missing_logs(&image, self.node_id));
        let jump = self.controller.clock_jump().map(|jump| jump.to_string());
        let stopped = self.broker.as_ref().and_then(|it| it.replicas.reason_to_stop());
        let warnings = [stopped, clock.map(|offset| offset.to_string()), jump, tiering, missing]
            .into_iter()
            .flatten();
        let reason = warnings
            .fold(reason, |reason, warning| format!("{}; {warning}", reason.trim_end_matches('.')));
        Health { node_id: self.node_id, roles, state, reason }
    }

    /// Says what a node that has started still waits for, before the next one may stop.
    fn awaited(&self) -> Option<String> {
        let of_broker = self.broker.iter().flat_map(|it| it.replicas.brokers_yet_to_connect());
        let nodes: BTreeSet<NodeId> =
            of_broker.chain(self.controller.nodes_yet_to_connect()).collect();
        let nodes: Vec<String> = nodes.iter().map(|node| format!("node {node}")).collect();
        self.controller.reason_without_vote().or_else(|| {
            (!nodes.is_empty()).then(|| {
                format!(
                    "waits for a connection from {}: DNS may still have this node's old address there. If that \
                     lasts, look for a firewall, a wrong address in advertised.listeners, or a refused certificate \
                     or password: this node's log then says 'did not let in'",
                    nodes.join(" and ")
                )
            })
        })
    }
}

/// True if `node` leads a replicated partition that no other broker could take over.
fn is_last_in_sync(image: &Image, node: NodeId) -> bool {
    image
        .partitions()
        .any(|(.., it)| it.leader == Some(node) && it.isr.len() == 1 && it.factor() > 1)
}

fn broker_state(
    state: BrokerState,
    is_live: bool,
    lost: Option<String>,
    shortage: Option<String>,
    caught_up: bool,
) -> (HealthState, String) {
    let (state, reason) = match state {
        BrokerState::Unregistered => {
            (HealthState::Unregistered, "not registered with the active controller")
        }
        BrokerState::Fenced(_) => (HealthState::Fenced, "registered, not in service yet"),
        BrokerState::Running(_) if !is_live => {
            let reason = "neither the active controller nor the other voters have answered of late";
            (HealthState::Fenced, reason)
        }
        BrokerState::Running(_) if shortage.is_some() => {
            return (HealthState::DiskFull, shortage.unwrap_or_default());
        }
        BrokerState::Running(_) if !caught_up => {
            (HealthState::CatchingUp, "in service, replicas not all in sync yet")
        }
        BrokerState::Running(_) => (HealthState::Ready, "in service and caught up"),
        BrokerState::Stopping(_) => (HealthState::Stopping, "its leaders move away"),
        BrokerState::Stopped => (HealthState::Stopping, "about to exit"),
    };
    let is_out = matches!(state, HealthState::Unregistered | HealthState::Fenced);
    (state, lost.filter(|_| is_out).unwrap_or_else(|| reason.to_owned()))
}

fn controller_state(
    active: Option<NodeId>,
    lost: Option<String>,
    has_applied: bool,
) -> (HealthState, String) {
    if let Some(lost) = lost {
        return (HealthState::Joining, lost);
    }
    match active {
        None => (HealthState::Joining, "no active controller is known".to_owned()),
        Some(_) if !has_applied => (HealthState::Joining, "no metadata applied yet".to_owned()),
        Some(active) => (HealthState::Ready, format!("the active controller is node {active}")),
    }
}

/// Sets `caught_up` once all of this broker's replicas have been in sync since it last came into
/// service, and unsets it when a disk is full. A later lag of one partition does not unset it: that
/// is no reason to send clients away from all others. Ends with the node.
pub(super) async fn watch_catching_up(
    node_id: NodeId,
    mut state: watch::Receiver<BrokerState>,
    mut fullness: Fullness,
    metadata: Arc<dyn MetadataSource>,
    caught_up: watch::Sender<bool>,
) {
    let mut versions = metadata.subscribe();
    loop {
        versions.borrow_and_update();
        let is_running = matches!(*state.borrow_and_update(), BrokerState::Running(_));
        let has_room = fullness.look().is_empty();
        let is_done = || *caught_up.borrow() || is_in_sync(&metadata.image(), node_id);
        let done = is_running && has_room && is_done();
        caught_up.send_if_modified(|before| std::mem::replace(before, done) != done);
        // Once caught up, only the broker's own state matters: no image is searched.
        let changed = tokio::select! {
            biased;
            changed = state.changed() => changed,
            changed = versions.changed(), if is_running && has_room && !done => changed,
            () = fullness.changed() => Ok(()),
        };
        if changed.is_err() {
            return;
        }
    }
}

/// True if `node` is in service, and in the ISR of each of its partitions that has a leader to
/// catch up with.
fn is_in_sync(image: &Image, node: NodeId) -> bool {
    image.broker(node).is_some_and(|broker| !broker.fenced)
        && image.partitions().all(|(_, _, partition)| {
            partition.leader.is_none()
                || !partition.is_replica(node)
                || partition.isr.contains(&node)
        })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_types::BrokerEpoch;

    #[test]
    fn a_broker_is_ready_only_in_service_live_and_caught_up() {
        let epoch = BrokerEpoch(1);
        let full = || Some("the disk is full".to_owned());
        for (state, is_live, shortage, caught_up, expected) in [
            (BrokerState::Unregistered, true, None, true, HealthState::Unregistered),
            (BrokerState::Fenced(epoch), true, full(), true, HealthState::Fenced),
            (BrokerState::Running(epoch), false, full(), true, HealthState::Fenced),
            (BrokerState::Running(epoch), true, full(), false, HealthState::DiskFull),
            (BrokerState::Running(epoch), true, full(), true, HealthState::DiskFull),
            (BrokerState::Running(epoch), true, None, false, HealthState::CatchingUp),
            (BrokerState::Running(epoch), true, None, true, HealthState::Ready),
            (BrokerState::Stopping(epoch), true, full(), true, HealthState::Stopping),
            (BrokerState::Stopped, true, None, true, HealthState::Stopping),
        ] {
            let found = broker_state(state, is_live, None, shortage.clone(), caught_up);
            assert_eq!(found.0, expected, "{state:?}");
            // Without a controller a broker goes on until its session ends.
            let lost = || Some("no controller".to_owned());
            let found = broker_state(state, is_live, lost(), shortage, caught_up);
            let is_out = matches!(expected, HealthState::Unregistered | HealthState::Fenced);
            assert_eq!((found.0, found.1 == "no controller"), (expected, is_out), "{state:?}");
        }
    }

    #[test]
    fn a_controller_is_ready_with_an_active_controller_and_metadata() {
        for (active, lost, has_applied, expected) in [
            (None, None, true, HealthState::Joining),
            (Some(NodeId(1)), None, false, HealthState::Joining),
            (Some(NodeId(1)), Some("it is gone".to_owned()), true, HealthState::Joining),
            (Some(NodeId(1)), None, true, HealthState::Ready),
        ] {
            assert_eq!(controller_state(active, lost, has_applied).0, expected);
        }
    }
}
