//! The brokers of the sources: which of them leads a partition, and links to them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;

use crate::link::{Link, Route, checked, refusal};
use crate::source::SourceSeams;
use ottla_client::ClusterOptions;
use ottla_metadata::{Mirror, MirroredTopic, Mirrors, SourceConnection};
use ottla_net::{HostPort, Network};
use ottla_protocol::messages::metadata::MetadataResponse;
use ottla_types::{
    ErrorCode, LeaderEpoch, NodeId, PartitionId, TopicId, TopicName, TopicPartition,
};

/// The time after which one more broker is asked for the metadata, beside those that are silent.
const ASK_ANOTHER: Duration = Duration::from_secs(1);
/// The most brokers that are asked at a time.
const MAX_REQUESTS: usize = 3;

/// The sources that this node has used. Their key stores are opened once.
pub struct Sources {
    pub seams: SourceSeams,
    client_id: String,
    opened: Mutex<BTreeMap<String, Arc<SourceBrokers>>>,
}

impl Sources {
    pub fn new(seams: SourceSeams, node: NodeId) -> Sources {
        Sources { seams, client_id: format!("ottla-mirror-{node}"), opened: Mutex::default() }
    }

    pub async fn of(&self, mirror: &Mirror) -> Result<Arc<SourceBrokers>, String> {
        let opened = self.opened.lock().get(&mirror.cluster_id).cloned();
        if let Some(opened) = opened.filter(|it| it.connection == mirror.connection) {
            return Ok(opened);
        }
        let secured = self.seams.secured(&mirror.connection, &self.client_id).await;
        let (options, network) =
            secured.map_err(|error| format!("the source's settings cannot be used: {error}"))?;
        let brokers = Arc::new(SourceBrokers {
            cluster_id: mirror.cluster_id.clone(),
            connection: mirror.connection.clone(),
            options,
            network,
            known: Mutex::default(),
            turn: AtomicUsize::new(0),
            idle: Mutex::default(),
        });
        self.opened.lock().insert(mirror.cluster_id.clone(), Arc::clone(&brokers));
        Ok(brokers)
    }

    /// Forgets the sources of stopped mirrors, with their secrets and links.
    pub fn retain(&self, mirrors: &Mirrors) {
        self.opened.lock().retain(|cluster_id, _| mirrors.sources.contains_key(cluster_id));
    }
}

/// The brokers of one source.
pub struct SourceBrokers {
    cluster_id: String,
    connection: SourceConnection,
    options: ClusterOptions,
    network: Arc<dyn Network>,
    /// The addresses in the last metadata.
    known: Mutex<Vec<HostPort>>,
    /// Brokers are asked in turn: one that is cut off from its cluster tells old leaders for ever.
    turn: AtomicUsize,
    idle: Mutex<BTreeMap<HostPort, Link>>,
}

impl SourceBrokers {
    /// Returns a link that is kept, or a new one.
    pub async fn link(&self, address: &HostPort) -> Result<Link, String> {
        let kept = self.idle.lock().remove(address);
        match kept.filter(|link| !link.is_closed()) {
            Some(link) => Ok(link),
            None => self.connect(address).await,
        }
    }

    pub async fn connect(&self, address: &HostPort) -> Result<Link, String> {
        Link::connect(&self.network, address, &self.options, &self.cluster_id).await
    }

    /// Keeps a link that has worked, for the next caller.
    pub fn keep(&self, link: Link) {
        self.idle.lock().insert(link.address().clone(), link);
    }

    /// Asks for the leaders of the partitions of `topics`.
    pub async fn routes(&self, topics: &[TopicName]) -> Result<Routes, String> {
        let mut addresses = self.addresses().into_iter();
        let mut requests = FuturesUnordered::new();
        let mut reasons = BTreeSet::new();
        loop {
            if requests.len() < MAX_REQUESTS
                && let Some(address) = addresses.next()
            {
                requests.push(self.routes_from(address, topics));
            }
            match tokio::time::timeout(ASK_ANOTHER, requests.next()).await {
                Ok(Some(Ok(routes))) => return Ok(routes),
                Ok(Some(Err(reason))) => drop(reasons.insert(reason)),
                // Always the same one, so that the log says it once.
                Ok(None) => return Err(reasons.pop_first().unwrap_or_default()),
                Err(_) => {}
            }
        }
    }

