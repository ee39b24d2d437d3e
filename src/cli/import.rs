//! `import`: writes the console's export to a topic. Kafka has no such tool.

use std::io::Read;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, anyhow};
use clap::Args;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::schemas::codec::registry;
use ottla_client::ClusterOptions;
use ottla_client::import::{Import, ImportOptions, TopicRules};
use ottla_client::options::{ConsumerOptions, ProducerOptions};
use ottla_types::TopicName;
use ottla_types::text::count;

/// Import the console's export into a topic, with keys, headers and timestamps
#[derive(Debug, Clone, Args)]
pub struct ImportArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// The topic to write to; it must exist
    #[arg(long)]
    topic: String,
    /// The export, as JSON lines or CSV; - for stdin
    file: PathBuf,
    /// Choose partitions by the keys (default: each record keeps its partition)
    #[arg(long)]
    by_key: bool,
    /// Give records the time of now (default: they keep their timestamps)
    #[arg(long)]
    new_timestamps: bool,
    /// Only check the file
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(args: ImportArgs) -> anyhow::Result<ExitCode> {
    let (path, mut file) = (args.file.display(), Vec::new());
    let read = match args.file.to_str() {
        Some("-") => std::io::stdin().read_to_end(&mut file),
        _ => std::fs::File::open(&args.file).and_then(|mut it| it.read_to_end(&mut file)),
    };
    read.with_context(|| format!("cannot read {path}"))?;
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let writing = ProducerOptions::from_properties(&properties)?;
    let cluster =
        connect(ClusterOptions::from_properties(&servers, "ottla-import", &properties)?).await?;
    let topic = TopicName::new(&args.topic);
    let registry = registry(&cluster, &ConsumerOptions::from_properties(&properties)?).await?;
    let rules = TopicRules::of(&cluster, &topic, &writing, registry).await?;
    let options = ImportOptions {
        is_by_key: args.by_key,
        has_new_timestamps: args.new_timestamps,
        max_records: usize::MAX,
    };
    let import = Import::read(&file, options, rules)
        .map_err(|fault| anyhow!("{path}: {fault}; nothing was imported"))?;
    drop(file);
    if let Some(warning) = &import.warning {
        eprintln!("WARN {warning}");
    }
    let (records, skipped) = (count(import.record_count(), "record"), import.skipped);
    if args.dry_run {
        println!("Would import {records} into {topic}.");
    } else {
        import.write(cluster, &writing, &topic).await?;
        println!("Imported {records} into {topic}.");
    }
    if skipped > 0 {
        println!("Left out {} of aborted or open transactions.", count(skipped, "record"));
    }
    Ok(ExitCode::SUCCESS)
}
