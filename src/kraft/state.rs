//! What Kafka's records add up to, by Kafka's rules. Nothing is judged here: what Ottla lacks may be
//! gone again a record later.
//!
//! An error completes a sentence about the record.

use imbl::OrdMap;
use uuid::Uuid;

use crate::messages::{
    AccessControlEntryRecord, BrokerRegistrationChangeRecord, ClientQuotaRecord, ConfigRecord,
    DelegationTokenRecord, PartitionChangeRecord, PartitionRecord, RegisterBrokerRecord,
    UserScramCredentialRecord,
};
use crate::record::KafkaRecord;
use ottla_metadata::{
    Access, BrokerRegistration, ConfigResource, Endpoint, LeaderRecoveryState, Partition,
    SecurityProtocol, Token, features,
};
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_security::sasl::{Mechanism, ScramCredential};
use ottla_types::{
    BrokerEpoch, DirectoryId, IncarnationId, LeaderEpoch, NodeId, PartitionEpoch, PartitionId,
    ProducerId, TimestampMs, TopicId,
};

/// The directory of a replica whose broker has not chosen one yet (KIP-858).
pub(super) const UNASSIGNED: Uuid = Uuid::from_u64_pair(0, 1);

/// In a partition's change, the leader that means "as before".
const SAME_LEADER: i32 = -2;

/// The types and names of those whom a quota is for, sorted.
pub(super) type QuotaEntity = Vec<(String, Option<String>)>;

/// Kafka's metadata. A clone is cheap. No text in it is a slice of a file's piece, which it would keep
/// in memory.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct State {
    pub(super) features: OrdMap<String, i16>,
    pub(super) brokers: OrdMap<NodeId, BrokerRegistration>,
    pub(super) topics: OrdMap<TopicId, KafkaTopic>,
    /// By the type and name of the resource.
    pub(super) configs: OrdMap<(i8, String), OrdMap<String, String>>,
    /// Kafka removes a rule by its id, and may have the same one under two.
    pub(super) acls: OrdMap<Uuid, Acl>,
    pub(super) quotas: OrdMap<(QuotaEntity, String), f64>,
    /// Only credentials and tokens.
    pub(super) access: Access,
    pub(super) next_producer_id: ProducerId,
    pub(super) zk_migration_state: i8,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct KafkaTopic {
    pub(super) name: String,
    pub(super) partitions: OrdMap<PartitionId, Partition>,
}

/// A state whose records may come in transactions (KIP-868).
#[derive(Debug, Default)]
pub(super) struct Transactional {
    state: State,
    /// The state before the open transaction.
    before: Option<State>,
}

impl Transactional {
    pub(super) fn apply(&mut self, record: KafkaRecord) -> Result<(), String> {
        let none_is_open = || "ends a transaction, but none is open".to_owned();
        match record {
            KafkaRecord::BeginTransaction(_) if self.before.is_some() => {
                return Err("begins a transaction within another".to_owned());
            }
            KafkaRecord::BeginTransaction(_) => self.before = Some(self.state.clone()),
            KafkaRecord::EndTransaction(_) => drop(self.before.take().ok_or_else(none_is_open)?),
            KafkaRecord::AbortTransaction(_) => {
                self.state = self.before.take().ok_or_else(none_is_open)?;
            }
            record => self.state.apply(record)?,
        }
        Ok(())
    }

    /// Leaves out a transaction that has not ended: Kafka's next controller would abort it.
    pub(super) fn into_committed(self) -> State {
        self.before.unwrap_or(self.state)
    }
}

