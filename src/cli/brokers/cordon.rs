//! Keeps new replicas off a broker that leaves: all its log directories are cordoned (KIP-1066).

use std::collections::BTreeMap;

use anyhow::bail;

use ottla_client::configs::{ConfigSource, DescribedConfig, Resource, ResourceType};
use ottla_client::{ClientFailure, Cluster};
use ottla_metadata::CORDONED_LOG_DIRS;
use ottla_types::NodeId;

/// The value that stands for all log directories.
const ALL: &str = "*";
/// The source of values that were set for one broker.
const OF_BROKER: ConfigSource = ConfigSource(2);

/// A cordon that was put round a broker.
pub(super) struct Cordon {
    broker: NodeId,
    /// The value that was set for the broker before.
    before: Option<String>,
}

impl Cordon {
    /// Puts a cordon round the broker. Returns none if there is one.
    pub(super) async fn put(cluster: &Cluster, broker: NodeId) -> anyhow::Result<Option<Self>> {
        let configs = cluster.describe_config(&resource(broker)).await?;
        let Some(before) = missing(&configs) else { return Ok(None) };
        let cordon = Self { broker, before };
        cordon.set(cluster, Some(ALL)).await?;
        // Release 0.1.0 takes the value, and does nothing about it.
        if !cluster.is_cordoned(broker).await? {
            cordon.take_back(cluster).await?;
            bail!("its release knows no cordons");
        }
        Ok(Some(cordon))
    }

    /// Sets what was there before.
    pub(super) async fn take_back(&self, cluster: &Cluster) -> Result<(), ClientFailure> {
        self.set(cluster, self.before.as_deref()).await
    }

    /// The command that sets what was there before.
    pub(super) fn undo(&self) -> String {
        let change = match &self.before {
            Some(value) => format!("--add-config '{CORDONED_LOG_DIRS}=[{value}]'"),
            None => format!("--delete-config {CORDONED_LOG_DIRS}"),
        };
        let broker = self.broker;
        format!("ottla configs --alter --entity-type brokers --entity-name {broker} {change}")
    }

    async fn set(&self, cluster: &Cluster, value: Option<&str>) -> Result<(), ClientFailure> {
        let key = CORDONED_LOG_DIRS.to_owned();
        let (set, deleted) = match value {
            Some(value) => (BTreeMap::from([(key, value.to_owned())]), Vec::new()),
            None => (BTreeMap::new(), vec![key]),
        };
        cluster.alter_config(&resource(self.broker), &set, &deleted).await
    }
}

fn resource(broker: NodeId) -> Resource {
    Resource { resource_type: ResourceType::Broker, name: broker.to_string() }
}

/// Returns the value that was set for the broker, if not all of its directories are cordoned yet.
fn missing(configs: &[DescribedConfig]) -> Option<Option<String>> {
    let Some(config) = configs.iter().find(|config| config.name == CORDONED_LOG_DIRS) else {
        return Some(None);
    };
    let set = config.synonyms.iter().find(|synonym| synonym.source == OF_BROKER);
    let is_complete = config.value.as_deref() == Some(ALL);
    (!is_complete).then(|| set.and_then(|synonym| synonym.value.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::configs::Synonym;

    #[test]
    fn undoing_a_cordon_restores_the_previous_cordoned_log_dirs() {
        let config = |values: &[(&str, i8)]| DescribedConfig {
            name: CORDONED_LOG_DIRS.to_owned(),
            value: values.first().map(|(value, _)| (*value).to_owned()),
            source: ConfigSource(values.first().map_or(5, |(_, source)| *source)),
            is_sensitive: false,
            is_read_only: false,
            config_type: 7,
            documentation: None,
            synonyms: values
                .iter()
                .map(|(value, source)| Synonym {
                    name: CORDONED_LOG_DIRS.to_owned(),
                    value: Some((*value).to_owned()),
                    source: ConfigSource(*source),
                })
                .collect(),
        };
        for (values, before, undo) in [
            (&[("*", 2), ("", 5)][..], None, ""),
            (&[("*", 4), ("", 5)], None, ""),
            (&[("", 5)], Some(None), "--delete-config cordoned.log.dirs"),
            (&[("/a", 4), ("", 5)], Some(None), "--delete-config cordoned.log.dirs"),
            (
                &[("/a,/b", 2), ("*", 4)],
                Some(Some("/a,/b")),
                "--add-config 'cordoned.log.dirs=[/a,/b]'",
            ),
        ] {
            let found = missing(&[config(values)]);
            assert_eq!(found, before.map(|value| value.map(str::to_owned)), "{values:?}");
            if let Some(before) = found {
                let undone = Cordon { broker: NodeId(4), before }.undo();
                assert!(undone.ends_with(&format!("--entity-name 4 {undo}")), "{undone}");
            }
        }
    }
}
