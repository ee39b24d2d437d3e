//! `takeover`: checks, finishes or discards the takeover of Kafka's directories, on the node's own
//! machine. The takeover itself is part of a node's start.

use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::{ArgGroup, Args};
use rustix::fs::{Access, access};
use rustix::process::geteuid;

use crate::output;
use crate::storage::node::NodeArgs;
use crate::{container, one_line};
use ottla_config::BrokerConfig;
use ottla_log::META_PROPERTIES;
use ottla_node::seams::Seams;
use ottla_storage::FileDisk;
use ottla_takeover as takeover;

/// Check, finish or discard the takeover of the directories that Kafka used
///
/// A node takes over Kafka's directories by itself, at its first start. Kafka's files stay as they were
/// until --finish. docs/kafka-disks.md has the steps.
#[derive(Debug, Clone, Args)]
#[command(group(ArgGroup::new("action").required(true)))]
pub struct TakeoverArgs {
    #[command(flatten)]
    node: NodeArgs,
    /// Take the node's settings from the variables of Kafka's images; --config may be missing then
    #[arg(long)]
    kafka_environment: bool,
    /// Say whether this node's directories can be taken over, and what is migrated; changes nothing
    #[arg(long, group = "action")]
    check: bool,
    /// Delete Kafka's files and free their space; the node may be running
    #[arg(long, group = "action")]
    finish: bool,
    /// Roll back: delete all that Ottla has written on this stopped node; Kafka's files stay as they were
    #[arg(long, group = "action")]
    discard: bool,
    /// Finish although Kafka has run since the takeover; what it has written since is lost
    #[arg(long, conflicts_with_all = ["check", "discard"])]
    force: bool,
    /// With --discard: say what would be lost, and delete nothing
    #[arg(long, conflicts_with_all = ["check", "finish"])]
    dry_run: bool,
}

pub(super) fn run(args: &TakeoverArgs) -> anyhow::Result<ExitCode> {
    let config = args.node.load(args.kafka_environment)?;
    if args.kafka_environment {
        container::check_writable(&config)?;
    }
    let seams = Seams::of_this_machine().context("no thread for blocking work can be started")?;
    let lines = match (args.check, args.finish) {
        (true, _) => [takeover::check(&config, &seams)?, check_rights(&config)?].concat(),
        (false, true) => takeover::finish(&config, &seams, args.force)?,
        (false, false) => discard(&config, &seams, args.dry_run)?,
    };
    for line in lines {
        writeln!(output::stdout(), "{}", one_line(&line))?;
    }
    Ok(ExitCode::SUCCESS)
}

fn discard(config: &BrokerConfig, seams: &Seams, is_dry_run: bool) -> anyhow::Result<Vec<String>> {
    let mut losses = takeover::preview_discard(config, seams)?;
    if is_dry_run {
        losses.push("Dry run: nothing is deleted.".to_owned());
        return Ok(losses);
    }
    losses.iter().for_each(|line| eprintln!("{}", one_line(line)));
    Ok(takeover::discard(config, seams)?)
}

/// Refuses directories of Kafka's that this user may not write. Returns a note for each whose files are another's.
fn check_rights(config: &BrokerConfig) -> anyhow::Result<Vec<String>> {
    let (user, mut notes) = (geteuid(), Vec::new());
    for path in takeover::directories(config) {
        let Ok(file) = path.join(META_PROPERTIES).metadata() else { continue };
        if takeover::owner(&FileDisk, &path)? != takeover::Owner::Kafka {
            continue;
        }
        let (shown, owner) = (path.display(), file.uid());
        let mend = format!("run Ottla as user {owner}, or hand the directory over with chown -R");
        if let Err(error) = access(&path, Access::WRITE_OK) {
            bail!("log directory {shown} cannot be written: {error}; {mend}");
        }
        if !user.is_root() && user.as_raw() != owner {
            notes.push(format!(
                "Note: the files in {shown} belong to another user. Linux may refuse links to them, \
                 and then all segments are copied; {mend}"
            ));
        }
    }
    Ok(notes)
}
