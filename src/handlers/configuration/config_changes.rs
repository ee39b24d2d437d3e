//! Shared by AlterConfigs and IncrementalAlterConfigs. This node checks what it knows better than
//! the controller: the keys of brokers, together with its own file. It also keeps the levels of its
//! loggers. Everything else goes to the active controller. Each resource is answered by itself.
//!
//! Deviation: Kafka keeps broker keys that it does not know, for plug-ins; here they are refused
//! with INVALID_CONFIG, as nothing would read them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_config::{LiveConfig, log_dirs};
use ottla_controller::machine::{
    AlterConfigs, Command, ConfigChange, ConfigOperation, ControllerRefusal, Reply, altered_configs,
};
use ottla_metadata::{CORDONED_LOG_DIRS, ConfigResource, Image, MetadataSource};
use ottla_net::server::RequestContext;
use ottla_node::background::cordons::Cordons;
use ottla_node::controller_link::ControllerLink;
use ottla_node::logging::loggers::{LevelChange, Loggers};
use ottla_types::{ErrorCode, NodeId, TopicName};

/// The controller's time to answer: the requests have no timeout of their own.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(30);

/// One resource of a request, as it came.
pub(crate) struct ResourceChange {
    /// Kafka's number for its type.
    pub resource_type: i8,
    pub name: String,
    /// Its keys, each with Kafka's number for the operation, and the value.
    pub keys: Vec<(String, i8, Option<String>)>,
    /// True if keys that are not named are deleted.
    pub replaces: bool,
}

/// Kafka's number for "set".
pub(crate) const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

/// Changes configurations for clients.
pub(crate) struct ConfigChanges {
    pub link: Arc<ControllerLink>,
    pub live: LiveConfig,
    pub metadata: Arc<dyn MetadataSource>,
    pub loggers: Arc<Loggers>,
    /// None if this node is no broker.
    pub cordons: Option<Arc<Cordons>>,
    /// True if a request may name other brokers than this node, as on a controller.
    pub names_others: bool,
}

/// A resource that was checked.
enum Checked {
    /// The controller decides about it.
    ForController(ConfigResource, ConfigChange),
    /// It changes the levels of this process's loggers.
    Levels(Vec<(String, LevelChange)>),
}

impl ConfigChanges {
    /// Returns the result of each resource, in the order of the request. This node has applied the
    /// changes by then.
    pub(crate) async fn alter(
        &self,
        requested: Vec<ResourceChange>,
        validate_only: bool,
        context: &RequestContext,
    ) -> Vec<Result<(), ControllerRefusal>> {
        let mut resources = Vec::new();
        // The results so far; `None` for resources that go to the controller.
        let mut done = Vec::new();
        for checked in self.check_all(&requested) {
            done.push(match checked {
                Ok(Checked::ForController(resource, change)) => {
                    resources.push((resource, change));
                    None
                }
                Ok(Checked::Levels(changes)) => Some(self.loggers.alter(&changes, validate_only)),
                Err(refusal) => Some(Err(refusal)),
            });
        }
        let mut decided = match resources.is_empty() {
            true => Vec::new(),
            false => self.submit(resources, validate_only, context).await,
        }
        .into_iter();
        let results = done.into_iter().map(|done| {
            done.unwrap_or_else(|| decided.next().unwrap_or_else(|| Err(unexpected())))
        });
        results.collect()
    }

    fn check_all(&self, requested: &[ResourceChange]) -> Vec<Result<Checked, ControllerRefusal>> {
        let image = self.metadata.image();
        let mut counts: BTreeMap<(i8, &str), usize> = BTreeMap::new();
        for one in requested {
            *counts.entry((one.resource_type, &one.name)).or_default() += 1;
        }
        requested
            .iter()
            .map(|one| {
                if counts[&(one.resource_type, one.name.as_str())] > 1 {
                    return Err(invalid("Each resource must appear at most once."));
                }
                check(&self.live, &image, one, self.names_others)
            })
            .collect()
    }

