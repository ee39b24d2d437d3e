//! `storage to-kafka`: makes the directories of stopped nodes Kafka's.

use std::fs::OpenOptions;
use std::io::{Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail};
use clap::Args;

use crate::one_line;
use crate::storage::node::load_node;
use ottla_broker::to_kafka::{self, Options, Outcome, Report};
use ottla_config::BrokerConfig;
use ottla_kraft as kraft;
use ottla_node::seams::Seams;
use ottla_types::NodeId;

/// A longer file is no report: a cluster of a million partitions has less.
const MOST_REPORT_BYTES: u64 = 1 << 30;

#[derive(Debug, Clone, Args)]
pub(super) struct ToKafkaArgs {
    /// A node's server.properties; once for each node whose disks this machine sees
    #[arg(long, short = 'c', value_name = "FILE")]
    config: Vec<PathBuf>,
    /// Replaces one key of those files; may be given several times
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
    /// Only prepare this node, and write its report for the others
    #[arg(long, value_name = "FILE", conflicts_with_all = ["report", "without", "release_version"])]
    write_report: Option<PathBuf>,
    /// Convert a prepared node with the reports of all nodes, also its own
    #[arg(long, value_name = "FILE", num_args = 1..)]
    report: Vec<PathBuf>,
    /// Go on without this node, which is lost for good; may be given several times
    #[arg(long, value_name = "NODE_ID")]
    without: Vec<i32>,
    /// The release of Kafka that is to run, such as 4.4; otherwise the oldest that loses nothing, from 4.0 or the one that was taken over on
    #[arg(long, short = 'r', value_name = "RELEASE")]
    release_version: Option<String>,
    /// Stay with Ottla after --write-report; only if no node of the cluster was converted
    #[arg(long, conflicts_with_all = ["write_report", "report", "without", "release_version"])]
    cancel: bool,
    /// Say what Kafka would get and what would be lost, and convert nothing
    #[arg(long, conflicts_with_all = ["write_report", "cancel"])]
    dry_run: bool,
}

impl ToKafkaArgs {
    /// Returns what to tell the user.
    pub async fn run(&self, has_kafka_environment: bool) -> anyhow::Result<String> {
        let options = self.options()?;
        let configs = self.configs(has_kafka_environment)?;
        let seams = Seams::of_this_machine().context("cannot start threads")?;
        if self.cancel {
            return cancel(&configs, &seams).await;
        }
        if let Some(path) = &self.write_report {
            return write_report(&configs, &seams, path).await;
        }
        let mut text = String::new();
        if self.report.is_empty() {
            let nodes: Vec<_> = configs.iter().map(|it| (it.clone(), seams.clone())).collect();
            if self.dry_run {
                return Ok(describe_dry_run(&to_kafka::preview_all(&nodes, &options).await?));
            }
            let outcome = to_kafka::convert_all_announced(&nodes, &options, announce).await?;
            text += &describe(&configs, &outcome);
            return Ok(text + "Start Kafka with the same configuration.\n");
        }
        let reports = self.report.iter().map(|path| read_report(path));
        let reports = reports.collect::<anyhow::Result<Vec<_>>>()?;
        let previews = configs.iter().map(|it| to_kafka::preview(it, &seams, &reports, &options));
        // It is the same for all nodes.
        if let Some(outcome) = previews.collect::<Result<Vec<_>, _>>()?.first() {
            if self.dry_run {
                return Ok(describe_dry_run(outcome));
            }
            announce(outcome);
        }
        for config in &configs {
            let outcome = to_kafka::convert(config, &seams, &reports, &options).await?;
            text += &describe(std::slice::from_ref(config), &outcome);
        }
        Ok(text + "Start Kafka once every node has named this same snapshot.\n")
    }

    fn options(&self) -> anyhow::Result<Options> {
        let level = |name: &str| {
            kraft::level_of(name).ok_or_else(|| {
                anyhow!("--release-version {name} is not known: name one from 4.0 to 4.4")
            })
        };
        Ok(Options {
            without: self.without.iter().copied().map(NodeId).collect(),
            metadata_level: self.release_version.as_deref().map(level).transpose()?,
        })
    }

    fn configs(&self, has_kafka_environment: bool) -> anyhow::Result<Vec<BrokerConfig>> {
        let load = |path: Option<&Path>| load_node(path, &self.overrides, has_kafka_environment);
        if self.config.is_empty() {
            return Ok(vec![load(None)?]);
        }
        self.config.iter().map(|path| load(Some(path.as_path()))).collect()
    }
}

async fn cancel(configs: &[BrokerConfig], seams: &Seams) -> anyhow::Result<String> {
    let mut text = String::new();
    for config in configs {
        let node = config.node_id;
        text += &if to_kafka::cancel(config, seams).await? {
            format!("Node {node} stays Ottla's, and its report is void.\n")
        } else {
            format!("Node {node} was not prepared for Kafka.\n")
        };
    }
    Ok(text)
}

async fn write_report(
    configs: &[BrokerConfig],
    seams: &Seams,
    path: &Path,
) -> anyhow::Result<String> {
    let [config] = configs else { bail!("--write-report is for one node: give --config once") };
    let (node, shown) = (config.node_id, path.display());
    let report = to_kafka::prepare(config, seams).await?;
    // It has the metadata, with the users' salted keys. A file that exists would keep its mode.
    seams.disk.make_private(path);
    let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path);
    file.and_then(|mut file| file.write_all(&report.encode())).with_context(|| {
        format!("node {node} is prepared, but {shown} cannot be written: run this again with another file")
    })?;
    Ok(format!(
        "Node {node} is prepared, and its report is in {shown}. No broker starts on it now.\n\
         Do the same on every other node. Then run this on each with --report and all reports.\n"
    ))
}

fn read_report(path: &Path) -> anyhow::Result<Report> {
    let (mut content, shown) = (Vec::new(), path.display());
    std::fs::File::open(path)
        .and_then(|file| file.take(MOST_REPORT_BYTES).read_to_end(&mut content))
        .with_context(|| format!("cannot read --report {shown}"))?;
    Report::decode(&content).map_err(|reason| {
        anyhow!("--report {shown}: {reason}; copy the file of --write-report again")
    })
}

fn describe(configs: &[BrokerConfig], outcome: &Outcome) -> String {
    let ids: Vec<String> = configs.iter().map(|config| config.node_id.to_string()).collect();
    let nodes = match ids.as_slice() {
        [id] => format!("Node {id} is"),
        ids => format!("Nodes {} are", ids.join(", ")),
    };
    let Outcome { id, epoch, end_offset, topics, partitions, notes } = outcome;
    format!(
        "{nodes} Kafka's now. Topics: {topics}, partitions: {partitions}, snapshot: {id} \
         (epoch {epoch}, offset {end_offset}).\n{}",
        note_lines(notes)
    )
}

fn describe_dry_run(outcome: &Outcome) -> String {
    let Outcome { topics, partitions, notes, .. } = outcome;
    format!(
        "Dry run: nothing is converted. Topics: {topics}, partitions: {partitions}.\n{}",
        note_lines(notes)
    )
}

fn announce(outcome: &Outcome) {
    eprint!("About to convert for Kafka.\n{}", note_lines(&outcome.notes));
}

fn note_lines(notes: &[String]) -> String {
    let lines: Vec<String> = notes.iter().map(|it| format!("Note: {}\n", one_line(it))).collect();
    lines.concat()
}
