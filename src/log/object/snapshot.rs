//! The producers of a log at the end of an object. A replica that begins there takes them over. Pure.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

use crate::known::applied::note_producer;
use crate::known::producers::{Forgotten, Mirrored, ProducerState, Producers};
use crate::known::transactions::Transactions;
use ottla_record::batches;
use ottla_types::{Offset, ProducerId, TimestampMs};

/// The producers of a log as they were at one offset, with their open transactions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProducerSnapshot {
    pub states: BTreeMap<ProducerId, ProducerState>,
    pub forgotten: Forgotten,
}

impl ProducerSnapshot {
    /// Applies the batches that `chunk`, which has been checked, has in `offsets`.
    #[must_use]
    pub fn after(
        self,
        chunk: &Bytes,
        offsets: &Range<Offset>,
        mirrored: Option<Mirrored>,
        now: TimestampMs,
    ) -> Self {
        let mut producers = Producers::from_parts(self.states, self.forgotten);
        if let Some(mirrored) = mirrored {
            producers.set_mirrored(mirrored);
        }
        for batch in batches(chunk).flatten().filter(|it| offsets.contains(&it.header.base_offset))
        {
            // Seen now, as by a follower's append: the timestamps of a backfill would expire the producer at once.
            if batch.header.producer_id != ProducerId::NONE {
                let transactions = &mut Transactions::default();
                note_producer(&mut producers, transactions, &batch.header, &batch.bytes, now);
            }
        }
        Self { states: producers.states().clone(), forgotten: producers.forgotten() }
    }
}
