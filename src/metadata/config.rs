//! Dynamic configuration as the cluster stores it: names and texts. `topic_config` and the broker
//! interpret them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::features::{BALANCE_IS_STORED, METADATA_VERSION, level_name};
use ottla_types::{NodeId, TopicName};

/// Configuration values by key. Cheap to clone.
pub type ConfigMap = Arc<BTreeMap<String, String>>;

/// The key of a broker that names its cordoned data directories (KIP-1066).
pub const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";

/// The key that says who balances the cluster.
pub const BALANCE: &str = "ottla.balance";

/// Returns why a cluster at this level of `metadata.version` cannot balance itself, if it cannot.
pub fn why_not_self_balancing(metadata_level: i16) -> Option<String> {
    (metadata_level < BALANCE_IS_STORED).then(|| {
        let [needed, present] =
            [BALANCE_IS_STORED, metadata_level].map(|level| level_name(METADATA_VERSION, level));
        format!(
            "{BALANCE}=automatic has no effect below {METADATA_VERSION} {needed}, and this cluster is \
             at {present}; raise that first: ottla features upgrade --metadata {needed}"
        )
    })
}

/// The resource that a configuration belongs to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ConfigResource {
    /// One topic.
    Topic(TopicName),
    /// One broker.
    Broker(NodeId),
    /// Every broker without a value of its own.
    DefaultBroker,
    /// One group, of any protocol. It need not exist.
    Group(String),
    /// One subscription to the metrics of clients (KIP-714).
    ClientMetrics(String),
}

/// True if the values of that key are secrets, which not everyone who may read the others may read.
pub fn is_sensitive(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    ["password", "secret", "jaas", "credential", "token", "keystore.key", "private.key"]
        .iter()
        .any(|word| key.contains(word))
}

impl ConfigResource {
    /// Kafka's number for topics, on the wire and in records.
    pub const TOPIC: i8 = 2;
    /// Kafka's number for brokers; an empty name stands for all of them.
    pub const BROKER: i8 = 4;
    /// Kafka's number for the loggers of a broker, which have no configuration here.
    pub const BROKER_LOGGER: i8 = 8;
    /// Kafka's number for subscriptions to the metrics of clients.
    pub const CLIENT_METRICS: i8 = 16;
    /// Kafka's number for groups.
    pub const GROUP: i8 = 32;

    /// The resource of that type and name; none if the type or the name is invalid.
    pub fn from_parts(type_number: i8, name: &str) -> Option<Self> {
        Some(match (type_number, name) {
            (Self::TOPIC, name) => Self::Topic(TopicName::new(name)),
            (Self::BROKER, "") => Self::DefaultBroker,
            (Self::BROKER, node) => Self::Broker(NodeId(node.parse().ok()?)),
            (Self::CLIENT_METRICS, name) => Self::ClientMetrics(name.to_owned()),
            (Self::GROUP, name) => Self::Group(name.to_owned()),
            _ => return None,
        })
    }

    /// Kafka's number for the resource's type.
    pub fn type_number(&self) -> i8 {
        match self {
            Self::Topic(_) => Self::TOPIC,
            Self::Broker(_) | Self::DefaultBroker => Self::BROKER,
            Self::Group(_) => Self::GROUP,
            Self::ClientMetrics(_) => Self::CLIENT_METRICS,
        }
    }

    /// The resource's name; empty for the default of all brokers.
    pub fn name(&self) -> String {
        match self {
            Self::Topic(name) => name.to_string(),
            Self::Broker(node) => node.to_string(),
            Self::DefaultBroker => String::new(),
            Self::Group(name) | Self::ClientMetrics(name) => name.clone(),
        }
    }
}

impl fmt::Display for ConfigResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(name) => write!(f, "topic {name}"),
            Self::Broker(node) => write!(f, "broker {node}"),
            Self::DefaultBroker => f.write_str("default broker"),
            Self::Group(name) => write!(f, "group {name}"),
            Self::ClientMetrics(name) => write!(f, "client metrics {name}"),
        }
    }
}
