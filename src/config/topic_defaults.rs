//! The broker-wide defaults of topic configurations, such as `log.retention.ms`.

use std::collections::BTreeMap;

use super::keys;
use super::review::Review;
use super::values::Values;
use ottla_topic_config::{self as topic_config, Source};

/// Returns the defaults that were set, by their broker-level names.
pub(super) fn read(values: &Values) -> BTreeMap<String, String> {
    let is_default = |name: &str| matches!(keys::find(name), Some(keys::Known::TopicDefault(_)));
    let set = values.iter().filter(|(name, _)| is_default(name));
    set.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Refuses a retention time of 0, as Kafka does: every record would be deleted at once, in all topics
/// without a time of their own.
pub(super) fn check_retention(review: &mut Review<'_>) {
    let Some(key) = topic_config::key("retention.ms") else { return };
    let found = topic_config::resolve(key, &BTreeMap::new(), &read(review.values));
    if let Source::Broker(name) = found.source
        && found.value.trim().parse() == Ok(0)
    {
        let message = format!(
            "{name}=0: it would delete every record at once; it must be at least 1, or -1 to keep records for ever"
        );
        review.wrong(&[name], message);
    }
}
