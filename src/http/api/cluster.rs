//! An overview of the cluster: its nodes, the state of its partitions, and what needs attention.
//! Nearly all of it comes from this node's committed metadata.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::attention::{Attention, Severity, with_effects};
use crate::api::check;
use crate::api::consoles::Consoles;
use crate::node::Node;
use crate::visible::Visible;
use ottla_metadata::{BrokerRegistration, Image, Partition, Topic};
use ottla_node::security::certificates;
use ottla_topic_config::{self as topic_config, TopicConfigKey};
use ottla_types::NodeId;

/// An overview of the cluster.
#[derive(Debug, Clone, PartialEq, Serialize, ToSchema)]
pub(super) struct ClusterView {
    cluster_id: Option<String>,
    /// The node that answers.
    node_id: i32,
    /// The version of this node.
    version: &'static str,
    /// True if this node is in read-only mode.
    read_only: bool,
    controller: ControllerView,
    /// Present if the node has had no contact with an active controller for longer than the session timeout.
    /// Its metadata may be stale.
    out_of_date: Option<OutOfDate>,
    /// The number of topics.
    topics: usize,
    partitions: PartitionCounts,
    brokers: Vec<BrokerView>,
    /// The problems that need attention: causes first, then topics, the worst first.
    attention: Vec<Attention>,
}

/// How stale the node's metadata is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct OutOfDate {
    /// The time of the last contact with an active controller.
    since_ms: i64,
    /// What is missing, and how to fix it.
    reason: String,
}

/// The active controller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct ControllerView {
    /// The id of the active controller; null if none is known.
    pub node_id: Option<i32>,
    /// The controller epoch (Raft term).
    pub term: u64,
}

/// The number of partitions, in total and by problem.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct PartitionCounts {
    pub total: usize,
    /// Under-replicated partitions: some replicas are not in the ISR.
    pub under_replicated: usize,
    /// Partitions whose ISR is smaller than min.insync.replicas.
    pub under_min_isr: usize,
    /// Partitions without a leader.
    pub offline: usize,
    /// Partitions that are not led by their preferred leader (the first replica).
    pub not_preferred: usize,
    /// Partitions that are being reassigned.
    pub reassigned: usize,
}

/// A broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct BrokerView {
    pub node_id: i32,
    host: String,
    port: u16,
    rack: Option<String>,
    state: BrokerStanding,
    /// The address of its console, if it is known and can be reached from here.
    console: Option<String>,
    /// The number of partitions that it leads.
    leaders: usize,
    /// The number of its replicas.
    replicas: usize,
    /// The number of its replicas that are in sync.
    in_sync: usize,
}

/// The state of a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum BrokerStanding {
    Up,
    Fenced,
    Stopping,
}

/// Shows an overview of the cluster.
#[utoipa::path(
    get,
    path = "/api/v1/cluster",
    tag = "cluster",
    responses((status = 200, body = ClusterView))
)]
pub(super) async fn show(State(node): State<Arc<Node>>, visible: Visible) -> Json<ClusterView> {
    check::begin(&node);
    node.learn_consoles().await;
    Json(view(&node, &visible, &node.image(), controller(&node)))
}

/// Builds the overview from the given metadata and controller.
pub fn view(
    node: &Node,
    visible: &Visible,
    image: &Image,
    controller: ControllerView,
) -> ClusterView {
    let defaults = Arc::clone(&node.live.at(image).topic_defaults);
    // Without Describe on the cluster it has only what Metadata would tell.
    let own_part = (!visible.cluster()).then(|| with_visible_topics(image, visible));
    let image = own_part.as_ref().unwrap_or(image);
    let vitals = if visible.cluster() { node.vitals.attention() } else { Vec::new() };
    let (counts, mut attention) = examine(image, &defaults, controller, vitals);
    attention.retain(|it| {
        it.topic.as_ref().is_none_or(|it| visible.topic(it)) && visible.text(&it.sentence)
    });
    attention.extend(about_certificates(node).filter(|_| visible.cluster()));
    ClusterView {
        cluster_id: image.cluster_id.as_deref().map(str::to_owned),
        node_id: node.id().0,
        version: env!("CARGO_PKG_VERSION"),
        read_only: node.is_read_only(),
        controller,
        out_of_date: out_of_date(node),
        topics: image.topics.len(),
        partitions: counts,
        brokers: brokers(image, &node.consoles),
        attention,
    }
}

