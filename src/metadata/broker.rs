//! A broker's registration.

use serde::{Deserialize, Serialize};

use ottla_security::SecurityProtocol;
use ottla_types::{BrokerEpoch, DirectoryId, IncarnationId, NodeId};

/// A broker's address on one of its listeners.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Endpoint {
    /// The listener's name, e.g. `PLAINTEXT`.
    pub listener: String,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: u16,
    pub security_protocol: SecurityProtocol,
}

/// The levels of one feature that a broker supports.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FeatureRange {
    /// The feature's name, e.g. `metadata.version`.
    pub name: String,
    /// The lowest level.
    pub min: i16,
    /// The highest level.
    pub max: i16,
}

/// A broker of the cluster. It is fenced when it registers, until it has caught up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerRegistration {
    /// The broker's `node.id`.
    pub node_id: NodeId,
    /// The number of this registration. A later registration has a greater one (KIP-631).
    pub broker_epoch: BrokerEpoch,
    /// The process that registered.
    pub incarnation: IncarnationId,
    /// Its addresses, one for each listener that clients and brokers use.
    pub endpoints: Vec<Endpoint>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// A fenced broker leads nothing, is in no ISR and is shown to no client.
    pub fenced: bool,
    /// The broker has asked to stop: it gets no new leadership and joins no ISR (KIP-841).
    pub in_controlled_shutdown: bool,
    /// The data directories that are online.
    pub directories: Vec<DirectoryId>,
    /// The broker has data directories that it cannot use now. The ids of those that it could not
    /// even open are unknown; their replicas may come back with them.
    pub has_offline_directories: bool,
    /// The cordoned data directories: they keep what they have, and get no new replicas (KIP-1066).
    pub cordoned: Vec<DirectoryId>,
    pub features: Vec<FeatureRange>,
}

impl BrokerRegistration {
    /// True if the broker may lead and join an ISR: it is neither fenced nor about to stop.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// True if the data directory is online.
    pub fn has_directory(&self, directory: DirectoryId) -> bool {
        self.directories.contains(&directory)
    }

    /// The online data directories that new replicas may go to.
    pub fn open_directories(&self) -> impl Iterator<Item = DirectoryId> + '_ {
        self.directories.iter().copied().filter(|directory| !self.cordoned.contains(directory))
    }

    /// True if no new replica may go to the broker, as all its online data directories are cordoned.
    pub fn is_cordoned(&self) -> bool {
        !self.directories.is_empty() && self.open_directories().next().is_none()
    }

    pub fn endpoint(&self, listener: &str) -> Option<&Endpoint> {
        self.endpoints.iter().find(|endpoint| endpoint.listener == listener)
    }
}
