//! The flags of `streams-groups`, and their valid combinations.

use anyhow::bail;
use clap::Args;

use crate::connection::{CommandConfigArgs, ConnectionArgs};
use crate::consumer_groups::list::states_among;
use crate::consumer_groups::reset::flags::ScenarioArgs;
use crate::consumer_groups::reset::scenario::Scenario;

/// Kafka's names of the states of streams groups.
const STATES: [&str; 6] = ["Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady"];

/// List, describe, reset and delete the groups of Kafka Streams applications, and their internal topics
#[derive(Debug, Clone, Args)]
pub struct StreamsGroupsArgs {
    #[command(flatten)]
    pub(super) connection: ConnectionArgs,
    #[command(flatten)]
    pub(super) config_file: CommandConfigArgs,

    /// List the streams groups
    #[arg(long)]
    list: bool,
    /// Show a group's offsets, lag, members, tasks and problems
    #[arg(long)]
    describe: bool,
    /// Delete groups that have no members
    #[arg(long)]
    delete: bool,
    /// Reset the offsets of groups that have no members, with --dry-run or --execute
    #[arg(long)]
    reset_offsets: bool,
    /// Delete a group's offsets of input topics
    #[arg(long)]
    delete_offsets: bool,

    /// The group, which is the application.id; may be given several times
    #[arg(long)]
    pub(super) group: Vec<String>,
    /// All streams groups
    #[arg(long)]
    pub(super) all_groups: bool,
    /// An input topic, or TOPIC:PARTITION,PARTITION; may be given several times
    #[arg(long, value_name = "TOPIC[:PARTITIONS]")]
    pub(super) input_topic: Vec<String>,
    /// All input topics of the topology, as far as the group has offsets of them
    #[arg(long)]
    pub(super) all_input_topics: bool,

    /// Show the lag of each partition, with --describe (the default)
    #[arg(long)]
    offsets: bool,
    /// Show the members and their tasks, with --describe
    #[arg(long)]
    members: bool,
    /// Show the group's state, with --describe; with --list, show states, or only groups in these
    #[arg(long, value_name = "STATES", num_args = 0..=1, default_missing_value = "")]
    state: Option<String>,
    /// Show the sources, processors and sinks of the application, with --describe
    #[arg(long)]
    topology: bool,
    /// Show the group's last rebalances and their causes, with --describe
    #[arg(long)]
    history: bool,
    /// Show more, with --describe
    #[arg(long)]
    pub(super) verbose: bool,
    /// Print JSON, with --list and --describe
    #[arg(long, conflicts_with_all = ["delete", "reset_offsets", "delete_offsets"])]
    pub(super) json: bool,

    /// Only show what would be reset
    #[arg(long)]
    dry_run: bool,
    /// Reset
    #[arg(long)]
    pub(super) execute: bool,
    /// Print the new offsets as CSV, for --from-file
    #[arg(long)]
    pub(super) export: bool,
    #[command(flatten)]
    scenario: ScenarioArgs,
    /// Delete this changelog or repartition topic after a reset; may be given several times
    #[arg(long, value_name = "TOPIC")]
    pub(super) delete_internal_topic: Vec<String>,
    /// Delete the changelogs and repartition topics too, with --delete or after a reset
    #[arg(long)]
    pub(super) delete_all_internal_topics: bool,

    /// How long anything may take, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    pub(super) timeout: u64,
}

/// What `--describe` shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum View {
    Offsets,
    Members,
    State,
    Topology,
}

/// The tool's action. All checks of the flags have passed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Action {
    /// With the states to list, if states are shown. An empty list stands for all.
    List(Option<Vec<String>>),
    Describe(View),
    History,
    Delete,
    ResetOffsets(Scenario),
    DeleteOffsets(String),
}

impl StreamsGroupsArgs {
    /// The one action that the flags ask for.
    pub(super) fn action(&self) -> anyhow::Result<Action> {
        if count([self.list, self.describe, self.delete, self.reset_offsets, self.delete_offsets])
            != 1
        {
            bail!(
                "Command must include exactly one action: --list, --describe, --delete, \
                 --reset-offsets, or --delete-offsets."
            );
        }
        self.check_companions()?;
        if self.list {
            let states = self.state.as_deref().map(|text| states_among(text, &STATES));
            return Ok(Action::List(states.transpose()?));
        }
        let scopes = count([!self.input_topic.is_empty(), self.all_input_topics]);
        if self.delete_offsets {
            let ([group], 1) = (&self.group[..], scopes) else {
                bail!(
                    "--delete-offsets takes exactly one --group, and one of these options: \
                     --all-input-topics, --input-topic"
                );
            };
            return Ok(Action::DeleteOffsets(group.clone()));
        }
        if count([!self.group.is_empty(), self.all_groups]) != 1 {
            bail!("this takes exactly one of these options: --all-groups, --group");
        }
        match (self.describe, self.delete) {
            (true, _) => self.description(),
            (_, true) => Ok(Action::Delete),
            _ => self.reset(scopes),
        }
    }