impl State {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    fn apply(&mut self, record: KafkaRecord) -> Result<(), String> {
        match record {
            KafkaRecord::RegisterBroker(it) => {
                self.brokers.insert(NodeId(it.broker_id), registration(&it)?);
            }
            KafkaRecord::UnregisterBroker(it) => drop(self.brokers.remove(&NodeId(it.broker_id))),
            KafkaRecord::FenceBroker(it) => self.broker(NodeId(it.id))?.fenced = true,
            KafkaRecord::UnfenceBroker(it) => self.broker(NodeId(it.id))?.fenced = false,
            KafkaRecord::BrokerRegistrationChange(it) => {
                change_broker(self.broker(NodeId(it.broker_id))?, &it);
            }
            KafkaRecord::Topic(it) => {
                let topic = KafkaTopic { name: String::from(&it.name), partitions: OrdMap::new() };
                if self.topics.insert(TopicId(it.topic_id), topic).is_some() {
                    return Err(format!("creates topic id {} again", TopicId(it.topic_id)));
                }
            }
            KafkaRecord::RemoveTopic(it) => {
                let id = TopicId(it.topic_id);
                let topic = self.topics.remove(&id).ok_or_else(|| unknown_topic(id))?;
                self.configs.remove(&(ConfigResource::TOPIC, topic.name));
            }
            KafkaRecord::Partition(it) => {
                let topic = self.topic(TopicId(it.topic_id))?;
                topic.partitions.insert(PartitionId(it.partition_id), partition(&it)?);
            }
            KafkaRecord::PartitionChange(it) => {
                let (topic, index) = (self.topic(TopicId(it.topic_id))?, it.partition_id);
                let Some(partition) = topic.partitions.get_mut(&PartitionId(index)) else {
                    return Err(format!("changes {}-{index}, which does not exist", topic.name));
                };
                change_partition(partition, &it)?;
            }
            KafkaRecord::ClearElr(it) => self.clear_eligible_leaders(&it.topic_name),
            KafkaRecord::Config(it) => self.configure(&it),
            KafkaRecord::FeatureLevel(it) if it.feature_level == 0 => {
                self.features.remove(it.name.as_str());
            }
            KafkaRecord::FeatureLevel(it) => {
                self.features.insert(String::from(&it.name), it.feature_level);
            }
            KafkaRecord::ProducerIds(it) => {
                self.next_producer_id = self.next_producer_id.max(ProducerId(it.next_producer_id));
            }
            KafkaRecord::AccessControlEntry(it) => {
                let acl = acl(&it).ok_or("is an ACL of an unknown kind")?;
                self.acls.insert(it.id, acl);
            }
            KafkaRecord::RemoveAccessControlEntry(it) => drop(self.acls.remove(&it.id)),
            KafkaRecord::UserScramCredential(it) => {
                let key = (String::from(&it.name), mechanism(it.mechanism)?);
                self.access.credentials.insert(key, credential(&it));
            }
            KafkaRecord::RemoveUserScramCredential(it) => {
                self.access.credentials.remove(&(String::from(&it.name), mechanism(it.mechanism)?));
            }
            KafkaRecord::DelegationToken(it) => {
                self.access.tokens.insert(String::from(&it.token_id), token(&it));
            }
            KafkaRecord::RemoveDelegationToken(it) => {
                self.access.tokens.remove(it.token_id.as_str());
            }
            KafkaRecord::ClientQuota(it) => self.set_quota(&it),
            KafkaRecord::ZkMigrationState(it) => self.zk_migration_state = it.zk_migration_state,
            // Controllers register anew at each start.
            KafkaRecord::RegisterController(_)
            | KafkaRecord::UnregisterController(_)
            | KafkaRecord::NoOp(_)
            | KafkaRecord::BeginTransaction(_)
            | KafkaRecord::EndTransaction(_)
            | KafkaRecord::AbortTransaction(_) => {}
        }
        Ok(())
    }

    fn broker(&mut self, node: NodeId) -> Result<&mut BrokerRegistration, String> {
        let unknown = || format!("names broker {node}, which is not registered");
        self.brokers.get_mut(&node).ok_or_else(unknown)
    }

    fn topic(&mut self, id: TopicId) -> Result<&mut KafkaTopic, String> {
        self.topics.get_mut(&id).ok_or_else(|| unknown_topic(id))
    }