fn with_visible_topics(image: &Image, visible: &Visible) -> Image {
    let topics = image.topics.iter().filter(|(name, _)| visible.topic(name));
    let mut part = image.clone();
    part.topics = topics.map(|(name, topic)| (name.clone(), Arc::clone(topic))).collect();
    part
}

fn out_of_date(node: &Node) -> Option<OutOfDate> {
    let lost = node.controller.lost_contact()?;
    let ago = i64::try_from(lost.age.as_millis()).unwrap_or(i64::MAX);
    let since_ms = node.clock.wall().0.saturating_sub(ago);
    Some(OutOfDate { since_ms, reason: lost.reason() })
}

/// Certificates of this node that are not valid, or expire soon.
fn about_certificates(node: &Node) -> impl Iterator<Item = Attention> {
    let now_s = node.clock.wall().0 / 1_000;
    let certificates = node.entrances.certificates().into_iter();
    certificates.filter_map(move |(listener, times)| {
        let sentence = certificates::warning(&listener, times, now_s)?;
        let is_harmless = times.are_good(now_s) && times.unused.is_none();
        let severity = if is_harmless { Severity::Warning } else { Severity::Error };
        Some(Attention::new(severity, sentence))
    })
}

/// The active controller, as far as this node knows.
pub(super) fn controller(node: &Node) -> ControllerView {
    ControllerView {
        node_id: node.controller.active_controller().map(|node| node.0),
        term: node.controller.quorum().epoch,
    }
}

/// Counts the partitions of one topic, in all and by problem.
pub(super) fn count(topic: &Topic, min_isr: usize) -> PartitionCounts {
    let of = |is: fn(&Partition, usize) -> bool| {
        topic.partitions.values().filter(|partition| is(partition, min_isr)).count()
    };
    PartitionCounts {
        total: topic.partitions.len(),
        under_replicated: of(|it, _| it.isr.len() < it.factor()),
        under_min_isr: of(|it, min| it.isr.len() < min.min(it.factor())),
        offline: of(|it, _| it.leader.is_none()),
        not_preferred: of(|it, _| it.leader.is_some() && it.leader.as_ref() != it.replicas.first()),
        reassigned: of(|it, _| it.is_reassigned()),
    }
}

/// `vitals` are the problems that the metadata does not show.
fn examine(
    image: &Image,
    defaults: &BTreeMap<String, String>,
    controller: ControllerView,
    vitals: Vec<Attention>,
) -> (PartitionCounts, Vec<Attention>) {
    let min_isr_key = topic_config::key("min.insync.replicas");
    let mut counts = PartitionCounts::default();
    let mut about_topics = Vec::new();
    for topic in image.topics.values() {
        let topic: &Topic = topic;
        let of_topic = count(topic, min_isr(min_isr_key, topic, defaults));
        counts.total += of_topic.total;
        counts.under_replicated += of_topic.under_replicated;
        counts.under_min_isr += of_topic.under_min_isr;
        counts.offline += of_topic.offline;
        counts.not_preferred += of_topic.not_preferred;
        counts.reassigned += of_topic.reassigned;
        about_topics.extend(about_topic(topic, of_topic).map(|about| (topic, about)));
    }
    let no_controller = controller.node_id.is_none().then(|| {
        let sentence = "No active controller is known: nothing can be changed, and leaders that fail \
                        are not replaced. Start controllers until a majority runs.";
        Attention::new(Severity::Error, sentence.to_owned())
    });
    let about_brokers = image.brokers.values().filter_map(|broker| about_broker(broker));
    let causes = vitals.into_iter().chain(no_controller).chain(about_brokers);
    (counts, with_effects(image, causes.collect(), about_topics))
}

fn min_isr(
    key: Option<&TopicConfigKey>,
    topic: &Topic,
    defaults: &BTreeMap<String, String>,
) -> usize {
    let resolved = key.map(|key| topic_config::resolve(key, &topic.configs, defaults));
    resolved.and_then(|resolved| resolved.value.parse().ok()).unwrap_or(1)
}

