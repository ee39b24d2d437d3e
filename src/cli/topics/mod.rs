//! `topics`: `kafka-topics.sh` by its flags and its output.
//!
//! - [`args`]: the flags and their valid combinations
//! - [`filter`]: selects topics by regular expression
//! - [`describe`]: the lines of `--describe`
//! - [`replication_factor`]: `--alter --replication-factor`

mod args;
mod describe;
mod filter;
mod replication_factor;

use std::collections::BTreeMap;
use std::io::{BufWriter, Write};
use std::process::ExitCode;

use anyhow::bail;
use serde_json::json;

use crate::connection::{connect, warn_of_unknown};
use crate::kafka_name;
use crate::output::{self, print_json};
use args::Action;
pub use args::TopicsArgs;
use describe::{Selection, Surroundings};
pub use filter::TopicFilter;
use filter::is_plain_name;
use ottla_client::admin::NewTopic;
use ottla_client::{Cluster, ClusterOptions};
use ottla_metadata::topic_name::{AUDIT, is_internal};
use ottla_types::{ErrorCode, TopicName};

/// Runs the one action that the flags ask for.
pub(super) async fn run(args: TopicsArgs) -> anyhow::Result<ExitCode> {
    args.connection.refuse_zookeeper()?;
    let action = args.action()?;
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-topics", &properties)?;
    let new_topic = (action == Action::Create).then(|| new_topic(&args)).transpose()?;
    let outcome = async {
        let cluster = connect(options).await?;
        match action {
            Action::Create => create(&cluster, &args, &new_topic.unwrap_or_default()).await,
            Action::List => list(&cluster, &args).await,
            Action::Describe => describe(&cluster, &args).await,
            Action::Alter => alter(&cluster, &args).await,
            Action::Delete => delete(&cluster, &args).await,
        }
    };
    if let Err(error) = outcome.await {
        if kafka_name::is_used() {
            let words = kafka_name::words(&error);
            writeln!(output::stdout(), "Error while executing topic command : {words}")?;
        }
        return Err(error);
    }
    Ok(ExitCode::SUCCESS)
}

fn new_topic(args: &TopicsArgs) -> anyhow::Result<NewTopic> {
    Ok(NewTopic {
        name: args.topic.clone().unwrap_or_default(),
        partitions: args.partitions,
        replication_factor: args.replication_factor.map(i16::try_from).transpose()?,
        assignment: args.replica_assignment.clone().map(|given| given.0).unwrap_or_default(),
        configs: args.configs()?,
    })
}

async fn create(cluster: &Cluster, args: &TopicsArgs, topic: &NewTopic) -> anyhow::Result<()> {
    if topic.name.contains(['.', '_']) {
        println!(
            "WARNING: Due to limitations in metric names, topics with a period ('.') or \
             underscore ('_') could collide. To avoid issues it is best to use either, but not \
             both."
        );
    }
    match cluster.create_topic(topic).await {
        Ok(()) => {
            writeln!(output::stdout(), "Created topic {}.", topic.name)?;
            Ok(())
        }
        Err(failure)
            if args.if_not_exists && failure.code() == Some(ErrorCode::TopicAlreadyExists) =>
        {
            Ok(())
        }
        Err(failure) => Err(failure.into()),
    }
}

async fn list(cluster: &Cluster, args: &TopicsArgs) -> anyhow::Result<()> {
    let topics = matching(cluster, args).await?;
    if args.json {
        return Ok(print_json(&topics.iter().map(|topic| json!({"topic": topic})).collect())?);
    }
    let mut out = BufWriter::new(output::stdout());
    for topic in topics {
        writeln!(out, "{topic}")?;
    }
    Ok(out.flush()?)
}

