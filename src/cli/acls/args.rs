//! The flags of `acls`, and their valid combinations.

use anyhow::bail;
use clap::Args;

use crate::connection::{CommandConfigArgs, ConnectionArgs, warn_of_unknown};
use ottla_client::ClusterOptions;
use ottla_client::options::Endpoints;
use ottla_security::acl::{Operation, PatternFilter};

/// List, add, remove and explain ACLs
#[derive(Debug, Clone, Args)]
pub struct AclsArgs {
    #[command(flatten)]
    pub(super) connection: ConnectionArgs,
    /// The controllers to ask, instead of brokers: HOST:PORT,HOST:PORT
    #[arg(long, value_name = "SERVERS")]
    pub(super) bootstrap_controller: Option<String>,
    #[command(flatten)]
    pub(super) config_file: CommandConfigArgs,

    /// Show ACLs: all, or those of the resources and principals that are named
    #[arg(long)]
    list: bool,
    /// Add ACLs
    #[arg(long)]
    add: bool,
    /// Remove ACLs
    #[arg(long)]
    remove: bool,
    /// Say whether a principal may do something, and which ACL decides; exit with 1 if not
    #[arg(long)]
    explain: bool,
    /// Print JSON, with --list and --explain
    #[arg(long, conflicts_with_all = ["add", "remove"])]
    pub(super) json: bool,

    /// A topic; '*' stands for every topic
    #[arg(long, value_name = "NAME")]
    pub(super) topic: Vec<String>,
    /// A consumer group; '*' stands for every group
    #[arg(long, value_name = "NAME")]
    pub(super) group: Vec<String>,
    /// The cluster
    #[arg(long)]
    pub(super) cluster: bool,
    /// A transactional id; '*' stands for every id
    #[arg(long, value_name = "ID")]
    pub(super) transactional_id: Vec<String>,
    /// A delegation token; '*' stands for every token
    #[arg(long, value_name = "ID")]
    pub(super) delegation_token: Vec<String>,
    /// A user whose tokens others may create or describe: User:ada
    #[arg(long, value_name = "PRINCIPAL")]
    pub(super) user_principal: Vec<String>,
    /// How names are compared: literal, prefixed; to list and to remove also any, or match for all
    /// ACLs that apply to the name
    #[arg(long, value_name = "TYPE", value_parser = pattern_type)]
    pub(super) resource_pattern_type: Option<PatternFilter>,

    /// Who is allowed it: User:ada; User:* stands for everybody
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    pub(super) allow_principal: Vec<String>,
    /// Who is denied it, whatever other ACLs allow
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    pub(super) deny_principal: Vec<String>,
    /// The address from which it is allowed, or a range such as 10.0.0.0/8 (default: any)
    #[arg(long, value_name = "ADDRESS")]
    pub(super) allow_host: Vec<String>,
    /// The address from which it is denied, or a range such as 10.0.0.0/8 (default: any)
    #[arg(long, value_name = "ADDRESS")]
    pub(super) deny_host: Vec<String>,
    /// What is allowed or denied: Read, Write, Create, Delete, Alter, Describe, ... (default: All)
    #[arg(long, value_name = "OPERATION", value_parser = operation)]
    pub(super) operation: Vec<Operation>,
    /// All that a producer does with --topic, and with --transactional-id
    #[arg(long)]
    pub(super) producer: bool,
    /// All that a consumer does with --topic and --group
    #[arg(long)]
    pub(super) consumer: bool,
    /// With --producer: idempotence for brokers before Kafka 2.8
    #[arg(long)]
    pub(super) idempotent: bool,

    /// Whose ACLs to list, or about whom to explain: User:ada
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    pub(super) principal: Vec<String>,
    /// With --explain: the address of the client
    #[arg(long, value_name = "ADDRESS")]
    pub(super) host: Option<String>,

    /// Remove without a question
    #[arg(long)]
    pub(super) force: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    List,
    Add,
    Remove,
    Explain,
}

fn pattern_type(text: &str) -> Result<PatternFilter, String> {
    PatternFilter::from_name(text)
        .ok_or_else(|| "there are literal, prefixed, any and match".to_owned())
}

fn operation(text: &str) -> Result<Operation, String> {
    Operation::from_name(text.trim()).ok_or_else(|| {
        let titles: Vec<&str> = Operation::ALL.iter().map(|it| it.title()).collect();
        format!("there are {}", titles.join(", "))
    })
}

