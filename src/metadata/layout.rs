//! Where the replicas of all partitions lie, and where they are going.

use std::collections::{BTreeMap, BTreeSet};

use crate::Image;
use crate::placement::Candidate;
use ottla_types::{NodeId, TopicPartition};

/// The brokers, and the partitions that they hold.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Layout {
    /// All that are registered.
    pub brokers: BTreeMap<NodeId, Member>,
    pub partitions: BTreeMap<TopicPartition, Held>,
}

/// A broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub rack: Option<String>,
    /// True if it is in service.
    pub is_live: bool,
    /// True if it gets no new replicas, as all its log directories are cordoned.
    pub is_cordoned: bool,
}

/// A partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Held {
    /// The replicas of now, the preferred leader first, those that are added and removed among them.
    pub replicas: Vec<NodeId>,
    pub isr: Vec<NodeId>,
    pub leader: Option<NodeId>,
    pub adding: Vec<NodeId>,
    pub removing: Vec<NodeId>,
}

impl Held {
    /// The replicas once its reassignment is completed.
    pub fn target(&self) -> Vec<NodeId> {
        let staying = self.replicas.iter().filter(|node| !self.removing.contains(node));
        staying.copied().collect()
    }

    pub fn is_reassigned(&self) -> bool {
        !(self.adding.is_empty() && self.removing.is_empty())
    }
}

impl Layout {
    pub fn of(image: &Image) -> Self {
        let brokers = image.brokers.values().map(|broker| {
            let member = Member {
                rack: broker.rack.clone(),
                is_live: broker.is_active(),
                is_cordoned: broker.is_cordoned(),
            };
            (broker.node_id, member)
        });
        let partitions = image.partitions().map(|(topic, index, partition)| {
            let held = Held {
                replicas: partition.replicas.clone(),
                isr: image.in_sync(partition).0.to_vec(),
                leader: partition.leader,
                adding: partition.adding.clone(),
                removing: partition.removing.clone(),
            };
            (TopicPartition::new(topic.name.clone(), index.0), held)
        });
        Self { brokers: brokers.collect(), partitions: partitions.collect() }
    }

    /// The brokers in service.
    pub fn live(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.brokers.iter().filter(|(_, broker)| broker.is_live).map(|(node, _)| *node)
    }

    /// The brokers in service that replicas may be placed on.
    pub fn candidates(&self) -> Vec<Candidate> {
        let open = self.brokers.iter().filter(|(_, broker)| broker.is_live && !broker.is_cordoned);
        open.map(|(&node_id, broker)| Candidate {
            node_id,
            rack: broker.rack.clone(),
            active: true,
        })
        .collect()
    }

    /// The replicas of all partitions once the reassignments are completed.
    pub fn targets(&self) -> BTreeMap<&TopicPartition, Vec<NodeId>> {
        self.partitions.iter().map(|(name, held)| (name, held.target())).collect()
    }

    /// The unfinished reassignments.
    pub fn reassigned(&self) -> impl Iterator<Item = (&TopicPartition, &Held)> {
        self.partitions.iter().filter(|(_, held)| held.is_reassigned())
    }

    /// The brokers that reassignments wait for, as they are out of service.
    pub fn awaited(&self) -> BTreeSet<NodeId> {
        let adding = self.reassigned().flat_map(|(_, held)| held.adding.iter().copied());
        adding.filter(|node| self.brokers.get(node).is_none_or(|broker| !broker.is_live)).collect()
    }

    /// A cluster with topics of one partition: their names, replicas and replicas in sync.
    #[cfg(any(test, feature = "testing"))]
    pub fn with(live: &[i32], away: &[i32], topics: &[(&str, &[i32], &[i32])]) -> Self {
        let nodes = |ids: &[i32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
        let broker = |&id: &i32| {
            (NodeId(id), Member { rack: None, is_live: live.contains(&id), is_cordoned: false })
        };
        let partition = |&(name, replicas, isr): &(&str, &[i32], &[i32])| {
            let held = Held {
                replicas: nodes(replicas),
                isr: nodes(isr),
                leader: isr.first().copied().map(NodeId),
                ..Held::default()
            };
            (TopicPartition::new(name, 0), held)
        };
        Self {
            brokers: live.iter().chain(away).map(broker).collect(),
            partitions: topics.iter().map(partition).collect(),
        }
    }
}
