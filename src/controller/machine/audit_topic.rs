//! Protects `__ottla_audit` from those whose changes it records, super users too.

use std::collections::BTreeMap;

use crate::machine::ControllerRefusal;
use ottla_metadata::audit_topic::{CHANGEABLE, UNCLEAN_ELECTION};
use ottla_metadata::topic_name::AUDIT;
use ottla_types::ErrorCode;

/// Checks a topic that is to be created.
pub(super) fn check_new(
    name: &str,
    partitions: i64,
    configs: &BTreeMap<String, String>,
) -> Result<(), ControllerRefusal> {
    let (key, value) = UNCLEAN_ELECTION;
    let is_sound = partitions == 1 && configs.get(key).is_some_and(|set| set == value);
    check(name, is_sound, "The brokers create it with the first event.")
}

/// Checks the keys that are to get other values.
pub(super) fn check_configs<'a>(
    name: &str,
    mut keys: impl Iterator<Item = &'a str>,
) -> Result<(), ControllerRefusal> {
    let why = "Its configuration cannot be changed. For its retention, set ottla.audit.retention.ms in the \
               brokers' files.";
    check(name, keys.all(|key| CHANGEABLE.contains(&key)), why)
}

pub(super) fn check_deletion(name: &str) -> Result<(), ControllerRefusal> {
    check(name, false, "It cannot be deleted: its events expire after ottla.audit.retention.ms.")
}

fn check(name: &str, is_allowed: bool, why: &str) -> Result<(), ControllerRefusal> {
    if name != AUDIT || is_allowed {
        return Ok(());
    }
    Err(ControllerRefusal::new(
        ErrorCode::PolicyViolation,
        format!("{AUDIT} is the audit log. {why}"),
    ))
}
