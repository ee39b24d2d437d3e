//! The order of each key (`ottla.share.order=key`): which of its records may be delivered next.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use ottla_types::Offset;
use ottla_types::sleepers::{KeyHash, Turn};

/// A record in the queue of its key.
#[derive(Debug, Clone, Copy)]
pub(super) struct Queued {
    pub offset: Offset,
    /// True if a member holds it, or it is in back-off.
    pub is_busy: bool,
}

/// The unfinished records of one key. Only the first is ever delivered.
#[derive(Debug, Clone, Default)]
pub(super) struct KeyQueue {
    pub records: BTreeMap<Turn, Queued>,
    /// The number of its changes that are not durable yet. If the key went on before they are, the next
    /// leader could deliver a record again after its successor.
    pub unstored: usize,
}

impl KeyQueue {
    fn next(&self) -> Option<Offset> {
        let first = self.records.values().next()?;
        (!first.is_busy && self.unstored == 0).then_some(first.offset)
    }
}

/// The records outside the window that hold keys, and those that may be delivered.
#[derive(Debug, Clone, Default)]
pub(super) struct KeyOrder {
    keys: BTreeMap<KeyHash, KeyQueue>,
    /// The first of each free key, and all that are awake and hold no key.
    pub ready: BTreeSet<Offset>,
}

impl KeyOrder {
    pub fn has_records(&self, key: KeyHash) -> bool {
        self.keys.get(&key).is_some_and(|queue| !queue.records.is_empty())
    }

    /// Lets `change` alter the queue of `key`.
    pub fn change(&mut self, key: KeyHash, change: impl FnOnce(&mut KeyQueue)) {
        let mut entry = match self.keys.entry(key) {
            Entry::Occupied(entry) => entry,
            Entry::Vacant(entry) => entry.insert_entry(KeyQueue::default()),
        };
        let queue = entry.get_mut();
        if let Some(next) = queue.next() {
            self.ready.remove(&next);
        }
        change(queue);
        self.ready.extend(queue.next());
        if queue.records.is_empty() && queue.unstored == 0 {
            entry.remove();
        }
    }

    /// For the keys with most records, the record for which the others wait, and the number of all.
    pub fn longest(&self, most: usize) -> Vec<(Offset, usize)> {
        let long = self.keys.values().map(|queue| &queue.records).filter(|it| it.len() > 1);
        let mut long: Vec<(Offset, usize)> =
            long.filter_map(|it| Some((it.values().next()?.offset, it.len()))).collect();
        long.sort_by_key(|(first, records)| (std::cmp::Reverse(*records), *first));
        long.truncate(most);
        long
    }
}
