//! The flags that name what is configured.

use std::collections::BTreeMap;
use std::net::IpAddr;

use anyhow::bail;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};

use ottla_client::configs::{Resource, ResourceType};
use ottla_security::quota::Named;

/// What is configured.
#[derive(Debug, Clone, Args)]
pub struct EntityArgs {
    /// What is configured: topics, brokers, broker-loggers, groups, client-metrics, users, clients or
    /// ips; users and clients also together
    #[arg(long, value_name = "TYPE")]
    entity_type: Vec<String>,
    #[command(flatten)]
    entity_name: EntityNames,
    /// A topic: --entity-type topics --entity-name in short
    #[arg(long, value_name = "NAME")]
    topic: Option<String>,
    /// A broker: --entity-type brokers --entity-name in short
    #[arg(long, value_name = "ID")]
    broker: Option<String>,
    /// The loggers of a broker: --entity-type broker-loggers --entity-name in short
    #[arg(long, value_name = "ID")]
    broker_logger: Option<String>,
    /// All brokers: --entity-type brokers --entity-default in short
    #[arg(long)]
    broker_defaults: bool,
    /// A group: --entity-type groups --entity-name in short
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// A subscription to the metrics of clients: --entity-type client-metrics --entity-name in short
    #[arg(long, value_name = "NAME")]
    client_metrics: Option<String>,
    /// A user: --entity-type users --entity-name in short
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// All users that have no quotas of their own
    #[arg(long)]
    user_defaults: bool,
    /// The client id of programs: --entity-type clients --entity-name in short
    #[arg(long, value_name = "ID")]
    client: Option<String>,
    /// All client ids that have no quotas of their own
    #[arg(long)]
    client_defaults: bool,
    /// An address: --entity-type ips --entity-name in short
    #[arg(long, value_name = "ADDRESS")]
    ip: Option<String>,
    /// All addresses that have no quota of their own
    #[arg(long)]
    ip_defaults: bool,
}

/// The values of `--entity-name`, and an empty one for each `--entity-default`, as they were typed:
/// the first belongs to the first `--entity-type`.
#[derive(Debug, Clone, Default)]
struct EntityNames(Vec<String>);

const NAME: &str = "entity_name";
const DEFAULT: &str = "entity_default";

impl Args for EntityNames {
    fn augment_args(command: Command) -> Command {
        let name = Arg::new(NAME).long("entity-name").value_name("NAME").help(
            "Its name: a topic, a broker's id, a group, a subscription to the metrics of clients, a \
             user, a client id or an address",
        );
        let default = Arg::new(DEFAULT)
            .long("entity-default")
            .num_args(0)
            .default_missing_value("")
            .help("All brokers, users, clients or ips that have no value of their own");
        command.arg(name.action(ArgAction::Append)).arg(default.action(ArgAction::Append))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for EntityNames {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut typed = BTreeMap::new();
        for id in [NAME, DEFAULT] {
            let places = matches.indices_of(id).into_iter().flatten();
            let names = matches.get_many::<String>(id).into_iter().flatten();
            typed.extend(places.zip(names.cloned()));
        }
        Ok(Self(typed.into_values().collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EntityType {
    Resource(ResourceType),
    Client(ClientType),
}

/// Who has quotas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClientType {
    User,
    Client,
    Ip,
}

/// The resources to describe or alter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Resources {
    pub(super) resource_type: ResourceType,
    /// Empty for the default of all; none for every existing resource.
    pub(super) name: Option<String>,
}

/// What the flags select.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Entity {
    Resources(Resources),
    /// Users, client ids, both or addresses; without a name, all of that type.
    Clients(Vec<(ClientType, Option<Named>)>),
}

impl Resources {
    /// The single resource; none if all are meant.
    pub(super) fn single(&self) -> Option<Resource> {
        let (resource_type, name) = (self.resource_type, self.name.clone()?);
        Some(Resource { resource_type, name })
    }

    /// The error for `--alter` without a name.
    pub(super) fn unnamed(&self) -> String {
        match self.resource_type {
            ResourceType::Broker => {
                "An entity-name or default entity must be specified with --alter \
                                     of brokers: --broker ID or --broker-defaults"
                    .to_owned()
            }
            other => format!("An entity name must be specified with --alter of {}", plural(other)),
        }
    }
}

pub(super) fn plural(resource_type: ResourceType) -> &'static str {
    EntityType::Resource(resource_type).name()
}

impl EntityType {
    const ALL: [EntityType; 8] = [
        Self::Resource(ResourceType::Topic),
        Self::Resource(ResourceType::Broker),
        Self::Resource(ResourceType::BrokerLogger),
        Self::Resource(ResourceType::Group),
        Self::Resource(ResourceType::ClientMetrics),
        Self::Client(ClientType::User),
        Self::Client(ClientType::Client),
        Self::Client(ClientType::Ip),
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Resource(ResourceType::Topic) => "topics",
            Self::Resource(ResourceType::Broker) => "brokers",
            Self::Resource(ResourceType::BrokerLogger) => "broker-loggers",
            Self::Resource(ResourceType::ClientMetrics) => "client-metrics",
            Self::Resource(ResourceType::Group) => "groups",
            Self::Client(ClientType::User) => "users",
            Self::Client(ClientType::Client) => "clients",
            Self::Client(ClientType::Ip) => "ips",
        }
    }

