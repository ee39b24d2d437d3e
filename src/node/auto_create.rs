//! Creates topics on first use: ordinary ones if `auto.create.topics.enable` allows it,
//! `__consumer_offsets` with the first group, `__transaction_state` with the first transaction,
//! `__share_group_state` with the first share group, `_schemas` with the first schema,
//! `__remote_log_metadata` with the first tiered topic, `__ottla_audit` with the first audit event.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::controller_link::ControllerLink;
use crate::reported_deletions::ReportedDeletions;
use ottla_config::internal_replicas::{Brokers, InternalReplicas};
use ottla_config::{BrokerConfig, GroupsConfig, SharesConfig, TransactionsConfig};
use ottla_controller::machine::{Command, NewTopic, Reply};
use ottla_metadata::{Image, audit_topic, remote_topic, topic_name};
use ottla_net::server::RequestContext;
use ottla_protocol::ApiKey;
use ottla_types::{ErrorCode, Monotonic, TopicName};

/// The longest time that a client's request waits for a topic that it has created.
pub const CREATION_WAIT: Duration = Duration::from_secs(1);
/// The time after which the controller is asked again for a topic that it has refused. Clients ask all the
/// time, and their other requests wait behind the answer.
const RESPITE: Duration = Duration::from_secs(1);
/// The time after a broker's start in which internal topics wait for brokers that were started with it.
const STARTING: Duration = Duration::from_secs(10);

/// Creates topics with the default numbers of partitions and replicas; internal ones with their
/// own.
#[derive(Clone)]
pub struct AutoCreate {
    link: Arc<ControllerLink>,
    enabled: bool,
    audit_retention_ms: i64,
    groups: Arc<GroupsConfig>,
    shares: Arc<SharesConfig>,
    transactions: Arc<TransactionsConfig>,
    /// The partitions of a new `__remote_log_metadata`.
    remote_partitions: i32,
    /// Partitions and replicas of a new topic. These are this broker's defaults, not the
    /// controller's.
    defaults: (i32, i16),
    internal: Arc<InternalReplicas>,
    started_at: Monotonic,
    deletions: Arc<ReportedDeletions>,
    /// The topics being created, so that a crowd of clients asks the controller only once.
    under_way: Arc<Mutex<BTreeSet<TopicName>>>,
    /// The topics that cannot be created, and since when.
    refused: Arc<Mutex<BTreeMap<TopicName, Monotonic>>>,
}

impl AutoCreate {
    /// Creates topics through `link`, if `config` allows it; internal ones in any case.
    pub fn new(link: Arc<ControllerLink>, config: &BrokerConfig) -> AutoCreate {
        AutoCreate {
            started_at: link.now(),
            link,
            enabled: config.auto_create_topics,
            audit_retention_ms: config.audit.retention_ms,
            groups: Arc::new(config.groups.clone()),
            shares: Arc::new(config.shares.clone()),
            transactions: Arc::new(config.transactions.clone()),
            remote_partitions: config.remote.metadata_partitions,
            defaults: (config.num_partitions, config.default_replication_factor),
            internal: Arc::new(InternalReplicas::of(config)),
            deletions: Arc::default(),
            under_way: Arc::default(),
            refused: Arc::default(),
        }
    }

    /// True if topics are created when a client asks for their metadata.
    pub fn is_enabled(&self) -> bool {
        self.enabled
    }

    /// Removes from `missing` the topics whose deletion no client here has been told of yet: they
    /// are not to be created again so soon.
    pub fn leave_out_deleted(&self, image: &Image, missing: &mut Vec<TopicName>) {
        if self.enabled && !missing.is_empty() {
            self.deletions.leave_out_unreported(image, missing);
        }
    }

