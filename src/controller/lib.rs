//! The controller: the openraft group of the cluster's metadata, the loop that decides its changes,
//! and the sessions of the brokers.
//!
//! - [`handle`]: [`Controller`], the interface to the rest of the broker; `start` creates it
//! - [`machine`]: the decisions, as pure functions
//! - [`decision`]: the loop that makes the decisions and commits them
//! - [`leadership`]: whether this node is the active controller, and the brokers' heartbeats
//! - [`liveness`]: the brokers' sessions
//! - [`lifecycle`]: the broker as the controller's client; `heartbeat`: what it does after each
//!   heartbeat, as a pure function
//! - [`pulse`]: this node's requests to its witnesses (`witnesses`); [`vouching`]: its answers as a
//!   witness of others
//! - `suspicion`, `suspects`: the detection of dead or lost brokers and leaders of the quorum
//! - [`contact`]: what is missing while no active controller is heard
//! - `reach`: whether the other voters can connect to this one; `resigning`: a controller that they
//!   cannot reach gives way
//! - [`admission`], [`formation`]: a node becomes a member, and a cluster is formed; `seeds`: the
//!   controllers that the configuration names
//! - `takeover`: a cluster begins with Kafka's metadata; `kafka_metadata`: what a node has of that
//! - [`membership`]: the members that the leader accepts, and changes of the voters;
//!   [`voter_notices`]: those changes in the timeline
//! - [`clocks`]: whether this node's clock agrees with the active controller's
//! - [`peer`]: the RPC between nodes; `service`: this node's answers
//! - [`quorum_info`]: the quorum as DescribeQuorum shows it
//! - [`tally`]: the counts of leader and ISR changes, by cause
//! - `restored`: the refusal of a leader that lacks committed entries; `surveying`: of such a candidate
//! - [`unsafe_recovery`]: the recovery from a lost majority, which may lose data
//! - [`stopped`]: the metadata on the disk of a stopped node
//! - [`raft`]: all code that uses openraft: store, state machine, network
//! - `test_support`, `test_network`: for tests, clusters in one process and a network that can be cut

pub mod admission;
pub mod clocks;
#[cfg(test)]
mod cluster_tests;
pub mod contact;
pub mod decision;
pub mod formation;
pub mod handle;
mod heartbeat;
mod kafka_metadata;
pub mod leadership;
pub mod lifecycle;
pub mod liveness;
pub mod machine;
pub mod membership;
#[cfg(test)]
mod operator_tests;
pub mod peer;
pub mod pulse;
pub mod quorum_info;
pub mod raft;
mod reach;
mod resigning;
mod restored;
mod seeds;
mod service;
mod start;
pub mod stopped;
mod surveying;
mod suspects;
mod suspicion;
mod takeover;
pub mod tally;
#[cfg(any(test, feature = "testing"))]
pub mod test_network;
#[cfg(test)]
mod test_support;
#[cfg(test)]
mod trouble_tests;
pub mod unsafe_recovery;
pub mod voter_notices;
pub mod vouching;
mod witnesses;

pub use handle::{Controller, Submitter};
pub use kafka_metadata::{KafkaMetadata, KafkaPosition, KafkaVoter};
pub use lifecycle::{BrokerLifecycle, BrokerState, LifecycleOptions};
pub use peer::Build;
pub use peer::message::{BrokerHeartbeatRequest, BrokerHeartbeatResponse, QuorumChange};
pub use quorum_info::{QuorumInfo, QuorumMember};
pub use raft::types::MemberNode;
pub use seeds::Bootstrap;
pub use start::{
    ControllerOptions, Environment, METADATA_TOPIC, METADATA_TOPIC_ID, RaftTimings, StartError,
    has_metadata,
};