    fn from_name(name: &str) -> anyhow::Result<Self> {
        let found = Self::ALL.into_iter().find(|it| it.name() == name);
        found.ok_or_else(|| {
            let names = Self::ALL.map(Self::name).join(", ");
            anyhow::anyhow!("Invalid entity type {name}, the entity type must be one of {names}")
        })
    }
}

impl EntityArgs {
    /// What the flags select.
    pub(super) fn entity(&self) -> anyhow::Result<Entity> {
        let typed = self.typed()?;
        for (place, (entity_type, _)) in typed.iter().enumerate() {
            if typed.iter().take(place).any(|(other, _)| other == entity_type) {
                bail!("Duplicate entity type(s) specified: {}", entity_type.name());
            }
        }
        if let [(EntityType::Resource(resource_type), name)] = &typed[..] {
            let resources = Resources { resource_type: *resource_type, name: name.clone() };
            check(&resources)?;
            return Ok(Entity::Resources(resources));
        }
        let is_alone = typed.len() == 1;
        let clients = typed.iter().map(|(entity_type, name)| match entity_type {
            EntityType::Client(client_type) if is_alone || *client_type != ClientType::Ip => {
                Some((*client_type, name.as_deref().map(named)))
            }
            EntityType::Client(_) | EntityType::Resource(_) => None,
        });
        let Some(clients) = clients.collect::<Option<Vec<_>>>() else {
            bail!("Only 'users' and 'clients' entity types may be specified together");
        };
        if let [(ClientType::Ip, Some(Named::Name(name)))] = &clients[..]
            && name.parse::<IpAddr>().is_err()
        {
            bail!("The entity name for ips must be a valid IP address, but it is: {name}");
        }
        Ok(Entity::Clients(clients))
    }

    /// The types and names, from whichever flags say them.
    fn typed(&self) -> anyhow::Result<Vec<(EntityType, Option<String>)>> {
        let short = self.short();
        let EntityNames(names) = &self.entity_name;
        match (short.is_empty(), self.entity_type.is_empty()) {
            (false, true) if names.is_empty() => return Ok(short),
            (false, _) => bail!(
                "--entity-{{type,name,default}} should not be used in conjunction with specific \
                 entity flags"
            ),
            (true, true) => bail!(
                "At least one entity type must be specified: --topic, --broker, --broker-logger, \
                 --broker-defaults, --group, --client-metrics, --user, --client, --ip or \
                 --entity-type; for example: ottla configs --describe --topic orders"
            ),
            (true, false) if names.len() > self.entity_type.len() => {
                bail!("More entity names specified than entity types")
            }
            (true, false) => {}
        }
        let names = names.iter().cloned().map(Some).chain(std::iter::repeat(None));
        let typed = self.entity_type.iter().zip(names);
        typed.map(|(text, name)| Ok((EntityType::from_name(text)?, name))).collect()
    }

    /// What the short flags say, in the order of Kafka's tool: names first, and clients before users.
    fn short(&self) -> Vec<(EntityType, Option<String>)> {
        let default = |is_given: bool| is_given.then(String::new);
        let resource = |resource_type, name| (EntityType::Resource(resource_type), name);
        let client = |client_type, name| (EntityType::Client(client_type), name);
        let all = [
            resource(ResourceType::Topic, self.topic.clone()),
            client(ClientType::Client, self.client.clone()),
            client(ClientType::User, self.user.clone()),
            resource(ResourceType::Broker, self.broker.clone()),
            resource(ResourceType::BrokerLogger, self.broker_logger.clone()),
            client(ClientType::Ip, self.ip.clone()),
            resource(ResourceType::ClientMetrics, self.client_metrics.clone()),
            resource(ResourceType::Group, self.group.clone()),
            client(ClientType::Client, default(self.client_defaults)),
            client(ClientType::User, default(self.user_defaults)),
            resource(ResourceType::Broker, default(self.broker_defaults)),
            client(ClientType::Ip, default(self.ip_defaults)),
        ];
        all.into_iter().filter(|(_, name)| name.is_some()).collect()
    }
}

