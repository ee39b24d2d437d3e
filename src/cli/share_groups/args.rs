//! The flags of `share-groups`, and their valid combinations.

use std::path::PathBuf;

use anyhow::bail;
use clap::Args;

use crate::connection::{CommandConfigArgs, ConnectionArgs};
use crate::consumer_groups::list;
use crate::consumer_groups::reset::scenario::Scenario;
use crate::share_groups::sleepers::args::{Shown, SleeperArgs, Wanted};
use ottla_client::shares::sleepers::SleeperAction;
use ottla_types::datetime::parse_datetime;
use ottla_types::{Offset, TimestampMs};

/// Kafka's names of the states of share groups.
const STATES: [&str; 3] = ["Stable", "Dead", "Empty"];

/// List, describe, reset and delete share groups and their offsets; wake or cancel delayed records
#[derive(Debug, Clone, Args)]
pub struct ShareGroupsArgs {
    #[command(flatten)]
    pub(super) connection: ConnectionArgs,
    #[command(flatten)]
    pub(super) config_file: CommandConfigArgs,

    /// List the share groups
    #[arg(long)]
    list: bool,
    /// Show a group's offsets, lag and members
    #[arg(long)]
    describe: bool,
    /// Delete groups that have no members
    #[arg(long)]
    delete: bool,
    /// Reset the offsets of a group that has no members, with --dry-run or --execute
    #[arg(long)]
    reset_offsets: bool,
    /// Delete the offsets of the topics in --topic, for a group that has no members
    #[arg(long)]
    delete_offsets: bool,
    /// Make delayed records of --topic due now: one with --offset, those that --search finds, or --all-delayed
    #[arg(long)]
    wake: bool,
    /// Never deliver delayed records of --topic to the group; they are chosen as for --wake
    #[arg(long)]
    cancel: bool,

    /// The group; may be given several times
    #[arg(long)]
    pub(super) group: Vec<String>,
    /// All share groups
    #[arg(long)]
    pub(super) all_groups: bool,
    /// A topic, or TOPIC:PARTITION,PARTITION; for offsets it may be given several times
    #[arg(long, value_name = "TOPIC[:PARTITIONS]")]
    pub(super) topic: Vec<String>,
    /// All topics that the group has offsets of
    #[arg(long)]
    pub(super) all_topics: bool,

    /// Show start offsets and lag, with --describe (the default)
    #[arg(long)]
    offsets: bool,
    /// Show the members, with --describe
    #[arg(long)]
    members: bool,
    /// Show the group's state, with --describe; with --list, show states, or only groups in these
    #[arg(long, value_name = "STATES", num_args = 0..=1, default_missing_value = "")]
    state: Option<String>,
    /// Show the backlog, who holds which records, dead letters, and why a partition is stalled, with --describe
    #[arg(long)]
    queue: bool,
    /// Show the delayed records, which wait for a delay or a back-off, and when they are due, with --describe
    #[arg(long = "delayed", visible_alias = "sleepers")]
    sleepers: bool,
    /// Show more, with --describe
    #[arg(long)]
    pub(super) verbose: bool,
    /// Print JSON, with --list and --describe
    #[arg(long, conflicts_with_all = ["delete", "reset_offsets", "delete_offsets", "wake", "cancel"])]
    pub(super) json: bool,

    #[command(flatten)]
    chosen: SleeperArgs,

    /// Only show what would be reset, woken or cancelled
    #[arg(long)]
    dry_run: bool,
    /// Do it: reset, or wake or cancel more than one named record
    #[arg(long)]
    pub(super) execute: bool,
    /// Print the new offsets as CSV, for --from-file
    #[arg(long)]
    pub(super) export: bool,
    /// Reset to the first record there is
    #[arg(long)]
    to_earliest: bool,
    /// Reset to the end
    #[arg(long)]
    to_latest: bool,
    /// Reset to the start offset, and in a new topic to the end; what was done after it comes again
    #[arg(long)]
    to_current: bool,
    /// Reset to this offset
    #[arg(long, value_name = "OFFSET", allow_negative_numbers = true)]
    to_offset: Option<i64>,
    /// Reset to the first record from then on: YYYY-MM-DDTHH:mm:SS.sss, with Z or +hh:mm (default: UTC)
    #[arg(long, value_name = "DATETIME", value_parser = parse_datetime)]
    to_datetime: Option<TimestampMs>,
    /// Reset to the offsets in a CSV file as --export writes it
    #[arg(long, value_name = "FILE")]
    from_file: Option<PathBuf>,

