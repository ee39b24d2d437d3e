//! Reads the first or the last messages of a range in one partition, within limits.

use std::collections::VecDeque;
use std::ops::{ControlFlow, Range};

use crate::api::message::Message;
use crate::error::ApiError;
use ottla_client::Cluster;
use ottla_client::consumed::ConsumedRecord;
use ottla_client::options::ConsumerOptions;
use ottla_types::{Offset, PartitionId, TopicPartition};

/// The number of partitions that are read concurrently.
pub(super) const PARTITIONS_AT_ONCE: usize = 4;
/// Logs are read forwards, so the last records are read in windows. The first has one offset, because
/// nothing is known of the records' size. Each next one is at most this many times as large.
const WINDOW_GROWTH: usize = 16;
/// If many offsets have no record (compacted logs, transaction markers), reading ends after this many.
const MAX_WINDOWS: usize = 7;

/// An amount of messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Amount {
    pub messages: usize,
    /// The length of their records, which decides how long reading takes.
    pub record_bytes: usize,
    /// The memory that they take.
    pub memory_bytes: usize,
}

impl Amount {
    pub fn add(&mut self, message: &Message) {
        self.messages += 1;
        self.record_bytes += message.size_bytes;
        self.memory_bytes += message.memory_bytes();
    }

    fn remove(&mut self, message: &Message) {
        self.messages -= 1;
        self.record_bytes -= message.size_bytes;
        self.memory_bytes -= message.memory_bytes();
    }

    /// One message is within any limit, however large it is.
    pub fn is_within(&self, limit: Amount) -> bool {
        self.messages <= 1
            || (self.messages <= limit.messages
                && self.record_bytes <= limit.record_bytes
                && self.memory_bytes <= limit.memory_bytes)
    }

    /// The number of further messages like these that fit into `limit`.
    fn room(&self, limit: Amount) -> usize {
        let fit = |limit: usize, used: usize| {
            limit.saturating_mul(self.messages).checked_div(used).unwrap_or(usize::MAX)
        };
        let by_records = fit(limit.record_bytes, self.record_bytes);
        let by_memory = fit(limit.memory_bytes, self.memory_bytes);
        limit.messages.min(by_records).min(by_memory).saturating_sub(self.messages)
    }
}

/// The messages read from one partition.
pub(super) struct Part {
    pub partition: PartitionId,
    pub span: Range<Offset>,
    /// Sorted by offset.
    pub messages: VecDeque<Message>,
    /// The end of the range that was read; when reading backwards, its beginning.
    pub reached: Offset,
}

pub(super) struct PageReader<'a> {
    pub cluster: &'a Cluster,
    pub options: &'a ConsumerOptions,
    pub is_backwards: bool,
    /// The most to return from each partition.
    pub limit: Amount,
    /// The most bytes to keep of each key, value and header.
    pub shown: usize,
}

impl PageReader<'_> {
    /// Reads the first messages of `span`; backwards, the last ones.
    pub async fn read(
        &self,
        topic_partition: &TopicPartition,
        span: Range<Offset>,
    ) -> Result<Part, ApiError> {
        let (messages, reached) = match self.is_backwards {
            true => self.last(topic_partition, span.clone()).await?,
            false => self.first(topic_partition, span.clone()).await?,
        };
        Ok(Part { partition: topic_partition.partition, span, messages, reached })
    }

    async fn first(
        &self,
        partition: &TopicPartition,
        span: Range<Offset>,
    ) -> Result<(VecDeque<Message>, Offset), ApiError> {
        let (mut messages, mut amount) = (VecDeque::new(), Amount::default());
        let take = |record: ConsumedRecord| {
            let offset = record.offset;
            let message = Message::of(&record, self.shown);
            amount.add(&message);
            if !amount.is_within(self.limit) {
                return ControlFlow::Break(offset);
            }
            messages.push_back(message);
            match amount.room(self.limit) {
                0 => ControlFlow::Break(offset.plus(1)),
                _ => ControlFlow::Continue(()),
            }
        };
        let reached = self.cluster.visit_records(partition, span, self.options, take).await?;
        Ok((messages, reached))
    }

    async fn last(
        &self,
        partition: &TopicPartition,
        span: Range<Offset>,
    ) -> Result<(VecDeque<Message>, Offset), ApiError> {
        let (mut messages, mut amount) = (VecDeque::new(), Amount::default());
        let (mut reached, mut window) = (span.end, 1);
        for _ in 0..MAX_WINDOWS {
            if reached <= span.start || window == 0 {
                break;
            }
            let offsets = i64::try_from(window).unwrap_or(i64::MAX);
            let begin = span.start.max(Offset(reached.0.saturating_sub(offsets)));
            let (mut before, mut from) = (VecDeque::new(), begin);
            let take = |record: ConsumedRecord| {
                let message = Message::of(&record, self.shown);
                amount.add(&message);
                before.push_back(message);
                while !amount.is_within(self.limit)
                    && let Some(oldest) = before.pop_front()
                {
                    amount.remove(&oldest);
                    from = Offset(oldest.offset + 1);
                }
                ControlFlow::Continue(())
            };
            self.cluster.visit_records(partition, begin..reached, self.options, take).await?;
            window = next_window(window, before.len(), amount.room(self.limit));
            before.append(&mut messages);
            (messages, reached) = (before, from);
            if from > begin {
                break;
            }
        }
        Ok((messages, reached))
    }
}

/// The number of offsets in which `wanted` records are likely, after `found` in the last `window`.
fn next_window(window: usize, found: usize, wanted: usize) -> usize {
    let most = window.saturating_mul(WINDOW_GROWTH);
    window.saturating_mul(wanted).checked_div(found).map_or(most, |likely| likely.min(most))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_window_is_bounded_by_the_room_left_in_the_page() {
        let limit = Amount { messages: 500, record_bytes: 4_000_000, memory_bytes: 2_000_000 };
        for (window, found, record_bytes, memory_bytes, expected) in [
            (1, 1, 100, 300, 16),
            (256, 256, 100, 300, 244),
            (1, 1, 900_000, 65_000, 3),
            (16, 16, 60_000, 60_000, 16 + 1),
            (1, 1, 5_000_000, 65_000, 0),
            // A compacted log.
            (16, 0, 0, 0, 256),
            (4_096, 400, 100, 300, 1_024),
        ] {
            let amount = Amount {
                messages: found,
                record_bytes: found * record_bytes,
                memory_bytes: found * memory_bytes,
            };
            assert_eq!(next_window(window, found, amount.room(limit)), expected, "{amount:?}");
        }
    }
}
