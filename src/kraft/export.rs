//! Turns an image into Kafka's records, in the versions of one of its levels.

use std::collections::BTreeMap;

use uuid::Uuid;

use crate::error::KraftError;
use crate::left_behind::LeftBehind;
use crate::levels::{self, level_name};
use crate::messages::{
    AccessControlEntryRecord, ClientQuotaRecord, ConfigRecord, DelegationTokenRecord, EndpointData,
    EntityData, FeatureData, FeatureLevelRecord, PartitionRecord, ProducerIdsRecord,
    RegisterBrokerRecord, TopicRecord, UserScramCredentialRecord,
};
use crate::record::KafkaRecord;
use crate::state::UNASSIGNED;
use ottla_metadata::features::{
    ELIGIBLE_LEADER_REPLICAS, GROUP_VERSION, KRAFT_VERSION, METADATA_VERSION, SHARE_VERSION,
    STREAMS_VERSION, TRANSACTION_VERSION,
};
use ottla_metadata::timeline::Timeline;
use ottla_metadata::topic_name::{REMOTE_LOG_METADATA, SHARE_GROUP_STATE};
use ottla_metadata::{
    Access, BrokerRegistration, ConfigMap, ConfigResource, Image, Partition, Topic,
};
use ottla_protocol::Str;
use ottla_security::acl::{Acl, Operation, Permission};
use ottla_types::{DirectoryId, NodeId, PartitionId};

/// The features that both have, and the first level of `metadata.version` with each.
const SHARED_FEATURES: [(&str, i16); 3] = [
    (GROUP_VERSION, levels::CONSUMER_GROUPS),
    (ELIGIBLE_LEADER_REPLICAS, levels::ELIGIBLE_LEADERS),
    (TRANSACTION_VERSION, levels::TRANSACTION_VERSIONS),
];

/// The beginnings of keys that Apache Kafka does not have. It would refuse every later change of a
/// topic with such a key.
const OWN_KEYS: [&str; 2] = ["ottla.", "confluent."];

/// The records of a snapshot.
pub(super) struct Export {
    level: i16,
    /// The levels of all features but `metadata.version`.
    features: BTreeMap<String, i16>,
    /// Each with its version.
    pub(super) records: Vec<(KafkaRecord, i16)>,
    pub(super) left_behind: LeftBehind,
}

impl Export {
    /// Of `features`, those count that the image knows nothing of.
    pub(super) fn of(
        image: &Image,
        level: i16,
        features: &BTreeMap<String, i16>,
    ) -> Result<Self, KraftError> {
        let (features, left_behind) = (features.clone(), LeftBehind::default());
        let mut export = Self { level, features, records: Vec::new(), left_behind };
        export.add_features(image);
        image.brokers.values().for_each(|broker| export.add_broker(broker));
        image.topics.values().for_each(|topic| export.add_topic(topic));
        image.configured().for_each(|(resource, configs)| export.add_configs(resource, configs));
        export.add_producer_ids(image);
        export.add_acls(&image.access)?;
        export.add_quotas(&image.access);
        export.add_credentials(&image.access);
        export.add_tokens(&image.access);
        for source in image.mirrors.sources.keys() {
            let sentence = "Kafka has no mirrors, so groups' offsets are no longer copied";
            export.left_behind.say_of(sentence.to_owned(), format!("from cluster {source}"));
        }
        if image.topic(REMOTE_LOG_METADATA).is_some_and(|topic| topic.is_remote_metadata()) {
            export.left_behind.say(format!(
                "Kafka cannot use Ottla's {REMOTE_LOG_METADATA}: delete that topic before you switch \
                 tiered storage on there"
            ));
        }
        if image.timeline != Timeline::default() {
            export.left_behind.say("Kafka has no timeline of the cluster's events".to_owned());
        }
        Ok(export)
    }

    fn add(&mut self, record: KafkaRecord) {
        self.records.push((record, 0));
    }

