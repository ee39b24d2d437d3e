//! Configurations as clients see them, each value with its source.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_config::keys::{self, KEYS as BROKER_KEYS, Known, Update};
use ottla_config::security::keys::KEYS as SECURITY_KEYS;
use ottla_config::{BalanceMode, BrokerConfig, LiveConfig};
use ottla_metadata::features::ELIGIBLE_LEADER_REPLICAS;
use ottla_metadata::group_config::GroupConfigKey;
use ottla_metadata::{
    ConfigMap, ConfigResource, Image, MetadataSource, client_metrics_config, group_config,
};
use ottla_node::logging::loggers::Level;
use ottla_topic_config::{self as topic_config, Kind, Synonym, TopicConfigKey};
use ottla_types::NodeId;

/// Keys without a value until one is set.
const THROTTLES: [&str; 3] = [
    "follower.replication.throttled.rate",
    "leader.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
];

const MIN_ISR: &str = "min.insync.replicas";

/// The source of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigSource {
    /// It was set for the topic.
    Topic,
    /// It was set for this broker while it runs.
    DynamicBroker,
    /// It was set for all brokers while they run.
    DynamicDefaultBroker,
    /// This broker's file, environment or overrides set it.
    StaticBroker,
    /// It is the default.
    Default,
    /// It is the level of a logger.
    BrokerLogger,
    /// It was set for the subscription to the metrics of clients.
    ClientMetrics,
    /// It was set for the group.
    Group,
}

impl ConfigSource {
    /// Returns Kafka's number for it.
    pub fn number(self) -> i8 {
        match self {
            ConfigSource::Topic => 1,
            ConfigSource::DynamicBroker => 2,
            ConfigSource::DynamicDefaultBroker => 3,
            ConfigSource::StaticBroker => 4,
            ConfigSource::Default => 5,
            ConfigSource::BrokerLogger => 6,
            ConfigSource::ClientMetrics => 7,
            ConfigSource::Group => 8,
        }
    }
}

/// A value that a key has, or would have if those before it were not set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigSynonym {
    /// The key that sets it.
    pub name: String,
    pub value: Option<String>,
    pub source: ConfigSource,
}

/// One key, with its present value.
#[derive(Debug, Clone)]
pub struct DescribedConfig {
    pub name: String,
    pub value: Option<String>,
    /// True if it can only be set before a start.
    pub read_only: bool,
    /// Its type; `None` if that is unknown.
    pub kind: Option<Kind>,
    pub doc: &'static str,
    /// Its values, in the order of their precedence.
    pub synonyms: Vec<ConfigSynonym>,
}

impl DescribedConfig {
    /// Returns the source of the value.
    pub fn source(&self) -> ConfigSource {
        self.synonyms.first().map_or(ConfigSource::Default, |synonym| synonym.source)
    }
}

/// Reads configurations as clients see them.
#[derive(Clone)]
pub struct ConfigView {
    metadata: Arc<dyn MetadataSource>,
    live: LiveConfig,
}

impl ConfigView {
    /// Reads this node's configuration and the committed metadata.
    pub fn new(metadata: Arc<dyn MetadataSource>, live: LiveConfig) -> Self {
        Self { metadata, live }
    }

    pub fn node_id(&self) -> NodeId {
        self.live.started_with().node_id
    }

    /// Returns a topic's configuration; `None` if there is no such topic.
    pub fn topic(&self, name: &str) -> Option<Vec<DescribedConfig>> {
        let image = self.metadata.image();
        image.topic(name).map(|topic| self.topic_with(&topic.configs))
    }

    /// Returns the values that are set for a topic itself; `None` if there is no such topic.
    pub fn set_for_topic(&self, name: &str) -> Option<ConfigMap> {
        self.metadata.image().topic(name).map(|topic| topic.configs.clone())
    }

    /// Returns the configuration of a topic for which `own` is set. Keys for Kafka's own tests are
    /// shown only if they are set.
    pub fn topic_with(&self, own: &ConfigMap) -> Vec<DescribedConfig> {
        let levels = self.levels(&self.metadata.image());
        let is_shown = |key: &&TopicConfigKey| {
            !key.name.starts_with("internal.") || own.contains_key(key.name)
        };
        let keys = topic_config::KEYS.iter().filter(is_shown);
        keys.map(|key| levels.topic_key(key, own)).collect()
    }

