//! A node's events that the topic does not have yet, in their stored form. What does not fit is counted, and
//! becomes a gap event.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::event::AuditEvent;
use ottla_types::TimestampMs;

const MAX_BYTES: usize = 32 << 20;
/// Anybody can cause failures, so they leave the rest to changes.
const MAX_BYTES_OF_FAILURES: usize = 4 << 20;
/// Nor may one user's changes crowd out those of the others.
const MAX_BYTES_OF_PRINCIPAL: usize = 16 << 20;

/// The principal of a change; none for all failures.
type Share = Option<String>;

#[derive(Default)]
pub struct Queue {
    events: VecDeque<(Arc<str>, Share)>,
    size_bytes: usize,
    bytes_by_share: BTreeMap<Share, usize>,
    /// The number of events that have left. So each event has a position that stays.
    start: u64,
    /// The number of events that did not fit, with the times of the first and the last.
    gap: Option<(u64, TimestampMs, TimestampMs)>,
}

fn share(event: &AuditEvent) -> Share {
    event.result.may_have_changed().then(|| event.actor.principal.clone())
}

impl Queue {
    /// True if there is room for `event`. Else it is counted as missing.
    pub fn admits(&mut self, event: &AuditEvent) -> bool {
        let share = share(event);
        let limit = if share.is_some() { MAX_BYTES_OF_PRINCIPAL } else { MAX_BYTES_OF_FAILURES };
        let has_room = self.size_bytes < MAX_BYTES
            && self.bytes_by_share.get(&share).is_none_or(|it| *it < limit);
        if !has_room {
            let first = event.repeats.map_or(event.at, |(_, first)| first);
            let (count, since, last) = self.gap.unwrap_or((0, first, event.at));
            self.gap = Some((count + event.count(), since.min(first), last.max(event.at)));
        }
        has_room
    }

    pub fn push(&mut self, event: &AuditEvent, stored: Arc<str>) {
        self.size_bytes += stored.len();
        *self.bytes_by_share.entry(share(event)).or_default() += stored.len();
        self.events.push_back((stored, share(event)));
    }

    /// True if a gap that is written now does not go on at once.
    pub fn has_room(&self) -> bool {
        self.size_bytes < MAX_BYTES_OF_FAILURES
    }

    /// The time of the oldest event that did not fit, until its gap is taken.
    pub fn missing_since(&self) -> Option<TimestampMs> {
        self.gap.map(|(_, first, _)| first)
    }

    /// Returns the event that stands for those that did not fit.
    pub fn take_gap(&mut self) -> Option<AuditEvent> {
        let (count, first, at) = self.gap.take()?;
        let details = "the node's queue was full; only its log has these changes".to_owned();
        Some(AuditEvent { at, repeats: Some((count, first)), ..AuditEvent::gap(details) })
    }

    /// The events from `position` on, as many as begin within `most_bytes`.
    pub fn read(&self, position: u64, most_bytes: usize) -> Vec<Arc<str>> {
        let skipped = usize::try_from(position.saturating_sub(self.start)).unwrap_or(usize::MAX);
        let mut size_bytes = 0;
        let fitting = self.events.iter().skip(skipped).take_while(|(stored, _)| {
            size_bytes += stored.len();
            size_bytes - stored.len() < most_bytes
        });
        fitting.map(|(stored, _)| Arc::clone(stored)).collect()
    }

    pub fn remove_first(&mut self, count: usize) {
        for (stored, share) in self.events.drain(..count.min(self.events.len())) {
            self.size_bytes -= stored.len();
            self.bytes_by_share.entry(share).and_modify(|bytes| *bytes -= stored.len());
            self.start += 1;
        }
        self.bytes_by_share.retain(|_, bytes| *bytes > 0);
    }

    /// The position of the oldest event, and that of the next one.
    pub fn span(&self) -> std::ops::Range<u64> {
        self.start..self.start + self.events.len() as u64
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::super::event::tests::deletion;
    use super::*;
    use ottla_types::ErrorCode;

    #[test]
    fn failures_and_each_principal_leave_room_and_the_gap_counts_the_rest() {
        let (mut queue, stored) = (Queue::default(), Arc::<str>::from("x".repeat(1 << 20)));
        let failure = deletion("eve", "t").ended_with(ErrorCode::TopicAuthorizationFailed);
        for (event, at, expected) in
            [(deletion("ada", "t"), 0, 16), (failure, 2, 20), (deletion("bob", "t"), 5, 32)]
        {
            let event = AuditEvent { at: TimestampMs(at), ..event };
            for _ in 0..50 {
                if queue.admits(&event) {
                    queue.push(&event, Arc::clone(&stored));
                }
            }
            assert_eq!((queue.span(), queue.has_room()), (0..expected, false));
        }
        assert_eq!(queue.read(0, 1).len(), 1);
        queue.remove_first(30);
        assert_eq!((queue.span(), queue.has_room()), (30..32, true));
        assert_eq!(queue.read(31, usize::MAX).len(), 1);
        assert!(queue.admits(&deletion("ada", "t")));
        let gap = queue.take_gap().unwrap();
        assert_eq!((gap.repeats, gap.at), (Some((118, TimestampMs(0))), TimestampMs(5)));
        assert_eq!(queue.take_gap(), None);
    }
}
