//! Metadata (key 3), versions 0-13: brokers, the controller, topics with leaders, replicas, ISR.
//!
//! - Brokers: unfenced ones only, each with its endpoint on the client's listener. If all are
//!   fenced, this broker lists itself, unlike Kafka: librdkafka drops every broker that is not
//!   listed, and after an empty list has none left to ask (seen with 2.12). For it, lost brokers
//!   stay on the list for a while.
//! - A broker that is cut off leaves itself out for the clients of its partitions, as if it were fenced. They
//!   would otherwise ask only this one, and never learn of its successors.
//! - Controller: the active one if it is a listed broker, else any, as every broker forwards.
//! - Leaders: while one is probably dead, the response waits for its successors. If there are none
//!   after half a second, it is LEADER_NOT_AVAILABLE.
//! - Missing topics: they are created if both the client and `auto.create.topics.enable` allow it.
//!   Unlike Kafka, the response then waits for the topic, at most a second, so that a first produce
//!   need not ask again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::dispatch::{Call, Handler, Outcome};
use crate::election_wait::once_elected_after;
use crate::large::{Describe, Turn, keep_first};
use crate::operations::{CLUSTER_OPERATIONS, NOT_REQUESTED, TOPIC_OPERATIONS};
use crate::topics::guards::may_create_topic;
use ottla_controller::Controller;
use ottla_metadata::topic_name::is_unlisted;
use ottla_metadata::{BrokerRegistration, Image, MetadataSource, Partition, Topic};
use ottla_net::client::SOFTWARE_NAME;
use ottla_node::auto_create::{AutoCreate, CREATION_WAIT};
use ottla_node::background::lost_brokers::LostBrokers;
use ottla_node::connections::endpoint;
use ottla_protocol::Estimate;
use ottla_protocol::codec::Str;
use ottla_protocol::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker,
    MetadataResponsePartition, MetadataResponseTopic,
};
use ottla_replication::Replicas;
use ottla_types::{ErrorCode, NodeId, PartitionId, TopicId, TopicName};

/// The first version in which topics can be asked for by their ids.
const TOPIC_IDS: i16 = 12;

/// The approximate sizes of a topic without its name, and of a partition with three replicas.
const TOPIC_BYTES: usize = 32;
const PARTITION_BYTES: usize = 48;

/// The time that the controller has to create topics, however long the request was queued.
const MIN_CREATION_WAIT: Duration = Duration::from_millis(100);

pub(crate) struct Metadata {
    pub node_id: NodeId,
    pub metadata: Arc<dyn MetadataSource>,
    /// They notice first that a leader is gone.
    pub replicas: Arc<Replicas>,
    pub controller: Arc<Controller>,
    pub auto_create: AutoCreate,
    pub lost_brokers: Arc<LostBrokers>,
}

impl Handler for Metadata {
    type Request = MetadataRequest;

    async fn handle(self: Arc<Self>, call: Call<MetadataRequest>) -> Outcome<MetadataResponse> {
        self.respond(call, Duration::ZERO)
    }
}

impl Describe for Metadata {
    fn estimate(&self, request: &MetadataRequest, version: i16, size: &mut Estimate) {
        let image = self.metadata.image();
        match named(request, version) {
            Some(topics) => size.add(
                topics.iter().map(|topic| find(&image, topic).map_or(TOPIC_BYTES, topic_bytes)),
            ),
            None => size.add(image.topics.values().map(topic_bytes)),
        }
    }

    async fn handle_large(
        self: Arc<Self>,
        call: Call<MetadataRequest>,
        turn: Arc<Turn>,
    ) -> Outcome<MetadataResponse> {
        self.respond(call, turn.queued)
    }

    fn drop_repeats(request: &mut MetadataRequest) {
        if let Some(topics) = &mut request.topics {
            keep_first(topics, |topic| name_of(topic).cloned().ok_or(topic.topic_id));
        }
    }
}

impl Metadata {
    /// Answers a request that has been `queued` for so long.
    fn respond(
        self: Arc<Self>,
        call: Call<MetadataRequest>,
        queued: Duration,
    ) -> Outcome<MetadataResponse> {
        let image = self.metadata.image();
        let mut missing = missing_topics(&image, &call.request, call.version);
        self.auto_create.leave_out_deleted(&image, &mut missing);
        // Without a session the wait for the current ACLs would be in vain.
        let creates = !missing.is_empty()
            && self.auto_create.is_enabled()
            && (call.rights.is_none() || self.replicas.is_live());
        if !creates && !self.awaits_election(&call) {
            return Outcome::Now(self.response_now(&call));
        }
        Outcome::in_turn(async move {
            if creates {
                let wait = CREATION_WAIT.saturating_sub(queued).max(MIN_CREATION_WAIT);
                // A cut may have begun within the session (rule `revocation`).
                if let Some(rights) = &call.rights {
                    let (is_current, rights) =
                        (self.controller.catch_up(wait).await, rights.current());
                    missing.retain(|topic| is_current && may_create_topic(&rights, topic));
                }
                self.auto_create.create(&missing, &call.context, wait).await;
            }
            once_elected_after(queued, &*self.metadata, || self.awaits_election(&call)).await;
            self.response_now(&call)
        })
    }