    /// Returns this broker's configuration: its own keys, the defaults that it sets for topics, and
    /// the keys that were set for it although they have no effect here.
    pub fn broker(&self) -> Vec<DescribedConfig> {
        let image = self.metadata.image();
        let levels = self.levels(&image);
        let own = BROKER_KEYS.iter().chain(SECURITY_KEYS);
        // This default depends on the cluster.
        let mode = |name| (name == "ottla.balance").then(|| BalanceMode::by_default(&image).name());
        let own = own.map(|key| {
            let default = key.default.or_else(|| mode(key.name));
            levels.broker_key(key.name, Some(key.kind), key.doc, default)
        });
        let is_set = |config: &DescribedConfig| {
            config.synonyms.iter().any(|synonym| synonym.source != ConfigSource::Default)
        };
        // As in Kafka: its reassignment tool takes a throttle that is shown for one that is set.
        let own = own.filter(|config| !THROTTLES.contains(&config.name.as_str()) || is_set(config));
        let for_topics = topic_config::KEYS.iter().flat_map(|key| {
            key.synonyms.iter().map(|synonym| levels.broker_key_of_topic(key, synonym))
        });
        let set = levels.cluster.keys().chain(levels.broker.keys());
        let mut unused: Vec<&str> =
            set.map(String::as_str).filter(|name| is_without_use(name)).collect();
        unused.sort_unstable();
        unused.dedup();
        let unused =
            unused.into_iter().map(|name| levels.broker_key(name, None, WITHOUT_USE, None));
        own.chain(for_topics).chain(levels.keys_of_listeners()).chain(unused).collect()
    }

    /// Returns the values that were set for all brokers while they run.
    pub fn default_broker(&self) -> Vec<DescribedConfig> {
        let levels = self.levels(&self.metadata.image());
        let described = levels.cluster.iter().map(|(name, value)| {
            let (kind, doc) = match keys::find(name) {
                Some(Known::Broker(key)) => (Some(key.kind), key.doc),
                Some(Known::TopicDefault(key)) => (Some(key.kind), key.doc),
                Some(Known::Ignored(_)) | None => (None, WITHOUT_USE),
            };
            let source = ConfigSource::DynamicDefaultBroker;
            let synonyms = vec![synonym(name, value, source)];
            let (name, value) = (name.clone(), Some(value.clone()));
            DescribedConfig { name, value, read_only: false, kind, doc, synonyms }
        });
        described.collect()
    }

    /// Returns the configuration of a group, which need not exist.
    pub fn group(&self, name: &str) -> Vec<DescribedConfig> {
        let image = self.metadata.image();
        let levels = self.levels(&image);
        let own =
            image.config(&ConfigResource::Group(name.to_owned())).cloned().unwrap_or_default();
        let is_shown = |key: &&GroupConfigKey| !key.is_internal() || own.contains_key(key.name);
        let described = group_config::KEYS.iter().filter(is_shown).map(|key| {
            let broker_key = group_config::broker_key(key.name);
            let mut synonyms: Vec<_> = own
                .get(key.name)
                .map(|value| synonym(key.name, value, ConfigSource::Group))
                .into_iter()
                .collect();
            let default = match keys::find(&broker_key) {
                Some(Known::Broker(known)) => known.default.unwrap_or(key.default),
                _ => key.default,
            };
            synonyms.extend(levels.of(&[&broker_key]));
            synonyms.push(synonym(&broker_key, default, ConfigSource::Default));
            DescribedConfig {
                name: key.name.to_owned(),
                value: synonyms.first().and_then(|first| first.value.clone()),
                read_only: false,
                kind: Some(key.kind),
                doc: key.doc,
                synonyms,
            }
        });
        described.collect()
    }

    /// Returns a subscription to client metrics, which need not exist.
    pub fn client_metrics(&self, name: &str) -> Vec<DescribedConfig> {
        let image = self.metadata.image();
        let resource = ConfigResource::ClientMetrics(name.to_owned());
        let own = image.config(&resource).cloned().unwrap_or_default();
        let described = client_metrics_config::KEYS.iter().map(|key| {
            let set = own.get(key.name);
            let synonyms = set.map(|value| synonym(key.name, value, ConfigSource::ClientMetrics));
            DescribedConfig {
                name: key.name.to_owned(),
                value: Some(set.map_or(key.default, String::as_str).to_owned()),
                read_only: false,
                kind: Some(key.kind),
                doc: key.doc,
                synonyms: synonyms.into_iter().collect(),
            }
        });
        described.collect()
    }

    fn levels(&self, image: &Image) -> Levels {
        let of = |resource| image.config(&resource).cloned().unwrap_or_default();
        let (mut cluster, file) = (of(ConfigResource::DefaultBroker), self.live.started_with());
        // With eligible leaders, Kafka's controller stores its minimum for all brokers, and tools
        // expect that source. Here it is only shown so. If it were stored, a minimum in the brokers'
        // files would silently stop counting.
        if image.feature_level(ELIGIBLE_LEADER_REPLICAS) > 0 && !cluster.contains_key(MIN_ISR) {
            let default = topic_config::key(MIN_ISR).map(|key| key.default);
            let minimum = file.values.explicit(MIN_ISR).or(default).unwrap_or_default();
            Arc::make_mut(&mut cluster).insert(MIN_ISR.to_owned(), minimum.to_owned());
        }
        Levels {
            broker: of(ConfigResource::Broker(self.node_id())),
            cluster,
            file: Arc::clone(file),
            topic_defaults: Arc::clone(&self.live.at(image).topic_defaults),
        }
    }
}

