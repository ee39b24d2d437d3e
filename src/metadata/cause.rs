//! The causes of records. Every explanation that people read is made from these.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::features::{
    BALANCE_IS_STORED, DISK_FULL_CAUSE_IS_STORED, OLDEST_METADATA_LEVEL, REASSIGNED_CAUSE_IS_STORED,
};
use ottla_types::NodeId;

/// The reason why a broker's registration or a partition changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Cause {
    /// A topic or partitions were created.
    Created,
    /// The record belongs to a snapshot, which does not keep the cause.
    Snapshot,
    /// The broker registered.
    Registered(NodeId),
    /// The broker caught up and was unfenced.
    Unfenced(NodeId),
    /// The broker's session expired: no heartbeat came.
    SessionExpired(NodeId),
    /// The broker's process died: its connection ended and its host refused the next.
    ProcessDied(NodeId),
    /// The broker asked to stop.
    ControlledShutdown(NodeId),
    /// The broker started again, and its machine may have lost what was not synced.
    UncleanShutdown(NodeId),
    /// The data directory of the broker's replica is not online any more.
    DirectoryOffline(NodeId),
    /// An administrator removed the broker.
    Unregistered(NodeId),
    /// The leader reported a change of the ISR.
    IsrReported(NodeId),
    /// The preferred leader came back and was stable for long enough.
    PreferredLeader(NodeId),
    /// An administrator asked for an election.
    ElectionRequested,
    /// No replica was left in sync, and the topic allows a leader that may lack acknowledged
    /// records.
    UncleanElection(NodeId),
    /// Every machine that was in sync may have lost data. All were asked, and the longest log won.
    UncleanRecovery(NodeId),
    /// The broker reported the data directory of its replica.
    DirectoryAssigned(NodeId),
    /// `min.insync.replicas` changed, and with it the eligible leaders.
    ConfigChanged,
    /// The disk of the broker's replica is full.
    DiskFull(NodeId),
    /// Replicas move, or a topic gets more or fewer of them.
    Reassigned,
    /// The cluster spreads partitions evenly over its brokers by itself.
    Balanced,
    /// The broker has been away for so long that its replicas are re-created on others.
    Healed(NodeId),
}

impl Cause {
    /// The cause for a full disk on `node`, as nodes at that metadata level know it.
    pub fn disk_full(node: NodeId, level: i16) -> Self {
        let cause = Self::DiskFull(node);
        if level < DISK_FULL_CAUSE_IS_STORED { cause.as_first_known() } else { cause }
    }

    /// The cause for moved replicas, as nodes at that metadata level know it.
    pub fn reassigned(level: i16) -> Self {
        if level < REASSIGNED_CAUSE_IS_STORED {
            Self::Reassigned.as_first_known()
        } else {
            Self::Reassigned
        }
    }

    /// The nearest cause that the first release knows. Nodes of that release may read records that
    /// were written while they were shut out.
    pub(crate) fn as_first_known(self) -> Self {
        match self {
            Self::DiskFull(node) => Self::DirectoryOffline(node),
            Self::Reassigned | Self::Balanced | Self::Healed(_) => Self::ConfigChanged,
            known => known,
        }
    }

    /// The first metadata level at which nodes know the cause.
    pub(crate) fn since_level(self) -> i16 {
        match self {
            Self::DiskFull(_) => DISK_FULL_CAUSE_IS_STORED,
            Self::Reassigned => REASSIGNED_CAUSE_IS_STORED,
            Self::Balanced | Self::Healed(_) => BALANCE_IS_STORED,
            Self::Created
            | Self::Snapshot
            | Self::Registered(_)
            | Self::Unfenced(_)
            | Self::SessionExpired(_)
            | Self::ProcessDied(_)
            | Self::ControlledShutdown(_)
            | Self::UncleanShutdown(_)
            | Self::DirectoryOffline(_)
            | Self::Unregistered(_)
            | Self::IsrReported(_)
            | Self::PreferredLeader(_)
            | Self::ElectionRequested
            | Self::UncleanElection(_)
            | Self::UncleanRecovery(_)
            | Self::DirectoryAssigned(_)
            | Self::ConfigChanged => OLDEST_METADATA_LEVEL,
        }
    }

