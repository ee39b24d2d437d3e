//! The flags of `configs`, their valid combinations, and their meaning.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::bail;
use clap::Args;

use super::entity::{Entity, EntityArgs};
use crate::connection::{CommandConfigArgs, ConnectionArgs};
use ottla_client::options::Endpoints;
use ottla_client::properties::Properties;

/// Show and change configurations while the cluster runs
#[derive(Debug, Clone, Args)]
pub struct ConfigsArgs {
    #[command(flatten)]
    pub(super) connection: ConnectionArgs,
    /// The controllers to ask, instead of brokers: HOST:PORT,HOST:PORT
    #[arg(long, value_name = "SERVERS")]
    bootstrap_controller: Option<String>,
    #[command(flatten)]
    pub(super) config_file: CommandConfigArgs,

    /// Show what is set
    #[arg(long)]
    pub(super) describe: bool,
    /// Print JSON, with --describe
    #[arg(long, conflicts_with_all = ["alter"])]
    pub(super) json: bool,
    /// Change what is set
    #[arg(long)]
    pub(super) alter: bool,
    /// Show what is not set too, with --describe
    #[arg(long)]
    pub(super) all: bool,

    #[command(flatten)]
    entity: EntityArgs,

    /// What to set: KEY=VALUE,KEY=[VALUE,VALUE]
    #[arg(long, value_name = "PAIRS")]
    add_config: Option<String>,
    /// A properties file with what to set
    #[arg(long, value_name = "FILE")]
    add_config_file: Option<PathBuf>,
    /// What to set no more: KEY,KEY
    #[arg(long, value_name = "KEYS", value_delimiter = ',')]
    delete_config: Vec<String>,
    /// Taken for Kafka's sake: nothing is asked anyway
    #[arg(long, hide = true)]
    force: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Describe,
    Alter,
}

impl ConfigsArgs {
    /// The one action that the flags ask for.
    pub(super) fn action(&self) -> anyhow::Result<Action> {
        let adds = self.add_config.is_some() || self.add_config_file.is_some();
        let deletes = !self.delete_config.is_empty();
        match (self.describe, self.alter) {
            (true, false) if adds || deletes => {
                bail!("--add-config, --add-config-file and --delete-config go with --alter")
            }
            (true, false) => Ok(Action::Describe),
            (false, true) if self.all => bail!("--all goes with --describe"),
            (false, true) if self.add_config.is_some() && self.add_config_file.is_some() => {
                bail!("Only one of --add-config or --add-config-file must be specified")
            }
            (false, true) if !adds && !deletes => bail!(
                "At least one of --add-config, --add-config-file, or --delete-config must be \
                 specified with --alter"
            ),
            (false, true) => Ok(Action::Alter),
            (false, false) => bail!(
                "Command must include exactly one action: --describe, --alter; for example: \
                 ottla configs --describe --topic orders"
            ),
            (true, true) => bail!("Command must include exactly one action: --describe, --alter"),
        }
    }

    /// The servers to connect to, and whether they are brokers or controllers.
    pub(super) fn servers(&self, properties: &Properties) -> anyhow::Result<(String, Endpoints)> {
        let brokers =
            self.connection.bootstrap_server.as_ref().or(self.connection.broker_list.as_ref());
        match &self.bootstrap_controller {
            Some(_) if brokers.is_some() => {
                bail!("Only one of --bootstrap-server or --bootstrap-controller can be specified")
            }
            Some(controllers) => Ok((controllers.clone(), Endpoints::Controllers)),
            None => Ok((self.connection.servers(properties)?, Endpoints::Brokers)),
        }
    }

    /// What the flags select.
    pub(super) fn entity(&self) -> anyhow::Result<Entity> {
        self.entity.entity()
    }

    /// The settings to add or change.
    pub(super) fn added(&self) -> anyhow::Result<BTreeMap<String, String>> {
        let mut added = BTreeMap::new();
        if let Some(file) = &self.add_config_file {
            let properties = Properties::from_file(file)?;
            for key in properties.keys() {
                let value = properties.get(key).unwrap_or_default();
                added.insert(key.to_owned(), value.trim().to_owned());
            }
        }
        if let Some(text) = &self.add_config {
            added.extend(parse_pairs(text)?);
        }
        if added.contains_key("password") || added.contains_key("iterations") {
            bail!("put a password into brackets: 'SCRAM-SHA-512=[iterations=8192,password=...]'");
        }
        let is_key = |key: &str| {
            key.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
        };
        if let Some(key) = added.keys().find(|key| !is_key(key)) {
            bail!("Invalid character found for config key: {key}");
        }
        Ok(added)
    }

