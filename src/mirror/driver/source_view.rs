//! The questions to a source, each with a limit of time and a sentence if it fails.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::driver::settings::{SourceSetting, SourceSettings};
use crate::source::{check_cluster_id, explain};
use ottla_client::configs::ResourceType;
use ottla_client::groups::KeyType;
use ottla_client::groups::listing::AnyGroup;
use ottla_client::log_offsets::LogPoint;
use ottla_client::transactions::ListedTransaction;
use ottla_client::{ClientFailure, Cluster};
use ottla_metadata::features::MIRROR_VERSION;
use ottla_metadata::{Image, MirroredTopic, Topic, topic_name};
use ottla_net::client::ClientError;
use ottla_protocol::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResult,
};
use ottla_protocol::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponseTopic,
};
use ottla_types::{ErrorCode, Offset, ProducerId, TopicId, TopicName, TopicPartition};

/// The longest wait for one answer. The link may be slow, and full of records.
const PATIENCE: Duration = Duration::from_secs(30);
/// The most topics in one request for settings. Each takes 2 KB of the response.
const TOPICS_PER_REQUEST: usize = 100;
/// The beginning of the names of the topics to which Amazon MSK writes its health checks, without a pause.
const MSK_CANARY: &str = "__amazon_msk_canary";

/// A source, as a client sees it.
pub(super) struct SourceView {
    pub cluster: Arc<Cluster>,
}

/// The topics of a source that its user may see.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub cluster_id: Option<String>,
    pub topics: BTreeMap<TopicName, SourceTopic>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct SourceTopic {
    /// None if the source is too old to tell.
    pub id: Option<TopicId>,
    /// Zero while the source cannot tell.
    pub partitions: i32,
    pub replication_factor: usize,
    pub is_marked_internal: bool,
}

/// Where a partition of the source ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Ends {
    pub last_stable: Offset,
    pub end: Offset,
}

/// The settings of each topic, or the reason why the source does not tell them.
pub(super) type SettingsByTopic = BTreeMap<TopicName, Result<SourceSettings, ClientFailure>>;

impl Listing {
    /// True for the topics in which brokers keep their own state. Applications begin names with `__` too.
    pub fn is_internal(&self, name: &str) -> bool {
        let is_marked = self.topics.get(name).is_some_and(|it| it.is_marked_internal);
        topic_name::is_reserved(name)
            || name.starts_with(MSK_CANARY)
            || (is_marked && name.starts_with("__"))
    }

    /// The topic that `mirrored` is a copy of, unless that was deleted.
    pub fn original_of(&self, mirrored: &MirroredTopic) -> Option<&SourceTopic> {
        let topic = self.topics.get(&mirrored.source_topic)?;
        let ids = topic.id.zip(mirrored.source_topic_id);
        ids.is_none_or(|(now, then)| now == then).then_some(topic)
    }
}

/// The topics here that come from a source, or came.
pub(super) fn topics_from<'a>(
    image: &'a Image,
    source: &'a str,
) -> Vec<(&'a Topic, &'a MirroredTopic)> {
    let with_topic = |(id, mirrored)| Some((&**image.topic_by_id(id)?, mirrored));
    image.mirrors.topics_of(source).filter_map(with_topic).collect()
}

/// Waits for the source's `answer` about `what`.
pub(super) async fn within<T>(
    what: &str,
    answer: impl Future<Output = Result<T, ClientFailure>>,
) -> Result<T, String> {
    match tokio::time::timeout(PATIENCE, answer).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(failure @ ClientFailure::Unreachable { .. })) => Err(explain(&failure)),
        Ok(Err(ClientFailure::Connection(error @ ClientError::NotAdmitted { .. }))) => {
            Err(format!("authentication at the source fails: {error}"))
        }
        Ok(Err(failure)) => Err(format!("the source does not tell {what}: {}", explain(&failure))),
        Err(_) => Err(format!("the source has not told {what} within {} s", PATIENCE.as_secs())),
    }
}

impl SourceView {
    pub fn new(cluster: Arc<Cluster>) -> Self {
        Self { cluster }
    }

