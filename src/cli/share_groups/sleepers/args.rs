//! The flags that choose sleepers, and their valid combinations.

use std::collections::BTreeSet;

use anyhow::bail;
use clap::Args;

use crate::consumer_groups::reset::scope::{self, TopicArg};
use crate::search_args::SearchArgs;
use ottla_client::shares::sleepers::{SleeperAction, SleeperChange, SleeperChoice};
use ottla_client::{ClientFailure, Cluster};
use ottla_types::{Offset, TopicPartition};

const DEFAULT_LISTED: u16 = 20;

#[derive(Debug, Clone, Args)]
pub(in crate::share_groups) struct SleeperArgs {
    /// One record of --topic TOPIC:PARTITION, with --delayed, --wake or --cancel
    #[arg(long, value_name = "OFFSET", allow_negative_numbers = true)]
    offset: Option<i64>,
    /// The most delayed records to list, with --delayed (default: 20)
    #[arg(long = "max-delayed", visible_alias = "max-sleepers", value_name = "COUNT")]
    #[arg(value_parser = clap::value_parser!(u16).range(..=1_000))]
    max_sleepers: Option<u16>,
    /// All delayed records of --topic, with --wake or --cancel
    #[arg(long = "all-delayed", visible_alias = "all-sleepers")]
    all_sleepers: bool,
    #[command(flatten)]
    content: SearchArgs,
}

/// What `--describe --sleepers` shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::share_groups) enum Shown {
    /// The sums of a topic or of all, and so many of the next sleepers.
    Sums(Option<TopicArg>, usize),
    Record(TopicArg, Offset),
}

/// What `--wake` or `--cancel` does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::share_groups) struct Wanted {
    pub topic: TopicArg,
    pub change: SleeperChange,
}

/// A flag, whether it is given, whether it fits the action, and the actions that it fits.
pub(in crate::share_groups) type Companion = (&'static str, bool, (bool, &'static str));

impl SleeperArgs {
    pub fn companions(&self, describes: bool, alters: bool) -> [Companion; 5] {
        let alter = (alters, "--wake and --cancel");
        let either = (describes || alters, "--describe --delayed, --wake and --cancel");
        [
            ("offset", self.offset.is_some(), either),
            ("max-delayed", self.max_sleepers.is_some(), (describes, "--describe --delayed")),
            ("all-delayed", self.all_sleepers, alter),
            ("search", self.content.search.is_some(), alter),
            ("json-path", self.content.json_path.is_some(), alter),
        ]
    }

    pub fn shown(&self, topics: &[String]) -> anyhow::Result<Shown> {
        let topic = one_topic(topics)?;
        match (self.record(topic.as_ref())?, topic) {
            (Some(_), _) if self.max_sleepers.is_some() => {
                bail!("--offset and --max-delayed do not go together")
            }
            (Some(offset), Some(topic)) => Ok(Shown::Record(topic, offset)),
            (_, topic) => {
                Ok(Shown::Sums(topic, self.max_sleepers.unwrap_or(DEFAULT_LISTED).into()))
            }
        }
    }

    /// `executes` is none without `--execute` and `--dry-run`. Then only a named record is altered.
    pub fn wanted(
        &self,
        action: SleeperAction,
        topics: &[String],
        executes: Option<bool>,
    ) -> anyhow::Result<Wanted> {
        let Some(topic) = one_topic(topics)? else {
            bail!("--wake and --cancel take the following options: --group, --topic");
        };
        let choice = match (self.record(Some(&topic))?, self.content.query(), self.all_sleepers) {
            (Some(offset), None, false) => SleeperChoice::Named(BTreeSet::from([offset])),
            (None, Some(query), false) => SleeperChoice::Found(query),
            (None, None, true) => SleeperChoice::All,
            _ => bail!(
                "--wake and --cancel take exactly one of: --offset, a search (--search, \
                 --json-path), --all-delayed"
            ),
        };
        let executes = executes.unwrap_or(self.offset.is_some());
        Ok(Wanted { topic, change: SleeperChange { action, choice, executes } })
    }

    /// The offset that is named. It means a record only in one partition.
    fn record(&self, topic: Option<&TopicArg>) -> anyhow::Result<Option<Offset>> {
        let Some(offset) = self.offset else { return Ok(None) };
        if offset < 0 {
            bail!("--offset must not be negative");
        }
        if !matches!(topic.and_then(|it| it.partitions.as_deref()), Some([_])) {
            let name = topic.map_or("TOPIC", |it| it.topic.as_str());
            bail!("--offset needs one partition: name it as in --topic {name}:0");
        }
        Ok(Some(Offset(offset)))
    }
}

fn one_topic(topics: &[String]) -> anyhow::Result<Option<TopicArg>> {
    match topics {
        [] => Ok(None),
        [topic] => Ok(Some(scope::parse(topic).map_err(anyhow::Error::msg)?)),
        _ => bail!("--delayed, --wake and --cancel take only one --topic"),
    }
}

/// The partitions of a group that `--topic` selects; all without it.
pub(in crate::share_groups) async fn partitions(
    cluster: &Cluster,
    group: &str,
    topic: Option<&TopicArg>,
) -> Result<BTreeSet<TopicPartition>, ClientFailure> {
    let named = topic.and_then(|it| it.partitions.as_deref());
    cluster.share_partitions(group, topic.map(|it| &it.topic), named).await
}