    /// True if the level has something. Otherwise says what is dropped for that.
    fn has(&mut self, needed: i16, what: &str, whose: impl ToString) -> bool {
        if self.level < needed {
            let sentence = format!("Below {} Kafka has no {what}", level_name(needed));
            self.left_behind.say_of(sentence, whose);
        }
        self.level >= needed
    }

    /// The version of a record that has got a new one at each of these levels.
    fn version(&self, levels: &[i16]) -> i16 {
        levels.iter().map(|&level| i16::from(self.level >= level)).sum()
    }

    fn add_features(&mut self, image: &Image) {
        for (name, needed) in SHARED_FEATURES {
            let level = image.feature_level(name);
            let is_on = level > 0 && self.has(needed, "such feature", name);
            self.features.insert(name.to_owned(), if is_on { level } else { 0 });
        }
        self.add_share_version(image);
        self.add_streams_version(image);
        self.features
            .retain(|name, level| *level > 0 && name != METADATA_VERSION && name != KRAFT_VERSION);
        // Kafka reads everything else by this level, so it comes first.
        let first = (METADATA_VERSION.to_owned(), self.level);
        for (name, feature_level) in [first].into_iter().chain(self.features.clone()) {
            let record = FeatureLevelRecord { name: name.into(), feature_level };
            self.add(KafkaRecord::FeatureLevel(record));
        }
    }

    /// A Kafka that does not know the level would not start. Only those who have used share groups miss it.
    fn add_share_version(&mut self, image: &Image) {
        let level = image.share_version().min(levels::share_level(self.level));
        self.features.insert(SHARE_VERSION.to_owned(), level);
        if level < image.share_version() && image.topic(SHARE_GROUP_STATE).is_some() {
            let (needed, what) = match level {
                0 => (levels::SHARE_GROUPS, "share groups"),
                _ => (levels::DEAD_LETTERS, "dead-letter topics"),
            };
            self.left_behind.say(format!(
                "Below {} Kafka gets no {what}: choose a later --release-version, or raise \
                 {SHARE_VERSION} there",
                level_name(needed)
            ));
        }
    }

    /// Until the level is stored there has been no streams group, so nobody misses it.
    fn add_streams_version(&mut self, image: &Image) {
        let level = image.streams_version().min(levels::streams_level(self.level));
        self.features.insert(STREAMS_VERSION.to_owned(), level);
        if image.features.get(STREAMS_VERSION).is_some_and(|stored| level < *stored) {
            self.left_behind.say(format!(
                "Below {} Kafka gets no streams groups: choose a later --release-version, or raise \
                 {STREAMS_VERSION} there",
                level_name(levels::STREAMS_GROUPS)
            ));
        }
    }

    fn add_broker(&mut self, broker: &BrokerRegistration) {
        let endpoints = broker.endpoints.iter().map(|endpoint| EndpointData {
            name: Str::from(&endpoint.listener),
            host: Str::from(&endpoint.host),
            port: endpoint.port,
            security_protocol: endpoint.security_protocol.code(),
        });
        // What the broker must support to start on this snapshot. It registers its own ranges then.
        let range = |name: &str, min_supported_version, max_supported_version| FeatureData {
            name: name.into(),
            min_supported_version,
            max_supported_version,
        };
        let mut features = vec![range(METADATA_VERSION, levels::OLDEST, self.level)];
        features.extend(self.features.iter().map(|(name, &level)| range(name, 0, level)));
        let ids = |ids: &[DirectoryId]| ids.iter().map(|id| id.0).collect::<Vec<Uuid>>();
        let has_directories = self.level >= levels::DIRECTORIES;
        let is_cordoned = !broker.cordoned.is_empty()
            && self.has(levels::CORDONS, "cordons", ConfigResource::Broker(broker.node_id));
        let record = RegisterBrokerRecord {
            broker_id: broker.node_id.0,
            is_migrating_zk_broker: false,
            incarnation_id: broker.incarnation.0,
            broker_epoch: broker.broker_epoch.0,
            end_points: endpoints.collect(),
            features,
            rack: broker.rack.as_ref().map(Str::from),
            fenced: broker.fenced,
            in_controlled_shutdown: broker.in_controlled_shutdown,
            log_dirs: if has_directories { ids(&broker.directories) } else { Vec::new() },
            cordoned_log_dirs: is_cordoned.then(|| ids(&broker.cordoned)),
        };
        let version = 1 + self.version(&[levels::MIGRATION, levels::DIRECTORIES, levels::CORDONS]);
        self.records.push((KafkaRecord::RegisterBroker(record), version));
    }