/// The documentation of a key that is kept without effect.
const WITHOUT_USE: &str = "Kept; without effect here.";

/// Describes a logger and its level.
pub(super) fn logger(name: String, level: Level) -> DescribedConfig {
    let synonyms = vec![synonym(&name, &level.to_string(), ConfigSource::BrokerLogger)];
    let value = Some(level.to_string());
    DescribedConfig { name, value, read_only: false, kind: None, doc: "", synonyms }
}

fn is_without_use(name: &str) -> bool {
    matches!(keys::find(name), Some(Known::Ignored(_)) | None)
}

fn synonym(name: &str, value: &str, source: ConfigSource) -> ConfigSynonym {
    ConfigSynonym { name: name.to_owned(), value: Some(value.to_owned()), source }
}

/// The levels at which broker keys can be set.
struct Levels {
    broker: ConfigMap,
    cluster: ConfigMap,
    file: Arc<BrokerConfig>,
    topic_defaults: Arc<BTreeMap<String, String>>,
}

impl Levels {
    /// Returns the keys that were set for one listener only.
    fn keys_of_listeners(&self) -> Vec<DescribedConfig> {
        let in_file = self.file.values.iter().map(|(name, _)| name);
        let dynamic = self.cluster.keys().chain(self.broker.keys()).map(String::as_str);
        let names: BTreeSet<&str> =
            in_file.chain(dynamic).filter(|name| name.starts_with("listener.name.")).collect();
        let known = names.into_iter().filter_map(|name| match keys::find(name)? {
            Known::Broker(key) => Some(self.broker_key(name, Some(key.kind), key.doc, None)),
            Known::TopicDefault(_) | Known::Ignored(_) => None,
        });
        known.collect()
    }

    /// Returns the values of the keys `names`, level by level. Within a level, earlier names win.
    fn of(&self, names: &[&str]) -> Vec<ConfigSynonym> {
        let dynamic = [
            (&self.broker, ConfigSource::DynamicBroker),
            (&self.cluster, ConfigSource::DynamicDefaultBroker),
        ];
        let dynamic = dynamic.into_iter().flat_map(|(level, source)| {
            let set = move |name: &&str| level.get(*name).map(|value| synonym(name, value, source));
            names.iter().filter_map(set)
        });
        let explicit = |name: &&str| {
            let value = self.file.values.explicit(name)?;
            Some(synonym(name, value, ConfigSource::StaticBroker))
        };
        dynamic.chain(names.iter().filter_map(explicit)).collect()
    }

    fn topic_key(&self, key: &'static TopicConfigKey, own: &ConfigMap) -> DescribedConfig {
        let resolved = topic_config::resolve(key, own, &self.topic_defaults);
        let mut synonyms = Vec::new();
        if let Some(value) = own.get(key.name) {
            synonyms.push(synonym(key.name, value, ConfigSource::Topic));
        }
        let names: Vec<&str> = key.synonyms.iter().map(|synonym| synonym.name).collect();
        synonyms.extend(self.of(&names));
        if let Some((name, default)) = key.broker_default() {
            synonyms.push(synonym(name, &default, ConfigSource::Default));
        }
        DescribedConfig {
            name: key.name.to_owned(),
            value: Some(resolved.value),
            read_only: false,
            kind: Some(key.kind),
            doc: key.doc,
            synonyms,
        }
    }

    fn broker_key_of_topic(&self, key: &TopicConfigKey, synonym: &Synonym) -> DescribedConfig {
        let default = key.broker_default().filter(|(name, _)| *name == synonym.name);
        let default = default.as_ref().map(|(_, default)| default.as_str());
        self.broker_key(synonym.name, Some(key.kind), key.doc, default)
    }

    fn broker_key(
        &self,
        name: &str,
        kind: Option<Kind>,
        doc: &'static str,
        default: Option<&str>,
    ) -> DescribedConfig {
        let mut synonyms = self.of(&[name]);
        synonyms.extend(default.map(|default| synonym(name, default, ConfigSource::Default)));
        DescribedConfig {
            name: name.to_owned(),
            value: synonyms.first().and_then(|first| first.value.clone()),
            read_only: keys::update_mode(name) == Some(Update::ReadOnly),
            kind,
            doc,
            synonyms,
        }
    }
}