fn principal(text: &str) -> Result<String, String> {
    let text = text.trim();
    if text.contains(':') {
        return Ok(text.to_owned());
    }
    Err(format!(
        "expected a string in format principalType:principalName but got {text}; write User:{text}"
    ))
}

impl AclsArgs {
    /// The one action that the flags ask for.
    pub(super) fn action(&self) -> anyhow::Result<Action> {
        let actions = [
            (self.list, Action::List),
            (self.add, Action::Add),
            (self.remove, Action::Remove),
            (self.explain, Action::Explain),
        ];
        let mut actions = actions.into_iter().filter(|(is_given, _)| *is_given);
        let (Some((_, action)), None) = (actions.next(), actions.next()) else {
            bail!(
                "Command must include exactly one action: --list, --add, --remove, --explain; for \
                 example: ottla acls --list"
            );
        };
        self.check(action)?;
        Ok(action)
    }

    fn check(&self, action: Action) -> anyhow::Result<()> {
        let changes = matches!(action, Action::Add | Action::Remove);
        let has_role = self.producer || self.consumer;
        let names_somebody = !self.allow_principal.is_empty() || !self.deny_principal.is_empty();
        let names_hosts = !self.allow_host.is_empty() || !self.deny_host.is_empty();
        let denies = !self.deny_principal.is_empty() || !self.deny_host.is_empty();
        let narrows = names_hosts || has_role || !self.operation.is_empty();
        let fault = match action {
            _ if !changes && (names_somebody || names_hosts) => {
                "--allow-principal, --deny-principal, --allow-host and --deny-host go with --add and \
                 --remove; --list and --explain take --principal"
            }
            Action::List if has_role || !self.operation.is_empty() => {
                "--operation, --producer and --consumer do not go with --list"
            }
            _ if changes && !self.principal.is_empty() => {
                "--principal goes with --list and --explain; --add and --remove take \
                 --allow-principal or --deny-principal"
            }
            _ if action != Action::Explain && self.host.is_some() => {
                "--host goes with --explain; the others take --allow-host or --deny-host"
            }
            Action::Explain if self.principal.is_empty() => {
                "--explain needs --principal, for example User:ada"
            }
            Action::Explain if self.resource_pattern_type.is_some() => {
                "--resource-pattern-type does not go with --explain, which is about one name"
            }
            Action::Add if !names_somebody => {
                "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs."
            }
            // Kafka's tool removes all rules of the resource here, whatever these flags say.
            Action::Remove if !names_somebody && narrows => {
                "to remove some of the ACLs, name their --allow-principal or --deny-principal; \
                 without operations, roles and hosts, all ACLs of the resource go"
            }
            _ if !self.allow_host.is_empty() && self.allow_principal.is_empty() => {
                "--allow-host goes with --allow-principal"
            }
            _ if !self.deny_host.is_empty() && self.deny_principal.is_empty() => {
                "--deny-host goes with --deny-principal"
            }
            _ if has_role && (denies || !self.operation.is_empty()) => {
                "--producer and --consumer stand for operations that are allowed; they do not go with \
                 --operation, --deny-principal and --deny-host"
            }
            _ if self.producer && self.topic.is_empty() => {
                "With --producer you must specify a --topic"
            }
            _ if self.idempotent && !self.producer => {
                "The --idempotent option is only available if --producer is set"
            }
            _ if self.consumer && !self.has_only_what_consumers_need() => {
                "With --consumer you must specify a --topic and a --group and no --cluster or \
                 --transactional-id option should be specified."
            }
            _ => return Ok(()),
        };
        bail!("{fault}")
    }

    fn has_only_what_consumers_need(&self) -> bool {
        let others = self.cluster || !self.transactional_id.is_empty();
        !self.topic.is_empty() && !self.group.is_empty() && (self.producer || !others)
    }

    /// The flags that tell another command how to connect to the same cluster.
    pub(super) fn connection_flags(&self) -> Vec<String> {
        let file = self.config_file.command_config.as_ref();
        let given = [
            ("--bootstrap-server", self.connection.bootstrap_server.clone()),
            ("--bootstrap-server", self.connection.broker_list.clone()),
            ("--bootstrap-controller", self.bootstrap_controller.clone()),
            ("--command-config", file.map(|file| file.display().to_string())),
        ];
        let given = given.into_iter().filter_map(|(flag, value)| Some([flag.to_owned(), value?]));
        given.flatten().collect()
    }

