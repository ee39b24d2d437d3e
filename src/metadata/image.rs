//! The state of the cluster at one position of the metadata log. It is persistent: a clone is cheap
//! and shares everything that does not differ.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};
use uuid::Uuid;

use crate::done_commands::DoneCommands;
use crate::features::{
    self, ACCESS_IS_STORED, BALANCE_IS_STORED, CORDONS_ARE_STORED, ELIGIBLE_LEADER_REPLICAS,
    KRAFT_LEVEL, KRAFT_VERSION, METADATA_VERSION, MIRROR_VERSION, REMOTE_VERSION,
    RESTORES_ARE_STORED, SHARE_VERSION, STANDBYS_ARE_STORED, STREAMS_VERSION, unset_level,
};
use crate::timeline::{Observed, Occasion, Timeline};
use crate::{
    Access, Balancing, BrokerRegistration, Cause, ConfigMap, ConfigResource, DoneCommand,
    MetadataRecord, MirrorRecord, Mirrors, Partition, Restored, Topic,
};
use ottla_types::{
    BrokerEpoch, DirectoryId, NodeId, Offset, PartitionId, ProducerId, TopicId, TopicName,
    TopicPartition,
};

/// The number of deleted topics whose ids are kept, for coordinators and brokers that clean up later.
const DELETED_TOPICS_KEPT: usize = 10_000;

/// The cluster's metadata. Only records change it, see [`Image::apply`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Image {
    pub(super) version: u64,
    pub(super) offset: Offset,
    pub(super) next_broker_epoch: BrokerEpoch,
    /// The id that the cluster was formed with; none before that.
    pub cluster_id: Option<Arc<str>>,
    /// True if the cluster began with Kafka's metadata.
    pub is_taken_over: bool,
    /// The partitions that have had no leader since then. No set is empty.
    pub(super) never_led: OrdMap<TopicId, OrdSet<PartitionId>>,
    /// The registered brokers, including fenced ones.
    pub brokers: OrdMap<NodeId, Arc<BrokerRegistration>>,
    pub topics: OrdMap<TopicName, Arc<Topic>>,
    pub(super) topic_names: OrdMap<TopicId, TopicName>,
    /// The topics that were deleted last, the oldest first.
    pub(super) deleted_topics: Arc<VecDeque<TopicId>>,
    /// The configurations of all resources but topics, which have their own.
    pub(super) configs: OrdMap<ConfigResource, ConfigMap>,
    /// The first producer id that was not given out yet.
    pub next_producer_id: ProducerId,
    /// The finalised features and their levels.
    pub features: OrdMap<String, i16>,
    pub(super) done_commands: DoneCommands,
    /// Who may connect and do what.
    pub access: Arc<Access>,
    /// How far the cluster is with balancing and healing itself.
    pub balancing: Arc<Balancing>,
    pub mirrors: Mirrors,
    pub restored: Restored,
    /// The events of the cluster. Only [`Image::apply_decided`] adds new ones.
    pub timeline: Timeline,
}

/// A record that does not fit the image: the log is damaged, or was written by other code. The node
/// must stop.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError {
    /// A record about a topic that does not exist.
    #[error("a metadata record names topic id {0}, which does not exist")]
    UnknownTopic(TopicId),
    /// A configuration for a topic that does not exist.
    #[error("a metadata record configures topic {0}, which does not exist")]
    UnknownTopicName(TopicName),
    /// A topic that already exists under its name or id.
    #[error("a metadata record creates topic {0}, which already exists")]
    TopicExists(TopicName),
    /// A step of a promotion for a topic that has no source.
    #[error("a metadata record takes topic id {0} for mirrored, which it is not")]
    NotMirrored(TopicId),
    /// A partition's epoch did not rise, or its leader epoch fell.
    #[error("a metadata record takes partition {0} back to an earlier epoch")]
    EpochWentBack(TopicPartition),
    /// A broker's registration is older than the one that is known.
    #[error("a metadata record takes broker {0} back to an earlier registration")]
    BrokerEpochWentBack(NodeId),
    /// A record about a broker that is not registered.
    #[error("a metadata record names broker {0}, which is not registered")]
    UnknownBroker(NodeId),
    /// Producer ids would be given out twice.
    #[error("a metadata record takes the producer ids back to {0}")]
    ProducerIdsWentBack(ProducerId),
    /// A snapshot's header that is not the first record.
    #[error("a snapshot header does not stand at the beginning")]
    StrayHeader,
}

