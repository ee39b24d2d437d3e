//! The flags of `consumer-groups`, and their valid combinations.

use anyhow::bail;
use clap::Args;

use crate::connection::{CommandConfigArgs, ConnectionArgs};
use crate::consumer_groups::reset::flags::ScenarioArgs;
use crate::consumer_groups::reset::scenario::Scenario;

/// List, describe, reset and delete consumer groups and their offsets
#[derive(Debug, Clone, Args)]
pub struct ConsumerGroupsArgs {
    #[command(flatten)]
    pub(super) connection: ConnectionArgs,
    #[command(flatten)]
    pub(super) config_file: CommandConfigArgs,

    /// List the groups
    #[arg(long)]
    pub(super) list: bool,
    /// Show a group's partitions, offsets, lag and members
    #[arg(long)]
    pub(super) describe: bool,
    /// Delete groups that have no members
    #[arg(long)]
    pub(super) delete: bool,
    /// Reset the offsets of a group that has no members; shows the new offsets, and with --execute
    /// commits them
    #[arg(long)]
    pub(super) reset_offsets: bool,
    /// Delete a group's offsets of the topics in --topic
    #[arg(long)]
    pub(super) delete_offsets: bool,
    /// Say whether this is a regular expression that a group may subscribe with
    #[arg(long, value_name = "REGEX", allow_hyphen_values = true)]
    pub(super) validate_regex: Option<String>,

    /// The group; may be given several times
    #[arg(long)]
    pub(super) group: Vec<String>,
    /// All groups
    #[arg(long)]
    pub(super) all_groups: bool,
    /// A topic, or TOPIC:PARTITION,PARTITION; may be given several times
    #[arg(long, value_name = "TOPIC[:PARTITIONS]")]
    pub(super) topic: Vec<String>,
    /// All topics that the group has offsets of
    #[arg(long)]
    pub(super) all_topics: bool,

    /// Show offsets and lag, with --describe (the default)
    #[arg(long)]
    pub(super) offsets: bool,
    /// Show the members, with --describe
    #[arg(long)]
    pub(super) members: bool,
    /// Show the group's state, with --describe; with --list, show states, or only groups in these
    #[arg(long, value_name = "STATES", num_args = 0..=1, default_missing_value = "")]
    pub(super) state: Option<String>,
    /// Show types, or only groups of these types, with --list
    #[arg(long = "type", value_name = "TYPES", num_args = 0..=1, default_missing_value = "")]
    pub(super) group_type: Option<String>,
    /// Show the group's last rebalances and their causes, with --describe
    #[arg(long)]
    pub(super) history: bool,
    /// Show more, with --describe
    #[arg(long)]
    pub(super) verbose: bool,
    /// Add a column with the age of the first unread record, with --describe
    #[arg(long, conflicts_with_all = ["members", "state", "history"])]
    pub(super) lag_seconds: bool,
    /// Print JSON, with --list and --describe
    #[arg(long, conflicts_with_all = ["delete", "reset_offsets", "delete_offsets", "validate_regex"])]
    pub(super) json: bool,

    /// Only show what would be reset
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Reset
    #[arg(long)]
    pub(super) execute: bool,
    /// Print the new offsets as CSV, for --from-file
    #[arg(long)]
    pub(super) export: bool,
    #[command(flatten)]
    scenario: ScenarioArgs,

    /// How long anything may take, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 5000)]
    pub(super) timeout: u64,
}

/// The table that `--describe` shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum View {
    Offsets,
    Members,
    State,
}

/// The tool's action. All checks of the flags have passed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Action {
    List,
    Describe(View),
    History,
    Delete,
    ResetOffsets(Scenario),
    DeleteOffsets,
    ValidateRegex(String),
}

