//! The broker's default of `retention.ms`.

use std::collections::BTreeMap;

use super::review::Review;
use super::topic_defaults;
use crate::metadata::topic_config::{self, Source};

/// Refuses a time of 0, as Kafka does: every record would be deleted at once, in all topics without
/// a time of their own.
pub(super) fn check(review: &mut Review<'_>) {
    let Some(key) = topic_config::key("retention.ms") else { return };
    let found = topic_config::resolve(key, &BTreeMap::new(), &topic_defaults(review.values));
    if let Source::Broker(name) = found.source
        && found.value.trim().parse() == Ok(0)
    {
        let message = format!(
            "{name}=0: it would delete every record at once; it must be at least 1, or -1 to keep records for ever"
        );
        review.wrong(&[name], message);
    }
}