    fn addresses(&self) -> Vec<HostPort> {
        let mut addresses = self.known.lock().clone();
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        let first = turn.checked_rem(addresses.len()).unwrap_or(0);
        addresses.rotate_left(first);
        for address in &self.options.bootstrap {
            if !addresses.contains(address) {
                addresses.push(address.clone());
            }
        }
        addresses
    }

    async fn routes_from(&self, address: HostPort, topics: &[TopicName]) -> Result<Routes, String> {
        let link = self.link(&address).await?;
        let routes = Routes::of(&link.metadata(topics).await?);
        let known: Vec<HostPort> = routes.brokers.values().cloned().collect();
        self.keep(link);
        self.idle.lock().retain(|address, _| known.contains(address));
        *self.known.lock() = known;
        Ok(routes)
    }
}

/// The reason why a partition cannot be read at the source, with its sentence.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoRoute {
    #[error("the partition has no leader at the source")]
    NoLeader,
    #[error("the source no longer has the topic; its records here stay")]
    Deleted,
    #[error("the topic was made again at the source: {0}")]
    MadeAgain(String),
    #[error("{}", refusal(*.0))]
    Refused(ErrorCode),
}

/// What one broker of the source says of the leaders.
#[derive(Debug)]
pub struct Routes {
    brokers: BTreeMap<NodeId, HostPort>,
    topics: BTreeMap<TopicName, Result<Leaders, ErrorCode>>,
}

#[derive(Debug)]
struct Leaders {
    topic_id: TopicId,
    partitions: BTreeMap<PartitionId, (NodeId, LeaderEpoch)>,
}

impl Routes {
    fn of(response: &MetadataResponse) -> Routes {
        let brokers = response.brokers.iter().filter_map(|broker| {
            let address = HostPort::new(broker.host.as_str(), u16::try_from(broker.port).ok()?);
            Some((NodeId(broker.node_id), address))
        });
        let topics = response.topics.iter().filter_map(|topic| {
            let partitions = topic.partitions.iter().map(|it| {
                (
                    PartitionId(it.partition_index),
                    (NodeId(it.leader_id), LeaderEpoch(it.leader_epoch)),
                )
            });
            let leaders =
                Leaders { topic_id: TopicId(topic.topic_id), partitions: partitions.collect() };
            let name = TopicName::new(topic.name.as_deref()?);
            Some((name, checked(topic.error_code).map(|()| leaders)))
        });
        Routes { brokers: brokers.collect(), topics: topics.collect() }
    }

    /// Finds the source of one partition of a mirrored topic.
    pub fn find(&self, topic: &MirroredTopic, partition: PartitionId) -> Result<Route, NoRoute> {
        let leaders = match self.topics.get(&topic.source_topic) {
            Some(Ok(leaders)) => leaders,
            Some(Err(ErrorCode::UnknownTopicOrPartition)) => return Err(NoRoute::Deleted),
            Some(Err(ErrorCode::LeaderNotAvailable)) | None => return Err(NoRoute::NoLeader),
            Some(Err(code)) => return Err(NoRoute::Refused(*code)),
        };
        let topic_id = leaders.topic_id;
        if let Some(expected) = topic.source_topic_id
            && ![expected, topic_id].contains(&TopicId::ZERO)
            && topic_id != expected
        {
            return Err(NoRoute::MadeAgain(format!("its id is {topic_id}, and was {expected}")));
        }
        // A broker that lags knows fewer partitions for a moment. So this alone proves nothing.
        let (leader, leader_epoch) =
            *leaders.partitions.get(&partition).ok_or(NoRoute::NoLeader)?;
        let address = self.brokers.get(&leader).ok_or(NoRoute::NoLeader)?.clone();
        let topic_partition = TopicPartition { topic: topic.source_topic.clone(), partition };
        Ok(Route { address, topic_partition, topic_id, leader_epoch })
    }
}