    /// The empty name stands for all topics.
    fn clear_eligible_leaders(&mut self, name: &str) {
        let mut cleared = Vec::new();
        for (id, topic) in self.topics.iter().filter(|(_, it)| name.is_empty() || it.name == name) {
            for (index, partition) in &topic.partitions {
                if !(partition.elr.is_empty() && partition.last_known_elr.is_empty()) {
                    cleared.push((*id, *index));
                }
            }
        }
        for (id, index) in cleared {
            let topic = self.topics.get_mut(&id);
            if let Some(partition) = topic.and_then(|topic| topic.partitions.get_mut(&index)) {
                partition.elr.clear();
                partition.last_known_elr.clear();
                partition.partition_epoch.0 = partition.partition_epoch.0.saturating_add(1);
            }
        }
    }

    fn configure(&mut self, record: &ConfigRecord) {
        let resource = (record.resource_type, String::from(&record.resource_name));
        let mut configs = self.configs.remove(&resource).unwrap_or_default();
        match &record.value {
            Some(value) => configs.insert(String::from(&record.name), String::from(value)),
            None => configs.remove(record.name.as_str()),
        };
        if !configs.is_empty() {
            self.configs.insert(resource, configs);
        }
    }

    fn set_quota(&mut self, record: &ClientQuotaRecord) {
        let parts = record.entity.iter().map(|part| {
            (String::from(&part.entity_type), part.entity_name.as_ref().map(String::from))
        });
        let mut entity: QuotaEntity = parts.collect();
        entity.sort();
        let key = (entity, String::from(&record.key));
        if record.remove {
            self.quotas.remove(&key);
        } else {
            self.quotas.insert(key, record.value);
        }
    }
}

fn unknown_topic(id: TopicId) -> String {
    format!("names topic id {id}, which does not exist")
}

fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

fn directories(ids: &[Uuid]) -> Vec<DirectoryId> {
    ids.iter().copied().map(DirectoryId).collect()
}

fn registration(record: &RegisterBrokerRecord) -> Result<BrokerRegistration, String> {
    if record.broker_epoch == i64::MAX {
        return Err("gives a broker an epoch that no other can follow".to_owned());
    }
    let endpoints = record.end_points.iter().map(|endpoint| {
        Some(Endpoint {
            listener: String::from(&endpoint.name),
            host: String::from(&endpoint.host),
            port: endpoint.port,
            security_protocol: SecurityProtocol::from_code(endpoint.security_protocol)?,
        })
    });
    let endpoints: Option<Vec<Endpoint>> = endpoints.collect();
    Ok(BrokerRegistration {
        node_id: NodeId(record.broker_id),
        broker_epoch: BrokerEpoch(record.broker_epoch),
        incarnation: IncarnationId(record.incarnation_id),
        endpoints: endpoints.ok_or("names an unknown security protocol")?,
        rack: record.rack.as_ref().map(String::from),
        fenced: record.fenced,
        in_controlled_shutdown: record.in_controlled_shutdown,
        directories: directories(&record.log_dirs),
        has_offline_directories: false,
        cordoned: directories(record.cordoned_log_dirs.as_deref().unwrap_or_default()),
        // It is Ottla that will run there.
        features: features::supported(),
    })
}

fn change_broker(broker: &mut BrokerRegistration, change: &BrokerRegistrationChangeRecord) {
    if change.fenced != 0 {
        broker.fenced = change.fenced > 0;
    }
    broker.in_controlled_shutdown |= change.in_controlled_shutdown > 0;
    if !change.log_dirs.is_empty() {
        broker.directories = directories(&change.log_dirs);
    }
    if let Some(cordoned) = &change.cordoned_log_dirs {
        broker.cordoned = directories(cordoned);
    }
}

/// One directory for each replica; zero where Kafka knows none.
fn replica_directories(ids: &[Uuid], replicas: &[NodeId]) -> Vec<DirectoryId> {
    if ids.len() != replicas.len() {
        return vec![DirectoryId::ZERO; replicas.len()];
    }
    let known = |&id: &Uuid| if id == UNASSIGNED { DirectoryId::ZERO } else { DirectoryId(id) };
    ids.iter().map(known).collect()
}