    /// Where to connect, and how.
    pub(super) fn options(&self) -> anyhow::Result<ClusterOptions> {
        self.connection.refuse_zookeeper()?;
        let properties = self.config_file.properties()?;
        warn_of_unknown(&properties);
        let brokers =
            self.connection.bootstrap_server.as_ref().or(self.connection.broker_list.as_ref());
        let (servers, endpoints) = match &self.bootstrap_controller {
            Some(_) if brokers.is_some() => {
                bail!("Only one of --bootstrap-server or --bootstrap-controller must be specified")
            }
            Some(controllers) => (controllers.clone(), Endpoints::Controllers),
            None => (self.connection.servers(&properties)?, Endpoints::Brokers),
        };
        let options = ClusterOptions::from_properties(&servers, "ottla-acls", &properties)?;
        Ok(ClusterOptions { endpoints, ..options })
    }
}

#[cfg(test)]
pub(super) mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Only {
        #[command(flatten)]
        acls: AclsArgs,
    }

    pub fn args(line: &str) -> AclsArgs {
        let words = std::iter::once("acls").chain(line.split_whitespace());
        Only::try_parse_from(words).unwrap_or_else(|error| panic!("{line}\n{error}")).acls
    }

    #[test]
    fn conflicting_acls_flags_are_refused() {
        for (line, says) in [
            ("", "exactly one action"),
            ("--list --add", "exactly one action"),
            ("--list --allow-principal User:a", "take --principal"),
            ("--list --producer", "do not go with --list"),
            ("--list --host 10.0.0.7", "--host goes with --explain"),
            ("--add --principal User:a --topic t", "--principal goes with --list and --explain"),
            ("--add --topic t --operation Read", "--allow-principal, --deny-principal when trying"),
            (
                "--add --allow-principal User:a --deny-host 1.1.1.1 --topic t",
                "--deny-host goes with",
            ),
            ("--add --deny-principal User:a --allow-host 1.1.1.1 --topic t", "--allow-host goes"),
            ("--add --allow-principal User:a --producer", "With --producer you must specify"),
            (
                "--add --allow-principal User:a --producer --topic t --operation Read",
                "do not go with",
            ),
            ("--add --deny-principal User:a --producer --topic t", "do not go with"),
            (
                "--add --allow-principal User:a --idempotent --topic t",
                "only available if --producer",
            ),
            ("--add --allow-principal User:a --consumer --topic t", "a --topic and a --group"),
            (
                "--add --allow-principal User:a --consumer --topic t --group g --cluster",
                "no --cluster",
            ),
            ("--remove --topic t --operation Read", "all ACLs of the resource go"),
            ("--remove --topic t --producer", "all ACLs of the resource go"),
            ("--remove --topic t --allow-host 1.1.1.1", "all ACLs of the resource go"),
            ("--explain --topic t", "--explain needs --principal"),
            (
                "--explain --principal User:a --topic t --resource-pattern-type prefixed",
                "does not go with --explain",
            ),
        ] {
            let error = args(line).action().unwrap_err().to_string();
            assert!(error.contains(says), "{line}: {error}");
        }
        for line in [
            "--list",
            "--list --topic t --principal User:a --resource-pattern-type match",
            "--remove --topic t --force",
            "--add --allow-principal User:a --producer --consumer --topic t --group g \
             --transactional-id x",
            "--explain --principal User:a --consumer --topic t --group g",
        ] {
            args(line).action().unwrap();
        }
    }

    #[test]
    fn invalid_operation_principal_or_pattern_type_is_refused() {
        for (line, says) in [
            ("--operation Raed", "there are All, Read, Write"),
            ("--allow-principal ada", "got ada; write User:ada"),
            ("--resource-pattern-type glob", "there are literal, prefixed, any and match"),
        ] {
            let words = std::iter::once("acls").chain(line.split_whitespace());
            let error = Only::try_parse_from(words).unwrap_err().to_string();
            assert!(error.contains(says), "{line}: {error}");
        }
        let both = args("--list --bootstrap-server a:1 --bootstrap-controller b:2").options();
        assert!(both.unwrap_err().to_string().contains("Only one of --bootstrap-server"));
    }
}