    /// How long anything may take, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    pub(super) timeout: u64,
}

/// What `--describe` shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum View {
    Offsets,
    Members,
    State,
    Queue,
    Sleepers(Shown),
}

/// The tool's action. All checks of the flags have passed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Action {
    /// With the states to list, if states are shown. An empty list stands for all.
    List(Option<Vec<String>>),
    Describe(View),
    Delete,
    ResetOffsets(String, Scenario),
    DeleteOffsets(String),
    AlterSleepers(String, Wanted),
}

impl ShareGroupsArgs {
    /// The one action that the flags ask for.
    pub(super) fn action(&self) -> anyhow::Result<Action> {
        let given = [
            self.list,
            self.describe,
            self.delete,
            self.reset_offsets,
            self.delete_offsets,
            self.wake,
            self.cancel,
        ];
        if given.into_iter().filter(|given| *given).count() != 1 {
            bail!(
                "Command must include exactly one action: --list, --describe, --delete, \
                 --reset-offsets, --delete-offsets, --wake, --cancel."
            );
        }
        self.check_companions()?;
        if self.list {
            let states = |text| list::states_among(text, &STATES);
            return Ok(Action::List(self.state.as_deref().map(states).transpose()?));
        }
        if self.describe || self.delete {
            match (self.group.is_empty(), self.all_groups) {
                (true, false) => bail!("this takes one of these options: --group, --all-groups"),
                (false, true) => bail!("--group and --all-groups do not go together"),
                _ if self.delete => return Ok(Action::Delete),
                _ => return Ok(Action::Describe(self.view()?)),
            }
        }
        let [group] = &self.group[..] else { bail!("this takes exactly one --group") };
        if self.reset_offsets {
            return Ok(Action::ResetOffsets(group.clone(), self.reset_scenario()?));
        }
        if self.wake || self.cancel {
            return Ok(Action::AlterSleepers(group.clone(), self.sleeper_change()?));
        }
        if self.topic.is_empty() {
            bail!("--delete-offsets takes the following options: --group, --topic");
        }
        if let Some(topic) = self.topic.iter().find(|topic| topic.contains(':')) {
            bail!("a share group forgets whole topics: leave out the partitions in '{topic}'");
        }
        Ok(Action::DeleteOffsets(group.clone()))
    }

    /// Refuses flags that do not belong to the chosen action.
    fn check_companions(&self) -> anyhow::Result<()> {
        let describe = (self.describe, "--describe");
        let reset = (self.reset_offsets, "--reset-offsets");
        let (shows_sleepers, alters) = (self.describe && self.sleepers, self.wake || self.cancel);
        let change = (self.reset_offsets || alters, "--reset-offsets, --wake and --cancel");
        let of_topics = (
            self.reset_offsets || self.delete_offsets || shows_sleepers || alters,
            "--reset-offsets, --delete-offsets, --describe --delayed, --wake and --cancel",
        );
        let flags = [
            ("group", !self.group.is_empty(), (!self.list, "other actions than --list")),
            (
                "all-groups",
                self.all_groups,
                (self.describe || self.delete, "--describe and --delete"),
            ),
            ("topic", !self.topic.is_empty(), of_topics),
            ("state", self.state.is_some(), (self.list || self.describe, "--list and --describe")),
            ("offsets", self.offsets, describe),
            ("members", self.members, describe),
            ("queue", self.queue, describe),
            ("delayed", self.sleepers, describe),
            ("verbose", self.verbose, describe),
            ("all-topics", self.all_topics, reset),
            ("dry-run", self.dry_run, change),
            ("execute", self.execute, change),
            ("export", self.export, reset),
        ];
        let scenarios = self.scenarios().into_iter().map(|(flag, _)| (flag, true, reset));
        let chosen = self.chosen.companions(shows_sleepers, alters);
        for (flag, is_given, (fits, actions)) in flags.into_iter().chain(scenarios).chain(chosen) {
            if is_given && !fits {
                bail!("--{flag} goes only with {actions}");
            }
        }
        Ok(())
    }

