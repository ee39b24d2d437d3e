//! Finds the value that holds for one listener or mechanism, and the key to blame for a fault in it.

use crate::review::Review;
use crate::values::Values;
use ottla_security::{SettingFault, Settings};

/// Reads the settings of one listener: its own first, then those for all.
pub(crate) fn of_listener<'a>(
    values: &'a Values,
    listener: &str,
) -> impl Fn(&str) -> Option<String> + use<'a> {
    let prefix = prefix(listener);
    move |key| {
        values.given(&format!("{prefix}{key}")).or_else(|| values.given(key)).map(str::to_owned)
    }
}

fn prefix(listener: &str) -> String {
    format!("listener.name.{}.", listener.to_lowercase())
}

/// Reads the settings of one mechanism: its own first, then those of all.
pub(super) fn of_mechanism(settings: Settings<'_>, mechanism: &str, key: &str) -> Option<String> {
    settings(&format!("{}.{key}", mechanism.to_lowercase())).or_else(|| settings(key))
}

/// Records the fault at the listener's own key, if that is set.
pub(super) fn wrong(review: &mut Review<'_>, listener: &str, fault: &SettingFault) {
    let (prefix, message) = (prefix(listener), format!("listener {listener}: {fault}"));
    // Between the two there may be a mechanism.
    let is_own = |key: &&str| key.starts_with(&prefix) && key.ends_with(&fault.key);
    let own = review.values.iter().map(|(key, _)| key).find(is_own).unwrap_or(&fault.key);
    review.wrong(&[own, &fault.key, "listener.security.protocol.map", "listeners"], message);
}