    /// The lost broker, if that is the cause: it died, fell silent, or started again.
    pub(crate) fn lost_broker(self) -> Option<NodeId> {
        match self {
            Self::SessionExpired(node)
            | Self::ProcessDied(node)
            | Self::Registered(node)
            | Self::UncleanShutdown(node) => Some(node),
            _ => None,
        }
    }

    /// The cause's stored number, and the broker that it names.
    pub fn to_parts(self) -> (i16, NodeId) {
        match self {
            Self::Created => (0, NodeId::NONE),
            Self::Snapshot => (1, NodeId::NONE),
            Self::Registered(node) => (2, node),
            Self::Unfenced(node) => (3, node),
            Self::SessionExpired(node) => (4, node),
            Self::ProcessDied(node) => (5, node),
            Self::ControlledShutdown(node) => (6, node),
            Self::UncleanShutdown(node) => (7, node),
            Self::DirectoryOffline(node) => (8, node),
            Self::Unregistered(node) => (9, node),
            Self::IsrReported(node) => (10, node),
            Self::PreferredLeader(node) => (11, node),
            Self::ElectionRequested => (12, NodeId::NONE),
            Self::UncleanElection(node) => (13, node),
            Self::UncleanRecovery(node) => (14, node),
            Self::ConfigChanged => (15, NodeId::NONE),
            Self::DirectoryAssigned(node) => (16, node),
            Self::DiskFull(node) => (17, node),
            Self::Reassigned => (18, NodeId::NONE),
            Self::Balanced => (19, NodeId::NONE),
            Self::Healed(node) => (20, node),
        }
    }

    /// The cause with that stored number.
    pub fn from_parts(code: i16, node: NodeId) -> Option<Self> {
        Some(match code {
            0 => Self::Created,
            1 => Self::Snapshot,
            2 => Self::Registered(node),
            3 => Self::Unfenced(node),
            4 => Self::SessionExpired(node),
            5 => Self::ProcessDied(node),
            6 => Self::ControlledShutdown(node),
            7 => Self::UncleanShutdown(node),
            8 => Self::DirectoryOffline(node),
            9 => Self::Unregistered(node),
            10 => Self::IsrReported(node),
            11 => Self::PreferredLeader(node),
            12 => Self::ElectionRequested,
            13 => Self::UncleanElection(node),
            14 => Self::UncleanRecovery(node),
            15 => Self::ConfigChanged,
            16 => Self::DirectoryAssigned(node),
            17 => Self::DiskFull(node),
            18 => Self::Reassigned,
            19 => Self::Balanced,
            20 => Self::Healed(node),
            _ => return None,
        })
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Created => f.write_str("created"),
            Self::Snapshot => f.write_str("from a snapshot"),
            Self::Registered(node) => write!(f, "broker {node} registered"),
            Self::Unfenced(node) => write!(f, "broker {node} caught up"),
            Self::SessionExpired(node) => write!(f, "broker {node} fell silent"),
            Self::ProcessDied(node) => write!(f, "the process of broker {node} died"),
            Self::ControlledShutdown(node) => write!(f, "broker {node} is stopping"),
            Self::UncleanShutdown(node) => {
                write!(f, "broker {node} started again after its machine may have lost data")
            }
            Self::DirectoryOffline(node) => {
                write!(f, "a data directory of broker {node} is offline")
            }
            Self::Unregistered(node) => write!(f, "broker {node} was unregistered"),
            Self::IsrReported(node) => write!(f, "leader {node} reported who is in sync"),
            Self::PreferredLeader(node) => write!(f, "preferred leader {node} is stable again"),
            Self::ElectionRequested => f.write_str("an election was requested"),
            Self::UncleanElection(node) => {
                write!(f, "broker {node} was elected although it may lack acknowledged records")
            }
            Self::UncleanRecovery(node) => {
                write!(f, "broker {node} has the longest log of all that were in sync")
            }
            Self::ConfigChanged => f.write_str("the configuration changed"),
            Self::DiskFull(node) => write!(f, "the disk of broker {node} is full"),
            Self::Reassigned => f.write_str("replicas are moved"),
            Self::Balanced => f.write_str("partitions are spread evenly over the brokers"),
            Self::Healed(node) => write!(f, "broker {node} has been away for too long"),
            Self::DirectoryAssigned(node) => {
                write!(f, "the replica of broker {node} lies in another data directory")
            }
        }
    }
}