    /// The keys to delete.
    pub(super) fn deleted(&self) -> Vec<String> {
        let keys = self.delete_config.iter().map(|key| key.trim().to_owned());
        keys.filter(|key| !key.is_empty()).collect()
    }
}

/// Parses `key=value,key=[value,value]`: commas within brackets do not separate pairs. An error shows
/// nothing of the text: it may have a password.
fn parse_pairs(text: &str) -> anyhow::Result<BTreeMap<String, String>> {
    let mut parsed = BTreeMap::new();
    let mut rest = Some(text);
    for number in 1.. {
        let Some(text) = rest else { break };
        let is_key = |key: &str| !key.trim().is_empty() && !key.contains(',');
        let Some((key, value)) = text.split_once('=').filter(|(key, _)| is_key(key)) else {
            bail!(
                "Invalid entity config: all configs to be added must be in the format \"key=val\" or \
                 \"key=[val1,val2]\" to group values which contain commas, but number {number} is not"
            );
        };
        let (value, after) = match value.trim_start().strip_prefix('[') {
            Some(list) => split_list(list),
            None => split_value(value),
        };
        parsed.insert(key.trim().to_owned(), value.trim().to_owned());
        rest = after;
    }
    Ok(parsed)
}

/// Splits at the comma that ends a value without brackets. A number is no key, so it belongs to the value, as
/// in `1000,10000`.
fn split_value(text: &str) -> (&str, Option<&str>) {
    for (place, _) in text.match_indices(',') {
        let after = &text[place + 1..];
        let next = after.split(',').next().unwrap_or_default().trim_start();
        if !next.starts_with(|letter: char| letter.is_ascii_digit()) || next.contains('=') {
            return (&text[..place], Some(after));
        }
    }
    (text, None)
}