    /// True if the leader of a partition that the client asks about is probably dead.
    fn awaits_election(&self, call: &Call<MetadataRequest>) -> bool {
        let is_lost = |broker: &BrokerRegistration| self.replicas.is_suspect(broker);
        self.replicas.may_suspect_any()
            && requests_topic_led_by(&self.metadata.image(), &call.request, call.version, is_lost)
    }

    /// Tools keep this broker: it may be the only one that they reach.
    fn sends_elsewhere(&self, image: &Image, call: &Call<MetadataRequest>) -> bool {
        let Call { context, version, request, .. } = call;
        self.replicas.is_cut_off()
            && context.client_software.get().is_none_or(|it| it.name != SOFTWARE_NAME)
            && named(request, *version).is_some()
            && requests_topic_led_by(image, request, *version, |it| it.node_id == self.node_id)
    }

    fn response_now(&self, call: &Call<MetadataRequest>) -> MetadataResponse {
        let Call { context, version, request, .. } = call;
        let image = self.metadata.image();
        let listener = &context.listener;
        let lost = self.lost_brokers.listed_for(&image, context.client_software.get());
        let mut brokers = brokers(&image, listener, self.node_id, &lost);
        let left_out =
            (brokers.len() > 1 && self.sends_elsewhere(&image, call)).then_some(self.node_id);
        brokers.retain(|broker| Some(NodeId(broker.node_id)) != left_out);
        let active = self.controller.active_controller().map_or(-1, |node| node.0);
        let controller_id = match brokers.iter().any(|broker| broker.node_id == active) {
            true => active,
            false => brokers.first().map_or(-1, |broker| broker.node_id),
        };
        let view = View {
            image: &image,
            listener,
            is_suspect: &|broker| {
                Some(broker.node_id) == left_out || self.replicas.is_suspect(broker)
            },
            operations: operations(request.include_topic_authorized_operations, TOPIC_OPERATIONS),
            leaves_out: *version == 0,
        };
        MetadataResponse {
            throttle_time_ms: 0,
            brokers,
            cluster_id: image.cluster_id.as_deref().map(Into::into),
            controller_id,
            topics: topics(&view, request, *version),
            cluster_authorized_operations: operations(
                request.include_cluster_authorized_operations,
                CLUSTER_OPERATIONS,
            ),
            error_code: ErrorCode::None.code(),
        }
    }
}

/// Returns the brokers that a response of broker `this` lists, `lost` ones among them.
pub fn brokers(
    image: &Image,
    listener: &str,
    this: NodeId,
    lost: &BTreeSet<NodeId>,
) -> Vec<MetadataResponseBroker> {
    if image.brokers.values().any(|broker| !broker.fenced && broker.endpoint(listener).is_some()) {
        return listed(image, listener, |broker| !broker.fenced || lost.contains(&broker.node_id));
    }
    listed(image, listener, |broker| broker.node_id == this)
}

/// Returns the brokers that are `such`, with their endpoints on `listener`.
fn listed(
    image: &Image,
    listener: &str,
    such: impl Fn(&BrokerRegistration) -> bool,
) -> Vec<MetadataResponseBroker> {
    let brokers = image.brokers.values().filter(|broker| such(broker));
    let with_endpoint = brokers.filter_map(|broker| Some((broker, broker.endpoint(listener)?)));
    with_endpoint
        .map(|(broker, endpoint)| MetadataResponseBroker {
            node_id: broker.node_id.0,
            host: endpoint.host.as_str().into(),
            port: endpoint.port.into(),
            rack: broker.rack.as_deref().map(Into::into),
        })
        .collect()
}

/// Returns the requested names that do not exist and may be created. Invalid ones are left out, so
/// that the controller is not asked about them each time that a client refreshes its metadata.
fn missing_topics(image: &Image, request: &MetadataRequest, version: i16) -> Vec<TopicName> {
    let may_create = version < 4 || request.allow_auto_topic_creation;
    let requested = request.topics.iter().flatten();
    requested
        .filter_map(|topic| topic.name.as_ref())
        .filter(|name| may_create && why_missing(name) != ErrorCode::InvalidTopicException)
        .map(|name| TopicName::new(name))
        .filter(|name| image.topic(name).is_none())
        .collect()
}

fn operations(is_requested: bool, all: i32) -> i32 {
    if is_requested { all } else { NOT_REQUESTED }
}