impl ConsumerGroupsArgs {
    /// The one action that the flags ask for.
    pub(super) fn action(&self) -> anyhow::Result<Action> {
        let given = [
            self.list,
            self.describe,
            self.delete,
            self.reset_offsets,
            self.delete_offsets,
            self.validate_regex.is_some(),
        ];
        if given.into_iter().filter(|given| *given).count() != 1 {
            bail!(
                "Command must include exactly one action: --list, --describe, --delete, \
                 --reset-offsets, --delete-offsets, --validate-regex"
            );
        }
        self.check_companions()?;
        if let Some(regex) = &self.validate_regex {
            return Ok(Action::ValidateRegex(regex.clone()));
        }
        if self.list {
            return Ok(Action::List);
        }
        self.check_groups()?;
        if self.describe && self.history {
            if self.offsets || self.members || self.state.is_some() {
                bail!("--history does not go with --members, --offsets or --state");
            }
            return Ok(Action::History);
        }
        if self.describe {
            return Ok(Action::Describe(self.view()?));
        }
        if self.delete {
            if !self.topic.is_empty() {
                bail!("--delete deletes whole groups; use --delete-offsets for --topic");
            }
            return Ok(Action::Delete);
        }
        if self.delete_offsets {
            let [_] = &self.group[..] else { bail!("--delete-offsets takes exactly one --group") };
            if self.topic.is_empty() {
                bail!("--delete-offsets takes the following options: --group, --topic");
            }
            return Ok(Action::DeleteOffsets);
        }
        Ok(Action::ResetOffsets(self.reset_scenario()?))
    }

    fn check_groups(&self) -> anyhow::Result<()> {
        match (self.group.is_empty(), self.all_groups) {
            (true, false) => bail!("this takes one of these options: --group, --all-groups"),
            (false, true) => bail!("--group and --all-groups do not go together"),
            _ => Ok(()),
        }
    }

    /// Refuses flags that do not belong to the chosen action.
    fn check_companions(&self) -> anyhow::Result<()> {
        let only = |given: bool, flag: &str, actions: &[(bool, &str)]| {
            if given && !actions.iter().any(|(is_chosen, _)| *is_chosen) {
                let names: Vec<&str> = actions.iter().map(|(_, name)| *name).collect();
                bail!("--{flag} goes only with {}", names.join(" and "));
            }
            Ok(())
        };
        let list = (self.list, "--list");
        let describe = (self.describe, "--describe");
        let delete = (self.delete, "--delete");
        let reset = (self.reset_offsets, "--reset-offsets");
        let forget = (self.delete_offsets, "--delete-offsets");
        only(!self.group.is_empty(), "group", &[describe, delete, reset, forget])?;
        only(self.all_groups, "all-groups", &[describe, delete, reset])?;
        only(!self.topic.is_empty(), "topic", &[delete, reset, forget])?;
        only(self.all_topics, "all-topics", &[reset])?;
        only(self.offsets, "offsets", &[describe])?;
        only(self.members, "members", &[describe])?;
        only(self.history, "history", &[describe])?;
        only(self.verbose, "verbose", &[describe])?;
        only(self.lag_seconds, "lag-seconds", &[describe])?;
        only(self.state.is_some(), "state", &[list, describe])?;
        only(self.group_type.is_some(), "type", &[list])?;
        only(self.dry_run, "dry-run", &[reset])?;
        only(self.execute, "execute", &[reset])?;
        only(self.export, "export", &[reset])?;
        for (name, _) in self.scenario.given() {
            only(true, name, &[reset])?;
        }
        Ok(())
    }

    fn view(&self) -> anyhow::Result<View> {
        match (self.offsets, self.members, self.state.as_deref()) {
            (_, false, None) => Ok(View::Offsets),
            (false, true, None) => Ok(View::Members),
            (false, false, Some("")) => Ok(View::State),
            (false, false, Some(_)) => bail!("--describe does not take a value for --state"),
            _ => bail!(
                "--describe takes at most one of these options: --members, --offsets, --state"
            ),
        }
    }