impl Default for Image {
    fn default() -> Self {
        Self {
            version: 0,
            offset: Offset::UNKNOWN,
            next_broker_epoch: BrokerEpoch(1),
            cluster_id: None,
            is_taken_over: false,
            never_led: OrdMap::new(),
            brokers: OrdMap::new(),
            topics: OrdMap::new(),
            topic_names: OrdMap::new(),
            deleted_topics: Arc::default(),
            configs: OrdMap::new(),
            next_producer_id: ProducerId(0),
            features: OrdMap::new(),
            done_commands: DoneCommands::default(),
            access: Arc::default(),
            balancing: Arc::default(),
            mirrors: Mirrors::default(),
            restored: Restored::default(),
            timeline: Timeline::default(),
        }
    }
}

impl Image {
    /// The number of applied entries that changed something. A decision is made for one version,
    /// and refused if that is not the current one.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The position in the metadata log of the last applied entry; -1 if there is none.
    pub fn offset(&self) -> Offset {
        self.offset
    }

    /// The epoch of the next registration, greater than any given before.
    pub fn next_broker_epoch(&self) -> BrokerEpoch {
        self.next_broker_epoch
    }

    /// The level of `metadata.version`. Only records that are known at this level may be written.
    pub fn metadata_level(&self) -> i16 {
        self.feature_level(METADATA_VERSION)
    }

    /// The topics with `remote.storage.enable=true`, by name.
    pub fn tiered_topics(&self) -> impl Iterator<Item = &Topic> {
        let topics = self.topics.values().map(|topic| &**topic);
        topics.filter(|topic| ottla_topic_config::is_tiered(&topic.configs))
    }

    /// The levels that say which records may be written.
    pub fn record_levels(&self) -> [i16; 2] {
        [self.metadata_level(), self.feature_level(MIRROR_VERSION)]
    }

    pub fn feature_level(&self, name: &str) -> i16 {
        if let Some(level) = self.features.get(name) {
            return *level;
        }
        match features::level_until_stored(name) {
            Some(newest) => {
                let known = self.brokers.values().map(|it| features::range(&it.features, name).1);
                known.fold(newest, i16::min)
            }
            None if name == KRAFT_VERSION => KRAFT_LEVEL,
            None => unset_level(name),
        }
    }

    /// The level of [`SHARE_VERSION`]: 0 without share groups, 1 with them, 2 with dead letters too.
    pub fn share_version(&self) -> i16 {
        self.feature_level(SHARE_VERSION)
    }

    /// The level of [`STREAMS_VERSION`]: 0 without streams groups, 1 with them.
    pub fn streams_version(&self) -> i16 {
        self.feature_level(STREAMS_VERSION)
    }

