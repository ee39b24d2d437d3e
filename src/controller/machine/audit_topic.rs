//! Protects `__ottla_audit` from those whose changes it records, super users too.

use std::collections::BTreeMap;

use crate::machine::{ControllerRefusal, NewTopic};
use ottla_metadata::audit_topic::{CHANGEABLE, RETENTION, SETTINGS};
use ottla_metadata::topic_name::AUDIT;
use ottla_types::ErrorCode;

/// Gives the topic at least the controller's retention, so that a mistake in one broker's file does not decide it.
pub(super) fn lengthen_new(topic: &mut NewTopic, least_ms: i64) {
    let is_audit = topic.name == AUDIT;
    for (_, value) in topic.configs.iter_mut().filter(|(key, _)| is_audit && key == RETENTION) {
        if read(value.as_deref()).is_none_or(|ms| ms < length(least_ms)) {
            *value = Some(least_ms.to_string());
        }
    }
}

/// -1, for ever, is the longest.
fn length(retention_ms: i64) -> u64 {
    u64::try_from(retention_ms).unwrap_or(u64::MAX)
}

fn read(retention_ms: Option<&str>) -> Option<u64> {
    retention_ms?.trim().parse().ok().map(length)
}

/// Checks a topic that is to be created. Only a broker of 0.3.0 passes on a client's request for it.
pub(super) fn check_new(
    name: &str,
    partitions: i64,
    configs: &BTreeMap<String, String>,
) -> Result<(), ControllerRefusal> {
    let is_set = |(key, value): &(&str, &str)| configs.get(*key).is_some_and(|set| set == value);
    let is_sound =
        partitions == 1 && SETTINGS.iter().all(is_set) && configs.contains_key(RETENTION);
    check(name, is_sound, "The brokers create it with the first event.")
}

/// Checks the keys that are to get other values. The retention may always grow, and shrink only to `least_ms`: that
/// is a key of the controller's file, which no client can set.
pub(super) fn check_configs<'a>(
    (name, now): (&str, &BTreeMap<String, String>),
    mut changed: impl Iterator<Item = (&'a str, Option<&'a str>)>,
    least_ms: i64,
) -> Result<(), ControllerRefusal> {
    if name != AUDIT {
        return Ok(());
    }
    let least =
        length(least_ms).min(read(now.get(RETENTION).map(String::as_str)).unwrap_or(u64::MAX));
    let is_allowed = changed.all(|(key, value)| match key {
        RETENTION => read(value).is_some_and(|ms| ms >= least),
        _ => CHANGEABLE.contains(&key),
    });
    let why = format!(
        "Only min.insync.replicas, throttles and {RETENTION} can be set. That cannot be shortened below \
         ottla.audit.retention.ms in the controllers' files, which is {least_ms}."
    );
    check(name, is_allowed, &why)
}

pub(super) fn check_deletion(name: &str) -> Result<(), ControllerRefusal> {
    check(name, false, "It cannot be deleted: its events expire by its retention.ms.")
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
