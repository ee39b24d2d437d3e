//! What needs attention, by the metadata. One broker that is away leaves nearly every topic short of a
//! replica: that is one problem, and the topics are its effects.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use utoipa::ToSchema;

use ottla_metadata::{Image, Partition, Topic};
use ottla_types::NodeId;

/// The most topics that are named one by one: so many effects, and so many without a known cause.
const MAX_NAMED: usize = 5;

/// A problem that needs attention.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct Attention {
    pub severity: Severity,
    /// The topic with the problem; null if it concerns a broker, the controller or many topics.
    pub topic: Option<String>,
    /// The problem and its consequences.
    pub sentence: String,
    /// The broker, if this is a broker problem that keeps its replicas out of sync.
    pub node_id: Option<i32>,
    /// If this is only an effect of other problems in the list: their `node_id`s. Otherwise empty.
    pub caused_by: Vec<i32>,
}

/// The severity of a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Severity {
    /// Something does not work.
    Error,
    /// Everything works, but one more failure may change that.
    Warning,
}

impl Attention {
    /// A problem that neither follows from another nor explains one.
    pub(super) fn new(severity: Severity, sentence: String) -> Attention {
        Attention { severity, topic: None, sentence, node_id: None, caused_by: Vec::new() }
    }

    /// A problem that keeps the replicas of a broker from being in sync.
    pub(super) fn of_broker(node: NodeId, sentence: String) -> Attention {
        Attention { node_id: Some(node.0), ..Attention::new(Severity::Warning, sentence) }
    }
}

/// Returns the problems of topics after those in `known`, each with the ones that it follows from.
pub(super) fn with_effects(
    image: &Image,
    mut known: Vec<Attention>,
    mut about_topics: Vec<(&Topic, Attention)>,
) -> Vec<Attention> {
    let brokers = |known: &[Attention]| -> BTreeSet<NodeId> {
        known.iter().filter_map(|it| it.node_id).map(NodeId).collect()
    };
    let topics = about_topics.iter().map(|(topic, _)| *topic);
    let behind = brokers_behind(image, topics, &brokers(&known));
    known.extend(behind);
    let troubled = brokers(&known);
    about_topics.sort_by_key(|(_, it)| it.severity);
    let (effects, others): (Vec<Attention>, Vec<Attention>) = about_topics
        .into_iter()
        .map(|(topic, it)| Attention { caused_by: causes(image, topic, &troubled), ..it })
        .partition(|it| !it.caused_by.is_empty());
    known.into_iter().chain(shortened(effects)).chain(shortened(others)).collect()
}

/// The replicas that a partition lacks in its ISR. Those that are being added are not missed.
fn missing(partition: &Partition) -> impl Iterator<Item = NodeId> + '_ {
    let is_short = partition.leader.is_none() || partition.isr.len() < partition.factor();
    let is_missed = move |node: &NodeId| {
        let is_out = partition.leader.is_none() || !partition.in_isr(*node);
        is_short && is_out && !partition.adding.contains(node)
    };
    partition.replicas.iter().copied().filter(is_missed)
}

/// Finds brokers in service that lag in several topics, as each does for a while after its start.
fn brokers_behind<'a>(
    image: &Image,
    topics: impl Iterator<Item = &'a Topic>,
    troubled: &BTreeSet<NodeId>,
) -> Vec<Attention> {
    let mut lagging: BTreeMap<NodeId, usize> = BTreeMap::new();
    for topic in topics {
        let led = topic.partitions.values().filter(|partition| partition.leader.is_some());
        let nodes: BTreeSet<NodeId> = led.flat_map(|partition| missing(partition)).collect();
        nodes.difference(troubled).for_each(|node| *lagging.entry(*node).or_default() += 1);
    }
    lagging.retain(|node, topics| *topics > 1 && image.broker(*node).is_some());
    let about = |(node, topics): (NodeId, usize)| {
        let sentence = format!(
            "Broker {node} is in service, but its replicas of {topics} topics are not in sync: it is \
             catching up, or cannot keep up."
        );
        Attention::of_broker(node, sentence)
    };
    lagging.into_iter().map(about).collect()
}

/// The troubled brokers that explain all that is wrong with a topic; none if anything would be left
/// once they are well.
fn causes(image: &Image, topic: &Topic, troubled: &BTreeSet<NodeId>) -> Vec<i32> {
    let mut causes = BTreeSet::new();
    for partition in topic.partitions.values() {
        let (explained, others): (Vec<NodeId>, Vec<NodeId>) =
            missing(partition).partition(|node| troubled.contains(node));
        // Without a leader the others have nobody to catch up with.
        let others_only_wait = partition.leader.is_none()
            && !explained.is_empty()
            && others.iter().all(|node| image.broker(*node).is_some());
        if !others.is_empty() && !others_only_wait {
            return Vec::new();
        }
        causes.extend(explained.iter().map(|node| node.0));
    }
    causes.into_iter().collect()
}

/// Sums up all but the first topics in one line.
fn shortened(mut topics: Vec<Attention>) -> Vec<Attention> {
    if topics.len() <= MAX_NAMED + 1 {
        return topics;
    }
    let more = topics.split_off(MAX_NAMED);
    let causes: BTreeSet<i32> = more.iter().flat_map(|it| &it.caused_by).copied().collect();
    let sentence = match causes.is_empty() {
        true => format!("{} more topics have partitions that need attention.", more.len()),
        false => format!("{} more topics lack replicas, too.", more.len()),
    };
    let caused_by = causes.into_iter().collect();
    topics.push(Attention { caused_by, ..Attention::new(more[0].severity, sentence) });
    topics
}
