//! Finds the offset from which a reversed partition differs from its source.
//!
//! The source has mirrored this log up to a known end. But the last of those records may be the markers of a forced
//! promotion, and this cluster may have lost records in its outage and written others. So the two are compared,
//! backwards from that end, until equal records lie before all that differ.

use std::ops::Range;

use crate::compare::{Scope, compare};
use ottla_client::{ClientFailure, Cluster};
use ottla_record::Batch;
use ottla_types::{Offset, TopicPartition};

/// The offsets that are compared first. Each further attempt takes four times as many.
const FIRST_WINDOW: i64 = 2;

/// One partition in both clusters.
pub(super) struct Logs<'a> {
    pub here: &'a Cluster,
    pub source: &'a Cluster,
    pub name: &'a TopicPartition,
}

impl Logs<'_> {
    /// Returns the end of the last batch that both have before they differ, among `offsets`. What the source lacks behind
    /// it may have been compacted there, or never have arrived.
    pub async fn common_point(
        &self,
        offsets: Range<Offset>,
    ) -> Result<Option<Offset>, ClientFailure> {
        let (mut end, mut window) = (offsets.end, FIRST_WINDOW);
        while end > offsets.start {
            let from = offsets.start.max(end.plus(-window));
            if let Some(common) = self.end_of_equal(from..end).await? {
                return Ok(Some(common));
            }
            (end, window) = (from, window.saturating_mul(4));
        }
        Ok(None)
    }

    /// The same, from the first offset on.
    async fn end_of_equal(
        &self,
        mut offsets: Range<Offset>,
    ) -> Result<Option<Offset>, ClientFailure> {
        let mut common = None;
        while !offsets.is_empty() {
            let ours = self.here.read_batches(self.name, offsets.start, false).await?.batches;
            let theirs = self.source.read_batches(self.name, offsets.start, false).await?.batches;
            let end_of = |batches: &[Batch]| batches.last().map(|it| it.header.next_offset());
            let Some(end) = end_of(&ours).min(end_of(&theirs)) else {
                let reason = format!(
                    "a leader of {} has not committed offset {} yet",
                    self.name, offsets.start
                );
                return Err(ClientFailure::Batch(reason));
            };
            for batch in ours.iter().filter(|it| it.header.base_offset < end.min(offsets.end)) {
                let span = batch.header.base_offset..batch.header.next_offset();
                let scope = Scope { offsets: span.clone(), is_compacted_here: true };
                let first = theirs.partition_point(|it| it.header.next_offset() <= span.start);
                let beside = theirs[first..].partition_point(|it| it.header.base_offset < span.end);
                match compare(std::slice::from_ref(batch), &theirs[first..][..beside], &scope) {
                    Ok(tally) if tally.equal > 0 => common = Some(span.end),
                    Ok(_) => {}
                    Err(_) => return Ok(common),
                }
            }
            offsets.start = end;
        }
        Ok(common)
    }
}