    fn view(&self) -> anyhow::Result<View> {
        let given = [self.offsets, self.members, self.queue, self.sleepers, self.state.is_some()];
        if given.into_iter().filter(|given| *given).count() > 1 {
            bail!(
                "--describe takes at most one of these options: --members, --offsets, --queue, \
                 --delayed, --state"
            );
        }
        Ok(match self.state.as_deref() {
            Some("") => View::State,
            Some(_) => bail!("--describe does not take a value for --state"),
            None if self.members => View::Members,
            None if self.queue => View::Queue,
            None if self.sleepers => View::Sleepers(self.chosen.shown(&self.topic)?),
            None => View::Offsets,
        })
    }

    fn sleeper_change(&self) -> anyhow::Result<Wanted> {
        if self.dry_run && self.execute {
            bail!("--execute and --dry-run do not go together");
        }
        let action = if self.wake { SleeperAction::Wake } else { SleeperAction::Cancel };
        let executes = (self.execute || self.dry_run).then_some(self.execute);
        self.chosen.wanted(action, &self.topic, executes)
    }

    /// The reset scenarios that the flags name, each with its flag.
    fn scenarios(&self) -> Vec<(&'static str, Scenario)> {
        [
            ("to-earliest", self.to_earliest.then_some(Scenario::ToEarliest)),
            ("to-latest", self.to_latest.then_some(Scenario::ToLatest)),
            ("to-current", self.to_current.then_some(Scenario::ToCurrent)),
            ("to-offset", self.to_offset.map(|offset| Scenario::ToOffset(Offset(offset)))),
            ("to-datetime", self.to_datetime.map(Scenario::ToDatetime)),
            ("from-file", self.from_file.clone().map(Scenario::FromFile)),
        ]
        .into_iter()
        .filter_map(|(name, scenario)| Some((name, scenario?)))
        .collect()
    }

