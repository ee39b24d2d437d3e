//! Words for what comes along. Pure.

use crate::metadata::Image;
use crate::types::text::first_of;

/// The most names in one sentence.
const MOST_NAMES: usize = 5;

/// Returns "3 topics with 7 partitions, 2 access rules" and so on.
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

pub(crate) fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

pub(crate) fn size(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    match units.into_iter().find(|(shift, _)| bytes >> shift > 0) {
        Some((shift, unit)) => {
            let tenths = (u128::from(bytes) * 10) >> shift;
            format!("{}.{} {unit}", tenths / 10, tenths % 10)
        }
        None => format!("{bytes} bytes"),
    }
}

/// Returns the first few names, and the number of the others.
pub(crate) fn some_of(names: &[String]) -> String {
    first_of(names, MOST_NAMES)
}
