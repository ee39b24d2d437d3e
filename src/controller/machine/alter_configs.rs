//! Configuration changes at run time: for topics, brokers, groups and client metrics subscriptions.
//! Each resource is validated separately, in Kafka's order and with Kafka's messages.
//!
//! A broker validates the values of its own keys before it sends the request, as only it knows its
//! file. The checks here are only for what the whole cluster depends on.

use std::collections::BTreeMap;

use crate::machine::draft::{Draft, min_isr};
use crate::machine::settings::Settings;
use crate::machine::{
    AlterConfigs, AlteredConfig, ConfigChange, ConfigOperation, ControllerRefusal, Decision, Reply,
    Situation, audit_topic, remote_topic, tiering,
};
use ottla_metadata::election::{self, Change, Search};
use ottla_metadata::features::{self, CORDONS_ARE_STORED, METADATA_VERSION};
use ottla_metadata::{
    BALANCE, CORDONED_LOG_DIRS, Cause, ConfigResource, MetadataRecord, Partition, Topic,
    client_metrics_config, group_config, topic_name, why_not_self_balancing,
};
use ottla_topic_config as topic_config;
use ottla_types::{ErrorCode, PartitionId};

/// Maximum size of all changes to one resource: a single entry of the metadata log holds them.
const MAX_CHANGE_BYTES: usize = 512 * 1024;

const MIN_ISR: &str = "min.insync.replicas";

/// A configuration by key.
type Configs = BTreeMap<String, String>;

/// Decides each resource separately, on top of those before it.
pub(super) fn alter(situation: &Situation<'_>, request: AlterConfigs) -> Decision {
    let mut image = situation.image.clone();
    let (mut groups, mut altered) = (Vec::new(), Vec::new());
    for (resource, change) in request.resources {
        let situation = Situation { image: &image, ..*situation };
        let mut draft = Draft::default();
        let result = plan(&situation, &resource, &change).map(|next| {
            if !request.validate_only {
                commit(&situation, &mut draft, &resource, &next);
            }
        });
        let decided = draft.reply(Reply::Done).groups;
        for record in decided.iter().flatten() {
            // A record that does not fit is found when the whole decision is applied.
            let _ = image.apply(record);
        }
        groups.extend(decided);
        altered.push(AlteredConfig { resource, result });
    }
    Decision { groups, notes: Vec::new(), reply: Reply::AlteredConfigs(altered) }
}

/// Returns the resource's new configuration.
fn plan(
    situation: &Situation<'_>,
    resource: &ConfigResource,
    change: &ConfigChange,
) -> Result<Configs, ControllerRefusal> {
    let now = current(situation, resource);
    let next = altered_configs(resource, &now, change)?;
    if let ConfigResource::Topic(name) = resource {
        let least_ms = situation.options.audit_retention_ms;
        audit_topic::check_configs((name, &now), changed(&now, &next), least_ms)?;
    }
    validate(situation, resource, &now, &next)?;
    exists(situation, resource)?;
    if let ConfigResource::Topic(name) = resource
        && let Some(topic) = situation.image.topic(name)
    {
        remote_topic::check_configs(situation.image, topic, &next)?;
    }
    let weight: usize =
        changed(&now, &next).map(|(key, value)| key.len() + value.map_or(0, str::len)).sum();
    if weight > MAX_CHANGE_BYTES {
        let message = format!("The changes to {resource} take more than {MAX_CHANGE_BYTES} bytes.");
        return Err(ControllerRefusal::new(ErrorCode::InvalidRequest, message));
    }
    Ok(next)
}

/// Returns the configuration after `change`, before any validation.
///
/// # Errors
/// INVALID_CONFIG: the change appends to or subtracts from a key that is no list.
pub fn altered_configs(
    resource: &ConfigResource,
    now: &Configs,
    change: &ConfigChange,
) -> Result<Configs, ControllerRefusal> {
    match change {
        ConfigChange::Replace(configs) => Ok(configs.iter().cloned().collect()),
        ConfigChange::Incremental(operations) => {
            let mut next = now.clone();
            for (key, operation) in operations {
                apply(resource, &mut next, key, operation)?;
            }
            Ok(next)
        }
    }
}

fn current(situation: &Situation<'_>, resource: &ConfigResource) -> Configs {
    situation.image.config(resource).map(|configs| (**configs).clone()).unwrap_or_default()
}

/// Returns every key whose value differs, with its new value.
fn changed<'a>(
    now: &'a Configs,
    next: &'a Configs,
) -> impl Iterator<Item = (&'a str, Option<&'a str>)> {
    let set = next.iter().filter(|(key, value)| now.get(*key) != Some(value));
    let set = set.map(|(key, value)| (key.as_str(), Some(value.as_str())));
    let removed = now.keys().filter(|key| !next.contains_key(*key));
    set.chain(removed.map(|key| (key.as_str(), None)))
}

