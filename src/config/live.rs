//! The present configuration: the values that were set while the node runs, over those that it was
//! started with.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
use parking_lot::Mutex;

use super::broker_config::BrokerConfig;
use super::ignored::{why_ignored, why_too_late};
use super::keys::{self, Known};
use super::{listeners, precedence};
use ottla_metadata::{
    BALANCE, CORDONED_LOG_DIRS, ConfigMap, ConfigResource, Image, MetadataSource,
};
use ottla_types::watch;

/// A node's configuration, which may change while the node runs. Tasks that work in rounds read
/// [`LiveConfig::current`] at the beginning of each, so that a change needs no restart.
#[derive(Clone)]
pub struct LiveConfig {
    shared: Arc<Shared>,
}

struct Shared {
    started_with: Arc<BrokerConfig>,
    current: ArcSwap<BrokerConfig>,
    seen: Mutex<Seen>,
    changes: watch::Sender<u64>,
}

/// The newest image that was read, and its values for this node.
#[derive(Default)]
struct Seen {
    version: u64,
    cluster: ConfigMap,
    broker: ConfigMap,
}

impl LiveConfig {
    /// Starts with the configuration that the node was started with.
    pub fn new(started_with: Arc<BrokerConfig>) -> Self {
        let shared = Shared {
            current: ArcSwap::new(Arc::clone(&started_with)),
            started_with,
            seen: Mutex::default(),
            changes: watch::Sender::new(0),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Returns the present configuration.
    pub fn current(&self) -> Arc<BrokerConfig> {
        self.shared.current.load_full()
    }

    /// Returns the configuration that the node was started with.
    pub fn started_with(&self) -> &Arc<BrokerConfig> {
        &self.shared.started_with
    }

    /// Subscribes to the number of changes so far.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.shared.changes.subscribe()
    }

    /// Returns the configuration as of `image`, or of a newer one that was read before. A value
    /// that does not fit this node's others is ignored, and logged.
    pub fn at(&self, image: &Image) -> Arc<BrokerConfig> {
        let own = ConfigResource::Broker(self.shared.started_with.node_id);
        let of = |resource| image.config(resource).cloned().unwrap_or_default();
        let (cluster, broker) = (of(&ConfigResource::DefaultBroker), of(&own));
        let mut seen = self.shared.seen.lock();
        let is_old = image.version() < seen.version;
        if is_old || (seen.cluster == cluster && seen.broker == broker) {
            seen.version = seen.version.max(image.version());
            return self.current();
        }
        let started_with = &self.shared.started_with;
        let (config, faults) = precedence::effective(started_with, &cluster, &broker);
        for fault in faults {
            tracing::error!("a value that was set while the node runs is ignored: {fault}");
        }
        let before = [&seen.cluster, &seen.broker].map(Arc::clone);
        for (key, value) in cluster.iter().chain(broker.iter()) {
            let is_new = before.iter().all(|map| map.get(key) != Some(value));
            if let Some(why) = why_ignored(key).or(why_too_late(key)).filter(|_| is_new) {
                tracing::warn!("{key} is ignored: {why}");
            }
        }
        *seen = Seen { version: image.version(), cluster, broker };
        let config = Arc::new(config);
        self.shared.current.store(Arc::clone(&config));
        drop(seen);
        tracing::info!("the configuration has changed");
        self.shared.changes.send_modify(|changes| *changes += 1);
        config
    }

    /// Follows the cluster's metadata until the node stops.
    pub async fn follow(self, metadata: Arc<dyn MetadataSource>) {
        let mut versions = metadata.subscribe();
        let mut logged = None;
        loop {
            versions.borrow_and_update();
            let image = metadata.image();
            let config = self.at(&image);
            let warning = config.balance.warning(&image, config.values.origin(BALANCE));
            if let Some(line) =
                warning.as_ref().filter(|_| config.is_controller && warning != logged)
            {
                tracing::warn!("{line}");
            }
            logged = warning;
            drop((image, config));
            if versions.changed().await.is_err() {
                return;
            }
        }
    }

    /// Checks the values that are to be set for `resource`, this broker or all brokers, while it
    /// runs.
    ///
    /// # Errors
    /// One sentence that says what is wrong, in Kafka's words if Kafka has some.
    pub fn judge(
        &self,
        image: &Image,
        resource: &ConfigResource,
        next: &BTreeMap<String, String>,
    ) -> Result<(), String> {
        let per_broker = matches!(resource, ConfigResource::Broker(_));
        precedence::judge(next, per_broker)?;
        let started_with = &self.shared.started_with;
        let own = ConfigResource::Broker(started_with.node_id);
        let of = |resource| image.config(resource).cloned().unwrap_or_default();
        let (cluster, broker) = (of(&ConfigResource::DefaultBroker), of(&own));
        let mut next = next.clone();
        if matches!(resource, ConfigResource::Broker(node) if *node != started_with.node_id) {
            // Another broker's directories are not known here.
            next.remove(CORDONED_LOG_DIRS);
        }
        let (next_cluster, next_broker) =
            if per_broker { (&*cluster, &next) } else { (&next, &*broker) };
        if !per_broker {
            // This broker may have values of its own in place of those, but others may not.
            let alone = |cluster| precedence::effective(started_with, cluster, &BTreeMap::new()).1;
            let before = alone(&cluster);
            if let Some(fault) = alone(&next).into_iter().find(|fault| !before.contains(fault)) {
                return Err(fault);
            }
        }
        let (_, before) = precedence::effective(started_with, &cluster, &broker);
        let (after, faults) = precedence::effective(started_with, next_cluster, next_broker);
        // A fault from before is not due to this change.
        if let Some(fault) = faults.into_iter().find(|fault| !before.contains(fault)) {
            return Err(fault);
        }
        listeners::judge_change(&started_with.listeners, &after.listeners)
    }

    /// True if a value may be set for `resource` while brokers run, whatever their other values are.
    pub fn may_set(resource: &ConfigResource, key: &str, value: &str) -> bool {
        let alone = BTreeMap::from([(key.to_owned(), value.to_owned())]);
        precedence::judge(&alone, matches!(resource, ConfigResource::Broker(_))).is_ok()
    }

    /// True if the broker key exists, even if it has no effect here.
    pub fn is_known(key: &str) -> bool {
        keys::find(key).is_some()
    }

    /// True if values can be appended to the broker key.
    pub fn is_list(key: &str) -> bool {
        key == CORDONED_LOG_DIRS
            || matches!(keys::find(key), Some(Known::TopicDefault(key)) if key.kind.is_list())
    }
}

impl fmt::Debug for LiveConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LiveConfig").field("current", &self.current()).finish_non_exhaustive()
    }
}