    async fn submit(
        &self,
        resources: Vec<(ConfigResource, ConfigChange)>,
        validate_only: bool,
        context: &RequestContext,
    ) -> Vec<Result<(), ControllerRefusal>> {
        let count = resources.len();
        let all = |refusal: ControllerRefusal| vec![Err(refusal); count];
        let command =
            Command::AlterConfigs(AlterConfigs { resources: resources.clone(), validate_only });
        match self.link.submit(command, context, CONTROLLER_TIMEOUT).await {
            Ok(Reply::AlteredConfigs(altered)) => {
                let results: Vec<_> = altered.into_iter().map(|altered| altered.result).collect();
                if !validate_only {
                    let done = resources.iter().zip(&results).filter(|(_, it)| it.is_ok());
                    let done: Vec<_> = done.map(|(resource, _)| resource).collect();
                    let is_there = |image: &Image| done.iter().all(|it| has_changed(image, it));
                    self.link.await_image(CONTROLLER_TIMEOUT, is_there).await;
                    self.live.at(&self.metadata.image());
                    // Nothing more is placed in a directory once the client knows that it is cordoned.
                    if let Some(cordons) = &self.cordons {
                        cordons.are_known().await;
                    }
                }
                results
            }
            Ok(Reply::Refused(refusal)) => all(refusal),
            Ok(_) => all(unexpected()),
            Err(error) => all(error.into()),
        }
    }
}

/// True if the image shows the change: values that were set are there, and deleted keys are gone.
/// Appended and subtracted items are not checked: a later change by somebody else may have undone
/// them.
fn has_changed(image: &Image, (resource, change): &(ConfigResource, ConfigChange)) -> bool {
    let configs = image.config(resource);
    let value = |key: &str| configs.and_then(|configs| configs.get(key));
    match change {
        ConfigChange::Replace(set) => set.iter().all(|(key, set)| value(key) == Some(set)),
        ConfigChange::Incremental(operations) => {
            operations.iter().all(|(key, operation)| match operation {
                ConfigOperation::Set(set) => value(key) == Some(set),
                ConfigOperation::Delete => value(key).is_none(),
                ConfigOperation::Append(_) | ConfigOperation::Subtract(_) => true,
            })
        }
    }
}

fn invalid(message: impl Into<String>) -> ControllerRefusal {
    ControllerRefusal::new(ErrorCode::InvalidRequest, message)
}

fn unknown(key: &str) -> ControllerRefusal {
    ControllerRefusal::new(ErrorCode::InvalidConfig, format!("Unknown broker config name: {key}"))
}

fn unexpected() -> ControllerRefusal {
    ErrorCode::UnknownServerError.into()
}

/// Checks one resource, and returns what is to be done about it.
fn check(
    live: &LiveConfig,
    image: &Image,
    requested: &ResourceChange,
    names_others: bool,
) -> Result<Checked, ControllerRefusal> {
    let mut names = BTreeSet::new();
    if !requested.keys.iter().all(|(name, ..)| names.insert(name)) {
        return Err(invalid("Error due to duplicate config keys"));
    }
    let without_value = |(_, operation, value): &&(String, i8, Option<String>)| {
        *operation != DELETE && value.is_none()
    };
    let nulls: Vec<&str> =
        requested.keys.iter().filter(without_value).map(|(name, ..)| name.as_str()).collect();
    if !nulls.is_empty() {
        return Err(invalid(format!("Null value not supported for : {}", nulls.join(", "))));
    }
    if requested.resource_type == ConfigResource::BROKER_LOGGER {
        return levels(live.started_with().node_id, requested);
    }
    let resource = resource(live, requested, names_others)?;
    let change = change(requested)?;
    if matches!(resource, ConfigResource::Broker(_) | ConfigResource::DefaultBroker) {
        check_broker(live, image, &resource, &change)?;
    }
    Ok(Checked::ForController(resource, change))
}

fn resource(
    live: &LiveConfig,
    requested: &ResourceChange,
    names_others: bool,
) -> Result<ConfigResource, ControllerRefusal> {
    let name = requested.name.as_str();
    match requested.resource_type {
        ConfigResource::TOPIC => Ok(ConfigResource::Topic(TopicName::new(name))),
        ConfigResource::BROKER if name.is_empty() => Ok(ConfigResource::DefaultBroker),
        ConfigResource::BROKER => {
            let node: i32 = name
                .parse()
                .map_err(|_| invalid(format!("Node id must be an integer, but it is: {name}")))?;
            let own = live.started_with().node_id;
            // A controller may be asked about a broker that is down.
            if node != own.0 && !names_others {
                return Err(invalid(format!(
                    "Unexpected broker id, expected {own}, but received {name}"
                )));
            }
            Ok(ConfigResource::Broker(NodeId(node)))
        }
        ConfigResource::GROUP => Ok(ConfigResource::Group(name.to_owned())),
        ConfigResource::CLIENT_METRICS => Ok(ConfigResource::ClientMetrics(name.to_owned())),
        other => Err(invalid(format!("Unknown resource type {other}"))),
    }
}