    /// Lists the topics of whichever cluster answers.
    pub async fn list_any(&self) -> Result<Listing, String> {
        let request = MetadataRequest {
            topics: None,
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        let response =
            within("its topics", self.cluster.call_any(&request, "its topics", Ok)).await?;
        let topics = response.topics.iter().filter_map(|topic| {
            Some((TopicName::new(topic.name.as_deref()?), source_topic(topic)))
        });
        let cluster_id = response.cluster_id.as_deref().map(str::to_owned);
        Ok(Listing { cluster_id, topics: topics.collect() })
    }

    /// Lists the topics, if the cluster that answers has this id.
    pub async fn list(&self, cluster_id: &str) -> Result<Listing, String> {
        let listing = self.list_any().await?;
        check_cluster_id(cluster_id, listing.cluster_id.as_deref())?;
        Ok(listing)
    }

    /// Returns the first of `unlisted` that the source hides from its user. Its list leaves those out, as it does deleted ones.
    pub async fn first_hidden(&self, unlisted: &[&TopicName]) -> Result<Option<String>, String> {
        if unlisted.is_empty() {
            return Ok(None);
        }
        let by_name = |name: &&TopicName| MetadataRequestTopic {
            name: Some(name.as_str().into()),
            ..Default::default()
        };
        let request = MetadataRequest {
            topics: Some(unlisted.iter().map(by_name).collect()),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        let response =
            within("its topics", self.cluster.call_any(&request, "its topics", Ok)).await?;
        let denied = ErrorCode::TopicAuthorizationFailed.code();
        let hidden = response.topics.iter().find(|it| it.error_code == denied);
        Ok(hidden.and_then(|it| it.name.as_deref()).map(str::to_owned))
    }

    /// True for an Ottla that knows mirrors. Any other would close the connection at requests of Ottla's own.
    pub async fn is_ottla(&self) -> Result<bool, String> {
        // 0.3.0 shows it only by this feature, once it has a mirror.
        let features = || within("its features", self.cluster.features(None));
        Ok(self.tells_users().await? || features().await?.all.contains_key(MIRROR_VERSION))
    }

    /// False for Kafka and for 0.3.0, which give out no credentials.
    pub async fn tells_users(&self) -> Result<bool, String> {
        within("its APIs", self.cluster.serves_standbys()).await
    }

    /// False if it has no DescribeConfigs.
    pub async fn has_settings(&self) -> Result<bool, String> {
        let connection = within("its APIs", self.cluster.any()).await?;
        Ok(connection.version_of::<DescribeConfigsRequest>().is_ok())
    }

    /// The settings that are in effect for `topics`. None if it has no DescribeConfigs.
    pub async fn settings(&self, topics: &[TopicName]) -> Result<Option<SettingsByTopic>, String> {
        if !topics.is_empty() && !self.has_settings().await? {
            return Ok(None);
        }
        let mut all = SettingsByTopic::new();
        for some in topics.chunks(TOPICS_PER_REQUEST) {
            let request = settings_request(some);
            let what = "the settings of its topics";
            let response = within(what, self.cluster.call_any(&request, what, Ok)).await?;
            for result in &response.results {
                all.insert(TopicName::new(&result.resource_name), settings_in(result));
            }
        }
        Ok(Some(all))
    }

    /// The groups of every kind.
    pub async fn groups(&self) -> Result<Vec<AnyGroup>, String> {
        within("its groups", self.cluster.list_all_groups()).await
    }

    /// Like [`SourceView::groups`], but fails while a coordinator is missing.
    pub async fn groups_of_all_coordinators(
        &self,
        cluster_id: &str,
    ) -> Result<Vec<AnyGroup>, String> {
        let list = self.cluster.list_all_groups();
        let checked = self.cluster.list_from_all_coordinators(KeyType::Group, list);
        let groups = within("its groups", checked).await?.entries;
        check_cluster_id(cluster_id, self.cluster.metadata().cluster_id.as_deref())?;
        Ok(groups)
    }

    /// Returns those of `partitions` in which no transaction is being committed.
    pub async fn without_commit(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<BTreeSet<TopicPartition>, String> {
        if partitions.is_empty() {
            return Ok(BTreeSet::new());
        }
        let described = self.cluster.describe_producers(partitions, None);
        let mut transactional: BTreeMap<TopicPartition, Vec<ProducerId>> = BTreeMap::new();
        for (name, producers) in within("its producers", described).await? {
            let Ok(mut producers) = producers else { continue };
            // Also those with a marker: it may not be replicated yet.
            producers.retain(|it| it.current_txn_start_offset >= 0 || it.coordinator_epoch >= 0);
            transactional
                .insert(name, producers.iter().map(|it| ProducerId(it.producer_id)).collect());
        }
        let ids = Vec::from_iter(BTreeSet::from_iter(transactional.values().flatten().copied()));
        if ids.is_empty() {
            return Ok(BTreeSet::new());
        }
        let listed = self.cluster.list_transactions(&ids, None, None);
        let listed = within("its transactions", listed).await?;
        transactional.retain(|_, ids| !ids.is_empty() && is_none_committing(ids, &listed));
        Ok(transactional.into_keys().collect())
    }

    /// The ends of those `partitions` that have a leader. A fetch would not do: after an election it tells a
    /// high watermark below records that were acknowledged.
    pub async fn ends(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, Ends>, String> {
        let what = "where its partitions end";
        // In this order: if the two are equal, no transaction was open and nothing came in between.
        let stable =
            within(what, self.cluster.log_offsets(partitions, LogPoint::End, true)).await?;
        let ends = within(what, self.cluster.log_offsets(partitions, LogPoint::End, false)).await?;
        let both = ends.into_iter().filter_map(|(partition, end)| {
            let last_stable = *stable.get(&partition)?;
            Some((partition, Ends { last_stable, end }))
        });
        Ok(both.collect())
    }
}

fn source_topic(topic: &MetadataResponseTopic) -> SourceTopic {
    SourceTopic {
        id: Some(TopicId(topic.topic_id)).filter(|id| *id != TopicId::ZERO),
        partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
        // A partition that is being moved has more.
        replication_factor: topic
            .partitions
            .iter()
            .map(|it| it.replica_nodes.len())
            .min()
            .unwrap_or(0),
        is_marked_internal: topic.is_internal,
    }
}

fn settings_request(topics: &[TopicName]) -> DescribeConfigsRequest {
    let resources = topics.iter().map(|topic| DescribeConfigsResource {
        resource_type: ResourceType::Topic.number(),
        resource_name: topic.as_str().into(),
        configuration_keys: None,
    });
    DescribeConfigsRequest { resources: resources.collect(), ..Default::default() }
}

fn settings_in(result: &DescribeConfigsResult) -> Result<SourceSettings, ClientFailure> {
    ClientFailure::check(result.error_code, None)?;
    let settings = result.configs.iter().filter_map(|config| {
        let setting = SourceSetting::new(config.value.as_deref()?, config.config_source);
        Some((config.name.to_string(), setting))
    });
    Ok(settings.collect())
}

/// True if the coordinators, which have `listed` their transactions, are committing none of these `producers`.
/// A producer that they do not list may be hidden by an ACL, or its coordinator may be moving.
fn is_none_committing(producers: &[ProducerId], listed: &[ListedTransaction]) -> bool {
    producers.iter().all(|id| {
        let mut its = listed.iter().filter(|it| it.producer_id == *id).peekable();
        its.peek().is_some() && its.all(|it| it.state != "PrepareCommit")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::NodeId;

    #[test]
    fn only_a_coordinator_shows_that_a_producer_is_not_committing() {
        let listed = [(1, "Ongoing"), (2, "PrepareCommit"), (3, "Ongoing"), (3, "PrepareCommit")];
        let listed = listed.map(|(id, state)| ListedTransaction {
            id: String::new(),
            coordinator: NodeId(1),
            producer_id: ProducerId(id),
            state: state.to_owned(),
        });
        let is_none = |id| is_none_committing(&[ProducerId(1), ProducerId(id)], &listed);
        assert_eq!([1, 2, 3, 4].map(is_none), [true, false, false, false]);
    }
}
