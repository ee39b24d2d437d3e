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
//! - `confirmations`: whether a leader epoch still lasts, by the active controller; `unconfirmed`: those that wait for it
//! - [`pulse`]: this node's requests to its witnesses (`witnesses`); [`vouching`]: its answers as a
//!   witness of others; `beat`: the loop that drives them
//! - `suspicion`, `suspects`: the detection of dead or lost brokers and leaders of the quorum; `probes`: the
//!   addresses that show something about a broker
//! - [`contact`]: what is missing while no active controller is heard, and how old the metadata is
//! - `revocations`: the wait until enough brokers have a change of access
//! - `reach`: whether the other voters can connect to this one; `resigning`: a controller that they
//!   cannot reach gives way
//! - [`admission`], [`formation`]: a node becomes a member, and a cluster is formed; `seeds`: the
//!   controllers that the configuration names
//! - `takeover`: a cluster begins with Kafka's metadata; `kafka_metadata`: what a node has of that
//! - [`membership`]: the members that the leader accepts, and changes of the voters;
//!   [`voter_notices`]: those changes in the timeline
//! - [`clocks`]: whether this node's clock agrees with the active controller's; `clock_jumps`: whether it has jumped;
//!   `reported_times`: the time that most nodes have reached
//! - [`peer`]: the RPC between nodes; `service`: this node's answers
//! - `offers`: a broker opens connections for the controllers; `relay`: these send Kafka's requests on them
//! - `readiness`: what a controller that has started still lacks
//! - [`quorum_info`]: the quorum as DescribeQuorum shows it
//! - [`tally`]: the counts of leader and ISR changes, by cause
//! - `restored`: the refusal of a leader that lacks committed entries; `surveying`: of such a candidate
//! - [`unsafe_recovery`]: the recovery from a lost majority, which may lose data
//! - [`stopped`]: the metadata on the disk of a stopped node
//! - [`raft`]: all code that uses openraft: store, state machine, network
//! - `test_support`, `test_network`: for tests, clusters in one process and a network that can be cut
//!
//! # How the metadata changes
//!
//! 1. Any broker takes the request, turns it into a `Command` and hands it to
//!    `controller/handle.rs::Controller::submit`. That sends it to the active controller: on this node, or over the RPC
//!    between nodes. If another node has become the controller, it tries that one, until the deadline.
//! 2. A client's command has an id. If the response gets lost the command is sent again, but it is carried out only
//!    once: the metadata keeps the ids and results of the last 4,096 commands (`machine::once`).
//! 3. `decision` takes the waiting commands, up to 256. `machine` decides them one after another, on a working copy of
//!    the image.
//! 4. The loop proposes the resulting records to raft, joined into as few entries as possible. An entry holds at most
//!    1 MiB and 1,000 partition changes. A larger change is split into several entries, each valid by itself. Commands
//!    of different clients get separate entries, up to four at a time, so that the timeline can name the client.
//! 5. Once an entry is committed, every node applies it to its image (`metadata/image.rs::Image::apply`), and the
//!    callers are answered.
//! 6. Each broker compares its last image with the new one (`metadata/delta.rs::broker_delta`), and creates, leads,
//!    follows or removes its replicas accordingly. Nobody ever sends a broker an order.
//!
//! # Failure detection
//!
//! Brokers send heartbeats to the active controller. These bypass the decision loop, so they never wait behind a
//! commit.
//!
//! - A process has died if all its connections end and its port refuses a new one. The broker is fenced at once. Only
//!   the address between nodes counts, and a pure broker's only if it has accepted before (`probes`).
//! - A silent broker is fenced when its session ends, after 2 s (`broker.session.timeout.ms`). If it turns out to be
//!   alive, its next session is twice as long, up to 9 s. Later that shrinks again.
//! - Fencing moves the broker's leaderships to in-sync replicas, in the same entry.
//! - A broker whose heartbeats were not answered for a whole session leads only where all possible successors
//!   confirm that (rule `outage`).
//!
//! # Machines that vanish
//!
//! A machine that vanishes, or is cut off from all others, closes no connection and refuses none. To find it before its
//! session ends, the voters act as *witnesses*:
//!
//! 1. Every 75 ms each node asks the voters to vouch that it is alive (`pulse`). A broker answers clients only while a
//!    witness has vouched for it in the last 300 ms.
//! 2. On a busy machine a witness may be late. Responses to clients then wait. If the broker was given up in the
//!    meantime, they are never sent (`handlers::leadership`).
//! 3. If the controller has not heard a broker for 200 ms, it dials the broker's machine and asks the broker's
//!    witnesses (`suspicion`).
//! 4. If the machine accepts and the broker's own connections are open, the process is only paused, and keeps its session.
//! 5. If no witness has heard the broker either, they promise not to vouch for it (`vouching`). The broker is fenced
//!    when the last answer on which it may rely has expired. By then it has stopped answering by itself.
//! 6. A witness that restarts forgets its promises. So a broker counts its answers only once the controller has
//!    answered a later heartbeat.
//!
//! The 300 and the 200 ms grow by the longest round trip between the nodes. A new voter counts as a witness after 10 s.
//! In these cases a silent broker is fenced only at the end of its session:
//!
//! - It has fewer than two witnesses besides itself, and so does not depend on them.
//! - The controller has not heard it since the quorum's members last changed.
//! - A witness has heard that it depends on none.
//! - Its connections are open, and a firewall keeps the controller from dialling it.
//!
//! Voters replace a silent leader of the quorum in the same way. They take turns, so that they do not split the vote.
//! `membership::leaving` says how a voter that is being removed still helps to elect.
//!
//! # One-way network partitions
//!
//! A controller behind a firewall, or with an expired certificate, reaches the others without being reached. It would
//! win every election, and no broker could register with it.
//!
//! 1. `reach` compares two signs of each voter: it answers this node, and it sends requests of its own, every 75 ms. A
//!    voter that answers, but has sent nothing for a second, cannot connect.
//! 2. If no majority can connect, and the others are a majority without this voter, it resigns (`resigning`). openraft
//!    cannot hand leadership on. So the node sends nothing more as a leader, and starts no elections. The leases of the
//!    others end, and they elect.
//! 3. If nobody else leads after 5 s, nobody else can. Then it may lead for a minute, before the others get another
//!    chance.
//! 4. A broker that no leader has sent anything for a session sends no heartbeats, and is fenced. Without metadata it
//!    would not learn who leads in its place.
//!
//! # Preferred leaders and controlled shutdown
//!
//! Leadership returns to a preferred replica only if the present leader misses no heartbeats. The move does not wait
//! for that leader. If it were cut off, it would not hear of the move, and would go on answering until its session
//! ends.
//!
//! On SIGTERM a broker asks the controller to move its leaderships, and stays until that is done. It does so only while
//! a controller answers: the last node of a cluster has nobody to ask.
//!
//! # Copies of a node
//!
//! A node and a copy of its disks have the same directory id, and their votes would count twice. So before a node
//! votes, it checks whether another process answers under its directory id, at the address that the quorum knows
//! (`admission`). And no node accepts a second process with the same id while it hears the first (`peer::presence`).
//!
//! `ottla storage new-cluster` gives a copied cluster an id of its own. Nodes of different clusters refuse each other.
//! The copy's first controller writes the new id into the metadata.
#![allow(clippy::result_large_err, reason = "openraft's traits prescribe its errors")]

