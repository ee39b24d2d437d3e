//! Starts this node's part in the metadata quorum, with the options that its configuration gives.

use std::sync::Arc;
use std::time::Duration;

use crate::start::binding::Bound;
use crate::start::start_error::StartError;
use ottla_config::BrokerConfig;
use ottla_controller::liveness::LivenessOptions;
use ottla_controller::machine;
use ottla_controller::membership::MembershipOptions;
use ottla_controller::{
    Bootstrap, Controller, ControllerOptions, KafkaMetadata, MemberNode, RaftTimings,
};
use ottla_net::HostPort;
use ottla_node::directories::Directories;
use ottla_node::seams::Seams;

pub(super) async fn start_controller(
    config: &BrokerConfig,
    bound: &[Bound],
    directories: &Directories,
    new_cluster_id: Option<String>,
    kafka: Option<KafkaMetadata>,
    seams: &Seams,
) -> Result<Arc<Controller>, StartError> {
    let peers = bound.iter().find(|bound| bound.config.name == config.listeners.inter_broker);
    let advertised = peers.or(bound.first()).map(|bound| bound.config.advertised.clone());
    let address = config.controller_address.clone().or(advertised);
    let address = address.unwrap_or_else(|| HostPort::new("", 0));
    let voters = config.voters.iter().map(|voter| MemberNode {
        node_id: voter.node_id,
        host: voter.address.host.clone(),
        port: voter.address.port,
    });
    let defaults = (LivenessOptions::default(), MembershipOptions::default());
    let options = ControllerOptions {
        node_id: config.node_id,
        host: address.host,
        port: address.port,
        voters: voters.collect(),
        bootstrap: Bootstrap {
            servers: config.bootstrap_servers.clone(),
            is_controller: config.is_controller,
            joins_voters: config.joins_voters,
            cluster_id: new_cluster_id,
            kafka: kafka.map(Arc::new),
        },
        build: seams.build.clone(),
        directory: Arc::clone(&directories.metadata),
        decisions: machine::Options {
            num_partitions: config.num_partitions,
            audit_retention_ms: config.audit.retention_ms,
            default_replication_factor: config.default_replication_factor,
            node_id: config.node_id,
            broker_defaults: config.inherited(),
            copied: directories.metadata.former_cluster_id().zip(directories.metadata.cluster_id()),
            preferred_leader_delay: match config.auto_leader_rebalance {
                true => config.preferred_leader_delay,
                false => Duration::MAX,
            },
        },
        liveness: LivenessOptions { session: config.session_timeout, ..defaults.0 },
        membership: MembershipOptions { replace_after: config.replace_voter_after, ..defaults.1 },
        raft: RaftTimings {
            election_min: config.election_timeout / 2,
            election_max: config.election_timeout,
            heartbeat: config.election_timeout / 6,
            snapshot_every: config.snapshot_entries,
            // For members that lag a little.
            keep_entries: config.snapshot_entries / 5,
        },
    };
    Ok(Controller::start(options, seams.quorum_environment()).await?)
}
