//! Protects `__remote_log_metadata`: without its records nobody finds or deletes the objects in remote storage.

use std::collections::BTreeMap;

use crate::machine::ControllerRefusal;
use ottla_metadata::features::REMOTE_VERSION;
use ottla_metadata::remote_topic::{SETTINGS, has_settings};
use ottla_metadata::topic_name::REMOTE_LOG_METADATA;
use ottla_metadata::{Image, Topic};
use ottla_topic_config::is_tiered;
use ottla_types::ErrorCode;

type Configs = BTreeMap<String, String>;

/// Checks a topic that is to be created.
pub(super) fn check_new(
    image: &Image,
    name: &str,
    configs: &Configs,
) -> Result<(), ControllerRefusal> {
    let is_needed = image.feature_level(REMOTE_VERSION) > 0 || is_tiered(configs);
    if name == REMOTE_LOG_METADATA && is_needed && !has_settings(configs) {
        return Err(needs_settings());
    }
    check_name_is_free(image, configs)
}

/// Checks the next configuration of a topic.
pub(super) fn check_configs(
    image: &Image,
    topic: &Topic,
    next: &Configs,
) -> Result<(), ControllerRefusal> {
    if is_in_use(image, topic) && !has_settings(next) {
        return Err(needs_settings());
    }
    if is_tiered(&topic.configs) { Ok(()) } else { check_name_is_free(image, next) }
}

/// Checks a topic that is to be deleted. After the last tiered topic its objects may still be there.
pub(super) fn check_deletion(image: &Image, topic: &Topic) -> Result<(), ControllerRefusal> {
    if !is_in_use(image, topic) {
        return Ok(());
    }
    let message = format!(
        "{REMOTE_LOG_METADATA} lists the objects in remote storage. It can be deleted once no topic is \
         tiered, the objects are gone, and the feature {REMOTE_VERSION} is disabled."
    );
    Err(ControllerRefusal::new(ErrorCode::PolicyViolation, message))
}

fn is_in_use(image: &Image, topic: &Topic) -> bool {
    topic.is_remote_metadata() && image.feature_level(REMOTE_VERSION) > 0
}

fn check_name_is_free(image: &Image, configs: &Configs) -> Result<(), ControllerRefusal> {
    let is_taken = image.topic(REMOTE_LOG_METADATA).is_some_and(|it| !it.is_remote_metadata());
    if !is_taken || !is_tiered(configs) {
        return Ok(());
    }
    let message = format!(
        "Tiered storage needs the name {REMOTE_LOG_METADATA}, but Kafka or a client has made a topic of that \
         name, which Ottla does not use. Delete that topic first."
    );
    Err(ControllerRefusal::new(ErrorCode::InvalidConfig, message))
}

fn needs_settings() -> ControllerRefusal {
    let settings = SETTINGS.map(|(key, value)| format!("{key}={value}")).join(", ");
    let message = format!(
        "{REMOTE_LOG_METADATA} lists the objects in remote storage, so it needs {settings}."
    );
    ControllerRefusal::new(ErrorCode::InvalidConfig, message)
}