    /// Creates `topics`, and waits at most `wait` until this broker knows them. There is no result:
    /// a client that does not find its topic in the metadata asks again.
    pub async fn create(&self, topics: &[TopicName], context: &RequestContext, wait: Duration) {
        let topics: Vec<&TopicName> = topics
            .iter()
            .filter(|it| it.as_str() != topic_name::AUDIT && !self.is_refused(it))
            .collect();
        let claimed: Vec<TopicName> = {
            let mut under_way = self.under_way.lock();
            topics
                .iter()
                .copied()
                .filter(|topic| under_way.insert(TopicName::clone(topic)))
                .cloned()
                .collect()
        };
        let claim = Claim { topics: claimed, under_way: &self.under_way };
        if !claim.topics.is_empty() {
            self.submit_creation(&claim.topics, context, wait).await;
        }
        drop(claim);
        let all_there = |image: &Image| {
            topics.iter().all(|topic| image.topic(topic).is_some() || self.is_refused(topic))
        };
        self.link.await_image(wait, all_there).await;
    }

    /// Creates `__ottla_audit`, which no client may ask for, and waits at most `wait` until this broker knows it.
    ///
    /// # Errors
    /// A sentence that says what the cluster lacks for it.
    pub async fn create_audit_topic(&self, wait: Duration) -> Result<(), String> {
        if let Some(voter) = self.link.old_voter() {
            return Err(format!(
                "it is created once controller {voter} runs 0.4.0 or later, and so protects it"
            ));
        }
        self.shortage(topic_name::AUDIT).map_or(Ok(()), Err)?;
        let topics = vec![self.new_topic(&TopicName::new(topic_name::AUDIT))];
        let command = Command::CreateTopics { topics, validate_only: false };
        if self.link.submit_own(command, wait).await.is_ok() {
            self.link.await_image(wait, |image| image.topic(topic_name::AUDIT).is_some()).await;
        }
        Ok(())
    }

    /// Says what to do if `topic` is an internal one for which there are too few brokers.
    pub fn shortage(&self, topic: &str) -> Option<String> {
        self.internal.shortage(topic, self.brokers())
    }

    fn brokers(&self) -> Brokers {
        let is_starting = self.link.now().since(self.started_at) < STARTING;
        Brokers { registered: self.link.uncordoned_brokers(), is_starting }
    }

    fn is_refused(&self, topic: &TopicName) -> bool {
        let now = self.link.now();
        let mut refused = self.refused.lock();
        refused.retain(|_, since| now.since(*since) < RESPITE);
        refused.contains_key(topic)
    }

    async fn submit_creation(
        &self,
        topics: &[TopicName],
        context: &RequestContext,
        wait: Duration,
    ) {
        let new = topics.iter().map(|topic| self.new_topic(topic));
        // Other APIs create only the brokers' own topics, which get no audit event.
        match self.link.create_on_first_use(new.collect(), (ApiKey::Metadata, context), wait).await
        {
            Ok(Reply::CreatedTopics(results)) => {
                for created in results {
                    match created.result {
                        Ok(_) => {
                            tracing::info!(
                                topic = created.name,
                                "created a topic because a client asked for it"
                            )
                        }
                        Err(refusal) if refusal.code == ErrorCode::TopicAlreadyExists => {}
                        Err(refusal) => {
                            let refusal =
                                self.shortage(&created.name).unwrap_or_else(|| refusal.to_string());
                            tracing::warn!(topic = created.name, %refusal, "cannot create the topic that a client asked for");
                            let topic = TopicName::new(&created.name);
                            self.refused.lock().insert(topic, self.link.now());
                        }
                    }
                }
            }
            Ok(Reply::Refused(refusal)) => {
                // The log tells of a missing quorum already.
                if refusal.code != ErrorCode::RequestTimedOut {
                    tracing::warn!(%refusal, ?topics, "cannot create the topic that a client asked for");
                }
                self.refused.lock().extend(topics.iter().map(|it| (it.clone(), self.link.now())));
            }
            Ok(other) => {
                tracing::warn!(?other, ?topics, "cannot create the topic that a client asked for")
            }
            Err(error) => {
                tracing::warn!(%error, ?topics, "cannot create the topic that a client asked for")
            }
        }
    }