/// All registered brokers.
pub(super) fn brokers(image: &Image, consoles: &Consoles) -> Vec<BrokerView> {
    #[derive(Default)]
    struct Held {
        leaders: usize,
        replicas: usize,
        in_sync: usize,
    }
    let mut held: BTreeMap<NodeId, Held> = BTreeMap::new();
    for (_, _, partition) in image.partitions() {
        for node in &partition.replicas {
            held.entry(*node).or_default().replicas += 1;
        }
        for node in &partition.isr {
            held.entry(*node).or_default().in_sync += 1;
        }
        if let Some(node) = partition.leader {
            held.entry(node).or_default().leaders += 1;
        }
    }
    let view = |broker: &Arc<BrokerRegistration>| {
        let held = held.remove(&broker.node_id).unwrap_or_default();
        // If there are several listeners, the last one is usually for clients outside.
        let endpoint = broker.endpoints.last();
        BrokerView {
            node_id: broker.node_id.0,
            host: endpoint.map(|endpoint| endpoint.host.clone()).unwrap_or_default(),
            port: endpoint.map_or(0, |endpoint| endpoint.port),
            rack: broker.rack.clone(),
            state: standing(broker),
            console: consoles.of(broker),
            leaders: held.leaders,
            replicas: held.replicas,
            in_sync: held.in_sync,
        }
    };
    image.brokers.values().map(view).collect()
}

fn standing(broker: &BrokerRegistration) -> BrokerStanding {
    match (broker.fenced, broker.in_controlled_shutdown) {
        (true, _) => BrokerStanding::Fenced,
        (false, true) => BrokerStanding::Stopping,
        (false, false) => BrokerStanding::Up,
    }
}

fn about_topic(topic: &Topic, counts: PartitionCounts) -> Option<Attention> {
    let PartitionCounts { total, offline, under_min_isr, under_replicated, .. } = counts;
    let (severity, sentence) = if offline > 0 {
        let sentence = format!(
            "{offline} of {total} partitions of {} have no leader: they cannot be written or read. \
             Start the brokers that hold their replicas, with their disks.",
            topic.name
        );
        (Severity::Error, sentence)
    } else if under_min_isr > 0 {
        let sentence = format!(
            "{under_min_isr} of {total} partitions of {} have fewer replicas in sync than \
             min.insync.replicas: producers with acks=all are refused.",
            topic.name
        );
        (Severity::Error, sentence)
    } else if under_replicated > 0 {
        let sentence = format!(
            "{under_replicated} of {total} partitions of {} have replicas that are not in sync.",
            topic.name
        );
        (Severity::Warning, sentence)
    } else {
        return None;
    };
    Some(Attention {
        topic: Some(topic.name.as_str().to_owned()),
        ..Attention::new(severity, sentence)
    })
}

