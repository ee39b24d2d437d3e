//! The order in which values win: those set for this broker while it runs, those set for all
//! brokers, those that the node was started with (`--override`, the environment, the file), Kafka's
//! defaults. Pure.

use std::collections::BTreeMap;

use super::broker_config::BrokerConfig;
use super::fault::ConfigError;
use super::ignored;
use super::keys::{self, Known, Update};
use super::origin::Origin;
use super::values::Values;

/// Values that were set while brokers run, by key.
pub(super) type Dynamic = BTreeMap<String, String>;

/// Returns the resulting configuration, and a line about each dynamic value that does not fit it.
///
/// Values may fit only together, so all are tried at once first. If that fails, each is tried on
/// top of those before it, and skipped if it does not fit.
pub(super) fn effective(
    started_with: &BrokerConfig,
    cluster: &Dynamic,
    broker: &Dynamic,
) -> (BrokerConfig, Vec<String>) {
    let set: Vec<_> = cluster
        .iter()
        .map(|(key, value)| (Origin::Cluster, key, value))
        .chain(broker.iter().map(|(key, value)| (Origin::Broker, key, value)))
        .collect();
    if let Ok(together) = combined(started_with, set.iter().copied()) {
        return (together, Vec::new());
    }
    let (mut fitting, mut faults) = (Vec::new(), Vec::new());
    let mut config = started_with.clone();
    for item in set {
        match combined(started_with, fitting.iter().copied().chain([item])) {
            Ok(next) => {
                fitting.push(item);
                config = next;
            }
            Err(error) => faults.extend(error.faults()),
        }
    }
    (config, faults)
}

/// Returns the configuration with these values on top of those that the node was started with.
pub(super) fn combined<'a>(
    started_with: &BrokerConfig,
    dynamic: impl IntoIterator<Item = (Origin, &'a String, &'a String)>,
) -> Result<BrokerConfig, ConfigError> {
    let mut values: Values = started_with.values.clone();
    let mut faults = Vec::new();
    for (origin, key, value) in dynamic {
        // Keys without effect are reported when they are set, not at every change.
        if !matches!(keys::find(key), Some(Known::Ignored(_))) {
            faults.extend(values.set(key, value, origin).err());
        }
    }
    BrokerConfig::from_values(values, faults)
}

/// Checks the values to be set for one broker (`per_broker`) or for all. Faults are told in Kafka's
/// words and order.
pub(super) fn judge(set: &Dynamic, per_broker: bool) -> Result<(), String> {
    let with = |wanted: Update| -> Vec<&str> {
        let names = set.keys().map(String::as_str);
        names.filter(|name| keys::update_mode(name) == Some(wanted)).collect()
    };
    let read_only = with(Update::ReadOnly);
    if !read_only.is_empty() {
        return Err(format!("Cannot update these configs dynamically: [{}]", read_only.join(", ")));
    }
    for (name, value) in set {
        match keys::find(name) {
            Some(Known::Broker(key)) => key.kind.judge(name, value)?,
            Some(Known::TopicDefault(key)) => key.kind.judge(name, value)?,
            Some(Known::Ignored(_)) => {
                ignored::dynamic_kind(name).map_or(Ok(()), |kind| kind.judge(name, value))?;
            }
            None => {}
        }
    }
    let of_one = with(Update::PerBroker);
    if !per_broker && !of_one.is_empty() {
        return Err(format!(
            "Cannot update these configs at default cluster level, broker id must be specified: [{}]",
            of_one.join(", ")
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::ffi::OsString;

    use super::*;

    const FILE: &str = "process.roles=broker,controller\nnode.id=1\n\
        controller.quorum.voters=1@1:9093\nlisteners=PLAINTEXT://1:9092,CONTROLLER://1:9093\n\
        controller.listener.names=CONTROLLER\nlog.dirs=/one\n";

    fn map(pairs: &[(&str, &str)]) -> Dynamic {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn precedence_is_broker_cluster_override_environment_file() {
        // The values of max.connections in the file, the environment, an override, the cluster and
        // the broker.
        let cases: [([Option<&str>; 5], usize); 7] = [
            ([None, None, None, None, None], i32::MAX as usize),
            ([Some("1"), None, None, None, None], 1),
            ([Some("1"), Some("2"), None, None, None], 2),
            ([Some("1"), Some("2"), Some("3"), None, None], 3),
            ([Some("1"), Some("2"), Some("3"), Some("4"), None], 4),
            ([Some("1"), Some("2"), Some("3"), Some("4"), Some("5")], 5),
            ([Some("1"), None, None, None, Some("5")], 5),
        ];
        for ([file, environment, r#override, cluster, broker], expected) in cases {
            let key = "max.connections";
            let text = format!("{FILE}{}", file.map_or(String::new(), |v| format!("{key}={v}\n")));
            let overrides: Vec<_> =
                r#override.map(|v| (key.to_owned(), v.to_owned())).into_iter().collect();
            let variable = |name: &str| {
                environment.filter(|_| name == "OTTLA_MAX_CONNECTIONS").map(OsString::from)
            };
            let config = BrokerConfig::load(&text, &overrides, variable).unwrap();
            let dynamic =
                |value: Option<&str>| map(&value.map(|v| vec![(key, v)]).unwrap_or_default());
            let (config, faults) = effective(&config, &dynamic(cluster), &dynamic(broker));
            assert_eq!((config.max_connections, faults), (expected, vec![]));
        }
    }

    #[test]
    fn invalid_dynamic_value_is_skipped_and_reported() {
        let config = BrokerConfig::load(FILE, &[], |_| None).unwrap();
        let cluster = map(&[("log.retention.ms", "soon"), ("max.connections", "7")]);
        let broker = map(&[("num.io.threads", "3"), ("max.connections.per.ip.overrides", "x")]);
        let (config, faults) = effective(&config, &cluster, &broker);
        assert_eq!(config.max_connections, 7);
        assert!(config.topic_defaults.is_empty() && config.values.ignored.is_empty());
        assert_eq!(faults.len(), 2, "{faults:?}");
        assert!(faults[0].contains("log.retention.ms=soon"), "{faults:?}");
        assert!(faults[1].contains("max.connections.per.ip.overrides: 'x'"), "{faults:?}");
    }

    #[test]
    fn stored_dynamic_value_out_of_bounds_is_not_applied() {
        let config = BrokerConfig::load(FILE, &[], |_| None).unwrap();
        for (key, value) in [("log.retention.ms", "0"), ("max.connections.per.ip", "0")] {
            let (config, faults) = effective(&config, &map(&[(key, value)]), &map(&[]));
            assert_eq!((config.values.given(key), faults.len()), (None, 1), "{faults:?}");
        }
    }

    #[test]
    fn read_only_or_invalid_dynamic_update_gets_kafkas_message() {
        for (set, fault) in [
            (
                &[("node.id", "2"), ("log.dirs", "x"), ("max.connections", "y")][..],
                Some("Cannot update these configs dynamically: [log.dirs, node.id]"),
            ),
            (
                &[("max.connections", "-1")],
                Some(
                    "Invalid value -1 for configuration max.connections: Value must be at least 0",
                ),
            ),
            (
                &[("log.cleanup.policy", "burn")],
                Some(
                    "Invalid value burn for configuration log.cleanup.policy: \
                     String must be one of: compact, delete",
                ),
            ),
            (&[("log.retention.ms", "-1"), ("num.io.threads", "8")], None),
        ] {
            assert_eq!(judge(&map(set), false).err().as_deref(), fault, "{set:?}");
        }
    }
}