fn named(name: &str) -> Named {
    if name.is_empty() { Named::Default } else { Named::Name(name.to_owned()) }
}

fn check(resources: &Resources) -> anyhow::Result<()> {
    match (resources.resource_type, resources.name.as_deref()) {
        (ResourceType::BrokerLogger, None) => {
            bail!("An entity name must be specified for broker-loggers: --broker-logger ID")
        }
        (kind @ (ResourceType::Broker | ResourceType::BrokerLogger), Some(name))
            if !name.is_empty() =>
        {
            if name.parse::<i32>().is_err() {
                let kind = plural(kind);
                bail!(
                    "The entity name for {kind} must be a valid integer broker id, but it is: {name}"
                );
            }
        }
        (ResourceType::Broker, _) | (_, None) => {}
        (other, Some("")) => bail!("{} have no default: name one", plural(other)),
        (_, Some(_)) => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Only {
        #[command(flatten)]
        entity: EntityArgs,
    }

    fn entity(line: &str) -> anyhow::Result<Entity> {
        let words = std::iter::once("configs").chain(line.split_whitespace());
        Only::try_parse_from(words)
            .unwrap_or_else(|error| panic!("{line}\n{error}"))
            .entity
            .entity()
    }

    #[test]
    fn entity_names_pair_with_entity_types_in_flag_order() {
        use ClientType::{Client, Ip, User};
        let name = |name: &str| Some(Named::Name(name.to_owned()));
        let default = || Some(Named::Default);
        for (line, expected) in [
            ("--entity-type users", vec![(User, None)]),
            ("--entity-type users --entity-name ada", vec![(User, name("ada"))]),
            ("--user ada", vec![(User, name("ada"))]),
            ("--client-defaults", vec![(Client, default())]),
            ("--ip 10.0.0.7", vec![(Ip, name("10.0.0.7"))]),
            ("--entity-type ips --entity-default", vec![(Ip, default())]),
            (
                "--entity-type users --entity-name ada --entity-type clients --entity-name app",
                vec![(User, name("ada")), (Client, name("app"))],
            ),
            (
                "--entity-type clients --entity-name app --entity-type users --entity-default",
                vec![(Client, name("app")), (User, default())],
            ),
            (
                "--entity-type users --entity-default --entity-type clients --entity-name app",
                vec![(User, default()), (Client, name("app"))],
            ),
            (
                "--entity-type users --entity-type clients --entity-name ada",
                vec![(User, name("ada")), (Client, None)],
            ),
            ("--user ada --client app", vec![(Client, name("app")), (User, name("ada"))]),
            ("--user ada --client-defaults", vec![(User, name("ada")), (Client, default())]),
        ] {
            assert_eq!(entity(line).unwrap(), Entity::Clients(expected), "{line}");
        }
    }

    #[test]
    fn invalid_entity_combinations_are_refused() {
        for (line, says) in [
            ("", "At least one entity type"),
            ("--topic t --group g", "may be specified together"),
            ("--entity-type users --entity-type topics", "may be specified together"),
            ("--user u --ip 10.0.0.7", "may be specified together"),
            (
                "--entity-type users --entity-type users",
                "Duplicate entity type(s) specified: users",
            ),
            ("--user u --user-defaults", "Duplicate entity type(s) specified: users"),
            ("--entity-type users --entity-name u --entity-default", "More entity names"),
            ("--topic t --entity-name t", "should not be used in conjunction"),
            ("--ip 10.0.0", "must be a valid IP address, but it is: 10.0.0"),
            ("--entity-type broker-loggers", "--broker-logger ID"),
            ("--broker-logger one", "valid integer broker id, but it is: one"),
            ("--entity-type broker-loggers --entity-default", "have no default"),
            ("--broker 1 --broker-logger 1", "may be specified together"),
            ("--entity-type things", "must be one of topics, brokers"),
            ("--entity-type topics --entity-default", "topics have no default"),
        ] {
            let error = entity(line).unwrap_err().to_string();
            assert!(error.contains(says), "{line}: {error}");
        }
        let brokers = Resources { resource_type: ResourceType::Broker, name: None };
        assert!(brokers.unnamed().contains("--broker-defaults"));
    }
}
