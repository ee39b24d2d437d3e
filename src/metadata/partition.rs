//! A partition's registration: its replicas, its ISR and its leader.

use serde::{Deserialize, Serialize};

use ottla_types::{DirectoryId, LeaderEpoch, NodeId, PartitionEpoch};

/// The state of a partition after an unclean election (KIP-704).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub enum LeaderRecoveryState {
    /// There is nothing to repair.
    #[default]
    Recovered,
    /// The leader was elected uncleanly. Until it reports that it has recovered, it is the whole
    /// ISR.
    Recovering,
}

impl LeaderRecoveryState {
    /// Kafka's number for the state.
    pub fn code(self) -> i8 {
        match self {
            Self::Recovered => 0,
            Self::Recovering => 1,
        }
    }

    /// The state with that number.
    pub fn from_code(code: i8) -> Option<Self> {
        match code {
            0 => Some(Self::Recovered),
            1 => Some(Self::Recovering),
            _ => None,
        }
    }
}

/// A partition's registration. The leader is in the ISR; an empty ISR has no leader.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Partition {
    /// The brokers with a replica, the preferred leader first.
    pub replicas: Vec<NodeId>,
    /// The data directory of each replica, in the order of `replicas` (KIP-858).
    pub directories: Vec<DirectoryId>,
    /// The replicas that have everything committed, and must have what is committed next.
    pub isr: Vec<NodeId>,
    /// Eligible leader replicas: outside the ISR, but known to have everything committed (KIP-966).
    pub elr: Vec<NodeId>,
    /// Members of the ISR or ELR whose machine may have lost unsynced data since the ISR was last
    /// at its minimum. If both ISR and ELR are empty, the next leader is chosen among these.
    pub last_known_elr: Vec<NodeId>,
    /// The leader; none if no replica may lead.
    pub leader: Option<NodeId>,
    /// Rises when the leader changes or a replica is removed (rule `epochs`).
    pub leader_epoch: LeaderEpoch,
    /// Rises with every change.
    pub partition_epoch: PartitionEpoch,
    /// Tells if the leader still has to repair an unclean election.
    pub recovery: LeaderRecoveryState,
    /// Replicas that a reassignment adds.
    pub adding: Vec<NodeId>,
    /// Replicas that a reassignment removes.
    pub removing: Vec<NodeId>,
}

impl Partition {
    /// The replica that leads when all is well.
    pub fn preferred_leader(&self) -> Option<NodeId> {
        self.replicas.first().copied()
    }

    /// True while replicas are added or removed.
    pub fn is_reassigned(&self) -> bool {
        !(self.adding.is_empty() && self.removing.is_empty())
    }

    /// The number of replicas that count for `min.insync.replicas`: those that a reassignment adds do not
    /// yet.
    pub fn factor(&self) -> usize {
        self.replicas.len() - self.adding.len()
    }

    pub fn is_replica(&self, node: NodeId) -> bool {
        self.replicas.contains(&node)
    }

    pub fn in_isr(&self, node: NodeId) -> bool {
        self.isr.contains(&node)
    }

    /// The replicas without which nothing has been committed: the ISR, the ELR and the last known ELR.
    pub fn last_in_sync(&self) -> impl Iterator<Item = NodeId> {
        let sets = [&self.isr, &self.elr, &self.last_known_elr];
        self.replicas.iter().copied().filter(move |node| sets.iter().any(|it| it.contains(node)))
    }

    pub fn directory_of(&self, node: NodeId) -> Option<DirectoryId> {
        let index = self.replicas.iter().position(|&replica| replica == node)?;
        self.directories.get(index).copied()
    }

    /// True if no replica is known to have everything committed. The next leader must be chosen by
    /// comparing logs, or uncleanly.
    pub fn is_lost(&self) -> bool {
        self.leader.is_none() && self.isr.is_empty() && self.elr.is_empty()
    }

    /// True if the partition is offline, and the replica on `node` can lead it only if its log is the longest.
    pub fn compares_log_of(&self, node: NodeId) -> bool {
        self.isr.is_empty() && self.is_replica(node) && !self.elr.contains(&node)
    }
}
