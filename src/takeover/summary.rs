//! Words for what comes along. Pure.

use ottla_metadata::Image;
use ottla_types::text::count;

/// Returns "3 topics with 7 partitions, 2 ACLs" and so on.
pub(super) fn of_metadata(image: &Image) -> String {
    let topics = count(image.topics.len(), "topic");
    let mut text = format!("{topics} with {}", count(image.partitions().count(), "partition"));
    let of_topics = image.topics.values().map(|topic| topic.configs.len());
    let values: usize = of_topics.chain(image.configured().map(|(_, it)| it.len())).sum();
    let values = (values > 0).then(|| count(values, "configured value"));
    for part in values.into_iter().chain(image.access.summary()) {
        text += ", ";
        text += &part;
    }
    text
}
