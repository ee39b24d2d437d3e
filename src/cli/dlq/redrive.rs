//! `dlq redrive`: sends letters back, or shows what that would do.

use std::collections::BTreeSet;
use std::io::{IsTerminal, Write};
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context;
use bytes::Bytes;
use clap::{ArgGroup, Args};
use indicatif::ProgressBar;
use tokio::signal::unix::{SignalKind, signal};

use crate::dlq::selection::{FilterArgs, Letters, warn_of_unsearched};
use crate::dlq::text::{self, brief};
use crate::output;
use ottla_client::dead_letters::letter::{Content, Edit, LetterId, Obstacle, Typed};
use ottla_client::dead_letters::redrive::{
    DEFAULT_MAX_REDRIVES, DEFAULT_RATE, Progress, Redrive, Watcher,
};
use ottla_client::dead_letters::scan::Extent;
use ottla_client::options::ProducerOptions;
use ottla_record::Header;
use ottla_schema::reader::Reader;
use ottla_types::text::printable;
use ottla_types::{TopicName, TopicPartition};

/// Without `--verbose`, the most lines about letters that are sent, and about those that are skipped.
const MAX_LINES: u64 = 20;
/// The most source topics that the summary names.
const MAX_TOPICS: usize = 10;
const LEFT_OUT: u8 = 2;

/// Redrive dead letters: produce them again, to their source partitions. Every group that reads there gets them again
#[derive(Debug, Clone, Args)]
#[command(group(
    ArgGroup::new("chosen").required(true).multiple(true)
        .args(["letter", "all", "search", "json_path", "source", "last_minutes"])
))]
pub(super) struct RedriveArgs {
    /// This dead letter, as 'list' names it
    #[arg(long = "dead-letter", visible_alias = "letter", value_name = "PARTITION:OFFSET")]
    #[arg(conflicts_with_all = ["all", "search", "json_path", "source", "last_minutes"])]
    letter: Option<LetterId>,
    /// All dead letters that are there now and were not redriven
    #[arg(long, conflicts_with_all = ["search", "json_path"])]
    all: bool,
    #[command(flatten)]
    filter: FilterArgs,
    #[command(flatten)]
    edit: EditArgs,
    /// The most records per second
    #[arg(long, value_name = "COUNT", default_value_t = DEFAULT_RATE)]
    rate: NonZeroU32,
    /// Skip a record that was redriven so often and has failed again
    #[arg(long, value_name = "COUNT", default_value_t = DEFAULT_MAX_REDRIVES)]
    max_redrives: NonZeroU32,
    /// Say that no source topic was deleted and created again since its dead letters were written. Those with only headers need this if Kafka, a mirror or Ottla 0.3.0 created their source, if an earlier topic had its name, or without Describe on the cluster
    #[arg(long)]
    trust_source: bool,
    /// Do it
    #[arg(long)]
    execute: bool,
    /// Only show what would be done (the default)
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    /// Print a line for every dead letter
    #[arg(long)]
    verbose: bool,
}

#[derive(Debug, Clone, Args)]
struct EditArgs {
    /// Redrive one dead letter with this key. It still goes to the partition that it came from
    #[arg(long, value_name = "TEXT")]
    key: Option<String>,
    /// Redrive one dead letter with this value. JSON is encoded with the schema of the old value, or of its topic
    #[arg(long, value_name = "TEXT")]
    value: Option<String>,
    /// Redrive one dead letter with the bytes of this file as its value
    #[arg(long, value_name = "FILE", conflicts_with = "value")]
    value_file: Option<PathBuf>,
    /// Set this header; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = header)]
    header: Vec<Header>,
    /// Remove this header; may be repeated
    #[arg(long, value_name = "NAME")]
    remove_header: Vec<String>,
}

fn header(text: &str) -> Result<Header, &'static str> {
    let pair = text.split_once('=').filter(|(name, _)| !name.is_empty());
    let (name, value) = pair.ok_or("a header is written NAME=VALUE")?;
    Ok(Header { key: name.to_owned().into(), value: Some(value.to_owned().into()) })
}

impl EditArgs {
    fn edit(&self) -> anyhow::Result<Edit> {
        let bytes = |text: &Option<String>| text.clone().map(Bytes::from);
        let file = self.value_file.as_deref().map(read).transpose()?;
        Ok(Edit {
            key: bytes(&self.key).map(Some),
            value: file.or(bytes(&self.value)).map(Some),
            headers: None,
            removed_headers: self.remove_header.clone(),
            set_headers: self.header.clone(),
        })
    }
}

fn read(file: &Path) -> anyhow::Result<Bytes> {
    Ok(std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?.into())
}

pub(super) async fn run(
    letters: &Letters,
    writing: &ProducerOptions,
    args: &RedriveArgs,
) -> anyhow::Result<ExitCode> {
    let (edit, rate, max_redrives) = (args.edit.edit()?, args.rate, args.max_redrives);
    if args.letter.is_none() && (edit.key.is_some() || edit.value.is_some()) {
        anyhow::bail!("a key or a value is for one dead letter: name it with --dead-letter");
    }
    let typed = Typed { key: edit.key.is_some(), value: edit.value.is_some() };
    let redrive = Redrive { edit, rate, max_redrives, executes: args.execute };
    let mut scan =
        letters.scan(args.letter.map_or(Extent::all(), Extent::One), &args.filter).await?;
    scan.encode_edits(letters.schemas().await?, typed);
    if args.trust_source {
        scan.trust_sources();
    }
    let has_bar = args.execute && args.letter.is_none() && std::io::stderr().is_terminal();
    let total = u64::try_from(scan.left_offsets()).unwrap_or(0);
    let mut printer = Printer {
        args,
        schemas: letters.schemas().await?,
        bar: if has_bar { ProgressBar::new(total) } else { ProgressBar::hidden() },
        is_interrupted: interruption()?,
        progress: Progress::default(),
        shown: 0,
        skipped: 0,
        topics: BTreeSet::new(),
    };
    let ended = redrive.run(&mut scan, writing, &mut printer).await;
    printer.bar.finish_and_clear();
    warn_of_unsearched(&scan);
    if ended.is_ok() || printer.progress.sent > 0 {
        printer.print(&printer.summary());
    }
    let skipped = ended?.skipped;
    if scan.position().is_some() {
        anyhow::bail!("stopped before the end; run it again to go on");
    }
    let is_whole = skipped + scan.unsearched() == 0 && scan.unreadable().is_empty();
    Ok(if is_whole { ExitCode::SUCCESS } else { ExitCode::from(LEFT_OUT) })
}

