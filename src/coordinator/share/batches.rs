//! The states of a share partition's records, and how writes are combined.
//!
//! Where two batches overlap, the higher delivery count wins, and then the later state: available,
//! acknowledged, archiving, archived. That is Kafka's rule. The order of writes does not matter to it,
//! so a write that comes late or twice changes nothing.

use std::collections::{BTreeMap, BinaryHeap};

use ottla_types::Offset;
use ottla_types::share::StateBatch;

/// The most batches of one share partition. So its snapshot fits into a record batch of 1 MiB. A
/// leader has a few thousand records in flight.
pub const MAX_STATE_BATCHES: usize = 50_000;

/// Batches without overlaps, by their last offsets. Neighbours differ in state or count.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Batches(BTreeMap<Offset, StateBatch>);

impl Batches {
    pub fn count(&self) -> usize {
        self.0.len()
    }

    pub fn to_vec(&self) -> Vec<StateBatch> {
        self.0.values().copied().collect()
    }

    /// Forgets everything before `start_offset`, and adds what `batches` say from there on. This takes
    /// time only for the batches that are touched.
    pub fn update(&mut self, start_offset: Option<Offset>, batches: &[StateBatch]) {
        self.cut(start_offset.unwrap_or(Offset::ZERO));
        for batch in normalized(start_offset, batches) {
            self.add(batch);
        }
    }

    fn cut(&mut self, start_offset: Offset) {
        while let Some(mut first) = self.0.first_entry() {
            if *first.key() >= start_offset {
                let batch = first.get_mut();
                batch.first_offset = batch.first_offset.max(start_offset);
                return;
            }
            first.remove();
        }
    }

    fn add(&mut self, batch: StateBatch) {
        // With the neighbours, which it may join.
        let (before, after) = (batch.first_offset.plus(-1), batch.last_offset.plus(1));
        let later = self.0.range(before..).map(|(_, it)| *it);
        let mut touched: Vec<_> = later.take_while(|it| it.first_offset <= after).collect();
        for old in &touched {
            self.0.remove(&old.last_offset);
        }
        touched.push(batch);
        self.0.extend(combine(touched).into_iter().map(|it| (it.last_offset, it)));
    }
}

/// True if the batch has at least one offset, and only such that a log can have.
pub(super) fn is_valid(batch: &StateBatch) -> bool {
    (Offset::ZERO..=batch.last_offset).contains(&batch.first_offset)
        && batch.last_offset.0 < i64::MAX
        && batch.delivery_count >= 0
}

/// Returns what `batches` say from `start_offset` on, in order and without overlaps.
pub(super) fn normalized(start_offset: Option<Offset>, batches: &[StateBatch]) -> Vec<StateBatch> {
    let start_offset = start_offset.unwrap_or(Offset::ZERO);
    let cut = batches
        .iter()
        .map(|it| StateBatch { first_offset: it.first_offset.max(start_offset), ..*it });
    combine(cut.filter(is_valid).collect())
}

/// Walks along the offsets. Of the batches that have begun and not ended, the strongest counts.
fn combine(mut batches: Vec<StateBatch>) -> Vec<StateBatch> {
    if batches.len() < 2 {
        return batches;
    }
    batches.sort_unstable_by_key(|it| it.first_offset);
    let mut combined = Vec::with_capacity(batches.len());
    let mut ahead = batches.into_iter().peekable();
    let mut begun = BinaryHeap::new();
    let mut at = Offset::ZERO;
    loop {
        while let Some(batch) = ahead.next_if(|it| it.first_offset <= at) {
            begun.push((batch.delivery_count, batch.state, batch.last_offset));
        }
        while begun.peek().is_some_and(|(_, _, last_offset)| *last_offset < at) {
            begun.pop();
        }
        match (begun.peek(), ahead.peek().map(|it| it.first_offset)) {
            (None, None) => return combined,
            (None, Some(next)) => at = next,
            (Some(&(delivery_count, state, last_offset)), next) => {
                let last_offset = next.map_or(last_offset, |next| last_offset.min(next.plus(-1)));
                let piece = StateBatch { first_offset: at, last_offset, state, delivery_count };
                append(&mut combined, piece);
                at = last_offset.plus(1);
            }
        }
    }
}

fn append(batches: &mut Vec<StateBatch>, next: StateBatch) {
    match batches.last_mut() {
        Some(last)
            if last.last_offset.plus(1) == next.first_offset
                && (last.state, last.delivery_count) == (next.state, next.delivery_count) =>
        {
            last.last_offset = next.last_offset;
        }
        Some(_) | None => batches.push(next),
    }
}
