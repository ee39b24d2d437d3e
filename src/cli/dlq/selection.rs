//! The flags that choose letters, and the scan for them.

use std::sync::Arc;

use anyhow::{Context, bail};
use clap::Args;

use crate::schemas::codec::registry;
use crate::search_args::SearchArgs;
use ottla_client::Cluster;
use ottla_client::dead_letters::scan::{Extent, Scan, Selection};
use ottla_client::options::ConsumerOptions;
use ottla_node::schemas::search_decoded_by;
use ottla_record::Search;
use ottla_schema::reader::Reader;
use ottla_types::text::shell_option;
use ottla_types::{TimestampMs, TopicName};

/// Whose letters are meant.
#[derive(Debug, Clone, Args)]
pub(super) struct QueueArgs {
    /// The share group whose dead letters are meant
    #[arg(long, global = true)]
    group: Option<String>,
    /// The dead-letter topic (default: the group's). Without --group, the dead letters of all its groups
    #[arg(long, global = true)]
    topic: Option<String>,
}

impl QueueArgs {
    pub fn check(&self) -> anyhow::Result<()> {
        if self.group.is_none() && self.topic.is_none() {
            bail!(
                "say whose dead letters: a share group with --group, or a dead-letter topic with --topic"
            );
        }
        Ok(())
    }
}

/// Which of them.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct FilterArgs {
    #[command(flatten)]
    content: SearchArgs,
    /// Only dead letters that came from this topic
    #[arg(long, value_name = "TOPIC")]
    source: Option<String>,
    /// Only dead letters of the last MINUTES
    #[arg(long, value_name = "MINUTES")]
    last_minutes: Option<u32>,
    /// Also dead letters that were redriven before
    #[arg(long)]
    include_redriven: bool,
}

/// The letters of a group, or of a topic.
pub(super) struct Letters {
    cluster: Arc<Cluster>,
    reading: ConsumerOptions,
    topic: TopicName,
    group: Option<String>,
}

impl Letters {
    /// Finds the group's dead-letter topic, unless one is named.
    pub async fn find(
        cluster: Arc<Cluster>,
        reading: ConsumerOptions,
        QueueArgs { group, topic }: QueueArgs,
    ) -> anyhow::Result<Letters> {
        let id = group.as_deref().unwrap_or_default();
        let topic = match topic {
            Some(topic) => TopicName::new(&topic),
            None => match cluster.dead_letter_topic(id).await? {
                Some(found) => found.topic,
                None => bail!(
                    "group '{id}' has no dead-letter topic; name one with 'ottla configs --alter \
                     {} --add-config errors.deadletterqueue.topic.name=dlq.NAME'",
                    shell_option("--group", id)
                ),
            },
        };
        Ok(Letters { cluster, reading, topic, group })
    }

    /// Begins a scan, and warns of the partitions that it leaves out.
    pub async fn scan(&self, extent: Extent, filter: &FilterArgs) -> anyhow::Result<Scan> {
        let now = self.cluster.clock().wall();
        let selection = Selection {
            topic: self.topic.clone(),
            extent,
            group: self.group.clone(),
            source: filter.source.as_deref().map(TopicName::new),
            since: filter.last_minutes.map(|it| TimestampMs(now.0 - i64::from(it) * 60_000)),
            search: self.search(filter).await?,
            with_redriven: filter.include_redriven,
        };
        let scan = Scan::begin(&self.cluster, &self.reading, selection, None).await?;
        for partition in scan.unreadable() {
            eprintln!(
                "WARN {}-{partition} has no leader: its dead letters are left out",
                self.topic
            );
        }
        Ok(scan)
    }

    pub async fn schemas(&self) -> anyhow::Result<Reader> {
        Ok(Reader::new(registry(&self.cluster, &self.reading).await?))
    }

    async fn search(&self, filter: &FilterArgs) -> anyhow::Result<Option<Search>> {
        let Some(query) = filter.content.query() else { return Ok(None) };
        let search = Search::new(&query)?;
        let registry = self.cluster.schemas(&self.reading).await;
        let registry =
            registry.context("cannot read the schemas, by which records are searched")?;
        Ok(Some(search_decoded_by(search, Arc::new(registry))))
    }
}

/// Warns of letters that a search could not look into.
pub(super) fn warn_of_unsearched(scan: &Scan) {
    if scan.unsearched() > 0 {
        eprintln!(
            "WARN dead letters that were not searched, because their originals cannot be read: {}",
            scan.unsearched()
        );
    }
}
