//! `remote`: looks at tiered storage. Kafka has no such tool. The brokers talk to the store, so this process
//! needs neither its address nor its keys.
//!
//! - [`describe`]: what lies where, and the requests that it took
//! - [`verify`]: has every object read and its checksums compared

mod describe;
mod verify;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;
use clap::Args;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::topics::TopicFilter;
use ottla_client::remote_logs::RemoteLogs;
use ottla_client::{ClientFailure, Cluster, ClusterOptions};
use ottla_metadata::topic_name::is_internal;
use ottla_types::{TopicName, TopicPartition};

/// The longest wait for leaders that have just changed.
const SETTLING: Duration = Duration::from_secs(3);

/// Show which records of tiered topics are local and which are in remote storage, or verify those
#[derive(Debug, Clone, Args)]
#[command(
    group = clap::ArgGroup::new("action").args(["describe", "verify"]).required(true),
    after_help = "The exit code is 2 if an object is missing or corrupt, or a leader reports a problem."
)]
pub struct RemoteArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// Show the local and the remote offsets of each partition, and the brokers' requests to the store
    #[arg(long)]
    describe: bool,
    /// List the objects instead, with --describe
    #[arg(long, conflicts_with = "verify")]
    objects: bool,
    /// Print JSON, with --describe
    #[arg(long, conflicts_with_all = ["verify"])]
    json: bool,
    /// Have the leaders download every object and compare its checksums
    #[arg(long)]
    verify: bool,
    /// Only the topics of this name; a regular expression (default: all tiered topics)
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,
    /// Only these partitions: NUMBER,NUMBER
    #[arg(long, value_name = "NUMBERS", value_delimiter = ',', requires = "topic")]
    partitions: Vec<i32>,
}

/// Runs the one action that the flags ask for.
pub(super) async fn run(args: RemoteArgs) -> anyhow::Result<ExitCode> {
    let filter = TopicFilter::new(args.topic.as_deref().unwrap_or(".*"))?;
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-remote", &properties)?;
    let cluster = connect(options).await?;
    let wanted = matching(&cluster, &filter, &args.partitions).await?;
    if let Some(topic) = args.topic.as_ref().filter(|_| wanted.is_empty()) {
        bail!("no partition of '{topic}' matches; 'ottla topics --describe' shows the partitions");
    }
    let mut logs = settled(&cluster, &wanted).await?;
    keep_tiered(&mut logs);
    if logs.partitions.is_empty() && (args.topic.is_some() || args.verify) {
        bail!("{}", none_tiered(args.topic.as_deref()));
    }
    match (args.verify, args.objects) {
        (true, _) => verify::run(&cluster, &logs).await,
        (false, true) => describe::objects(&cluster, &logs, args.json).await,
        (false, false) => describe::run(&logs, &none_tiered(None), args.json),
    }
}

async fn matching(
    cluster: &Cluster,
    filter: &TopicFilter,
    numbers: &[i32],
) -> Result<BTreeSet<TopicPartition>, ClientFailure> {
    let metadata = cluster.retry("the topics", || cluster.refresh(None, false)).await?;
    let mut wanted = BTreeSet::new();
    for (name, topic) in &metadata.topics {
        if filter.matches(name) && !is_internal(name) {
            let indexes = topic.partitions.keys().map(|index| index.0);
            let indexes = indexes.filter(|index| numbers.is_empty() || numbers.contains(index));
            wanted.extend(indexes.map(|index| TopicPartition::new(name.clone(), index)));
        }
    }
    Ok(wanted)
}

/// Describes the partitions, again for a moment while some have no leader that knows their objects.
async fn settled(
    cluster: &Cluster,
    wanted: &BTreeSet<TopicPartition>,
) -> Result<RemoteLogs, ClientFailure> {
    let start = cluster.clock().monotonic();
    loop {
        let logs = cluster.remote_logs(wanted, cluster.options().request_timeout).await?;
        let may_change = logs.partitions.values().any(|it| match it {
            Ok((_, log)) => log.is_tiered && !log.is_claimed,
            Err(failure) => failure.is_retriable(),
        });
        if !may_change || cluster.clock().monotonic().since(start) >= SETTLING {
            return Ok(logs);
        }
        tokio::time::sleep(SETTLING / 10).await;
    }
}

/// Leaves out the topics that are not tiered, unless objects of theirs still wait for their deletion. A
/// topic for which no leader has answered may be tiered.
fn keep_tiered(logs: &mut RemoteLogs) {
    let topics = |is_tiered: bool| -> BTreeSet<TopicName> {
        let such = logs.partitions.iter().filter(|(_, it)| {
            it.as_ref().is_ok_and(|(_, log)| {
                (log.is_tiered || log.objects > 0 || log.deleting_objects > 0) == is_tiered
            })
        });
        such.map(|(name, _)| name.topic.clone()).collect()
    };
    let (tiered, others) = (topics(true), topics(false));
    logs.partitions.retain(|name, _| tiered.contains(&name.topic) || !others.contains(&name.topic));
}

fn none_tiered(topic: Option<&str>) -> String {
    let subject = topic.map_or("no topic is".to_owned(), |topic| format!("'{topic}' is not"));
    format!(
        "{subject} tiered; 'ottla configs --alter --topic {} --add-config remote.storage.enable=true' \
         changes that",
        topic.unwrap_or("NAME")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_protocol::own::describe_remote_logs::DescribedRemoteLog;
    use ottla_types::NodeId;

    #[test]
    fn only_topics_that_are_known_to_have_nothing_remote_are_left_out() {
        let known = |is_tiered, deleting_objects| {
            Ok((
                NodeId(1),
                DescribedRemoteLog { is_tiered, deleting_objects, ..Default::default() },
            ))
        };
        let unknown = || Err(ClientFailure::UnknownBroker(NodeId(2)));
        let partitions = [
            ("away", 0, unknown()),
            ("local", 0, known(false, 0)),
            ("local", 1, unknown()),
            ("off", 0, known(false, 2)),
            ("tiered", 0, unknown()),
            ("tiered", 1, known(true, 0)),
        ];
        let partitions =
            partitions.map(|(topic, index, it)| (TopicPartition::new(topic, index), it));
        let mut logs = RemoteLogs { partitions: partitions.into(), ..Default::default() };
        keep_tiered(&mut logs);
        let kept: Vec<String> = logs.partitions.keys().map(ToString::to_string).collect();
        assert_eq!(kept, ["away-0", "off-0", "tiered-0", "tiered-1"]);
    }
}
