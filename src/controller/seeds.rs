//! The controllers that this node's configuration names. By them a new cluster is formed, and a node
//! finds the quorum before it is a member.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::kafka_metadata::KafkaMetadata;
use crate::raft::types::{MemberNode, address};
use ottla_net::transport::HostPort;
use ottla_types::NodeId;

/// The settings by which a node forms or joins a quorum, beside the list of voters.
#[derive(Debug, Clone, Default)]
pub struct Bootstrap {
    /// `controller.quorum.bootstrap.servers`
    pub servers: Vec<HostPort>,
    /// True if this node can be a voter.
    pub is_controller: bool,
    /// True if it becomes one without being told to.
    pub joins_voters: bool,
    /// The id of a cluster that this node forms; none for a random one.
    pub cluster_id: Option<String>,
    /// The metadata on this node's disks, if Kafka used them last.
    pub kafka: Option<Arc<KafkaMetadata>>,
}

/// Voters with their ids, or addresses alone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seeds {
    /// By node id; empty if only addresses are known.
    voters: Vec<MemberNode>,
    servers: Vec<HostPort>,
}

impl Seeds {
    /// Takes `controller.quorum.voters`, or the bootstrap servers if no voters are listed.
    pub fn new(mut voters: Vec<MemberNode>, servers: Vec<HostPort>) -> Seeds {
        voters.sort_by_key(|voter| voter.node_id);
        let servers = match voters.is_empty() {
            true => servers,
            false => voters.iter().map(address).collect(),
        };
        Seeds { voters, servers }
    }

    /// Returns the listed voters, by node id; none if only addresses are known.
    pub fn voters(&self) -> &[MemberNode] {
        &self.voters
    }

    /// Returns the addresses of all controllers that are named.
    pub fn addresses(&self) -> &[HostPort] {
        &self.servers
    }

    /// True if another node's list of voters means the controllers that this node knows.
    pub fn agree(&self, voters: &[MemberNode]) -> bool {
        let named: BTreeSet<HostPort> = voters.iter().map(address).collect();
        match self.voters.is_empty() {
            true => named == self.servers.iter().cloned().collect(),
            false => voters == self.voters,
        }
    }

    /// Returns the list for another node, without ids if there are none.
    pub fn advertised(&self) -> Vec<MemberNode> {
        let nameless = |server: &HostPort| MemberNode {
            node_id: NodeId::NONE,
            host: server.host.clone(),
            port: server.port,
        };
        match self.voters.is_empty() {
            true => self.servers.iter().map(nameless).collect(),
            false => self.voters.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voter(id: i32, host: &str) -> MemberNode {
        MemberNode { node_id: NodeId(id), host: host.to_owned(), port: 9 }
    }

    #[test]
    fn voter_lists_with_and_without_ids_are_compared_by_what_both_have() {
        let voters = [voter(1, "a"), voter(2, "b")];
        let listed = Seeds::new(vec![voters[1].clone(), voters[0].clone()], Vec::new());
        let served = Seeds::new(Vec::new(), ["b", "a"].map(|host| HostPort::new(host, 9)).into());
        for seeds in [&listed, &served] {
            assert!(seeds.agree(&voters));
            assert!(!seeds.agree(&voters[..1]));
            assert!(!seeds.agree(&[]));
        }
        let others = [voter(1, "a"), voter(3, "b")];
        assert!(served.agree(&others) && !listed.agree(&others));
        assert_eq!(served.advertised()[0], voter(-1, "b"));
    }
}
