//! The audit events of configurations and feature levels.

use super::recorder::{Codes, GROUP, Recorder, TOPIC, joined};
use super::recording::Audited;
use ottla_config::keys::{self, Known};
use ottla_metadata::{ConfigResource, client_metrics_config, group_config, is_sensitive};
use ottla_protocol::messages::alter_configs::{self, AlterConfigsRequest};
use ottla_protocol::messages::incremental_alter_configs::{self, IncrementalAlterConfigsRequest};
use ottla_protocol::messages::update_features::UpdateFeaturesRequest;
use ottla_security::audit::Activity::Update;
use ottla_topic_config::Kind;

const LOG_LEVELS: [&str; 7] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF"];

/// Such as `retention.ms=5`. The value of an unknown key is hidden too: it may be a password under a misspelt key.
pub(super) fn setting(resource_type: i8, key: &str, operator: &str, value: Option<&str>) -> String {
    let value = value.unwrap_or("null");
    let is_known = match resource_type {
        ConfigResource::TOPIC => ottla_topic_config::key(key).is_some(),
        ConfigResource::GROUP => group_config::key(key).is_some(),
        ConfigResource::CLIENT_METRICS => client_metrics_config::key(key).is_some(),
        ConfigResource::BROKER_LOGGER => LOG_LEVELS.contains(&value),
        _ => match keys::find(key) {
            Some(Known::Broker(key)) => key.kind != Kind::Secret,
            Some(Known::TopicDefault(_)) => true,
            Some(Known::Ignored(_)) | None => false,
        },
    };
    let value = if is_known && !is_sensitive(key) { value } else { "[hidden]" };
    format!("{key:.200}{operator}{value:.200}")
}

fn type_name(resource_type: i8) -> &'static str {
    match resource_type {
        ConfigResource::TOPIC => TOPIC,
        ConfigResource::GROUP => GROUP,
        ConfigResource::BROKER => "Broker",
        ConfigResource::BROKER_LOGGER => "BrokerLogger",
        ConfigResource::CLIENT_METRICS => "ClientMetrics",
        _ => "Unknown",
    }
}

/// The defaults of all brokers have no name.
fn name(name: &str) -> &str {
    if name.is_empty() { "<default>" } else { name }
}

/// The two ways to change configurations differ only in their words.
macro_rules! altering {
    ($($request:ident, $action:literal, $describe:ident;)*) => {
        $(impl Audited for $request {
            fn is_change(&self) -> bool {
                !self.validate_only
            }

            fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
                let results = response.iter().flat_map(|it| &it.responses);
                let results = results.map(|it| (&*it.resource_name, it.resource_type.into(), it.error_code));
                let codes = Codes::new(0, results);
                for resource in &self.resources {
                    let kind = resource.resource_type;
                    let configs = resource.configs.iter().map(|it| $describe(kind, it));
                    let code = codes.of(&resource.resource_name, kind.into());
                    let resource = (type_name(kind), name(&resource.resource_name));
                    recorder.record((Update, $action), resource, joined(configs), code);
                }
            }
        })*
    };
}

altering! {
    AlterConfigsRequest, "replace the configs of", replacement;
    IncrementalAlterConfigsRequest, "alter the configs of", alteration;
}

fn replacement(resource_type: i8, config: &alter_configs::AlterableConfig) -> String {
    setting(resource_type, &config.name, "=", config.value.as_deref())
}

fn alteration(resource_type: i8, config: &incremental_alter_configs::AlterableConfig) -> String {
    let operator = match config.config_operation {
        1 => return format!("{:.200} deleted", &*config.name),
        2 => "+=",
        3 => "-=",
        _ => "=",
    };
    setting(resource_type, &config.name, operator, config.value.as_deref())
}

impl Audited for UpdateFeaturesRequest {
    fn is_change(&self) -> bool {
        !self.validate_only
    }

    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.results);
        let whole = response.map(|it| it.error_code);
        let codes =
            Codes::new(whole.unwrap_or(0), results.map(|it| (&*it.feature, 0, it.error_code)));
        for update in &self.feature_updates {
            // From version 2 on, all succeed or none.
            let code = codes.of(&update.feature, 0).or(whole);
            let details = format!("level={}", update.max_version_level);
            recorder.record(
                (Update, "set the level of"),
                ("Feature", &update.feature),
                details,
                code,
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_values_of_known_keys_that_are_no_secrets_are_shown() {
        for (resource_type, key, is_shown) in [
            (ConfigResource::TOPIC, "retention.ms", true),
            (ConfigResource::TOPIC, "pwd", false),
            (ConfigResource::BROKER, "log.retention.ms", true),
            (ConfigResource::BROKER, "max.connections", true),
            (ConfigResource::BROKER, "listener.name.a.ssl.keystore.password", false),
            (ConfigResource::BROKER, "listener.name.a.ssl.keystore.pasword", false),
            (ConfigResource::BROKER, "listener.name.a.plain.sasl.jaas.config", false),
            (ConfigResource::BROKER, "ottla.bootstrap.scram.users", false),
            (ConfigResource::BROKER_LOGGER, "root", false),
        ] {
            assert_eq!(
                setting(resource_type, key, "=", Some("v")).ends_with("=v"),
                is_shown,
                "{key}"
            );
        }
    }
}
