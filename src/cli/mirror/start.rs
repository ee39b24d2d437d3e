//! `start`: hands the source's addresses, settings and files to the brokers, and says what they found there.

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;

use crate::findings::{list, print};
use crate::mirror::patterns;
use crate::table::Table;
use ottla_client::Cluster;
use ottla_client::mirrors::{MirrorStart, StartedMirror};
use ottla_client::properties::Properties;
use ottla_mirror::source::gather;
use ottla_net::HostPort;
use ottla_types::text::count;
use ottla_types::text::printable;
use ottla_types::text::some_of;

const SERVERS: &str = "bootstrap.servers";

/// Begin to mirror topics and groups. Run it again to add patterns, or to change the source's addresses or password
#[derive(Debug, Clone, Args)]
#[command(after_help = "In a PATTERN, '*' stands for any characters. Quote it for the shell.\n\n\
    Examples:\n  \
    ottla mirror start --from old-kafka:9092 --command-config old.properties --topic '*' --dry-run\n  \
    ottla mirror start --from old-kafka:9092 --topic 'shop.*' --exclude-topic shop.tmp --group billing")]
pub(super) struct StartArgs {
    /// The source's brokers, as this cluster's brokers reach them: HOST:PORT,HOST:PORT (default: bootstrap.servers of --command-config)
    #[arg(long, value_name = "SERVERS", value_parser = servers)]
    from: Option<String>,
    /// The topics to mirror, also those that appear later; repeat it, or use commas
    #[arg(long, value_name = "PATTERN", value_delimiter = ',', value_parser = patterns::topic)]
    topic: Vec<String>,
    /// Topics to leave out
    #[arg(long, value_name = "PATTERN", value_delimiter = ',', value_parser = patterns::topic)]
    exclude_topic: Vec<String>,
    /// The groups whose offsets are copied; repeat it for several (default: all)
    #[arg(long, value_name = "PATTERN", value_parser = patterns::group)]
    group: Vec<String>,
    /// Groups to leave out
    #[arg(long, value_name = "PATTERN", value_parser = patterns::group)]
    exclude_group: Vec<String>,
    /// The number of replicas here (default: this cluster's default.replication.factor)
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// Be the source's standby: until a promotion, ACLs, quotas, users and groups' settings are kept the same as there
    #[arg(long)]
    pub standby: bool,
    /// Check the source and say what would be mirrored, but change nothing
    #[arg(long)]
    dry_run: bool,
}

fn servers(text: &str) -> Result<String, String> {
    for server in text.split(',') {
        server.trim().parse::<HostPort>().map_err(|error| error.to_string())?;
    }
    Ok(text.to_owned())
}

impl StartArgs {
    /// Makes the request, with the contents of the files that the source's settings name.
    pub(super) fn request(&self, properties: &Properties) -> anyhow::Result<MirrorStart> {
        let from = match (&self.from, properties.get(SERVERS)) {
            (Some(from), _) => from.clone(),
            (None, Some(text)) => servers(text)
                .map_err(|why| properties.wrong(SERVERS, format!("{SERVERS}: {why}")))?,
            (None, None) => bail!("name the source's brokers: --from HOST:PORT"),
        };
        let connection = gather(&from, properties)?;
        Ok(MirrorStart {
            bootstrap_servers: connection.bootstrap_servers,
            properties: connection.properties,
            files: connection.files,
            topics: self.topic.clone(),
            excluded_topics: self.exclude_topic.clone(),
            groups: self.group.clone(),
            excluded_groups: self.exclude_group.clone(),
            replication_factor: self.replication_factor,
            is_dry_run: self.dry_run,
        })
    }
}

pub(super) async fn run(
    cluster: &Cluster,
    mut request: MirrorStart,
    is_standby: bool,
) -> anyhow::Result<ExitCode> {
    // A new password must not widen the groups that the first start chose.
    if request.groups.is_empty() && !is_mirrored(cluster, &request).await? {
        request.groups.push("*".to_owned());
    }
    let started = match is_standby {
        true => cluster.start_standby(&request).await?,
        false => cluster.start_mirror(&request).await?,
    };
    print(&text(&started, &request.bootstrap_servers, request.is_dry_run))?;
    started.warnings.iter().for_each(|warning| eprintln!("WARN {}", printable(warning)));
    Ok(ExitCode::SUCCESS)
}

/// True if the source has a mirror here already, perhaps under other addresses.
async fn is_mirrored(cluster: &Cluster, request: &MirrorStart) -> anyhow::Result<bool> {
    let sources = cluster.mirror_status().await?.sources;
    if sources.is_empty() {
        return Ok(false);
    }
    let trial = cluster.start_mirror(&MirrorStart { is_dry_run: true, ..request.clone() }).await?;
    Ok(sources.iter().any(|source| source.cluster_id == trial.source_cluster_id))
}

fn text(started: &StartedMirror, servers: &str, is_dry_run: bool) -> String {
    let partitions = started.topics.iter().map(|it| usize::try_from(it.partitions).unwrap_or(0));
    let mut text = format!(
        "{} {} with {} from cluster {} at {}.\n",
        if is_dry_run { "Would mirror" } else { "Mirroring" },
        count(started.topics.len(), "topic"),
        count(partitions.sum(), "partition"),
        printable(&started.source_cluster_id),
        printable(servers),
    );
    if !started.groups.is_empty() {
        let groups = count(started.groups.len(), "group");
        text +=
            &format!("With the offsets of {groups}: {}.\n", printable(&some_of(&started.groups)));
    }
    let mut table = Table::new(&[("TOPIC", 15), ("PARTITIONS", 10), ("SETTINGS", 0)]);
    for topic in &started.topics {
        let settings = match (topic.is_new, topic.configs.is_empty()) {
            (false, _) => "(mirrored already)".to_owned(),
            (true, true) => "-".to_owned(),
            (true, false) => topic.configs.join(" "),
        };
        table.row(vec![topic.name.to_string(), topic.partitions.to_string(), settings]);
    }
    if !started.topics.is_empty() {
        text += &table.to_string();
    }
    text += &list("Not migrated", &started.not_taken_along);
    text + match is_dry_run {
        true => "\nNothing has changed. Run it without --dry-run to begin.\n",
        false => {
            "\nThe brokers go on by themselves. 'ottla mirror status' shows how far they are.\n"
        }
    }
}
