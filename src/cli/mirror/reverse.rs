//! `reverse`: the former primary follows the promoted cluster. Its own last records go into files first.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufWriter};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::Args;

use crate::findings::{list, print};
use crate::mirror::start::StartArgs;
use crate::table::Table;
use ottla_client::Cluster;
use ottla_client::mirrors::{MirrorStart, ReverseOptions};
use ottla_protocol::own::alter_mirrors::DivergentTail;
use ottla_types::text::{count, printable, shell_option};

/// Each further round is for partitions whose leader has changed meanwhile.
const ROUNDS: usize = 10;

/// Fail back: this cluster follows the one that has promoted its topics. It saves and truncates what only it has, and copies only what is new
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "--bootstrap-server names the former primary, and --from the promoted cluster: run \
    'ottla mirror stop' there first. Without --topic \
    all topics are mirrored. If the command is interrupted, run it again.\n\n\
    Example:\n  ottla mirror reverse --bootstrap-server east:9092 --from west:9092 --standby --save-to only-east"
)]
pub(super) struct ReverseArgs {
    #[command(flatten)]
    pub start: StartArgs,
    /// The directory for the records that only this cluster has: a file for each topic, which 'ottla import' reads
    #[arg(long, value_name = "DIR", required_unless_present = "dry_run")]
    save_to: Option<PathBuf>,
    /// Give up, unsaved, what the promoted cluster lacks: old records that it has deleted, and with --standby ACLs, quotas, users and group configs
    #[arg(long)]
    allow_removal: bool,
}

pub(super) async fn run(
    cluster: &Cluster,
    mut request: MirrorStart,
    args: &ReverseArgs,
) -> anyhow::Result<ExitCode> {
    for patterns in
        [&mut request.topics, &mut request.groups].into_iter().filter(|it| it.is_empty())
    {
        patterns.push("*".to_owned());
    }
    let directory = args.save_to.as_deref().filter(|_| !request.is_dry_run);
    if let Some(directory) = directory {
        // Before any topic becomes read-only.
        fs::create_dir_all(directory)
            .and_then(|()| File::create(partial_in(directory)))
            .and_then(|_| fs::remove_file(partial_in(directory)))
            .with_context(|| format!("cannot write into {}", directory.display()))?;
    }
    let options =
        ReverseOptions { is_standby: args.start.standby, allows_removal: args.allow_removal };
    let (started, mut tails) = cluster.reverse_mirror(&request, options).await?;
    let (topics, source) =
        (count(started.topics.len(), "topic"), printable(&started.source_cluster_id));
    let verb = if request.is_dry_run { "Would mirror" } else { "Mirroring" };
    print(&format!("{verb} {topics} from cluster {source}, read-only here.\n{}", table(&tails)))?;
    print(&list("Not migrated", &started.not_taken_along))?;
    started.warnings.iter().for_each(|warning| eprintln!("WARN {}", printable(warning)));
    let Some(directory) = directory else {
        print("\nNothing has changed. Run it without --dry-run, and with --save-to DIR.\n")?;
        return Ok(ExitCode::SUCCESS);
    };
    for _ in 0..ROUNDS {
        if tails.is_empty() {
            print(
                "\nThe brokers copy what is new. 'ottla mirror status' shows how far they are.\n",
            )?;
            return Ok(ExitCode::SUCCESS);
        }
        let mut by_topic: BTreeMap<&str, Vec<&DivergentTail>> = BTreeMap::new();
        for tail in tails.iter().filter(|it| it.start_offset < it.end_offset) {
            by_topic.entry(&tail.topic).or_default().push(tail);
        }
        for (topic, tails) in by_topic {
            save(cluster, directory, topic, &tails)
                .await
                .inspect_err(|_| _ = fs::remove_file(partial_in(directory)))
                .context("nothing more is truncated; run the command again")?;
        }
        cluster.truncate_tails(tails).await?;
        tails = cluster.reverse_mirror(&request, options).await?.1;
    }
    bail!("some partitions are halted again and again: 'ottla mirror status' says why");
}

fn table(tails: &[DivergentTail]) -> String {
    let mut table =
        Table::new(&[("TOPIC", 15), ("PARTITION", 9), ("COMMON-OFFSET", 13), ("ONLY-HERE", 0)]);
    let tails = Vec::from_iter(tails.iter().filter(|it| it.start_offset < it.end_offset));
    for tail in &tails {
        let offsets = format!("{}-{}", tail.start_offset, tail.end_offset - 1);
        table.row(vec![
            tail.topic.to_string(),
            tail.partition.to_string(),
            tail.common_offset.to_string(),
            offsets,
        ]);
    }
    if tails.is_empty() {
        "No partition has records that the source lacks.\n".to_owned()
    } else {
        format!("\n{table}")
    }
}

fn are_same(one: &Path, other: &Path) -> io::Result<bool> {
    let lines = |path| File::open(path).map(|it| io::BufReader::new(it).split(b'\n'));
    let (mut one, mut other) = (lines(one)?, lines(other)?);
    loop {
        match (one.next().transpose()?, other.next().transpose()?) {
            (None, None) => return Ok(true),
            (one, other) if one != other => return Ok(false),
            _ => {}
        }
    }
}

fn partial_in(directory: &Path) -> PathBuf {
    directory.join(format!(".{}.partial", std::process::id()))
}

/// The file has its name only once it is whole and durable. No earlier one is overwritten: its records may be truncated.
async fn save(
    cluster: &Cluster,
    directory: &Path,
    topic: &str,
    tails: &[&DivergentTail],
) -> anyhow::Result<()> {
    ottla_metadata::topic_name::validate(topic).map_err(anyhow::Error::msg)?;
    let partial = partial_in(directory);
    let cannot_write = || format!("cannot write into {}", directory.display());
    let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&partial);
    let mut out = BufWriter::new(file.with_context(cannot_write)?);
    let (mut committed, mut withheld) = (0, 0);
    for tail in tails {
        let saved = cluster.save_tail(tail, &mut out).await?;
        (committed, withheld) = (committed + saved.committed, withheld + saved.withheld);
    }
    if committed + withheld == 0 {
        return fs::remove_file(&partial).with_context(cannot_write);
    }
    // A topic's name has no plus sign.
    let names = (1..).map(|number| {
        if number == 1 { format!("{topic}.jsonl") } else { format!("{topic}+{number}.jsonl") }
    });
    out.into_inner()
        .map_err(io::Error::from)
        .and_then(|it| it.sync_all())
        .with_context(cannot_write)?;
    // A run that was interrupted may have saved the same. Two imports would double it.
    let is_free = |path: &PathBuf| !path.exists() || are_same(path, &partial).unwrap_or(false);
    let path = names.map(|name| directory.join(name)).find(is_free).unwrap_or_default();
    let finish = || {
        fs::rename(&partial, &path)?;
        // The directory itself may be new.
        [directory, &directory.join("..")].into_iter().try_for_each(|it| File::open(it)?.sync_all())
    };
    finish().with_context(cannot_write)?;
    let others = if withheld == 0 {
        String::new()
    } else {
        format!(", and {withheld} of aborted or open transactions")
    };
    print(&format!(
        "\nSaved {}{others}: {}\nTo write them to the promoted cluster, run 'ottla import {}' with that file there.\n",
        count(committed, "record"),
        printable(&path.display().to_string()),
        shell_option("--topic", topic),
    ))?;
    Ok(())
}
