//! `groups`: `kafka-groups.sh` by its flags and its output: the groups of every kind.

use std::fmt::Write as _;
use std::io::Write;
use std::process::ExitCode;

use clap::{Args, ValueEnum};
use serde_json::json;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::output::{self, json_text};
use ottla_client::ClusterOptions;
use ottla_client::groups::listing::AnyGroup;
use ottla_protocol::consumer_protocol::CONSUMER;
use ottla_types::text::printable;

/// List the groups of every kind
#[derive(Debug, Clone, Args)]
pub struct GroupsArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// List the groups
    #[arg(long, required = true)]
    list: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Only groups of this type
    #[arg(long, value_name = "TYPE", ignore_case = true)]
    group_type: Option<GroupType>,
    /// Only groups whose members speak this: consumer, share, streams, connect
    #[arg(long, value_name = "PROTOCOL")]
    protocol: Option<String>,
    /// Only groups of consumers, of both types
    #[arg(long, conflicts_with_all = ["group_type", "protocol"])]
    consumer: bool,
    /// Only share groups
    #[arg(long, conflicts_with_all = ["group_type", "protocol", "consumer"])]
    share: bool,
    /// Only streams groups
    #[arg(long, conflicts_with_all = ["group_type", "protocol", "consumer", "share"])]
    streams: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum GroupType {
    Classic,
    Consumer,
    Share,
    Streams,
}

/// Prints the groups that the flags select.
pub(super) async fn run(args: GroupsArgs) -> anyhow::Result<ExitCode> {
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-groups", &properties)?;
    let cluster = connect(options).await?;
    let mut groups = cluster.list_all_groups().await?;
    groups.retain(|group| args.matches(group));
    let values = groups.iter().map(|it| json!({"group": it.group_id, "type": it.group_type.to_lowercase(), "protocol": it.protocol, "state": it.state}));
    let text = if args.json { json_text(&values.collect()) } else { table(&groups) };
    output::stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

impl GroupsArgs {
    fn matches(&self, group: &AnyGroup) -> bool {
        let is_of = |kind: &str| group.group_type.eq_ignore_ascii_case(kind);
        let has_type = match self.group_type {
            None => true,
            Some(GroupType::Classic) => is_of("classic"),
            Some(GroupType::Consumer) => is_of("consumer"),
            Some(GroupType::Share) => is_of("share"),
            Some(GroupType::Streams) => is_of("streams"),
        };
        let has_protocol = self.protocol.as_ref().is_none_or(|wanted| *wanted == group.protocol);
        // A client that only commits offsets has no protocol.
        let is_consumers = group.protocol == CONSUMER || group.protocol.is_empty();
        has_type
            && has_protocol
            && (!self.consumer || is_consumers)
            && (!self.share || is_of("share"))
            && (!self.streams || is_of("streams"))
    }
}

fn table(groups: &[AnyGroup]) -> String {
    let widest = groups.iter().map(|group| group.group_id.chars().count()).max();
    let width = widest.unwrap_or_default().max(20);
    let mut text = String::new();
    let mut line = |id: &str, kind: &str, protocol: &str| {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{id:<width$} {kind:<width$} {protocol:<width$}");
    };
    line("GROUP", "TYPE", "PROTOCOL");
    for group in groups {
        let (first, rest) = group.group_type.split_at(group.group_type.len().min(1));
        let kind = first.to_uppercase() + rest;
        line(&printable(&group.group_id), &kind, &printable(&group.protocol));
    }
    text
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Only {
        #[command(flatten)]
        groups: GroupsArgs,
    }

    #[test]
    fn list_flags_filter_groups_by_type_and_protocol() {
        let group = |id: &str, group_type: &str, protocol: &str| AnyGroup {
            state: String::new(),
            group_id: id.to_owned(),
            group_type: group_type.to_owned(),
            protocol: protocol.to_owned(),
        };
        let all = [
            group("a", "classic", "consumer"),
            group("b", "consumer", "consumer"),
            group("c", "classic", "connect"),
            group("d", "classic", ""),
            group("e", "share", "share"),
            group("f", "streams", "streams"),
        ];
        for (line, expected) in [
            ("--list", "abcdef"),
            ("--list --streams", "f"),
            ("--list --group-type streams", "f"),
            ("--list --share", "e"),
            ("--list --group-type share", "e"),
            ("--list --consumer", "abd"),
            ("--list --group-type classic", "acd"),
            ("--list --group-type Consumer", "b"),
            ("--list --protocol connect", "c"),
        ] {
            let words = std::iter::once("groups").chain(line.split_whitespace());
            let args = Only::try_parse_from(words).unwrap().groups;
            let found = all.iter().filter(|group| args.matches(group));
            assert_eq!(found.map(|group| group.group_id.as_str()).collect::<String>(), expected);
        }
        let shown = table(&all[..1]);
        let second = shown.lines().nth(1).unwrap_or_default();
        assert_eq!(second, format!("{:<20} {:<20} {:<20}", "a", "Classic", "consumer"));
    }
}