    /// The levels of all features that are on.
    pub fn feature_levels(&self) -> impl Iterator<Item = (String, i16)> + '_ {
        let known = features::shown().into_iter().map(|feature| feature.name);
        let others = self.features.keys().cloned();
        let names: BTreeSet<String> = known.chain(others).collect();
        names
            .into_iter()
            .map(|name| (self.feature_level(&name), name))
            .filter_map(|(level, name)| (level > 0).then_some((name, level)))
    }

    /// The ISR and the eligible leaders outside it, as clients see them. While eligible leaders are
    /// switched off, the last members of an empty ISR are shown as the ISR.
    pub fn in_sync<'a>(&self, partition: &'a Partition) -> (&'a [NodeId], &'a [NodeId]) {
        if partition.isr.is_empty() && self.feature_level(ELIGIBLE_LEADER_REPLICAS) == 0 {
            (&partition.elr, &[])
        } else {
            (&partition.isr, &partition.elr)
        }
    }

    /// Describes what would be lost if the metadata went back to that level; none if nothing would.
    pub fn lost_at(&self, level: i16) -> Option<String> {
        let access = self.access.summary().filter(|_| level < ACCESS_IS_STORED);
        let events = match self.timeline.beyond(level).count() {
            0 => None,
            1 => Some("1 event of the timeline, of a kind that is not known there".to_owned()),
            events => {
                Some(format!("{events} events of the timeline, of kinds that are not known there"))
            }
        };
        let is_any_cordoned = self.brokers.values().any(|broker| !broker.cordoned.is_empty());
        let cordons = (level < CORDONS_ARE_STORED && is_any_cordoned)
            .then(|| "which log directories are cordoned".to_owned());
        let lost: Vec<String> = [access, cordons, events].into_iter().flatten().collect();
        (!lost.is_empty()).then(|| lost.join(", and "))
    }

    /// True if every node that the cluster takes at its present levels knows the record.
    pub fn allows(&self, record: &MetadataRecord) -> bool {
        let is_on = match record {
            MetadataRecord::Mirror(it) => it.since_level() <= self.feature_level(MIRROR_VERSION),
            MetadataRecord::Restore(_) => RESTORES_ARE_STORED <= self.feature_level(REMOTE_VERSION),
            _ => true,
        };
        is_on && record.since_level() <= self.metadata_level()
    }

    /// The next producer id for brokers that do not know where mirrored records end. They would take a
    /// new producer for the source's with the same id, and its batches for duplicates. So the id lies far
    /// beyond those that a source has counted up to, and elsewhere for each cluster.
    pub fn next_producer_id_without_mirrors(&self) -> ProducerId {
        if self.mirrors.topics.is_empty() {
            return self.next_producer_id;
        }
        ProducerId(self.next_producer_id.0.saturating_add(self.least_producer_id().0))
    }

    /// The least producer id to give out. With mirrored topics it lies beyond the source's in the same way: a
    /// transactional producer keeps its id when the cluster goes to Kafka.
    pub fn least_producer_id(&self) -> ProducerId {
        if self.mirrors.topics.is_empty() {
            return ProducerId(0);
        }
        let place = crc32c::crc32c(self.cluster_id.as_deref().unwrap_or_default().as_bytes());
        ProducerId(ProducerId::BEYOND_SOURCES.0 + (i64::from(place) << 16))
    }

    /// The command with that id, if it was carried out lately.
    pub fn done_command(&self, id: Uuid) -> Option<&DoneCommand> {
        self.done_commands.find(id)
    }

    pub fn broker(&self, node: NodeId) -> Option<&Arc<BrokerRegistration>> {
        self.brokers.get(&node)
    }

    /// A broker that has no authorizer, or is of a release that knows neither forwarded users nor the audit log.
    pub fn broker_without_authorizer(&self) -> Option<NodeId> {
        let knows = |it: &BrokerRegistration| crate::features::knows_forwarded_users(&it.features);
        self.brokers.values().find(|it| !knows(it)).map(|it| it.node_id)
    }

    /// The brokers whose replica of `partition` lies in an offline data directory. A replica that
    /// was never assigned a directory does not count.
    pub fn offline_replicas<'a>(
        &'a self,
        partition: &'a Partition,
    ) -> impl Iterator<Item = NodeId> + 'a {
        let replicas = partition.replicas.iter().zip(&partition.directories);
        replicas.filter_map(|(&node, &directory)| {
            let broker = self.broker(node)?;
            let is_offline = directory != DirectoryId::ZERO && !broker.has_directory(directory);
            is_offline.then_some(node)
        })
    }

    pub fn topic(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.get(name)
    }

    pub fn topic_by_id(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.topics.get(self.topic_names.get(&id)?)
    }

    /// True if this cluster has committed the topic's deletion. That the image lacks a topic proves nothing: it
    /// may lag, or have lost the topic in an unsafe recovery or a restore. False for a deletion that is forgotten.
    pub fn has_deleted(&self, id: TopicId) -> bool {
        !self.topic_names.contains_key(&id) && self.deleted_topics.contains(&id)
    }

    pub fn topic_name(&self, id: TopicId) -> Option<&TopicName> {
        self.topic_names.get(&id)
    }

    pub fn partition(&self, topic_partition: &TopicPartition) -> Option<&Arc<Partition>> {
        self.topic(&topic_partition.topic)?.partition(topic_partition.partition)
    }

    pub fn partitions(
        &self,
    ) -> impl Iterator<Item = (&Arc<Topic>, PartitionId, &Arc<Partition>)> + '_ {
        self.topics.values().flat_map(|topic| {
            topic.partitions.iter().map(move |(index, partition)| (topic, *index, partition))
        })
    }

    /// True if the partition was taken over from Kafka, and has had no leader since.
    pub fn awaits_first_leader(&self, topic_id: TopicId, partition: PartitionId) -> bool {
        self.never_led.get(&topic_id).is_some_and(|partitions| partitions.contains(&partition))
    }

    /// True if that is so for any partition of the topic.
    pub fn awaits_first_leaders(&self, topic_id: TopicId) -> bool {
        self.never_led.contains_key(&topic_id)
    }

    /// True if there is a topic that did not exist in `earlier`.
    pub fn has_new_topics(&self, earlier: &Image) -> bool {
        let mut changes = earlier.topic_names.diff(&self.topic_names);
        changes.any(|change| matches!(change, DiffItem::Add(..)))
    }

    /// The configuration set for `resource`; none if nothing is set.
    pub fn config(&self, resource: &ConfigResource) -> Option<&ConfigMap> {
        match resource {
            ConfigResource::Topic(name) => self.topic(name).map(|topic| &topic.configs),
            ConfigResource::Broker(_)
            | ConfigResource::DefaultBroker
            | ConfigResource::Group(_)
            | ConfigResource::ClientMetrics(_) => self.configs.get(resource),
        }
    }

    /// The configurations of all resources but topics.
    pub fn configured(&self) -> impl Iterator<Item = (&ConfigResource, &ConfigMap)> + '_ {
        self.configs.iter()
    }

    /// Applies one entry of the log: its records, in order, and its position. An entry without
    /// records (a blank, a membership change) only moves the position.
    pub fn apply_entry<'a>(
        &mut self,
        records: impl IntoIterator<Item = &'a MetadataRecord>,
        offset: Offset,
    ) -> Result<(), ApplyError> {
        let mut records = records.into_iter().peekable();
        let changes = records.peek().is_some();
        for record in records {
            self.apply(record)?;
        }
        self.version += u64::from(changes);
        self.offset = offset;
        Ok(())
    }

    /// Does the same as [`Image::apply_entry`] for an entry that was stored with the time, the
    /// controller and the term of its decision, and adds its events to the timeline. The first
    /// entry of a term names the new controller there, and needs no records for that.
    pub fn apply_decided(
        &mut self,
        records: &[MetadataRecord],
        offset: Offset,
        occasion: &Occasion,
        term: u64,
    ) -> Result<(), ApplyError> {
        let mut observed = Observed::default();
        for record in records {
            observed.see(self, record);
            self.apply(record)?;
        }
        observed.limit_to(self.metadata_level());
        let is_news = self.timeline.add_events(observed, occasion, term);
        self.version += u64::from(is_news || !records.is_empty());
        self.offset = offset;
        Ok(())
    }

    /// Applies one record. Version and position do not change; see [`Image::apply_entry`].
    pub fn apply(&mut self, record: &MetadataRecord) -> Result<(), ApplyError> {
        match record {
            MetadataRecord::SnapshotHeader {
                version,
                offset,
                next_broker_epoch,
                timeline,
                deleted_topics,
            } => {
                if *self != Image::default() {
                    return Err(ApplyError::StrayHeader);
                }
                self.version = *version;
                self.offset = *offset;
                self.next_broker_epoch = *next_broker_epoch;
                self.timeline = timeline.clone();
                self.deleted_topics = Arc::new(deleted_topics.iter().copied().collect());
            }
            MetadataRecord::ClusterFormed { cluster_id } => {
                self.cluster_id = Some(Arc::from(cluster_id.as_str()));
            }
            MetadataRecord::TakenOver => self.is_taken_over = true,
            MetadataRecord::Broker { registration, cause: _ } => self.put_broker(registration)?,
            MetadataRecord::BrokerRemoved { node_id, broker_epoch: _ } => {
                self.brokers.remove(node_id).ok_or(ApplyError::UnknownBroker(*node_id))?;
            }
            MetadataRecord::Topic { name, topic_id } => self.put_topic(name, *topic_id)?,
            MetadataRecord::Partition { topic_id, partition, state, cause } => {
                self.put_partition(*topic_id, *partition, state)?;
                if !state.is_lost() {
                    self.note_led(*topic_id, *partition);
                } else if *cause == Cause::Created {
                    self.never_led.entry(*topic_id).or_default().insert(*partition);
                }
            }
            MetadataRecord::TopicRemoved { topic_id } => {
                let name =
                    self.topic_names.remove(topic_id).ok_or(ApplyError::UnknownTopic(*topic_id))?;
                self.topics.remove(&name);
                self.mirrors.remove_topic(*topic_id);
                self.never_led.remove(topic_id);
                let deleted = Arc::make_mut(&mut self.deleted_topics);
                if deleted.len() >= DELETED_TOPICS_KEPT {
                    deleted.pop_front();
                }
                deleted.push_back(*topic_id);
            }
            MetadataRecord::Config { resource, key, value } => {
                self.put_config(resource, key, value.as_deref())?;
            }
            MetadataRecord::ProducerIds { next_producer_id, .. } => {
                if *next_producer_id < self.next_producer_id {
                    return Err(ApplyError::ProducerIdsWentBack(*next_producer_id));
                }
                self.next_producer_id = *next_producer_id;
            }
            MetadataRecord::Feature { name, level } => self.put_feature(name, *level),
            MetadataRecord::CommandDone(done) => self.done_commands.add(done),
            MetadataRecord::Access(record) => Arc::make_mut(&mut self.access).apply(record),
            MetadataRecord::Balancing(balancing) => self.balancing = Arc::clone(balancing),
            MetadataRecord::Mirror(record) => self.put_mirror(record)?,
            MetadataRecord::Restore(record) => self.restored.apply(record),
        }
        Ok(())
    }

    fn put_mirror(&mut self, record: &MirrorRecord) -> Result<(), ApplyError> {
        if let MirrorRecord::Topic { topic_id, .. } = record
            && !self.topic_names.contains_key(topic_id)
        {
            return Err(ApplyError::UnknownTopic(*topic_id));
        }
        self.mirrors.apply(record).map_err(ApplyError::NotMirrored)
    }

    fn put_feature(&mut self, name: &str, level: i16) {
        // Share groups and streams groups are on unless the 0 is kept.
        let is_off_if_unset =
            unset_level(name) == 0 && features::level_until_stored(name).is_none();
        match level {
            0 if is_off_if_unset => self.features.remove(name),
            level => self.features.insert(name.to_owned(), level),
        };
        if name == MIRROR_VERSION && level == 0 {
            self.mirrors = Mirrors::default();
        }
        if name == MIRROR_VERSION && level < STANDBYS_ARE_STORED {
            self.mirrors.forget_standbys();
        }
        if name == REMOTE_VERSION && level < RESTORES_ARE_STORED {
            self.restored = Restored::default();
        }
        if name == METADATA_VERSION {
            self.timeline.limit_to(level);
            if level < ACCESS_IS_STORED {
                self.access = Arc::default();
            }
            if level < BALANCE_IS_STORED {
                self.balancing = Arc::default();
            }
            if level < CORDONS_ARE_STORED {
                self.forget_cordons();
            }
        }
    }

    fn forget_cordons(&mut self) {
        let cordoned = self.brokers.values().filter(|broker| !broker.cordoned.is_empty());
        let nodes: Vec<NodeId> = cordoned.map(|broker| broker.node_id).collect();
        for node in nodes {
            if let Some(broker) = self.brokers.get_mut(&node) {
                Arc::make_mut(broker).cordoned.clear();
            }
        }
    }

    fn put_broker(&mut self, registration: &Arc<BrokerRegistration>) -> Result<(), ApplyError> {
        let (node, epoch) = (registration.node_id, registration.broker_epoch);
        if self.brokers.get(&node).is_some_and(|known| known.broker_epoch > epoch) {
            return Err(ApplyError::BrokerEpochWentBack(node));
        }
        self.brokers.insert(node, registration.clone());
        self.next_broker_epoch = self.next_broker_epoch.max(BrokerEpoch(epoch.0 + 1));
        Ok(())
    }

    fn put_topic(&mut self, name: &TopicName, id: TopicId) -> Result<(), ApplyError> {
        if self.topics.contains_key(name) || self.topic_names.contains_key(&id) {
            return Err(ApplyError::TopicExists(name.clone()));
        }
        let topic = Topic {
            name: name.clone(),
            id,
            partitions: OrdMap::new(),
            configs: ConfigMap::default(),
        };
        self.topics.insert(name.clone(), Arc::new(topic));
        self.topic_names.insert(id, name.clone());
        Ok(())
    }

    fn put_partition(
        &mut self,
        id: TopicId,
        partition: PartitionId,
        state: &Arc<Partition>,
    ) -> Result<(), ApplyError> {
        let topic = self
            .topic_names
            .get(&id)
            .and_then(|name| self.topics.get_mut(name))
            .ok_or(ApplyError::UnknownTopic(id))?;
        let went_back = topic.partition(partition).is_some_and(|known| {
            known.partition_epoch >= state.partition_epoch
                || known.leader_epoch > state.leader_epoch
        });
        if went_back {
            let name = topic.name.clone();
            return Err(ApplyError::EpochWentBack(TopicPartition { topic: name, partition }));
        }
        Arc::make_mut(topic).partitions.insert(partition, state.clone());
        Ok(())
    }

    fn note_led(&mut self, id: TopicId, partition: PartitionId) {
        let Some(waiting) = self.never_led.get_mut(&id) else { return };
        waiting.remove(&partition);
        if waiting.is_empty() {
            self.never_led.remove(&id);
        }
    }

    fn put_config(
        &mut self,
        resource: &ConfigResource,
        key: &str,
        value: Option<&str>,
    ) -> Result<(), ApplyError> {
        let configs = match resource {
            ConfigResource::Topic(name) => {
                let topic = self
                    .topics
                    .get_mut(name)
                    .ok_or_else(|| ApplyError::UnknownTopicName(name.clone()))?;
                &mut Arc::make_mut(topic).configs
            }
            ConfigResource::Broker(_)
            | ConfigResource::DefaultBroker
            | ConfigResource::Group(_)
            | ConfigResource::ClientMetrics(_) => self.configs.entry(resource.clone()).or_default(),
        };
        match value {
            Some(value) => Arc::make_mut(configs).insert(key.to_owned(), value.to_owned()),
            None => Arc::make_mut(configs).remove(key),
        };
        if self.configs.get(resource).is_some_and(|configs| configs.is_empty()) {
            self.configs.remove(resource);
        }
        Ok(())
    }
}
