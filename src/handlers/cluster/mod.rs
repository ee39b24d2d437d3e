//! Requests about the cluster itself. Read `api_versions` first: it is the first request on every
//! connection.
//!
//! - `describe_cluster`, `describe_quorum`: the nodes; `describe_timeline`: events;
//!   `describe_activity`: recent traffic
//! - `unregister_broker`, `quorum_changes`: the only ones that change anything
//! - `confirm_leadership`: between brokers, in the place of a controller
//! - `sasl`: SASL requests where no authentication is under way
//! - `guards`: the rights that each API needs

pub mod api_versions;
mod confirm_leadership;
mod describe_activity;
pub(super) mod describe_cluster;
mod describe_quorum;
pub mod describe_timeline;
mod guards;
mod quorum_changes;
mod sasl;
mod unregister_broker;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::parts::{BrokerWork, Parts};

use confirm_leadership::ConfirmLeadership;
use describe_activity::DescribeActivity;
use describe_cluster::{DescribeCluster, EndpointType};
use describe_quorum::DescribeQuorum;
use describe_timeline::DescribeTimeline;
use quorum_changes::{AddRaftVoter, QuorumChanges, RemoveRaftVoter, UnregisterController};
use sasl::{SaslAuthenticate, SaslHandshake};
use unregister_broker::UnregisterBroker;

/// Returns the rows that controllers serve as well as brokers. That of ApiVersions is made last,
/// from all others.
pub(super) fn admin_rows(parts: &Parts, endpoint_type: EndpointType) -> Vec<DispatchRow> {
    let quorum = Arc::new(QuorumChanges { link: parts.link(), metadata: parts.metadata() });
    vec![
        DispatchRow::new(UnregisterBroker { link: parts.link() }),
        DispatchRow::new(AddRaftVoter(Arc::clone(&quorum))),
        DispatchRow::new(RemoveRaftVoter(Arc::clone(&quorum))),
        DispatchRow::new(UnregisterController(quorum)),
        DispatchRow::new(SaslHandshake),
        DispatchRow::new(SaslAuthenticate),
        DispatchRow::new(DescribeCluster {
            metadata: parts.metadata(),
            controller: Arc::clone(&parts.controller),
            endpoint_type,
        }),
        DispatchRow::new(DescribeQuorum {
            controller: Arc::clone(&parts.controller),
            clock: Arc::clone(&parts.clock),
            controller_listener: parts.config.listeners.controller.clone(),
        }),
    ]
}

/// Returns the rows that only brokers serve.
pub(super) fn rows(parts: &Parts, work: &BrokerWork<'_>) -> Vec<DispatchRow> {
    let (activity, replicas) = (Arc::clone(work.activity), Arc::clone(work.replicas));
    vec![
        DispatchRow::new(ConfirmLeadership { replicas: Arc::clone(&replicas) }),
        DispatchRow::describing(DescribeTimeline { metadata: parts.metadata() }, &parts.large),
        DispatchRow::describing(DescribeActivity { activity, replicas }, &parts.large),
    ]
}
