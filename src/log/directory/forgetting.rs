//! Removes from the catalog what log recovery has not found.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::StorageError;
use crate::known::transactions::AbortedTransaction;
use crate::partition_log::Log;
use crate::stored;
use crate::stored::format::SegmentEntry;
use ottla_types::Offset;

/// Deletes segments and aborted transactions that are gone from the catalog, durably and before the log is used. Its next
/// opening must not miss the same segments once more, and new records must not be taken for aborted ones.
pub(super) fn forget_what_is_gone(
    log: &Log,
    stored: &BTreeMap<Offset, SegmentEntry>,
    aborted: &[AbortedTransaction],
) -> Result<(), StorageError> {
    let kept: BTreeSet<Offset> =
        log.segments.load().iter().map(|segment| segment.base_offset()).collect();
    let gone: Vec<(Offset, usize)> = stored
        .iter()
        .filter(|(base, _)| !kept.contains(base))
        .map(|(&base, entry)| (base, entry.mark_count()))
        .collect();
    if gone.is_empty() && !log.recovery().lost_below_recovery_point {
        return Ok(());
    }
    let mut writer = log.writer.lock();
    log.settle(&mut writer, |batch| {
        for (base, marks) in &gone {
            stored::delete_segment_at(batch, log, *base, *marks);
        }
        let transactions = log.transactions.lock();
        for aborted in aborted.iter().filter(|it| !transactions.is_aborted_at(it.last_offset)) {
            stored::delete_aborted(batch, log, aborted);
        }
    })
}