async fn describe(cluster: &Cluster, args: &TopicsArgs) -> anyhow::Result<()> {
    let topics = matching_or_refused(cluster, args).await?;
    let descriptions =
        cluster.describe_topics(&topics, args.partition_size_limit_per_response).await?;
    let configs = cluster.describe_topic_configs(&topics).await?;
    let reassignments = match cluster.reassignments(None).await {
        // Topics can be described without the right to describe the cluster.
        Err(failure) if failure.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            BTreeMap::new()
        }
        reassignments => reassignments?,
    };
    let live = cluster.live_brokers().await?.into_keys().collect();
    let around = Surroundings { live, reassignments };
    let selection = Selection {
        under_replicated: args.under_replicated_partitions,
        unavailable: args.unavailable_partitions,
        under_min_isr: args.under_min_isr_partitions,
        at_min_isr: args.at_min_isr_partitions,
        with_overrides: args.topics_with_overrides,
    };
    let described = descriptions
        .iter()
        .map(|it| (it, configs.get(&it.name).map(Vec::as_slice).unwrap_or_default()));
    if args.json {
        let topics = described
            .filter_map(|(topic, configs)| describe::to_json(topic, configs, &around, selection));
        return Ok(print_json(&topics.collect())?);
    }
    let mut out = BufWriter::new(output::stdout());
    for (topic, configs) in described {
        describe::print_topic(&mut out, topic, configs, &around, selection)?;
    }
    Ok(out.flush()?)
}

async fn alter(cluster: &Cluster, args: &TopicsArgs) -> anyhow::Result<()> {
    let topics = matching_or_refused(cluster, args).await?;
    if let Some(count) = args.partitions {
        extend(cluster, args, &topics, count).await?;
    }
    if let Some(factor) = args.replication_factor {
        let partitions = replication_factor::change(cluster, &topics, usize::try_from(factor)?);
        match partitions.await? {
            0 => println!("All partitions have {factor} replicas already"),
            changed => println!(
                "{changed} partitions get {factor} replicas; 'ottla topics --describe' shows how far they are"
            ),
        }
    }
    Ok(())
}

async fn extend(
    cluster: &Cluster,
    args: &TopicsArgs,
    topics: &[TopicName],
    count: i32,
) -> anyhow::Result<()> {
    let assignment = args.replica_assignment.as_ref().map(|given| given.0.as_slice());
    let known = cluster.describe_topics(topics, args.partition_size_limit_per_response).await?;
    for topic in known {
        // The assignment includes the existing partitions.
        let new = assignment.and_then(|given| given.get(topic.partitions.len()..));
        cluster.create_partitions(&topic.name, count, new.unwrap_or_default()).await?;
    }
    Ok(())
}

async fn delete(cluster: &Cluster, args: &TopicsArgs) -> anyhow::Result<()> {
    let topics: Vec<String> = matching_or_refused(cluster, args)
        .await?
        .iter()
        .map(|topic| topic.as_str().to_owned())
        // It cannot be deleted, which is news only to those who name it.
        .filter(|topic| topic != AUDIT || args.topic.as_deref().is_none_or(|named| named == AUDIT))
        .collect();
    if !topics.is_empty() {
        cluster.delete_topics(&topics).await?;
    }
    Ok(())
}

/// The topics that the flags select, sorted.
async fn matching(cluster: &Cluster, args: &TopicsArgs) -> anyhow::Result<Vec<TopicName>> {
    let filter = args.topic.as_deref().map(TopicFilter::new).transpose()?;
    let named = args.topic.as_deref().filter(|text| args.topic_id.is_none() && is_plain_name(text));
    let found = match named.map(TopicName::new) {
        Some(name) => cluster.find_topic(&name).await?.map(|id| (name, id)),
        None => None,
    };
    let topics = match found {
        Some(found) => [found].into(),
        None => cluster.list_topics().await?,
    };
    let topics = topics.into_iter().filter(|(name, id)| match (args.topic_id, &filter) {
        (Some(wanted), _) => *id == wanted,
        (None, Some(filter)) => filter.matches(name),
        (None, None) => true,
    });
    Ok(topics
        .map(|(name, _)| name)
        .filter(|name| !(args.exclude_internal && is_internal(name)))
        .collect())
}

/// The same, but an error if the named topic does not exist.
async fn matching_or_refused(
    cluster: &Cluster,
    args: &TopicsArgs,
) -> anyhow::Result<Vec<TopicName>> {
    let topics = matching(cluster, args).await?;
    if topics.is_empty() && !args.if_exists {
        if let Some(id) = args.topic_id {
            bail!("TopicId '{id}' does not exist as expected");
        }
        if let Some(topic) = args.topic.as_deref().filter(|topic| !topic.is_empty()) {
            bail!("Topic '{topic}' does not exist as expected");
        }
    }
    Ok(topics)
}