    fn add_topic(&mut self, topic: &Topic) {
        let record = TopicRecord { name: topic.name.as_str().into(), topic_id: topic.id.0 };
        self.add(KafkaRecord::Topic(record));
        for (&index, partition) in &topic.partitions {
            self.add_partition(topic, index, partition);
        }
        self.add_configs(&ConfigResource::Topic(topic.name.clone()), &topic.configs);
    }

    fn add_partition(&mut self, topic: &Topic, index: PartitionId, partition: &Partition) {
        let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect::<Vec<i32>>();
        let has_elr = self.features.contains_key(ELIGIBLE_LEADER_REPLICAS);
        let eligible = |nodes: &[NodeId]| (has_elr && !nodes.is_empty()).then(|| ids(nodes));
        // Without eligible leaders Kafka keeps the last who had everything in the ISR.
        let isr =
            if partition.isr.is_empty() && !has_elr { &partition.elr } else { &partition.isr };
        if partition.is_lost() {
            let sentence =
                "No replica is known to have everything, so Kafka needs an unclean election";
            self.left_behind.say_of(sentence.to_owned(), format!("{}-{index}", topic.name));
        }
        // Kafka stores the last leader there, and elects it once unclean starts have emptied the ELR.
        let last_known = match partition.elr.first() {
            Some(first) if partition.leader.is_none() => std::slice::from_ref(first),
            Some(_) | None => &partition.last_known_elr,
        };
        let directories = partition.directories.iter();
        let directories = directories.map(|id| if id.0.is_nil() { UNASSIGNED } else { id.0 });
        let version = self.version(&[levels::DIRECTORIES, levels::ELIGIBLE_LEADERS]);
        let record = PartitionRecord {
            partition_id: index.0,
            topic_id: topic.id.0,
            replicas: ids(&partition.replicas),
            isr: ids(isr),
            removing_replicas: ids(&partition.removing),
            adding_replicas: ids(&partition.adding),
            leader: partition.leader.unwrap_or(NodeId::NONE).0,
            leader_recovery_state: partition.recovery.code(),
            leader_epoch: partition.leader_epoch.0,
            partition_epoch: partition.partition_epoch.0,
            directories: if version > 0 { directories.collect() } else { Vec::new() },
            eligible_leader_replicas: eligible(&partition.elr),
            last_known_elr: eligible(last_known),
        };
        self.records.push((KafkaRecord::Partition(record), version));
    }

    fn add_configs(&mut self, resource: &ConfigResource, configs: &ConfigMap) {
        for (key, value) in configs.iter() {
            if OWN_KEYS.iter().any(|own| key.starts_with(*own)) {
                self.left_behind.say_of(format!("Kafka has no key {key}"), resource);
                continue;
            }
            self.add(KafkaRecord::Config(ConfigRecord {
                resource_type: resource.type_number(),
                resource_name: resource.name().into(),
                name: key.into(),
                value: Some(value.into()),
            }));
        }
    }

    fn add_producer_ids(&mut self, image: &Image) {
        // Kafka refuses a block that does not lie beyond the one before, and begins at 0.
        let next_producer_id = image.next_producer_id_without_mirrors().0;
        if next_producer_id > 0 {
            self.add(KafkaRecord::ProducerIds(ProducerIdsRecord {
                broker_id: -1,
                broker_epoch: -1,
                next_producer_id,
            }));
        }
    }