    fn reset_scenario(&self) -> anyhow::Result<Scenario> {
        if self.dry_run == self.execute {
            bail!("--reset-offsets takes exactly one of --execute and --dry-run");
        }
        let scopes = [!self.topic.is_empty(), self.all_topics, self.from_file.is_some()];
        if scopes.into_iter().filter(|given| *given).count() != 1 {
            bail!("--reset-offsets takes exactly one of: --all-topics, --from-file, --topic");
        }
        let mut given = self.scenarios();
        let (Some((_, scenario)), true) = (given.pop(), given.is_empty()) else {
            bail!(
                "--reset-offsets takes exactly one of: --to-earliest, --to-latest, --to-current, \
                 --to-offset, --to-datetime, --from-file"
            );
        };
        Ok(scenario)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Only {
        #[command(flatten)]
        groups: ShareGroupsArgs,
    }

    fn action(line: &str) -> anyhow::Result<Action> {
        let words = std::iter::once("groups").chain(line.split_whitespace());
        Only::try_parse_from(words)?.groups.action()
    }

    #[test]
    fn flags_choose_one_action() {
        let reset = |scenario| Action::ResetOffsets("g".to_owned(), scenario);
        for (line, expected) in [
            ("--list", Action::List(None)),
            ("--list --state", Action::List(Some(Vec::new()))),
            ("--list --state stable", Action::List(Some(vec!["Stable".to_owned()]))),
            ("--describe --group g --verbose", Action::Describe(View::Offsets)),
            ("--describe --all-groups --members", Action::Describe(View::Members)),
            ("--describe --group g --state", Action::Describe(View::State)),
            ("--describe --group g --queue", Action::Describe(View::Queue)),
            (
                "--describe --all-groups --delayed",
                Action::Describe(View::Sleepers(Shown::Sums(None, 20))),
            ),
            ("--delete --group g --group h", Action::Delete),
            ("--delete-offsets --group g --topic t", Action::DeleteOffsets("g".to_owned())),
            (
                "--reset-offsets --group g --topic t:1 --to-latest --dry-run",
                reset(Scenario::ToLatest),
            ),
            (
                "--reset-offsets --group g --from-file f --execute",
                reset(Scenario::FromFile("f".into())),
            ),
        ] {
            assert_eq!(action(line).unwrap(), expected, "{line}");
        }
    }

    #[test]
    fn released_names_of_flags_are_aliases() {
        for (released, main) in [
            ("--describe --sleepers --max-sleepers 3", "--describe --delayed --max-delayed 3"),
            ("--wake --topic t --all-sleepers", "--wake --topic t --all-delayed"),
        ] {
            let parsed = |flags: &str| action(&format!("--group g {flags}")).unwrap();
            assert_eq!(parsed(released), parsed(main), "{released}");
        }
    }

    #[test]
    fn only_one_named_sleeper_is_altered_without_execute() {
        for (flags, executes) in [
            ("--offset 5", true),
            ("--offset 5 --dry-run", false),
            ("--all-delayed", false),
            ("--search a --in key", false),
            ("--json-path a.b --execute", true),
        ] {
            let line = format!("--cancel --group g --topic t:0 {flags}");
            let Action::AlterSleepers(_, wanted) = action(&line).unwrap() else { panic!("{line}") };
            let change = wanted.change;
            assert_eq!(
                (change.action, change.executes),
                (SleeperAction::Cancel, executes),
                "{line}"
            );
        }
    }

    #[test]
    fn flags_that_do_not_fit_are_refused() {
        for (line, says) in [
            ("--list --describe", "exactly one action"),
            ("--list --group g", "--group goes only"),
            ("--list --state Assigning", "Valid states are: Stable, Dead, Empty"),
            ("--describe", "--group, --all-groups"),
            ("--describe --group g --queue --members", "at most one"),
            ("--describe --group g --state Stable", "does not take a value"),
            ("--describe --group g --to-latest", "--to-latest goes only with --reset-offsets"),
            ("--delete --group g --all-groups", "do not go together"),
            ("--delete --group g --topic t", "--topic goes only"),
            ("--delete-offsets --group g", "--group, --topic"),
            ("--delete-offsets --group g --topic t:0", "whole topics"),
            ("--reset-offsets --group g --group h --all-topics --to-latest", "one --group"),
            ("--reset-offsets --group g --all-topics --to-latest", "--execute and --dry-run"),
            ("--reset-offsets --group g --to-latest --execute", "--all-topics, --from-file"),
            ("--reset-offsets --group g --all-topics --execute", "--to-earliest"),
            ("--describe --group g --delayed --queue", "at most one"),
            ("--describe --group g --topic t", "--describe --delayed"),
            ("--describe --group g --offset 1", "--offset goes only"),
            ("--describe --group g --delayed --offset 1", "--topic TOPIC:0"),
            ("--describe --group g --delayed --topic t --topic u", "only one --topic"),
            ("--describe --group g --delayed --search a", "only with --wake and --cancel"),
            ("--describe --group g --delayed --max-delayed 1001", "0..=1000"),
            ("--wake --cancel --group g --topic t --all-delayed", "exactly one action"),
            ("--wake --all-groups --topic t --all-delayed", "--all-groups goes only"),
            ("--wake --group g --all-delayed", "--group, --topic"),
            ("--wake --group g --topic t", "exactly one of: --offset"),
            ("--wake --group g --topic t:0 --offset -1", "negative"),
            ("--cancel --group g --topic t:0,1 --offset 1", "--topic t:0"),
            ("--cancel --group g --topic t --search a --all-delayed", "exactly one of: --offset"),
            ("--cancel --group g --topic t --all-delayed --in key", "--search"),
            ("--cancel --group g --topic t --all-delayed --execute --dry-run", "not go together"),
        ] {
            let error = action(line).unwrap_err().to_string();
            assert!(error.contains(says), "{line}: {error}");
        }
    }
}
