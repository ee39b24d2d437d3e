//! Tells if a pass reads the same offsets when it writes as when it noted the keys. No checksum covers them, and a batch may
//! move within a gap. Its records would then be removed as superseded by themselves. Pure.

use std::collections::BTreeMap;
use std::ops::Range;

use ottla_types::Offset;

/// For each segment: the bytes in which keys were noted, and the sum of the base offsets that were not read again yet.
#[derive(Debug, Default)]
pub(super) struct MappedOffsets(BTreeMap<Offset, (Range<u64>, i64)>);

impl MappedOffsets {
    /// Notes the next batch of `segment`, which begins at `position`.
    pub(super) fn note(&mut self, segment: Offset, position: u64, base_offset: Offset) {
        let (positions, sum) = self.0.entry(segment).or_insert((position..position, 0));
        (positions.end, *sum) = (position + 1, sum.wrapping_add(base_offset.0));
    }

    pub(super) fn read_again(&mut self, segment: Offset, position: u64, base_offset: Offset) {
        if let Some((_, sum)) = self.0.get_mut(&segment).filter(|it| it.0.contains(&position)) {
            *sum = sum.wrapping_sub(base_offset.0);
        }
    }

    /// For a segment that was read again to its end.
    pub(super) fn have_changed(&self, segment: Offset) -> bool {
        self.0.get(&segment).is_some_and(|(_, sum)| *sum != 0)
    }
}