fn apply(
    resource: &ConfigResource,
    configs: &mut Configs,
    key: &str,
    operation: &ConfigOperation,
) -> Result<(), ControllerRefusal> {
    let (items, name) = match operation {
        ConfigOperation::Set(value) => {
            configs.insert(key.to_owned(), value.clone());
            return Ok(());
        }
        ConfigOperation::Delete => {
            configs.remove(key);
            return Ok(());
        }
        ConfigOperation::Append(items) => (items, "APPEND"),
        ConfigOperation::Subtract(items) => (items, "SUBTRACT"),
    };
    let Some(default) = list_default(resource, key) else {
        let message = format!("Can't {name} to key {key} because its type is not LIST.");
        return Err(ControllerRefusal::new(ErrorCode::InvalidConfig, message));
    };
    let split = |list: &str| -> Vec<String> {
        let items = list.split(',').map(str::trim).filter(|item| !item.is_empty());
        items.map(str::to_owned).collect()
    };
    let mut list = split(configs.get(key).map_or(default, String::as_str));
    for item in split(items) {
        let place = list.iter().position(|present| *present == item);
        match (operation, place) {
            (ConfigOperation::Append(_), None) => list.push(item),
            (ConfigOperation::Subtract(_), Some(place)) => {
                list.remove(place);
            }
            _ => {}
        }
    }
    configs.insert(key.to_owned(), list.join(","));
    Ok(())
}

/// Returns the default of a list; none if the key is no list.
fn list_default(resource: &ConfigResource, key: &str) -> Option<&'static str> {
    let (kind, default) = match resource {
        ConfigResource::Broker(_) if key == CORDONED_LOG_DIRS => return Some(""),
        ConfigResource::Topic(_) => topic_config::key(key).map(|key| (key.kind, key.default)),
        ConfigResource::Broker(_) | ConfigResource::DefaultBroker => {
            let mut keys = topic_config::KEYS.iter();
            keys.find(|topic| topic.synonyms.iter().any(|synonym| synonym.name == key))
                .map(|key| (key.kind, key.default))
        }
        ConfigResource::Group(_) => group_config::key(key).map(|key| (key.kind, key.default)),
        ConfigResource::ClientMetrics(_) => {
            client_metrics_config::key(key).map(|key| (key.kind, key.default))
        }
    }?;
    kind.is_list().then_some(default)
}

fn validate(
    situation: &Situation<'_>,
    resource: &ConfigResource,
    now: &Configs,
    next: &Configs,
) -> Result<(), ControllerRefusal> {
    let invalid = |message| ControllerRefusal::new(ErrorCode::InvalidConfig, message);
    match resource {
        ConfigResource::Topic(name) if name.is_empty() => {
            let message = "Default topic resources are not allowed.";
            Err(ControllerRefusal::new(ErrorCode::InvalidRequest, message))
        }
        ConfigResource::Topic(name) => {
            topic_name::validate(name).map_err(|message| {
                ControllerRefusal::new(ErrorCode::InvalidTopicException, message)
            })?;
            let configs = next.iter().map(|(key, value)| (key.as_str(), Some(value.as_str())));
            topic_config::validate(configs).map_err(invalid)?;
            tiering::check(situation, name, now, next)
        }
        // Brokers would have different minimums, and so disagree on who is eligible.
        ConfigResource::Broker(_) if now.get(MIN_ISR) != next.get(MIN_ISR) => Err(invalid(
            "Broker-level min.insync.replicas cannot be altered while ELR is enabled.".to_owned(),
        )),
        ConfigResource::Broker(_) if sets_cordons_too_early(situation, now, next) => {
            let level = features::level_name(METADATA_VERSION, CORDONS_ARE_STORED);
            Err(invalid(format!(
                "The {CORDONED_LOG_DIRS} configuration value cannot be set because it requires \
                 {METADATA_VERSION} >= {level}"
            )))
        }
        ConfigResource::Broker(_) | ConfigResource::DefaultBroker
            if is_balance_automatic(next) && !is_balance_automatic(now) =>
        {
            let why = why_not_self_balancing(situation.image.metadata_level());
            why.map_or(Ok(()), |why| Err(invalid(why)))
        }
        ConfigResource::Broker(_) | ConfigResource::DefaultBroker => Ok(()),
        ConfigResource::Group(name) if name.is_empty() => {
            Err(ControllerRefusal::new(ErrorCode::InvalidRequest, "Group name can't be empty."))
        }
        ConfigResource::Group(_) => {
            group_config::validate(next, &situation.options.broker_defaults).map_err(invalid)
        }
        ConfigResource::ClientMetrics(name) => client_metrics_config::validate(name, next)
            .map_err(|(code, message)| ControllerRefusal::new(code, message)),
    }
}