/// The data for a response.
struct View<'a> {
    image: &'a Image,
    listener: &'a str,
    is_suspect: &'a dyn Fn(&BrokerRegistration) -> bool,
    operations: i32,
    /// Version 0 cannot tell which replicas are offline: it leaves them out, with an error.
    leaves_out: bool,
}

/// Returns the topics that the client asks about by name or id, or nothing if it asks about all.
/// Version 0 asks about all with an empty list, later ones with a null one.
fn named(request: &MetadataRequest, version: i16) -> Option<&[MetadataRequestTopic]> {
    request.topics.as_deref().filter(|topics| version > 0 || !topics.is_empty())
}

/// Returns the name of a topic that is asked for by name. Java clients that ask for a topic by its id
/// send an empty name with it.
fn name_of(topic: &MetadataRequestTopic) -> Option<&Str> {
    let has_id = !topic.topic_id.is_nil();
    topic.name.as_ref().filter(|name| !(has_id && name.is_empty()))
}

fn find<'a>(image: &'a Image, topic: &MetadataRequestTopic) -> Option<&'a Arc<Topic>> {
    match name_of(topic) {
        Some(name) => image.topic(name),
        None => image.topic_by_id(TopicId(topic.topic_id)),
    }
}

/// The approximate size of a topic in a response that lists its partitions.
pub(crate) fn topic_bytes(topic: &Arc<Topic>) -> usize {
    TOPIC_BYTES + topic.name.len() + topic.partitions.len() * PARTITION_BYTES
}

/// True if one of these brokers leads a partition that the client asks about.
fn requests_topic_led_by(
    image: &Image,
    request: &MetadataRequest,
    version: i16,
    such: impl Fn(&BrokerRegistration) -> bool,
) -> bool {
    let is_led = |topic: &Arc<Topic>| {
        let leaders = topic.partitions.values().filter_map(|partition| partition.leader);
        leaders.filter_map(|leader| image.broker(leader)).any(|leader| such(leader))
    };
    match named(request, version) {
        Some(requested) => requested.iter().filter_map(|topic| find(image, topic)).any(is_led),
        None => image.topics.values().any(is_led),
    }
}

fn topics(view: &View<'_>, request: &MetadataRequest, version: i16) -> Vec<MetadataResponseTopic> {
    let Some(requested) = named(request, version) else {
        let topics = view.image.topics.values().filter(|topic| !is_unlisted(&topic.name));
        return topics.map(|topic| described(view, topic)).collect();
    };
    let is_by_name = |it: &MetadataRequestTopic| it.name.is_some() && it.topic_id.is_nil();
    if version < TOPIC_IDS && !requested.iter().all(is_by_name) {
        let refuse = |requested: &MetadataRequestTopic| {
            missing(requested.name.as_ref(), TopicId(requested.topic_id), ErrorCode::InvalidRequest)
        };
        return requested.iter().map(refuse).collect();
    }
    let found = requested.iter().map(|requested| match name_of(requested) {
        Some(name) => match view.image.topic(name) {
            Some(topic) => described(view, topic),
            None => missing(Some(name), TopicId::ZERO, why_missing(name)),
        },
        None => match view.image.topic_by_id(TopicId(requested.topic_id)) {
            Some(topic) => described(view, topic),
            None => missing(None, TopicId(requested.topic_id), ErrorCode::UnknownTopicId),
        },
    });
    found.collect()
}

fn why_missing(name: &str) -> ErrorCode {
    match ottla_metadata::topic_name::validate(name) {
        Ok(()) => ErrorCode::UnknownTopicOrPartition,
        Err(_) => ErrorCode::InvalidTopicException,
    }
}

fn missing(name: Option<&Str>, id: TopicId, error: ErrorCode) -> MetadataResponseTopic {
    MetadataResponseTopic {
        error_code: error.code(),
        name: name.cloned(),
        topic_id: id.0,
        topic_authorized_operations: NOT_REQUESTED,
        ..Default::default()
    }
}

fn described(view: &View<'_>, topic: &Topic) -> MetadataResponseTopic {
    MetadataResponseTopic {
        error_code: ErrorCode::None.code(),
        name: Some(topic.name.as_str().into()),
        topic_id: topic.id.0,
        is_internal: topic.is_internal(),
        partitions: topic.partitions.iter().map(|(id, p)| partition(view, *id, p)).collect(),
        topic_authorized_operations: view.operations,
    }
}