    /// Refuses flags that do not belong to the chosen action.
    fn check_companions(&self) -> anyhow::Result<()> {
        let describe = (self.describe, "--describe");
        let reset = (self.reset_offsets, "--reset-offsets");
        let of_topics = (reset.0 || self.delete_offsets, "--reset-offsets and --delete-offsets");
        let executed = (reset.0 && self.execute, "--reset-offsets --execute");
        let of_groups = self.describe || self.delete || reset.0;
        let flags = [
            ("group", !self.group.is_empty(), (!self.list, "other actions than --list")),
            (
                "all-groups",
                self.all_groups,
                (of_groups, "--describe, --delete and --reset-offsets"),
            ),
            ("input-topic", !self.input_topic.is_empty(), of_topics),
            ("all-input-topics", self.all_input_topics, of_topics),
            ("state", self.state.is_some(), (self.list || self.describe, "--list and --describe")),
            ("offsets", self.offsets, describe),
            ("members", self.members, describe),
            ("topology", self.topology, describe),
            ("history", self.history, describe),
            ("verbose", self.verbose, describe),
            ("dry-run", self.dry_run, reset),
            ("execute", self.execute, reset),
            ("export", self.export, reset),
            ("delete-internal-topic", !self.delete_internal_topic.is_empty(), executed),
            (
                "delete-all-internal-topics",
                self.delete_all_internal_topics,
                (executed.0 || self.delete, "--delete and --reset-offsets --execute"),
            ),
        ];
        let scenarios = self.scenario.given().into_iter().map(|(flag, _)| (flag, true, reset));
        match flags.into_iter().chain(scenarios).find(|(_, is_given, (fits, _))| *is_given && !fits)
        {
            Some((flag, _, (_, actions))) => bail!("--{flag} goes only with {actions}"),
            None => Ok(()),
        }
    }

    fn description(&self) -> anyhow::Result<Action> {
        if count([self.offsets, self.members, self.state.is_some(), self.topology, self.history])
            > 1
        {
            bail!(
                "--describe takes at most one of these options: --history, --members, --offsets, \
                 --state, --topology"
            );
        }
        Ok(match self.state.as_deref() {
            Some("") => Action::Describe(View::State),
            Some(_) => bail!("--describe does not take a value for --state"),
            None if self.history => Action::History,
            None if self.members => Action::Describe(View::Members),
            None if self.topology => Action::Describe(View::Topology),
            None => Action::Describe(View::Offsets),
        })
    }

    fn reset(&self, scopes: usize) -> anyhow::Result<Action> {
        if self.dry_run == self.execute {
            bail!("--reset-offsets takes exactly one of --execute and --dry-run");
        }
        match (self.scenario.only()?, scopes) {
            (scenario, 1) | (scenario @ Scenario::FromFile(_), 0) => {
                Ok(Action::ResetOffsets(scenario))
            }
            _ => bail!("--reset-offsets takes exactly one of: --all-input-topics, --input-topic"),
        }
    }
}

/// The number of flags that are given.
fn count<const N: usize>(flags: [bool; N]) -> usize {
    flags.into_iter().filter(|is_given| *is_given).count()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Only {
        #[command(flatten)]
        groups: StreamsGroupsArgs,
    }

    fn action(line: &str) -> anyhow::Result<Action> {
        Only::try_parse_from(format!("groups {line}").split_whitespace())?.groups.action()
    }

    #[test]
    fn flags_choose_one_action() {
        for (line, expected) in [
            ("--list", Action::List(None)),
            ("--list --state notready", Action::List(Some(vec!["NotReady".to_owned()]))),
            ("--describe --group g --verbose", Action::Describe(View::Offsets)),
            ("--describe --all-groups --members", Action::Describe(View::Members)),
            ("--describe --group g --state", Action::Describe(View::State)),
            ("--describe --group g --topology", Action::Describe(View::Topology)),
            ("--describe --group g --history", Action::History),
            ("--delete --all-groups --delete-all-internal-topics", Action::Delete),
            (
                "--delete-offsets --group g --all-input-topics",
                Action::DeleteOffsets("g".to_owned()),
            ),
            (
                "--reset-offsets --group g --input-topic t:1 --shift-by -2 --execute --delete-internal-topic c",
                Action::ResetOffsets(Scenario::ShiftBy(-2)),
            ),
            (
                "--reset-offsets --all-groups --from-file f --dry-run --export",
                Action::ResetOffsets(Scenario::FromFile("f".into())),
            ),
        ] {
            assert_eq!(action(line).unwrap(), expected, "{line}");
        }
    }

    #[test]
    fn flags_that_do_not_fit_are_refused() {
        for (line, says) in [
            ("--list --describe", "exactly one action"),
            ("--list --group g", "--group goes only"),
            ("--list --state PreparingRebalance", "Valid states are: Stable, Dead"),
            ("--describe", "--all-groups, --group"),
            ("--describe --group g --topology --members", "at most one"),
            ("--describe --group g --state Stable", "does not take a value"),
            ("--delete --group g --all-groups", "--all-groups, --group"),
            ("--delete --group g --input-topic t", "--input-topic goes only"),
            ("--delete --group g --dry-run", "--dry-run goes only"),
            ("--delete --group g --delete-internal-topic c", "--reset-offsets --execute"),
            ("--delete-offsets --group g", "--all-input-topics, --input-topic"),
            ("--delete-offsets --group g --group h --input-topic t", "exactly one --group"),
            ("--reset-offsets --group g --all-input-topics --to-latest", "--execute and --dry-run"),
            (
                "--reset-offsets --group g --to-latest --execute",
                "--all-input-topics, --input-topic",
            ),
            ("--reset-offsets --group g --all-input-topics --execute", "--to-earliest"),
            (
                "--reset-offsets --group g --from-file f --dry-run --delete-all-internal-topics",
                "--reset-offsets --execute",
            ),
        ] {
            let error = action(line).unwrap_err().to_string();
            assert!(error.contains(says), "{line}: {error}");
        }
    }
}