/// Returns a flag that Ctrl-C sets, so that the letters under way are still noted. A second one ends
/// the process.
fn interruption() -> anyhow::Result<Arc<AtomicBool>> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let is_interrupted = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&is_interrupted);
    // Not joined: it ends with the process.
    tokio::spawn(async move {
        loop {
            tokio::select! {
                biased;
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
            }
            if flag.swap(true, Ordering::Relaxed) {
                std::process::exit(130);
            }
        }
    });
    Ok(is_interrupted)
}

struct Printer<'a> {
    args: &'a RedriveArgs,
    schemas: Reader,
    bar: ProgressBar,
    is_interrupted: Arc<AtomicBool>,
    progress: Progress,
    /// The letters that were named as sent, and those that were skipped.
    shown: u64,
    skipped: u64,
    topics: BTreeSet<TopicName>,
}

impl Printer<'_> {
    fn print(&self, text: &str) {
        // A redrive does not end half way because nobody reads about it.
        let _ = self.bar.suspend(|| output::stdout().write_all(text.as_bytes()));
    }

    fn summary(&self) -> String {
        let Progress { sent, skipped, .. } = self.progress;
        let RedriveArgs { execute, verbose, rate, .. } = *self.args;
        let verb = if execute { "Sent back" } else { "Would send back" };
        let mut text = format!("{verb} {}", text::letters(sent));
        if skipped > 0 {
            text += &format!(", and {} {skipped}", if execute { "skipped" } else { "skip" });
        }
        text += ".\n";
        if !verbose && (skipped > MAX_LINES || (!execute && sent > MAX_LINES)) {
            text += "--verbose prints a line for each.\n";
        }
        if sent > 0 {
            let topics = self.topics.iter().take(MAX_TOPICS).map(|it| format!("'{it}'"));
            let more = (self.topics.len() > MAX_TOPICS).then(|| "others".to_owned());
            let topics = topics.chain(more).collect::<Vec<_>>().join(", ");
            text += &format!(
                "Every group that reads {topics} gets what is redriven, as new records: also one that \
                 has processed the originals.\n"
            );
        }
        if sent > 0 && !execute {
            let seconds = sent.div_ceil(rate.get().into());
            text += &format!(
                "Nothing was changed. Add --execute to do it, in about {seconds} s at --rate {rate}.\n"
            );
        }
        text
    }
}

impl Watcher for Printer<'_> {
    fn sending(&mut self, id: LetterId, source: &TopicPartition, content: &Content) {
        let content = &text::readable(content, &mut self.schemas);
        if self.topics.len() <= MAX_TOPICS {
            self.topics.insert(source.topic.clone());
        }
        self.shown += 1;
        let RedriveArgs { letter, execute, verbose, .. } = *self.args;
        if letter.is_some() && !execute {
            self.print(&format!("{id} -> {source}\n{}", text::content(content)));
        } else if verbose || (!execute && self.shown <= MAX_LINES) {
            self.print(&format!("{id} -> {source}  {}\n", brief(content.value.as_ref(), 60)));
        }
    }

    fn skipped(&mut self, id: LetterId, obstacle: &Obstacle) {
        self.skipped += 1;
        if self.args.verbose || self.skipped <= MAX_LINES {
            let flag = match obstacle {
                Obstacle::TooOften(_) => " (--max-redrives)",
                Obstacle::Redriven => "; --include-redriven sends it once more",
                _ => "",
            };
            self.print(&format!("{id} is skipped: {}{flag}.\n", printable(&obstacle.to_string())));
        }
    }

    fn goes_on(&mut self, progress: Progress) -> bool {
        self.progress = progress;
        let left = u64::try_from(progress.left_offsets).unwrap_or(0);
        self.bar.set_position(self.bar.length().unwrap_or(0).saturating_sub(left));
        !self.is_interrupted.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use crate::Cli;

    #[test]
    fn redrive_needs_one_way_to_choose_letters() {
        for (flags, is_valid) in [
            ("", false),
            ("--execute", false),
            ("--all --execute --rate 5 --header a=b=c --remove-header d", true),
            ("--all --source orders --last-minutes 60", true),
            ("--search coffee --in value --match-case", true),
            ("--letter 0:5 --value x --include-redriven", true),
            ("--dead-letter 0:5 --all", false),
            ("--letter 5", false),
            ("--all --search coffee", false),
            ("--search=", false),
            ("--all --rate 0", false),
            ("--all --header a", false),
            ("--all --execute --dry-run", false),
        ] {
            let line = format!("ottla dlq redrive --group g {flags}");
            assert_eq!(Cli::try_parse_from(line.split_whitespace()).is_ok(), is_valid, "{flags}");
        }
    }
}
