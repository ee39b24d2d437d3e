//! Listings: their pages, cut as S3 cuts them, and the paths in them.

use std::collections::BTreeSet;

use super::store::{ListedObject, Listing};

/// The most entries on a page: S3's own limit. Tests reach the second page sooner.
pub(super) const PAGE_ENTRIES: usize = if cfg!(test) { 20 } else { 1000 };

/// What a name in a folder stands for.
pub(super) enum Entry {
    Object { size_bytes: u64 },
    Folder,
}

/// Joins a folder, which may be the top, and a path below it.
pub(super) fn join(folder: &str, path: &str) -> String {
    if folder.is_empty() { path.to_owned() } else { format!("{folder}/{path}") }
}

/// The page of `names` that follows the name `after`. `look` is called only for the names on it; none leaves one out.
pub(super) fn page_of<E>(
    folder: &str,
    names: &BTreeSet<String>,
    after: Option<&str>,
    look: impl Fn(&str) -> Result<Option<Entry>, E>,
) -> Result<Listing, E> {
    let mut rest = names.iter().filter(|name| after.is_none_or(|after| name.as_str() > after));
    let (mut listing, mut last) = (Listing::default(), None);
    for name in rest.by_ref().take(PAGE_ENTRIES) {
        let key = join(folder, name);
        match look(&key)? {
            Some(Entry::Object { size_bytes }) => {
                listing.objects.push(ListedObject { key, size_bytes });
            }
            Some(Entry::Folder) => listing.folders.push(key),
            None => {}
        }
        last = Some(name);
    }
    listing.next_page = rest.next().and(last).cloned();
    Ok(listing)
}

/// Makes the paths of a listing relative to `folder`, and drops those that are not below it.
pub(super) fn below(folder: &str, listing: Listing) -> Listing {
    let prefix = join(folder, "");
    let relative = |path: &str| path.strip_prefix(&prefix).map(str::to_owned);
    let objects = listing.objects.iter().filter_map(|object| {
        Some(ListedObject { key: relative(&object.key)?, size_bytes: object.size_bytes })
    });
    Listing {
        objects: objects.collect(),
        folders: listing.folders.iter().filter_map(|path| relative(path)).collect(),
        next_page: listing.next_page,
    }
}
