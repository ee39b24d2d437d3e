//! Reads all messages that a view of a topic selects, merged by time. For files, which have no
//! pages.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt};

use crate::api::message::{Message, mark_transactions};
use crate::api::messages::{PageParams, Spans, spans};
use crate::api::page_reader::{Amount, PARTITIONS_AT_ONCE, PageReader, Part};
use crate::error::ApiError;
use crate::node::Node;
use crate::rights::UserRights;
use ottla_client::Cluster;
use ottla_types::{ErrorCode, TopicPartition};

/// The most bytes that are read ahead, of all partitions together.
const READ_AHEAD_BYTES: usize = 2 << 20;
const READ_AHEAD_RECORDS: usize = 2_000;
/// A new leader may not know for a moment which records are committed: retry after this pause.
const PAUSE: Duration = Duration::from_millis(100);
const PAUSES: usize = 100;

/// A selection of messages, with the position reached in it.
pub(super) struct Selection {
    cluster: Arc<Cluster>,
    is_backwards: bool,
    /// The ranges that are not read yet.
    left: Spans,
    /// The messages that were read ahead, in the order of output.
    ready: BTreeMap<TopicPartition, VecDeque<Message>>,
    /// The memory of these messages.
    ready_bytes: usize,
    /// The timestamps of next messages for which there was no room. They are read again in their turn.
    postponed: BTreeMap<TopicPartition, i64>,
}

impl Selection {
    /// Selects the messages that match `params` now. Messages written later are not included.
    pub async fn of(
        node: &Node,
        rights: &UserRights,
        topic: &str,
        params: &PageParams,
    ) -> Result<Selection, ApiError> {
        let is_backwards = params.is_backwards()?;
        let cluster = node.client(rights)?;
        let partitions = node.partitions(rights, topic, params.partition)?;
        let (left, unreadable) = spans(&cluster, partitions, params, is_backwards).await?;
        check_readable(&unreadable)?;
        let (ready, postponed) = (BTreeMap::new(), BTreeMap::new());
        Ok(Selection { cluster, is_backwards, left, ready, ready_bytes: 0, postponed })
    }

    /// Returns the next messages, few or many; none at the end.
    pub async fn next(&mut self, node: &Node) -> Result<Vec<Message>, ApiError> {
        self.fill(node, None).await?;
        while let Some(partition) =
            self.turn().filter(|partition| self.postponed.contains_key(partition))
        {
            self.postponed.remove(&partition);
            self.fill(node, Some(&partition)).await?;
        }
        let mut taken = Vec::new();
        while let Some(partition) = self.turn() {
            let Some(queue) = self.ready.get_mut(&partition) else { break };
            taken.extend(queue.pop_front());
            if queue.is_empty() {
                self.ready.remove(&partition);
                // The next partition is unknown until this one's next message has been read.
                if self.left.contains_key(&partition) {
                    break;
                }
            }
        }
        self.ready_bytes -= taken.iter().map(Message::memory_bytes).sum::<usize>();
        Ok(taken)
    }

    /// The partition whose next message comes first.
    fn turn(&self) -> Option<TopicPartition> {
        let ready = self.ready.iter();
        let ready =
            ready.filter_map(|(partition, queue)| Some((partition, queue.front()?.timestamp_ms)));
        let heads = ready.chain(self.postponed.iter().map(|(partition, at)| (partition, *at)));
        let heads = heads.map(|(partition, at)| {
            (if self.is_backwards { at.saturating_neg() } else { at }, partition)
        });
        heads.min().map(|(_, partition)| partition.clone())
    }

    /// Reads until the next message of every partition is known. That of `due` is not postponed.
    async fn fill(&mut self, node: &Node, due: Option<&TopicPartition>) -> Result<(), ApiError> {
        let parts = self.left.len().max(1);
        let (cluster, is_backwards) = (Arc::clone(&self.cluster), self.is_backwards);
        let reader = &PageReader {
            cluster: &cluster,
            options: &node.reading,
            is_backwards,
            limit: Amount {
                messages: (READ_AHEAD_RECORDS / parts).max(20),
                record_bytes: usize::MAX,
                memory_bytes: READ_AHEAD_BYTES / parts,
            },
            shown: usize::MAX,
        };
        let mut pauses = 0;
        loop {
            self.left.retain(|_, span| span.start < span.end);
            let is_known = |partition| {
                self.ready.contains_key(partition) || self.postponed.contains_key(partition)
            };
            let hungry = self.left.iter().filter(|(partition, _)| !is_known(*partition));
            let hungry: Spans =
                hungry.map(|(partition, span)| (partition.clone(), span.clone())).collect();
            if hungry.is_empty() {
                return Ok(());
            }
            let reading = hungry.into_iter().map(|(partition, span)| async move {
                let mut part = reader.read(&partition, span).await?;
                mark_transactions(
                    reader.cluster,
                    partition.topic.as_str(),
                    part.messages.make_contiguous(),
                )
                .await?;
                Ok::<_, ApiError>((partition, part))
            });
            let mut reading = futures::stream::iter(reading).buffered(PARTITIONS_AT_ONCE);
            let mut has_moved = false;
            while let Some((partition, part)) = reading.try_next().await? {
                let is_due = due == Some(&partition);
                has_moved |= self.keep(partition, part, is_due);
            }
            if !has_moved {
                pauses += 1;
                if pauses > PAUSES {
                    let message = "a partition's leader does not show all that it has";
                    return Err(ApiError::kafka(ErrorCode::RequestTimedOut, message));
                }
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    /// Keeps what was read, if there is room. Returns false if reading has not got any further.
    fn keep(&mut self, partition: TopicPartition, mut part: Part, is_due: bool) -> bool {
        let Some(span) = self.left.get_mut(&partition) else { return false };
        if self.is_backwards {
            part.messages.make_contiguous().reverse();
        }
        if let Some(next) = part.messages.front() {
            if self.ready_bytes > READ_AHEAD_BYTES && !is_due {
                self.postponed.insert(partition, next.timestamp_ms);
                return true;
            }
            self.ready_bytes += part.messages.iter().map(Message::memory_bytes).sum::<usize>();
            self.ready.insert(partition, part.messages);
        }
        let edge = if self.is_backwards { &mut span.end } else { &mut span.start };
        std::mem::replace(edge, part.reached) != part.reached
    }
}

/// Fails if partitions have no leader: a file would not show that their messages are missing.
pub(super) fn check_readable(unreadable: &[i32]) -> Result<(), ApiError> {
    if unreadable.is_empty() {
        return Ok(());
    }
    let which: Vec<String> = unreadable.iter().map(i32::to_string).collect();
    Err(ApiError::kafka(
        ErrorCode::LeaderNotAvailable,
        format!(
            "these partitions have no leader, and their messages would be missing: {}. Choose another \
             partition, or start the brokers that have their replicas",
            which.join(", ")
        ),
    ))
}