    /// The request to the controller for `topic`. `__consumer_offsets` and `__transaction_state` have
    /// Kafka's settings: only the newest record of a key matters. The history of groups is alike;
    /// other topics get the broker's defaults.
    fn new_topic(&self, topic: &TopicName) -> NewTopic {
        let (groups, transactions) = (&self.groups, &self.transactions);
        let mut configs = vec![("cleanup.policy", "compact".to_owned())];
        let factor = self.internal.factor(topic, self.brokers());
        let replicas = i16::try_from(factor).unwrap_or(i16::MAX);
        let (num_partitions, replication_factor) = match topic.as_str() {
            topic_name::TRANSACTION_STATE => {
                configs.push(("compression.type", "uncompressed".to_owned()));
                let min_isr = self.internal.min_isr(topic, factor);
                configs.extend(min_isr.map(|it| ("min.insync.replicas", it.to_string())));
                configs.push(segment_bytes(transactions.topic_segment_bytes));
                configs.push(("unclean.leader.election.enable", "false".to_owned()));
                (transactions.topic_partitions, replicas)
            }
            topic_name::SHARE_GROUP_STATE => {
                // An update needs the records before it. So only the coordinator removes any.
                configs = vec![
                    ("cleanup.policy", "delete".to_owned()),
                    ("compression.type", "producer".to_owned()),
                    ("retention.ms", "-1".to_owned()),
                    ("retention.bytes", "-1".to_owned()),
                    segment_bytes(self.shares.topic_segment_bytes),
                ];
                let min_isr = self.internal.min_isr(topic, factor);
                configs.extend(min_isr.map(|it| ("min.insync.replicas", it.to_string())));
                (self.shares.topic_partitions, replicas)
            }
            topic_name::REMOTE_LOG_METADATA => {
                configs = remote_topic::SETTINGS.map(|(key, it)| (key, it.to_owned())).into();
                configs.push(("compression.type", "producer".to_owned()));
                // Set, so that no small default of the broker's keeps out a batch of 500 segments.
                configs.push(("max.message.bytes", (8 << 20).to_string()));
                configs.push(segment_bytes(16 << 20));
                let min_isr = self.internal.min_isr(topic, factor);
                configs.extend(min_isr.map(|it| ("min.insync.replicas", it.to_string())));
                (self.remote_partitions, replicas)
            }
            name @ (topic_name::CONSUMER_OFFSETS | topic_name::GROUP_HISTORY) => {
                configs.push(("compression.type", "producer".to_owned()));
                configs.push(segment_bytes(groups.topic_segment_bytes));
                let is_history = name == topic_name::GROUP_HISTORY;
                let partitions =
                    if is_history { HISTORY_PARTITIONS } else { groups.topic_partitions };
                (partitions, replicas)
            }
            topic_name::AUDIT => {
                configs = audit_topic::SETTINGS.map(|(key, it)| (key, it.to_owned())).into();
                configs.push((audit_topic::RETENTION, self.audit_retention_ms.to_string()));
                (1, replicas)
            }
            topic_name::SCHEMAS => (1, replicas),
            _ => {
                configs.clear();
                self.defaults
            }
        };
        let configs = configs.into_iter().map(|(key, value)| (key.to_owned(), Some(value)));
        NewTopic {
            name: topic.to_string(),
            num_partitions,
            replication_factor,
            assignments: Vec::new(),
            configs: configs.collect(),
        }
    }
}

/// A broker's keys allow smaller segments than a topic's. With those the topic could never be created.
fn segment_bytes(wanted: i32) -> (&'static str, String) {
    ("segment.bytes", wanted.max(1 << 20).to_string())
}

/// The partitions of the topic with the history of groups. It gets few writes.
const HISTORY_PARTITIONS: i32 = 8;

/// Releases the topics when the attempt ends, however it ends.
struct Claim<'a> {
    topics: Vec<TopicName>,
    under_way: &'a Mutex<BTreeSet<TopicName>>,
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        let mut under_way = self.under_way.lock();
        self.topics.iter().for_each(|topic| {
            under_way.remove(topic);
        });
    }
}