fn partition(view: &View<'_>, id: PartitionId, found: &Partition) -> MetadataResponsePartition {
    let reachable = |node: &NodeId| endpoint(view.image, *node, view.listener).is_some();
    let (error, leader) = match found.leader {
        Some(leader) if view.image.broker(leader).is_some_and(|it| (view.is_suspect)(it)) => {
            (ErrorCode::LeaderNotAvailable, NodeId::NONE)
        }
        Some(leader) if reachable(&leader) => (ErrorCode::None, leader),
        Some(leader) if view.image.broker(leader).is_some_and(|broker| !broker.fenced) => {
            (ErrorCode::ListenerNotFound, NodeId::NONE)
        }
        _ => (ErrorCode::LeaderNotAvailable, NodeId::NONE),
    };
    let mut described = MetadataResponsePartition {
        error_code: error.code(),
        partition_index: id.0,
        leader_id: leader.0,
        leader_epoch: found.leader_epoch.0,
        replica_nodes: numbers(&found.replicas),
        isr_nodes: numbers(view.image.in_sync(found).0),
        offline_replicas: offline(view.image, found, reachable),
    };
    if view.leaves_out && !described.offline_replicas.is_empty() {
        let is_online = |node: &i32| !described.offline_replicas.contains(node);
        described.replica_nodes.retain(is_online);
        described.isr_nodes.retain(is_online);
        if error.is_none() {
            described.error_code = ErrorCode::ReplicaNotAvailable.code();
        }
    }
    described
}

/// Returns the replicas that cannot serve: their broker is unreachable, or their data directory
/// offline.
pub(crate) fn offline(
    image: &Image,
    partition: &Partition,
    reachable: impl Fn(&NodeId) -> bool,
) -> Vec<i32> {
    let lost: Vec<NodeId> = image.offline_replicas(partition).collect();
    let replicas = partition.replicas.iter();
    replicas.filter(|node| !reachable(node) || lost.contains(node)).map(|node| node.0).collect()
}

/// Returns node ids as the wire has them.
pub(crate) fn numbers(nodes: &[NodeId]) -> Vec<i32> {
    nodes.iter().map(|node| node.0).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use uuid::Uuid;

    use super::*;
    use ottla_metadata::MetadataRecord;
    use ottla_metadata::topic_name::GROUP_HISTORY;
    use ottla_node::testing as world;

    #[test]
    fn metadata_auto_creates_only_valid_topic_names_and_only_if_allowed() {
        let topic =
            |name: &str| MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
        let request = |allow| MetadataRequest {
            topics: Some(["fine", "not/fine", "", ".."].map(topic).into()),
            allow_auto_topic_creation: allow,
            ..Default::default()
        };
        let image = Image::default();
        let fine = vec![TopicName::new("fine")];
        assert_eq!(missing_topics(&image, &request(true), 13), fine);
        assert_eq!(missing_topics(&image, &request(false), 13), []);
        assert_eq!(missing_topics(&image, &request(false), 3), fine, "older ones cannot say no");
    }

    #[test]
    fn metadata_waits_for_an_election_only_for_topics_of_the_lost_leader() {
        let image = world::image(&[("orders", &[1, 2]), ("drafts", &[2])]);
        let waits = |topics: Option<Vec<MetadataRequestTopic>>, version| {
            let request = MetadataRequest { topics, ..Default::default() };
            requests_topic_led_by(&image, &request, version, |broker| broker.node_id == NodeId(1))
        };
        let by_name = |name: &str| {
            Some(vec![MetadataRequestTopic { name: Some(name.into()), ..Default::default() }])
        };
        let by_id = |topic_id| Some(vec![MetadataRequestTopic { topic_id, name: None }]);
        assert!(waits(by_name("orders"), 13) && waits(by_id(world::topic_id(0).0), 13));
        assert!(!waits(by_name("drafts"), 13) && !waits(by_id(world::topic_id(1).0), 13));
        assert!(!waits(by_name("unknown"), 13));
        assert!(waits(None, 13) && waits(Some(Vec::new()), 0), "all topics");
        assert!(!waits(Some(Vec::new()), 13), "no topic");
    }

    #[test]
    fn metadata_lists_the_group_history_topic_only_if_it_is_named() {
        let mut image = Image::default();
        for (id, name) in [(1, "orders"), (2, GROUP_HISTORY)] {
            let (name, topic_id) = (TopicName::new(name), TopicId(Uuid::from_u128(id)));
            image.apply(&MetadataRecord::Topic { name, topic_id }).unwrap();
        }
        let (listener, leaves_out) = ("PLAINTEXT", false);
        let view =
            View { image: &image, listener, is_suspect: &|_| false, operations: 0, leaves_out };
        let names = |topics: Option<Vec<MetadataRequestTopic>>| -> Vec<String> {
            let request = MetadataRequest { topics, ..Default::default() };
            let listed = super::topics(&view, &request, 13);
            listed.into_iter().map(|topic| topic.name.unwrap().to_string()).collect()
        };
        assert_eq!(names(None), ["orders"]);
        let named = MetadataRequestTopic { name: Some(GROUP_HISTORY.into()), ..Default::default() };
        assert_eq!(names(Some(vec![named])), [GROUP_HISTORY]);
    }
}
