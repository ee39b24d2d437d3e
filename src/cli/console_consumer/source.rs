//! The source of a console consumer's records.

use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;

use crate::missing_topic;
use crate::topics::TopicFilter;
use ottla_client::consumed::ConsumedRecord;
use ottla_client::consumer::group::{GroupConsumer, GroupOptions, Subscription};
use ottla_client::consumer::{Consumer, Start};
use ottla_client::options::ConsumerOptions;
use ottla_client::{ClientFailure, Cluster};
use ottla_metadata::topic_name::is_internal;
use ottla_types::{PartitionId, TopicName, TopicPartition};

/// The topics and partitions to read.
#[derive(Debug, Clone)]
pub(crate) struct Wanted {
    /// A single topic.
    pub(crate) topic: Option<String>,
    /// A regular expression for topic names, if no single topic is given.
    pub(crate) include: Option<String>,
    pub(crate) partition: Option<PartitionId>,
    /// The start position for partitions without a committed offset.
    pub(crate) start: Start,
    /// True if brokers may create the topic.
    pub(crate) may_create: bool,
    /// The longest wait for a topic that does not exist yet.
    pub(crate) patience: Duration,
}

#[derive(Debug)]
pub(crate) enum Source {
    /// Reads assigned partitions.
    Assigned(Box<Consumer>),
    /// Reads the partitions that a consumer group assigns to it.
    Member(Box<GroupConsumer>),
}

impl Source {
    /// Starts to read: as a member of `group`, or all partitions if there is none.
    pub(crate) async fn open(
        cluster: Arc<Cluster>,
        options: ConsumerOptions,
        group: Option<GroupOptions>,
        wanted: &Wanted,
    ) -> anyhow::Result<Self> {
        if let Some(group) = group {
            let subscription = wanted.subscription(&cluster).await?;
            let member = GroupConsumer::new(cluster, options, group, subscription);
            return Ok(Source::Member(Box::new(member)));
        }
        let assignment = wanted.assignment(&cluster).await?;
        let consumer = Consumer::start(cluster, options, assignment).await?;
        Ok(Source::Assigned(Box::new(consumer)))
    }

    /// Waits until the partitions to read are known.
    pub(crate) async fn joined(&mut self) -> Result<(), ClientFailure> {
        match self {
            Source::Assigned(_) => Ok(()),
            Source::Member(consumer) => consumer.joined().await,
        }
    }

    /// Waits until there are records. Cancel-safe: may be dropped and called again.
    pub(crate) async fn fill(&mut self) -> Result<(), ClientFailure> {
        match self {
            Source::Assigned(consumer) => consumer.fill_until_ready().await,
            Source::Member(consumer) => consumer.fill().await,
        }
    }

    /// Takes a record that has already arrived.
    pub(crate) fn take_ready(&mut self) -> Option<ConsumedRecord> {
        match self {
            Source::Assigned(consumer) => consumer.take_one(),
            Source::Member(consumer) => consumer.take_ready(),
        }
    }

    /// Marks all taken records as processed.
    pub(crate) fn settle(&mut self) {
        match self {
            Source::Assigned(_) => {}
            Source::Member(consumer) => consumer.settle(),
        }
    }

    /// Commits and leaves the group, if there is one.
    pub(crate) async fn close(self) {
        match self {
            Source::Assigned(_) => {}
            Source::Member(consumer) => consumer.close().await,
        }
    }
}

impl Wanted {
    /// The topics for a member of a group. A topic given by name must exist, or appear in time.
    async fn subscription(&self, cluster: &Cluster) -> anyhow::Result<Subscription> {
        if let Some(topic) = &self.topic {
            let topic = TopicName::new(topic);
            missing_topic::find(cluster, &topic, self.may_create, self.patience).await?;
            return Ok(Subscription::Topics([topic].into()));
        }
        let filter = self.filter()?;
        Ok(Subscription::Matching(Arc::new(move |topic: &TopicName| {
            filter.matches(topic) && !is_internal(topic)
        })))
    }

    fn filter(&self) -> anyhow::Result<TopicFilter> {
        match &self.include {
            Some(include) => TopicFilter::new(include),
            None => bail!("Exactly one of --include/--topic is required."),
        }
    }

    /// The partitions to read, each with its start position.
    async fn assignment(&self, cluster: &Cluster) -> anyhow::Result<Vec<(TopicPartition, Start)>> {
        let topics: Vec<TopicName> = match &self.topic {
            Some(topic) => vec![TopicName::new(topic)],
            None => {
                let filter = self.filter()?;
                let topics = cluster.list_topics().await?.into_keys();
                topics.filter(|topic| filter.matches(topic) && !is_internal(topic)).collect()
            }
        };
        if topics.is_empty() {
            bail!("no topic matches '{}'", self.include.as_deref().unwrap_or_default());
        }
        let mut assignment = Vec::new();
        for topic in topics {
            let found = missing_topic::find(cluster, &topic, self.may_create, self.patience);
            let known = found.await?;
            let count = known.partitions.len();
            if let Some(wanted) = self.partition.filter(|it| !known.partitions.contains_key(it)) {
                bail!("topic {topic} has no partition {wanted}: it has {count}, counted from 0");
            }
            let partitions = known.partitions.into_keys();
            let partitions =
                partitions.filter(|partition| self.partition.is_none_or(|it| it == *partition));
            assignment.extend(
                partitions.map(|partition| {
                    (TopicPartition { topic: topic.clone(), partition }, self.start)
                }),
            );
        }
        Ok(assignment)
    }
}