fn recovery(code: i8) -> Result<LeaderRecoveryState, String> {
    LeaderRecoveryState::from_code(code)
        .ok_or_else(|| format!("has the unknown recovery state {code}"))
}

fn partition(record: &PartitionRecord) -> Result<Partition, String> {
    let replicas = nodes(&record.replicas);
    Ok(Partition {
        directories: replica_directories(&record.directories, &replicas),
        replicas,
        isr: nodes(&record.isr),
        elr: nodes(record.eligible_leader_replicas.as_deref().unwrap_or_default()),
        last_known_elr: nodes(record.last_known_elr.as_deref().unwrap_or_default()),
        leader: (record.leader >= 0).then_some(NodeId(record.leader)),
        leader_epoch: LeaderEpoch(record.leader_epoch),
        partition_epoch: PartitionEpoch(record.partition_epoch),
        recovery: recovery(record.leader_recovery_state)?,
        adding: nodes(&record.adding_replicas),
        removing: nodes(&record.removing_replicas),
    })
}

/// Epochs are in no change: each raises the partition's, and each that names a leader raises the
/// leader's, also if it names the same one.
fn change_partition(state: &mut Partition, change: &PartitionChangeRecord) -> Result<(), String> {
    if let Some(replicas) = &change.replicas {
        let replicas = nodes(replicas);
        let kept = replicas.iter().map(|&node| state.directory_of(node).unwrap_or_default());
        state.directories = kept.collect();
        state.replicas = replicas;
    }
    if let Some(ids) = &change.directories {
        state.directories = replica_directories(ids, &state.replicas);
    }
    for (members, changed) in [
        (&mut state.isr, &change.isr),
        (&mut state.elr, &change.eligible_leader_replicas),
        (&mut state.last_known_elr, &change.last_known_elr),
        (&mut state.adding, &change.adding_replicas),
        (&mut state.removing, &change.removing_replicas),
    ] {
        if let Some(changed) = changed {
            *members = nodes(changed);
        }
    }
    if change.leader != SAME_LEADER {
        state.leader = (change.leader >= 0).then_some(NodeId(change.leader));
        state.leader_epoch.0 = state.leader_epoch.0.saturating_add(1);
    }
    if change.leader_recovery_state >= 0 {
        state.recovery = recovery(change.leader_recovery_state)?;
    }
    state.partition_epoch.0 = state.partition_epoch.0.saturating_add(1);
    Ok(())
}

fn acl(record: &AccessControlEntryRecord) -> Option<Acl> {
    Some(Acl {
        resource_type: ResourceType::from_code(record.resource_type)?,
        pattern_type: PatternType::from_code(record.pattern_type)?,
        name: String::from(&record.resource_name),
        principal: String::from(&record.principal),
        host: String::from(&record.host),
        operation: Operation::from_code(record.operation)?,
        permission: Permission::from_code(record.permission_type)?,
    })
}

fn mechanism(code: i8) -> Result<Mechanism, String> {
    Mechanism::from_scram_code(code).ok_or_else(|| format!("has the unknown mechanism {code}"))
}

fn credential(record: &UserScramCredentialRecord) -> ScramCredential {
    ScramCredential {
        salt: record.salt.to_vec(),
        stored_key: record.stored_key.to_vec(),
        server_key: record.server_key.to_vec(),
        iterations: record.iterations.max(0).unsigned_abs(),
    }
}

fn token(record: &DelegationTokenRecord) -> Token {
    Token {
        owner: String::from(&record.owner),
        requester: String::from(&record.requester),
        renewers: record.renewers.iter().map(String::from).collect(),
        issued_at: TimestampMs(record.issue_timestamp),
        expires_at: TimestampMs(record.expiration_timestamp),
        ends_at: TimestampMs(record.max_timestamp),
    }
}
