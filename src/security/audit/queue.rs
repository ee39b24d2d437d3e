//! A node's events that the topic does not have yet, in their stored form. What does not fit is counted, and
//! becomes a gap event.

use std::collections::VecDeque;
use std::sync::Arc;

use super::event::AuditEvent;
use ottla_types::TimestampMs;

const MAX_BYTES: usize = 32 << 20;
/// Anybody can cause failures, so they leave the rest to changes.
const MAX_BYTES_FOR_FAILURES: usize = 4 << 20;

#[derive(Default)]
pub struct Queue {
    events: VecDeque<Arc<str>>,
    size_bytes: usize,
    /// The number of events that have left. So each event has a position that stays.
    start: u64,
    /// The number of events that did not fit, with the times of the first and the last.
    gap: Option<(u64, TimestampMs, TimestampMs)>,
}

impl Queue {
    /// True if there is room for `event`. Else it is counted as missing.
    pub fn admits(&mut self, event: &AuditEvent) -> bool {
        let limit =
            if event.result.may_have_changed() { MAX_BYTES } else { MAX_BYTES_FOR_FAILURES };
        if self.size_bytes >= limit {
            let first = event.repeats.map_or(event.at, |(_, first)| first);
            let (count, since, last) = self.gap.unwrap_or((0, first, event.at));
            self.gap = Some((count + event.count(), since.min(first), last.max(event.at)));
        }
        self.size_bytes < limit
    }

    pub fn push(&mut self, stored: Arc<str>) {
        self.size_bytes += stored.len();
        self.events.push_back(stored);
    }

    /// True if a gap that is written now does not go on at once.
    pub fn has_room(&self) -> bool {
        self.size_bytes < MAX_BYTES_FOR_FAILURES
    }

    /// Returns the event that stands for those that did not fit.
    pub fn take_gap(&mut self) -> Option<AuditEvent> {
        let (count, first, at) = self.gap.take()?;
        let details = "the node's queue was full; only its log has these changes".to_owned();
        Some(AuditEvent { at, repeats: Some((count, first)), ..AuditEvent::gap(details) })
    }

    /// The oldest events, as many as begin within `most_bytes`.
    pub fn first(&self, most_bytes: usize) -> Vec<Arc<str>> {
        let mut size_bytes = 0;
        let fitting = self.events.iter().take_while(|it| {
            size_bytes += it.len();
            size_bytes - it.len() < most_bytes
        });
        fitting.cloned().collect()
    }

    pub fn remove_first(&mut self, count: usize) {
        for event in self.events.drain(..count.min(self.events.len())) {
            self.size_bytes -= event.len();
            self.start += 1;
        }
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
    fn failures_leave_room_for_changes_and_the_gap_counts_both() {
        let (mut queue, stored) = (Queue::default(), Arc::<str>::from("x".repeat(1 << 20)));
        let failure = deletion("eve", "t").ended_with(ErrorCode::TopicAuthorizationFailed);
        for (event, at) in [(failure, 0), (deletion("ada", "t"), 5)] {
            for _ in 0..50 {
                if queue.admits(&AuditEvent { at: TimestampMs(at), ..event.clone() }) {
                    queue.push(Arc::clone(&stored));
                }
            }
        }
        assert_eq!((queue.span(), queue.has_room()), (0..32, false));
        assert_eq!(queue.first(1).len(), 1);
        queue.remove_first(30);
        assert_eq!((queue.span(), queue.has_room()), (30..32, true));
        let gap = queue.take_gap().unwrap();
        assert_eq!((gap.repeats, gap.at), (Some((68, TimestampMs(0))), TimestampMs(5)));
        assert_eq!(queue.take_gap(), None);
    }
}
