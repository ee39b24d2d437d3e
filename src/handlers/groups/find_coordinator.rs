//! FindCoordinator (key 10), versions 0-6: the coordinator of a group or of a transactional id, and from
//! version 6 of a share partition; of many at once from version 4.
//!
//! The coordinator is the leader of the key's partition of an internal topic; its address is the one
//! for the client's listener. The first request creates the topic. Unlike Kafka, the answer then
//! waits for it, at most a second, so that the first client need not ask again. It also waits for the
//! successor of a coordinator that is probably dead.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::election_wait::once_elected;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_coordinator::partition_of;
use ottla_coordinator::transaction_coordinator::TransactionCoordinator;
use ottla_metadata::{BrokerRegistration, Image, MetadataSource, features, topic_name};
use ottla_net::server::RequestContext;
use ottla_node::auto_create::{AutoCreate, CREATION_WAIT};
use ottla_node::connections::endpoint;
use ottla_protocol::Str;
use ottla_protocol::messages::find_coordinator::{
    Coordinator, FindCoordinatorRequest, FindCoordinatorResponse,
};
use ottla_replication::Replicas;
use ottla_types::share::SharePartitionKey;
use ottla_types::{ErrorCode, TopicName};

pub(crate) struct FindCoordinator {
    pub metadata: Arc<dyn MetadataSource>,
    /// They notice first that a leader is gone.
    pub replicas: Arc<Replicas>,
    pub groups: Arc<GroupCoordinator>,
    pub transactions: Arc<TransactionCoordinator>,
    /// Creates the coordinators' topics.
    pub auto_create: AutoCreate,
}

/// Kafka's number for keys that are groups.
const GROUP: i8 = 0;
/// Kafka's number for keys that are transactional ids.
const TRANSACTION: i8 = 1;
/// Kafka's number for keys that are share partitions: `group:topicId:partition`.
const SHARE: i8 = 2;
/// The first version with such keys.
const WITH_SHARES: i16 = 6;
/// The first version with many keys.
const BATCHED: i16 = 4;

impl Handler for FindCoordinator {
    type Request = FindCoordinatorRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<FindCoordinatorRequest>,
    ) -> Outcome<FindCoordinatorResponse> {
        let missing = topic(call.request.key_type)
            .filter(|topic| self.metadata.image().topic(topic).is_none())
            .filter(|_| keys(&call.request).iter().any(|key| is_valid(&call, key)));
        if missing.is_none() && !self.awaits_election(&call.request) {
            return Outcome::Now(self.respond(&call));
        }
        Outcome::later(async move {
            if let Some(missing) = missing {
                let topic = [TopicName::new(missing)];
                self.auto_create.create(&topic, &call.context, CREATION_WAIT).await;
            }
            once_elected(&*self.metadata, || self.awaits_election(&call.request)).await;
            self.respond(&call)
        })
    }
}

impl FindCoordinator {
    /// True if a coordinator that the client asks for is probably dead.
    fn awaits_election(&self, request: &FindCoordinatorRequest) -> bool {
        if !self.replicas.may_suspect_any() {
            return false;
        }
        let image = self.metadata.image();
        keys(request).iter().any(|key| {
            let leader = self.leader(&image, request.key_type, key);
            leader.is_ok_and(|leader| self.replicas.is_suspect(leader))
        })
    }

