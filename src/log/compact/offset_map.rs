//! The last offset of each key, in bounded memory: a slot of 24 bytes holds the key's hash and the
//! offset. Pure.

use crate::compact::hash::hash;
use ottla_types::Offset;

/// The size of one slot.
pub const SLOT_BYTES: usize = 24;

/// The key's hash, and the offset plus one; all 0 if the slot is free.
type Slot = [u64; 3];

/// The last offsets of a limited number of keys.
#[derive(Debug)]
pub struct OffsetMap {
    slots: Vec<Slot>,
    hash_key: [u64; 2],
    most: usize,
    len: usize,
    latest: Option<Offset>,
}

impl OffsetMap {
    /// Creates a map of at most `memory_bytes`, and no larger than `most_keys` need. At most the
    /// share `load_factor` of its slots is used, but at least one.
    pub fn new(
        memory_bytes: usize,
        load_factor: f64,
        most_keys: u64,
        hash_key: [u64; 2],
    ) -> OffsetMap {
        let load_factor = load_factor.clamp(0.01, 1.0);
        let affordable = memory_bytes / SLOT_BYTES;
        let wanted = most_keys as f64 / load_factor + 2.0;
        let count = if wanted < affordable as f64 { wanted as usize } else { affordable }.max(2);
        let most = ((count as f64 * load_factor) as usize).clamp(1, count - 1);
        OffsetMap { slots: vec![[0; 3]; count], hash_key, most, len: 0, latest: None }
    }

    /// Notes that `key` occurs at `offset`, which is later than all before. Returns false, and
    /// changes nothing, if there is no room for another key.
    #[must_use]
    pub fn put(&mut self, key: &[u8], offset: Offset) -> bool {
        let [low, high] = hash(self.hash_key, key);
        let at = self.find(low, high);
        let slot = &mut self.slots[at];
        if slot[2] == 0 {
            if self.len == self.most {
                return false;
            }
            self.len += 1;
        }
        *slot = [low, high, offset.0.cast_unsigned().wrapping_add(1)];
        self.latest = Some(offset);
        true
    }

    /// Notes that keys have been looked for up to `offset`.
    pub fn note_latest(&mut self, offset: Offset) {
        self.latest = self.latest.max(Some(offset));
    }

    /// The offset up to which keys have been looked for.
    pub fn latest(&self) -> Option<Offset> {
        self.latest
    }

    /// The last offset of `key`.
    pub fn get(&self, key: &[u8]) -> Option<Offset> {
        let [low, high] = hash(self.hash_key, key);
        let offset = self.slots[self.find(low, high)][2];
        (offset != 0).then(|| Offset((offset - 1).cast_signed()))
    }

    /// Returns the slot of a hash, or the free one that it would get. One is always free.
    fn find(&self, low: u64, high: u64) -> usize {
        let count = self.slots.len();
        let scaled = (u128::from(low) * count as u128) >> 64;
        let mut at = usize::try_from(scaled).unwrap_or(0);
        loop {
            let slot = &self.slots[at];
            if slot[2] == 0 || (slot[0], slot[1]) == (low, high) {
                return at;
            }
            at = if at + 1 == count { 0 } else { at + 1 };
        }
    }

    pub fn key_count(&self) -> usize {
        self.len
    }

    pub fn memory_bytes(&self) -> usize {
        self.slots.len() * SLOT_BYTES
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn offset_map_agrees_with_an_ordinary_map() {
        for (memory_bytes, load_factor, keys) in
            [(24 * 500, 0.9, 300), (48, 0.5, 3), (1 << 16, 1.0, 900)]
        {
            let mut map = OffsetMap::new(memory_bytes, load_factor, u64::MAX, [1, 2]);
            assert!(map.memory_bytes() <= memory_bytes);
            let mut model = BTreeMap::new();
            for offset in 0..3_000_i64 {
                let key = format!("key {}", offset * 7919 % keys).into_bytes();
                let taken = map.put(&key, Offset(offset));
                assert_eq!(taken, model.contains_key(&key) || model.len() < map.most);
                if taken {
                    model.insert(key, Offset(offset));
                    assert_eq!(map.latest(), Some(Offset(offset)));
                }
            }
            assert_eq!(map.key_count(), model.len());
            for key in (0..keys).map(|key| format!("key {key}").into_bytes()) {
                assert_eq!(map.get(&key), model.get(&key).copied());
            }
        }
    }

    #[test]
    fn offset_map_takes_no_more_memory_than_its_keys_need() {
        let map = OffsetMap::new(128 << 20, 0.9, 1_000, [1, 2]);
        assert!(map.memory_bytes() < 40_000, "{}", map.memory_bytes());
        assert!(map.most >= 1_000);
        let least = OffsetMap::new(0, 0.9, 1_000, [1, 2]);
        assert_eq!((least.most, least.slots.len()), (1, 2));
    }
}