fn levels(own: NodeId, requested: &ResourceChange) -> Result<Checked, ControllerRefusal> {
    if requested.replaces {
        return Err(invalid(
            "AlterConfigs is deprecated and does not support the resource type BROKER_LOGGER.",
        ));
    }
    let name = requested.name.as_str();
    let node: i32 = name
        .parse()
        .map_err(|_| invalid(format!("Node id must be an integer, but it is: {name}")))?;
    if node != own.0 {
        return Err(invalid(format!("Unexpected node id. Expected {own}, but received {name}")));
    }
    let changes = requested.keys.iter().map(|(logger, operation, level)| {
        let change = match *operation {
            SET => LevelChange::Set(level.clone().unwrap_or_default()),
            DELETE => LevelChange::Delete,
            APPEND => LevelChange::Other("APPEND operation".to_owned()),
            SUBTRACT => LevelChange::Other("SUBTRACT operation".to_owned()),
            other => LevelChange::Other(format!("Unknown operation type {other}")),
        };
        (logger.clone(), change)
    });
    Ok(Checked::Levels(changes.collect()))
}

fn change(requested: &ResourceChange) -> Result<ConfigChange, ControllerRefusal> {
    let value = |value: &Option<String>| value.clone().unwrap_or_default();
    if requested.replaces {
        let set = requested.keys.iter().map(|(name, _, set)| (name.clone(), value(set)));
        return Ok(ConfigChange::Replace(set.collect()));
    }
    let operations = requested.keys.iter().map(|(name, operation, set)| {
        let operation = match *operation {
            SET => ConfigOperation::Set(value(set)),
            DELETE => ConfigOperation::Delete,
            APPEND => ConfigOperation::Append(value(set)),
            SUBTRACT => ConfigOperation::Subtract(value(set)),
            other => return Err(invalid(format!("Unknown operations type {other}"))),
        };
        Ok((name.clone(), operation))
    });
    Ok(ConfigChange::Incremental(operations.collect::<Result<_, ControllerRefusal>>()?))
}

/// Checks what only brokers know: their keys, and whether the values fit those that this one was
/// started with.
fn check_broker(
    live: &LiveConfig,
    image: &Image,
    resource: &ConfigResource,
    change: &ConfigChange,
) -> Result<(), ControllerRefusal> {
    if let ConfigChange::Incremental(operations) = change {
        operations.iter().try_for_each(|(key, operation)| check_list(key, operation))?;
    }
    let now = image.config(resource).cloned().unwrap_or_default();
    let next = altered_configs(resource, &now, change)?;
    if let Some(key) = next.keys().find(|key| !LiveConfig::is_known(key)) {
        return Err(unknown(key));
    }
    if matches!(resource, ConfigResource::Broker(node) if *node != live.started_with().node_id) {
        check_cordons_elsewhere(&now, &next)?;
    }
    live.judge(image, resource, &next).map_err(invalid)
}

/// Only a broker itself knows its directories. A controller that is asked instead, as the broker may be down,
/// can only take some of them off the list.
fn check_cordons_elsewhere(
    now: &BTreeMap<String, String>,
    next: &BTreeMap<String, String>,
) -> Result<(), ControllerRefusal> {
    let listed = |configs: &BTreeMap<String, String>| {
        log_dirs::split(configs.get(CORDONED_LOG_DIRS).map_or("", String::as_str))
    };
    let before = listed(now);
    if listed(next).iter().all(|directory| before.contains(directory)) {
        return Ok(());
    }
    let message = format!(
        "When updating {CORDONED_LOG_DIRS} via controllers, the new value must be a subset of the current \
         configuration value."
    );
    Err(ControllerRefusal::new(ErrorCode::InvalidConfig, message))
}

/// Checks that items are appended to lists only, and subtracted from lists only.
fn check_list(key: &str, operation: &ConfigOperation) -> Result<(), ControllerRefusal> {
    let verb = match operation {
        ConfigOperation::Set(_) | ConfigOperation::Delete => return Ok(()),
        ConfigOperation::Append(_) => "append",
        ConfigOperation::Subtract(_) => "subtract",
    };
    if !LiveConfig::is_known(key) {
        return Err(unknown(key));
    }
    if LiveConfig::is_list(key) {
        return Ok(());
    }
    let message = format!("Config value {verb} is not allowed for config key: {key}");
    Err(ControllerRefusal::new(ErrorCode::InvalidConfig, message))
}