    fn reset_scenario(&self) -> anyhow::Result<Scenario> {
        if self.dry_run && self.execute {
            bail!("--reset-offsets only accepts one of --execute and --dry-run");
        }
        let scenario = self.scenario.only()?;
        match (self.topic.is_empty(), self.all_topics) {
            (false, true) => bail!("--topic and --all-topics do not go together"),
            (true, false) if !matches!(scenario, Scenario::FromFile(_)) => {
                bail!("One of the reset scopes should be defined: --all-topics, --topic")
            }
            _ => Ok(scenario),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::consumer_groups::reset::time::IsoDuration;
    use clap::Parser;
    use ottla_types::{Offset, TimestampMs};

    #[derive(Debug, Parser)]
    struct Only {
        #[command(flatten)]
        groups: ConsumerGroupsArgs,
    }

    fn action(line: &str) -> anyhow::Result<Action> {
        Only::try_parse_from(std::iter::once("groups").chain(line.split_whitespace()))
            .map_err(|error| anyhow::anyhow!("{error}"))?
            .groups
            .action()
    }

    #[test]
    fn kafka_consumer_groups_documentation_commands_parse() {
        let reset = |scenario| Action::ResetOffsets(scenario);
        for (line, expected) in [
            ("--bootstrap-server localhost:9092 --list", Action::List),
            ("--list --state", Action::List),
            ("--list --state Stable,empty --type classic,consumer", Action::List),
            ("--describe --group my-group", Action::Describe(View::Offsets)),
            ("--describe --group a --group b --offsets --verbose", Action::Describe(View::Offsets)),
            ("--describe --group my-group --members --verbose", Action::Describe(View::Members)),
            ("--describe --all-groups --state", Action::Describe(View::State)),
            ("--describe --group g --history --verbose", Action::History),
            ("--delete --group my-group --group my-other-group", Action::Delete),
            ("--delete-offsets --group g --topic t --topic u:0,1", Action::DeleteOffsets),
            ("--validate-regex -.*", Action::ValidateRegex("-.*".to_owned())),
            (
                "--reset-offsets --group my-group --topic topic1 --to-latest",
                reset(Scenario::ToLatest),
            ),
            (
                "--reset-offsets --group g --topic t:0,1 --to-offset 5 --execute --timeout 100",
                reset(Scenario::ToOffset(Offset(5))),
            ),
            (
                "--reset-offsets --all-groups --all-topics --shift-by -5",
                reset(Scenario::ShiftBy(-5)),
            ),
            (
                "--reset-offsets --group g --from-file f --dry-run",
                reset(Scenario::FromFile("f".into())),
            ),
            (
                "--reset-offsets --group g --all-topics --to-datetime 1970-01-01T00:00:01.000",
                reset(Scenario::ToDatetime(TimestampMs(1000))),
            ),
            (
                "--reset-offsets --group g --all-topics --by-duration PT1S --export",
                reset(Scenario::ByDuration(IsoDuration { ms: 1000 })),
            ),
        ] {
            assert_eq!(action(line).unwrap(), expected, "{line}");
        }
    }

    #[test]
    fn conflicting_consumer_groups_flags_are_refused() {
        for (line, says) in [
            ("", "exactly one action"),
            ("--list --describe --group g", "exactly one action"),
            ("--describe", "--group, --all-groups"),
            ("--delete", "--group, --all-groups"),
            ("--describe --group g --all-groups", "do not go together"),
            ("--describe --group g --members --state", "at most one"),
            ("--describe --group g --offsets --members", "at most one"),
            ("--describe --group g --state Stable", "does not take a value"),
            ("--describe --group g --type classic", "--type goes only with --list"),
            ("--list --members", "--members goes only with --describe"),
            ("--list --history", "--history goes only with --describe"),
            ("--describe --group g --history --members", "--history does not go with"),
            ("--list --group g", "--group goes only with"),
            ("--describe --group g --topic t", "--topic goes only with"),
            ("--describe --group g --to-earliest", "--to-earliest goes only with --reset-offsets"),
            ("--delete --group g --topic t", "use --delete-offsets"),
            ("--delete-offsets --group g", "--group, --topic"),
            ("--delete-offsets --group g --group h --topic t", "exactly one --group"),
            ("--reset-offsets --group g --to-latest", "--all-topics, --topic"),
            ("--reset-offsets --group g --topic t", "exactly one of"),
            ("--reset-offsets --group g --topic t --to-latest --to-earliest", "exactly one of"),
            ("--reset-offsets --group g --topic t --all-topics --to-latest", "do not go together"),
            ("--reset-offsets --group g --topic t --to-latest --execute --dry-run", "only accepts"),
            ("--reset-offsets --topic t --to-latest", "--group, --all-groups"),
            ("--reset-offsets --group g --topic t --by-duration 5s", "PnDTnHnMnS"),
            ("--reset-offsets --group g --topic t --to-datetime yesterday", "YYYY-MM-DDT"),
        ] {
            let error = action(line).unwrap_err().to_string();
            assert!(error.contains(says), "{line}: {error}");
        }
    }
}
