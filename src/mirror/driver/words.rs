//! Lists in sentences. Pure.

use std::fmt::Display;

use ottla_types::text::first_of;

/// The most items in one sentence.
pub(super) const MOST_ITEMS: usize = 20;

/// Returns the first items, and the number of the others.
pub(super) fn list<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    first_of(items, MOST_ITEMS)
}

/// Returns "`before`: `items``after`", unless there are no items.
pub(super) fn sentence<T: Display>(
    before: &str,
    items: impl IntoIterator<Item = T>,
    after: &str,
) -> Option<String> {
    let items = list(items);
    (!items.is_empty()).then(|| format!("{before}: {items}{after}"))
}