pub mod admission;
mod beat;
mod clock_jumps;
pub mod clocks;
#[cfg(test)]
mod cluster_tests;
mod confirmations;
pub mod contact;
pub mod decision;
#[cfg(test)]
mod firewall_tests;
pub mod formation;
pub mod handle;
mod heartbeat;
mod kafka_metadata;
pub mod leadership;
pub mod lifecycle;
pub mod liveness;
pub mod machine;
pub mod membership;
mod offers;
#[cfg(test)]
mod operator_tests;
pub mod peer;
mod probes;
pub mod pulse;
pub mod quorum_info;
pub mod raft;
mod reach;
mod readiness;
mod relay;
mod reported_times;
mod resigning;
mod restored;
mod revocations;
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
mod unconfirmed;
pub mod unsafe_recovery;
pub mod voter_notices;
pub mod vouching;
mod witnesses;

pub use handle::{Controller, Submitter, await_image};
pub use kafka_metadata::{KafkaMetadata, KafkaPosition, KafkaVoter};
pub use lifecycle::{BrokerLifecycle, BrokerState, LifecycleOptions};
pub use peer::Build;
pub use peer::message::{BrokerHeartbeatRequest, BrokerHeartbeatResponse, QuorumChange};
pub use quorum_info::{QuorumInfo, QuorumMember};
pub use raft::types::MemberNode;
pub use relay::RelayNetwork;
pub use seeds::Bootstrap;
pub use start::{
    ControllerOptions, Environment, METADATA_TOPIC, METADATA_TOPIC_ID, RaftTimings, StartError,
    has_metadata,
};