    /// Returns the broker that coordinates a key.
    fn leader<'a>(
        &self,
        image: &'a Image,
        key_type: i8,
        key: &str,
    ) -> Result<&'a BrokerRegistration, ErrorCode> {
        let missing = ErrorCode::CoordinatorNotAvailable;
        let topic = topic(key_type).ok_or(ErrorCode::InvalidRequest)?;
        let topic = image.topic(topic).ok_or(missing)?;
        let partition = match key_type {
            TRANSACTION => self.transactions.partition_for(key),
            SHARE => {
                // Written anew, because `07` and `7` name the same partition.
                let key = SharePartitionKey::parse(key).ok_or(ErrorCode::InvalidRequest)?;
                let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
                partition_of(&key.to_string(), count)
            }
            _ => self.groups.partition_for(key),
        };
        let partition = topic.partition(partition.ok_or(missing)?);
        let leader = partition.and_then(|it| it.leader).ok_or(missing)?;
        image.broker(leader).map(|broker| &**broker).ok_or(missing)
    }

    fn respond(&self, call: &Call<FindCoordinatorRequest>) -> FindCoordinatorResponse {
        let Call { context, version, request, .. } = call;
        let image = self.metadata.image();
        let find = |key: &Str| {
            if !is_valid(call, key) {
                let why = "A share partition's key is group:topicId:partition, from version 6 on.";
                return none(key, ErrorCode::InvalidRequest, Some(why.to_owned()));
            }
            let found = self.find(&image, request.key_type, key, context);
            found.unwrap_or_else(|error| {
                let missing = topic(request.key_type).filter(|it| image.topic(it).is_none());
                none(key, error, missing.and_then(|it| self.auto_create.shortage(it)))
            })
        };
        if *version >= BATCHED {
            let coordinators = request.coordinator_keys.iter().map(find).collect();
            return FindCoordinatorResponse { coordinators, ..Default::default() };
        }
        let found = find(&request.key);
        FindCoordinatorResponse {
            error_code: found.error_code,
            error_message: found.error_message,
            node_id: found.node_id,
            host: found.host,
            port: found.port,
            ..Default::default()
        }
    }

    fn find(
        &self,
        image: &Image,
        key_type: i8,
        key: &Str,
        context: &RequestContext,
    ) -> Result<Coordinator, ErrorCode> {
        let missing = ErrorCode::CoordinatorNotAvailable;
        let broker = self.leader(image, key_type, key)?;
        if self.replicas.is_suspect(broker)
            || (key_type == TRANSACTION && !all_know_transactions(image))
        {
            return Err(missing);
        }
        let endpoint = endpoint(image, broker.node_id, &context.listener).ok_or(missing)?;
        Ok(Coordinator {
            key: key.clone(),
            node_id: broker.node_id.0,
            host: endpoint.host.as_str().into(),
            port: endpoint.port.into(),
            error_code: ErrorCode::None.code(),
            error_message: None,
        })
    }
}

/// A broker of release 0.1.0 has no transactions. As a group's coordinator it would count the offsets
/// in an open one. So they begin once no such broker is left.
fn all_know_transactions(image: &Image) -> bool {
    let knows = |known| features::range(known, features::TRANSACTION_VERSION).1 > 0;
    image.brokers.values().all(|broker| knows(&broker.features))
}

/// Versions up to 3 have one key, later ones a list.
fn keys(request: &FindCoordinatorRequest) -> &[Str] {
    match &request.coordinator_keys[..] {
        [] => std::slice::from_ref(&request.key),
        keys => keys,
    }
}

/// Any text names a group or a transactional id, but not a share partition.
fn is_valid(call: &Call<FindCoordinatorRequest>, key: &str) -> bool {
    call.request.key_type != SHARE
        || (call.version >= WITH_SHARES && SharePartitionKey::parse(key).is_some())
}

/// The topic whose partitions' leaders coordinate keys of that type.
fn topic(key_type: i8) -> Option<&'static str> {
    match key_type {
        GROUP => Some(topic_name::CONSUMER_OFFSETS),
        TRANSACTION => Some(topic_name::TRANSACTION_STATE),
        SHARE => Some(topic_name::SHARE_GROUP_STATE),
        _ => None,
    }
}

fn none(key: &Str, error: ErrorCode, why: Option<String>) -> Coordinator {
    Coordinator {
        key: key.clone(),
        node_id: -1,
        host: Str::default(),
        port: -1,
        error_code: error.code(),
        error_message: Some(why.as_deref().unwrap_or(error.message()).into()),
    }
}
