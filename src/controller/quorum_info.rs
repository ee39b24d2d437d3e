//! The quorum as DescribeQuorum shows it.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::machine::Members;
use crate::peer::{Build, Builds};
use crate::raft::contacts::Contacts;
use crate::raft::types::{self, MemberNode, Metrics};
use ottla_types::{Clock, DirectoryId, NodeId, Offset, TimestampMs};

/// One member of the raft group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumMember {
    pub node_id: NodeId,
    pub directory_id: DirectoryId,
    /// The host of its CONTROLLER listener.
    pub host: String,
    /// The port of its CONTROLLER listener.
    pub port: u16,
    /// One past the last entry that it is known to have. Only the leader knows this of other
    /// members.
    pub log_end: Offset,
    /// Time of its last answer to the leader; [`TimestampMs::NONE`] if never or unknown.
    pub last_fetch: TimestampMs,
    /// Time at which it last had everything that the leader had; [`TimestampMs::NONE`] if unknown.
    pub last_caught_up: TimestampMs,
    /// Its build, if the node that reports this has met it.
    pub build: Option<Build>,
}

/// The quorum's leader, and the progress of each member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumInfo {
    /// The leader, if this node knows one.
    pub leader: Option<NodeId>,
    /// The current term.
    pub epoch: u64,
    /// One past the last entry known to be committed.
    pub high_watermark: Offset,
    /// Members with a vote.
    pub voters: Vec<QuorumMember>,
    /// Members without a vote.
    pub observers: Vec<QuorumMember>,
}

/// Describes the quorum from openraft's metrics.
pub fn describe(
    metrics: &Metrics,
    contacts: &Contacts,
    builds: &Builds,
    clock: &dyn Clock,
) -> QuorumInfo {
    let membership = metrics.membership_config.membership();
    let voter_ids: Vec<DirectoryId> = membership.voter_ids().collect();
    let (mut voters, mut observers) = (Vec::new(), Vec::new());
    for (directory_id, node) in membership.nodes().filter(|(_, node)| !node.is_given_up()) {
        let member = member(*directory_id, node, metrics, contacts, builds, clock);
        if voter_ids.contains(directory_id) {
            voters.push(member);
        } else {
            observers.push(member);
        }
    }
    voters.sort_by_key(|member| member.node_id);
    observers.sort_by_key(|member| member.node_id);
    QuorumInfo {
        leader: metrics
            .current_leader
            .and_then(|leader| membership.get_node(&leader))
            .map(|node| node.node_id),
        epoch: metrics.current_term,
        high_watermark: next(metrics.last_applied.map(|id| id.index)),
        voters,
        observers,
    }
}

fn member(
    directory_id: DirectoryId,
    node: &MemberNode,
    metrics: &Metrics,
    contacts: &Contacts,
    builds: &Builds,
    clock: &dyn Clock,
) -> QuorumMember {
    let wall = clock.wall();
    let itself = directory_id == metrics.id;
    let matching = metrics.replication.as_ref().and_then(|all| all.get(&directory_id).copied());
    let log_end = if itself {
        next(metrics.last_log_index)
    } else {
        matching.map_or(Offset::UNKNOWN, |id| next(id.map(|id| id.index)))
    };
    let leads = types::leads(metrics);
    let last_fetch = if itself && leads {
        wall
    } else {
        contacts.last(directory_id).filter(|_| leads).map_or(TimestampMs::NONE, |at| {
            let age: Duration = clock.monotonic().since(at);
            TimestampMs(wall.0 - i64::try_from(age.as_millis()).unwrap_or(i64::MAX))
        })
    };
    let caught_up = leads && log_end >= next(metrics.last_log_index);
    QuorumMember {
        node_id: node.node_id,
        directory_id,
        host: node.host.clone(),
        port: node.port,
        log_end,
        last_fetch,
        last_caught_up: if caught_up { last_fetch } else { TimestampMs::NONE },
        build: build_of(directory_id, metrics, builds),
    }
}

/// Returns a member's build, if this node has met it.
fn build_of(member: DirectoryId, metrics: &Metrics, builds: &Builds) -> Option<Build> {
    if member == metrics.id { Some(builds.this().clone()) } else { builds.met(member) }
}

/// Returns the features that each member of the quorum supports.
pub fn members(metrics: &Metrics, builds: &Builds) -> Members {
    let membership = metrics.membership_config.membership();
    let members = membership.nodes().filter(|(_, node)| !node.is_given_up());
    let known = members.map(|(directory_id, node)| {
        let build = build_of(*directory_id, metrics, builds);
        (node.node_id, build.map(|build| build.features))
    });
    known.collect()
}

/// Returns the members that are known not to speak `version` of the RPC between nodes.
pub(crate) fn older_than(version: u16, metrics: &Metrics, builds: &Builds) -> BTreeSet<NodeId> {
    let members = metrics.membership_config.nodes().filter(|(id, node)| {
        !node.is_given_up() && build_of(**id, metrics, builds).is_some_and(|it| it.newest < version)
    });
    members.map(|(_, node)| node.node_id).collect()
}

/// One past `index`.
fn next(index: Option<u64>) -> Offset {
    Offset(index.map_or(0, |index| i64::try_from(index + 1).unwrap_or(i64::MAX)))
}