/// Splits behind the bracket that closes a list: other brackets may be part of a password or of an
/// address.
fn split_list(text: &str) -> (&str, Option<&str>) {
    for (place, _) in text.match_indices(']') {
        let (list, after) = (&text[..place], text[place + 1..].trim_start());
        match after.strip_prefix(',') {
            Some(after) => return (list, Some(after)),
            None if after.is_empty() => return (list, None),
            None => {}
        }
    }
    (text, None)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]
    use super::super::entity::Resources;
    use super::*;
    use clap::Parser;
    use ottla_client::configs::ResourceType;

    #[derive(Debug, Parser)]
    struct Only {
        #[command(flatten)]
        configs: ConfigsArgs,
    }

    fn args(line: &str) -> ConfigsArgs {
        let words = std::iter::once("configs").chain(line.split_whitespace());
        Only::try_parse_from(words).unwrap_or_else(|error| panic!("{line}\n{error}")).configs
    }

    #[test]
    fn kafka_configs_documentation_commands_parse() {
        use ResourceType::{Broker, BrokerLogger, ClientMetrics, Group, Topic};
        for (line, action, resource_type, name) in [
            (
                "--bootstrap-server localhost:9092 --entity-type topics --entity-name my-topic \
                 --alter --add-config max.message.bytes=128000",
                Action::Alter,
                Topic,
                Some("my-topic"),
            ),
            (
                "--entity-type brokers --entity-default --describe",
                Action::Describe,
                Broker,
                Some(""),
            ),
            (
                "--entity-type brokers --entity-name 0 --describe --all",
                Action::Describe,
                Broker,
                Some("0"),
            ),
            ("--entity-type brokers --describe", Action::Describe, Broker, None),
            (
                "--broker 0 --alter --delete-config log.cleaner.threads",
                Action::Alter,
                Broker,
                Some("0"),
            ),
            (
                "--broker-defaults --alter --add-config-file new.properties",
                Action::Alter,
                Broker,
                Some(""),
            ),
            (
                "--bootstrap-controller localhost:9093 --entity-type broker-loggers --entity-name 1 \
                 --alter --add-config ottla.net=DEBUG",
                Action::Alter,
                BrokerLogger,
                Some("1"),
            ),
            ("--broker-logger 1 --describe", Action::Describe, BrokerLogger, Some("1")),
            ("--topic t --describe", Action::Describe, Topic, Some("t")),
            ("--group g --describe", Action::Describe, Group, Some("g")),
            ("--entity-type groups --describe", Action::Describe, Group, None),
            (
                "--client-metrics m --alter --add-config interval.ms=100",
                Action::Alter,
                ClientMetrics,
                Some("m"),
            ),
        ] {
            let args = args(line);
            let name = name.map(str::to_owned);
            assert_eq!(args.action().unwrap(), action, "{line}");
            let expected = Entity::Resources(Resources { resource_type, name });
            assert_eq!(args.entity().unwrap(), expected, "{line}");
        }
    }

    #[test]
    fn list_of_numbers_needs_no_brackets() {
        for text in ["a=[1000,10000,60000],2b=key", "a=1000,10000,60000,2b=key"] {
            let pairs: Vec<_> = parse_pairs(text).unwrap().into_iter().collect();
            let expected = [("2b", "key"), ("a", "1000,10000,60000")];
            assert_eq!(pairs, expected.map(|(key, value)| (key.to_owned(), value.to_owned())));
        }
    }

    #[test]
    fn conflicting_configs_flags_are_refused() {
        for (line, says) in [
            ("--topic t", "exactly one action"),
            ("--topic t --describe --alter", "exactly one action"),
            ("--topic t --describe --add-config a=b", "go with --alter"),
            ("--topic t --alter", "At least one of --add-config"),
            ("--topic t --alter --all --add-config a=b", "--all goes with --describe"),
            ("--topic t --alter --add-config a=b --add-config-file f", "Only one of"),
            ("", "--describe, --alter; for example: ottla configs"),
            ("--describe", "At least one entity type"),
            ("--describe", "for example: ottla configs --describe --topic orders"),
            ("--topic t --alter --add-config a", "all configs to be added must be"),
            ("--topic t --alter --add-config a=1,b", "but number 2 is not"),
            ("--topic t --alter --add-config a$=1", "Invalid character found for config key: a$"),
            (
                "--user u --alter --add-config SCRAM-SHA-512=iterations=8192,password=$,$=b",
                "put a password into brackets",
            ),
        ] {
            let args = args(line);
            let outcome = args.action().and_then(|_| args.entity()).and_then(|_| args.added());
            let error = outcome.unwrap_err().to_string();
            assert!(error.contains(says), "{line}: {error}");
        }
    }

    #[test]
    fn bootstrap_server_and_bootstrap_controller_exclude_each_other() {
        let properties = Properties::default();
        let to = |line: &str| args(line).servers(&properties);
        let controllers = to("--describe --broker 1 --bootstrap-controller a:1,b:2").unwrap();
        assert_eq!(controllers, ("a:1,b:2".to_owned(), Endpoints::Controllers));
        let brokers = to("--describe --broker 1 --bootstrap-server a:1").unwrap();
        assert_eq!(brokers, ("a:1".to_owned(), Endpoints::Brokers));
        let both = to("--describe --broker 1 --bootstrap-server a:1 --bootstrap-controller b:2");
        assert!(both.unwrap_err().to_string().contains("Only one of --bootstrap-server"));
    }

    #[test]
    fn add_config_accepts_lists_in_brackets() {
        let added = args("--topic t --alter --add-config cleanup.policy=[compact,delete],a=,b=x=y");
        let added = added.added().unwrap();
        let pairs: Vec<_> = added.iter().map(|(k, v)| (k.as_str(), v.as_str())).collect();
        assert_eq!(pairs, [("a", ""), ("b", "x=y"), ("cleanup.policy", "compact,delete")]);
        let added =
            args("--user u --alter --add-config a=[password=x]y[z]],b=[],c=p://[::1]:1").added();
        let added = added.unwrap();
        let pairs: Vec<_> = added.iter().map(|(k, v)| (k.as_str(), v.as_str())).collect();
        assert_eq!(pairs, [("a", "password=x]y[z]"), ("b", ""), ("c", "p://[::1]:1")]);
        let deleted = args("--topic t --alter --delete-config a,b");
        assert_eq!(deleted.deleted(), ["a", "b"]);
    }
}