    fn add_acls(&mut self, access: &Access) -> Result<(), KraftError> {
        for (number, acl) in (1..).zip(&access.acls) {
            let needed = first_level_with(acl);
            if acl.permission == Permission::Deny && self.level < needed {
                return Err(KraftError::Unwritable(format!(
                    "without this ACL more would be allowed, and Kafka has it only from \
                     {METADATA_VERSION} {} on: {acl}. Choose that level, or remove the ACL",
                    level_name(needed)
                )));
            }
            if self.has(needed, "such ACL", acl) {
                self.add(KafkaRecord::AccessControlEntry(AccessControlEntryRecord {
                    // The same on every node, and none that Kafka reserves or draws.
                    id: Uuid::from_u64_pair(1, number),
                    resource_type: acl.resource_type.code(),
                    resource_name: Str::from(&acl.name),
                    pattern_type: acl.pattern_type.code(),
                    principal: Str::from(&acl.principal),
                    host: Str::from(&acl.host),
                    operation: acl.operation.code(),
                    permission_type: acl.permission.code(),
                }));
            }
        }
        Ok(())
    }

    fn add_quotas(&mut self, access: &Access) {
        for ((entity, quantity), limit) in &access.quotas {
            let parts = entity.parts().map(|(entity_type, part)| EntityData {
                entity_type: entity_type.into(),
                entity_name: part.name().map(Str::from),
            });
            let mut parts: Vec<EntityData> = parts.collect();
            parts.sort_by(|one, other| one.entity_type.as_str().cmp(other.entity_type.as_str()));
            self.add(KafkaRecord::ClientQuota(ClientQuotaRecord {
                entity: parts,
                key: quantity.name().into(),
                value: limit.0,
                remove: false,
            }));
        }
    }

    fn add_credentials(&mut self, access: &Access) {
        for ((user, mechanism), credential) in &access.credentials {
            if self.has(levels::SCRAM, "users of SCRAM", user) {
                self.add(KafkaRecord::UserScramCredential(UserScramCredentialRecord {
                    name: user.into(),
                    mechanism: mechanism.scram_code().unwrap_or_default(),
                    salt: credential.salt.clone().into(),
                    stored_key: credential.stored_key.clone().into(),
                    server_key: credential.server_key.clone().into(),
                    iterations: i32::try_from(credential.iterations).unwrap_or(i32::MAX),
                }));
            }
        }
    }

    fn add_tokens(&mut self, access: &Access) {
        for (id, token) in &access.tokens {
            if self.has(levels::TOKENS, "delegation tokens", &token.owner) {
                self.add(KafkaRecord::DelegationToken(DelegationTokenRecord {
                    owner: Str::from(&token.owner),
                    requester: Str::from(&token.requester),
                    renewers: token.renewers.iter().map(Str::from).collect(),
                    issue_timestamp: token.issued_at.0,
                    max_timestamp: token.ends_at.0,
                    expiration_timestamp: token.expires_at.0,
                    token_id: id.into(),
                }));
            }
        }
    }
}

/// Returns the level of the oldest Kafka 4 that gets as much of the image as the newest does.
pub fn lossless_level(image: &Image) -> i16 {
    let left_behind = |level: i16| {
        let export = Export::of(image, level, &BTreeMap::new()).ok();
        export.map(|export| export.left_behind.into_sentences())
    };
    let least = left_behind(levels::NEWEST);
    levels::of_releases().find(|level| left_behind(*level) == least).unwrap_or(levels::NEWEST)
}

/// Returns the ACL that needs the highest level, and that level, if Kafka lacks the ACL at `level`.
pub fn acl_above(image: &Image, level: i16) -> Option<(&Acl, i16)> {
    let acls = image.access.acls.iter().map(|acl| (acl, first_level_with(acl)));
    acls.filter(|(_, needed)| *needed > level).max_by_key(|(_, needed)| *needed)
}

fn first_level_with(acl: &Acl) -> i16 {
    if acl.host.contains('/') {
        levels::ADDRESS_RANGES
    } else if acl.operation == Operation::TwoPhaseCommit {
        levels::TWO_PHASE_COMMIT
    } else {
        levels::OLDEST
    }
}
