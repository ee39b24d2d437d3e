//! Hands each partition of a request to its shard, and answers when all have.

use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::sync::Arc;

use crate::dispatch::{Call, DispatchRow, Handler, Outcome};
use crate::guards::Guarded;
use crate::share_state::apis::StateApi;
use ottla_coordinator::share::command::{StateError, StateOperation};
use ottla_coordinator::share_coordinator::ShareCoordinator;
use ottla_types::share::SharePartitionKey;
use ottla_types::{PartitionId, TopicId};

/// The number of partitions after which other tasks get the worker.
const PARTITIONS_PER_TURN: usize = 128;

const READ_TWICE: &str = "The request reads this partition more than once.";
/// The most partitions whose pages one request reads. Its response holds them all in memory.
const MAX_PAGE_READS: usize = 16;
const TOO_MANY_PAGE_READS: &str = "The request reads the pages of too many partitions.";

struct ShareState<R> {
    coordinator: Arc<ShareCoordinator>,
    api: PhantomData<fn(R)>,
}

pub(super) fn row<R: StateApi + Guarded + Send + 'static>(
    coordinator: &Arc<ShareCoordinator>,
) -> DispatchRow {
    DispatchRow::new(ShareState::<R> { coordinator: Arc::clone(coordinator), api: PhantomData })
}

impl<R: StateApi + Guarded + Send + 'static> Handler for ShareState<R> {
    type Request = R;

    /// Decides in phase one, so the connection's next request does not wait for this one's commit.
    async fn handle(self: Arc<Self>, call: Call<R>) -> Outcome<R::Response> {
        let (group, topics) = call.request.into_partitions();
        let mut read = BTreeSet::new();
        let mut submitted = Vec::with_capacity(topics.len());
        let (mut count, mut page_reads) = (0, 0);
        for (topic_id, partitions) in topics {
            let mut pending = Vec::with_capacity(partitions.len());
            for (partition, requested) in partitions {
                let mut operation = R::operation(&requested);
                if matches!(operation, Ok(StateOperation::ReadPages(..))) {
                    page_reads += 1;
                    if page_reads > MAX_PAGE_READS {
                        operation = Err(StateError::invalid(TOO_MANY_PAGE_READS));
                    }
                }
                // Otherwise a small request could ask for any multiple of what the node holds.
                if matches!(operation, Ok(StateOperation::Read(_)))
                    && !read.insert((topic_id, partition))
                {
                    operation = Err(StateError::invalid(READ_TWICE));
                }
                let key = SharePartitionKey {
                    group: Arc::clone(&group),
                    topic_id: TopicId(topic_id),
                    partition: PartitionId(partition),
                };
                pending.push((partition, operation.map(|it| self.coordinator.submit(&key, it))));
                count += 1;
                if count % PARTITIONS_PER_TURN == 0 {
                    tokio::task::yield_now().await;
                }
            }
            submitted.push((topic_id, pending));
        }
        Outcome::later(async move {
            let mut topics = Vec::with_capacity(submitted.len());
            for (topic_id, pending) in submitted {
                let mut results = Vec::with_capacity(pending.len());
                for (partition, response) in pending {
                    let result = match response {
                        Ok(response) => response.await,
                        Err(error) => Err(error),
                    };
                    results.push((partition, result));
                }
                topics.push((topic_id, results));
            }
            R::response(topics)
        })
    }
}