fn about_broker(broker: &BrokerRegistration) -> Option<Attention> {
    let node = broker.node_id;
    let sentence = match standing(broker) {
        BrokerStanding::Fenced => {
            format!(
                "Broker {node} is out of service: it is stopped, cannot be reached, or is still starting."
            )
        }
        BrokerStanding::Stopping => {
            format!("Broker {node} is stopping: its partitions get other leaders.")
        }
        BrokerStanding::Up if broker.has_offline_directories => {
            format!(
                "A data directory of broker {node} is offline: the replicas in it are unavailable."
            )
        }
        BrokerStanding::Up => return None,
    };
    Some(Attention::of_broker(node, sentence))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_metadata::{Cause, MetadataRecord};
    use ottla_node::testing::image;
    use ottla_types::{PartitionEpoch, PartitionId};

    /// A cluster with `t-0`, whose replicas are 1, 2 and 3. Those in `isr` are in sync.
    fn with(leader: Option<i32>, isr: &[i32]) -> Image {
        with_topics(&[("t", leader, isr)])
    }

    /// The same with several topics.
    fn with_topics(topics: &[(&str, Option<i32>, &[i32])]) -> Image {
        let created: Vec<(&str, &[i32])> = topics.iter().map(|it| (it.0, &[1][..])).collect();
        let mut image = Image::clone(&image(&created));
        let nodes = |ids: &[i32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
        for (name, leader, isr) in topics {
            let topic = image.topic(name).unwrap();
            let mut state = Partition::clone(topic.partition(PartitionId(0)).unwrap());
            state.replicas = nodes(&[1, 2, 3]);
            state.directories = vec![state.directories[0]; 3];
            state.isr = nodes(isr);
            state.leader = leader.map(NodeId);
            state.partition_epoch = PartitionEpoch(state.partition_epoch.0 + 1);
            let record = MetadataRecord::Partition {
                topic_id: topic.id,
                partition: PartitionId(0),
                state: Arc::new(state),
                cause: Cause::Created,
            };
            image.apply(&record).unwrap();
        }
        image
    }

    #[test]
    fn topics_that_only_lack_a_troubled_broker_are_its_effects() {
        let controller = ControllerView { node_id: Some(1), term: 1 };
        let many = ["a", "b", "c", "d", "e", "f", "g", "h"].map(|it| (it, Some(1), &[1, 2][..]));
        let full = Attention::of_broker(NodeId(2), "Broker 2 is full".to_owned());
        let alone = |name| (name, Some(1), &[1][..]);
        // Broker 3 is fenced in all cases.
        for (topics, vitals, causes, effects) in [
            (many.to_vec(), None, vec!["Broker 3"], vec![vec![3]; 6]),
            (vec![("a", None, &[][..])], None, vec!["Broker 3"], vec![vec![3]]),
            (vec![alone("a"), many[1]], None, vec!["Broker 3", "of a "], vec![vec![3]]),
            (vec![alone("a")], Some(full), vec!["is full", "Broker 3"], vec![vec![2, 3]]),
            (
                vec![alone("a"), alone("b")],
                None,
                vec!["Broker 3", "Broker 2 is in service, but its replicas of 2 topics"],
                vec![vec![2, 3]; 2],
            ),
        ] {
            let (image, vitals) = (with_topics(&topics), vitals.into_iter().collect());
            let (_, all) = examine(&image, &BTreeMap::new(), controller, vitals);
            let (own, following): (Vec<_>, Vec<_>) =
                all.iter().partition(|it| it.caused_by.is_empty());
            assert_eq!(own.len(), causes.len(), "{all:#?}");
            assert!(
                own.iter().zip(causes).all(|(it, part)| it.sentence.contains(part)),
                "{all:#?}"
            );
            let found: Vec<_> = following.iter().map(|it| it.caused_by.clone()).collect();
            assert_eq!(found, effects, "{all:#?}");
        }
    }

    #[test]
    fn overview_lists_the_cause_before_its_effects() {
        let known = ControllerView { node_id: Some(1), term: 1 };
        let unknown = ControllerView { node_id: None, term: 1 };
        let defaults = BTreeMap::from([("min.insync.replicas".to_owned(), "2".to_owned())]);
        // Broker 3 is fenced in all cases.
        for (leader, isr, controller, subjects, counts) in [
            (Some(1), &[1, 2, 3][..], known, vec!["Broker 3"], [0, 0, 0, 0]),
            (Some(1), &[1, 2], known, vec!["Broker 3", "of t "], [1, 0, 0, 0]),
            (Some(2), &[2], known, vec!["Broker 3", "of t "], [1, 1, 0, 1]),
            (None, &[], known, vec!["Broker 3", "of t "], [1, 1, 1, 0]),
            (Some(1), &[1, 2], unknown, vec!["controller", "Broker 3", "of t "], [1, 0, 0, 0]),
        ] {
            let (it, attention) = examine(&with(leader, isr), &defaults, controller, Vec::new());
            assert_eq!(attention.len(), subjects.len(), "{attention:?}");
            for (found, subject) in attention.iter().zip(subjects) {
                assert!(found.sentence.contains(subject), "{leader:?} {isr:?}: {attention:?}");
                assert_eq!(found.topic.as_deref(), (subject == "of t ").then_some("t"));
            }
            let found = [it.under_replicated, it.under_min_isr, it.offline, it.not_preferred];
            assert_eq!(found, counts, "{leader:?} {isr:?}");
        }
    }

    #[test]
    fn broker_view_counts_leaders_replicas_and_in_sync_replicas() {
        let brokers = brokers(&with(Some(2), &[1, 2]), &Consoles::default());
        let found: Vec<_> =
            brokers.iter().map(|it| (it.state, it.leaders, it.replicas, it.in_sync)).collect();
        let expected = [
            (BrokerStanding::Up, 0, 1, 1),
            (BrokerStanding::Up, 1, 1, 1),
            (BrokerStanding::Fenced, 0, 1, 0),
        ];
        assert_eq!(found, expected);
    }
}