fn is_balance_automatic(configs: &Configs) -> bool {
    configs.get(BALANCE).is_some_and(|mode| mode.trim() == "automatic")
}

fn sets_cordons_too_early(situation: &Situation<'_>, now: &Configs, next: &Configs) -> bool {
    let value = next.get(CORDONED_LOG_DIRS);
    value.is_some()
        && value != now.get(CORDONED_LOG_DIRS)
        && situation.image.metadata_level() < CORDONS_ARE_STORED
}

fn exists(situation: &Situation<'_>, resource: &ConfigResource) -> Result<(), ControllerRefusal> {
    match resource {
        ConfigResource::Topic(name) if situation.image.topic(name).is_none() => {
            let message = format!("The topic '{name}' does not exist.");
            Err(ControllerRefusal::new(ErrorCode::UnknownTopicOrPartition, message))
        }
        ConfigResource::Broker(node)
            if situation.image.broker(*node).is_none() && situation.options.node_id != *node =>
        {
            let message = format!("No node with id {node} found.");
            Err(ControllerRefusal::new(ErrorCode::BrokerIdNotRegistered, message))
        }
        _ => Ok(()),
    }
}

/// Records the keys that differ. If `min.insync.replicas` falls to the number of replicas that are
/// already in sync, the eligible leaders are removed: from then on records are acknowledged that
/// they do not have. They are removed first, so that no entry in between has them beside a low
/// minimum.
fn commit(situation: &Situation<'_>, draft: &mut Draft, resource: &ConfigResource, next: &Configs) {
    let now = current(situation, resource);
    if changed(&now, next).next().is_none() {
        return;
    }
    if now.get(MIN_ISR) != next.get(MIN_ISR) {
        settle_eligible(situation, draft, resource, next.get(MIN_ISR).map(String::as_str));
    }
    draft.begin_group();
    if matches!(resource, ConfigResource::Topic(_)) && topic_config::is_tiered(next) {
        tiering::store_level(situation, draft);
    }
    for (key, value) in changed(&now, next) {
        draft.push(MetadataRecord::Config {
            resource: resource.clone(),
            key: key.to_owned(),
            value: value.map(str::to_owned),
        });
    }
}

fn settle_eligible(
    situation: &Situation<'_>,
    draft: &mut Draft,
    resource: &ConfigResource,
    value: Option<&str>,
) {
    for (topic, index, partition) in situation.image.partitions() {
        let settings = Settings::of(situation, topic);
        let configured = match resource {
            ConfigResource::Topic(name) if *name == topic.name => {
                settings.min_insync_replicas_with(Some(value), None)
            }
            ConfigResource::DefaultBroker => settings.min_insync_replicas_with(None, Some(value)),
            _ => continue,
        };
        let min_isr = election::effective_min_isr(configured, partition.factor());
        if let Some(next) = without_eligible(partition, min_isr) {
            push(draft, topic, index, next);
        }
    }
}

/// Removes the eligible leaders of partitions whose ISR has the minimum size as this controller
/// sees it. A configuration change does so by itself; this is for a controller whose file has a
/// lower minimum than its predecessor's. Leaders commit nothing while there are eligible leaders.
/// Returns true if it changed anything.
pub(super) fn settle_by_minimum(situation: &Situation<'_>, draft: &mut Draft) -> bool {
    let mut has_settled = false;
    // Few partitions have any, and every tick comes here, so only their topics' minimum is looked
    // up.
    let eligible = situation.image.partitions().filter(|(_, _, partition)| has_eligible(partition));
    for (topic, index, partition) in eligible {
        let min_isr = min_isr(situation, topic, partition);
        if let Some(next) = without_eligible(partition, min_isr) {
            push(draft, topic, index, next);
            has_settled = true;
        }
    }
    has_settled
}

fn push(draft: &mut Draft, topic: &Topic, index: PartitionId, next: Partition) {
    draft.push_partition(topic, index, next, Cause::ConfigChanged);
}

fn has_eligible(partition: &Partition) -> bool {
    !partition.elr.is_empty() || !partition.last_known_elr.is_empty()
}

/// Returns the partition without its eligible leaders, if it has any and `min_isr` replicas are in
/// sync.
fn without_eligible(partition: &Partition, min_isr: usize) -> Option<Partition> {
    if !has_eligible(partition) || partition.leader.is_none() || partition.isr.len() < min_isr {
        return None;
    }
    let change = Change {
        isr: partition.isr.clone(),
        unclean: &[],
        min_isr,
        search: Search::Any,
        may_lead: &|_| true,
    };
    election::change(partition, &change).map(|outcome| outcome.partition)
}
