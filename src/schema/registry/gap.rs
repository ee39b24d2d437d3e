//! A gap in the ids. A registry that carries on for another may lack its last schemas, and still have records that name
//! them. Their ids must not be given to other schemas.

use super::Registry;
use super::record::{Key, Record, number, object, text};

/// In the place of a context: no new id is as low as its highest one. No real context has this name.
pub(super) const ALL_CONTEXTS: &str = "*";
/// More ids than the other registry can have given unseen.
const SHORTEST_GAP: i32 = 100_000;

impl Registry {
    #[must_use]
    pub fn has_skipped_ids(&self, occasion: &str) -> bool {
        self.last_gap.as_deref() == Some(occasion)
    }

    /// Leaves a gap, once for each `occasion`. Returns its record, which has to be stored before the next schema.
    pub fn skip_ids(&mut self, occasion: &str) -> Option<Record> {
        if self.has_skipped_ids(occasion) {
            return None;
        }
        // The other registry may have left a gap of its own unseen, so the lengths differ.
        let [high, low, ..] = md5::compute(occasion).0;
        let gap = SHORTEST_GAP + i32::from(u16::from_be_bytes([high, low]) % 1_000) * 1_000;
        let highest = self.highest_ids.values().copied().fold(0, Ord::max).saturating_add(gap);
        let value = object([
            ("context", text(ALL_CONTEXTS)),
            ("highestId", number(highest)),
            ("after", text(occasion)),
        ]);
        let key = Key::HighestId(ALL_CONTEXTS.into()).encode();
        let record = Record { key, value: Some(value.to_string().into()) };
        self.apply(&record).is_ok().then_some(record)
    }
}
