//! ListOffsets (key 2), versions 1-11: earliest, latest, by time, max timestamp, and the bounds of remote storage.
//!
//! The request's timeout limits only the wait for remote storage. A new leader that does not know yet what lies there
//! answers OFFSET_NOT_AVAILABLE, where Kafka's says that nothing does.
//!
//! Tagged fields of Ottla's own look up what lies at given offsets.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_node::offset_lookups::Lookups;
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopicResponse,
};
use ottla_protocol::own::offset_lookups::{LATER, OffsetLookup};
use ottla_replication::{Isolation, ListOffset, ListOffsetCaller, ListedOffset, Replicas};
use ottla_storage::{Offload, offload};
use ottla_types::{ErrorCode, LeaderEpoch, TimestampMs, TopicName, TopicPartition};

/// Returns the isolation level with that number.
pub(crate) fn isolation(level: i8) -> Isolation {
    match level {
        1 => Isolation::ReadCommitted,
        _ => Isolation::ReadUncommitted,
    }
}

/// Special timestamps, each with the version that introduced it.
const SINCE: [(TimestampMs, i16); 4] = [
    (ListOffset::MAX_TIMESTAMP, 7),
    (ListOffset::EARLIEST_LOCAL, 8),
    (ListOffset::LATEST_TIERED, 9),
    (ListOffset::EARLIEST_PENDING_UPLOAD, 11),
];

pub(crate) struct ListOffsets {
    pub replicas: Arc<Replicas>,
    pub offload: Arc<dyn Offload>,
}

impl Handler for ListOffsets {
    type Request = ListOffsetsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ListOffsetsRequest>,
    ) -> Outcome<ListOffsetsResponse> {
        let Call { request, version, .. } = call;
        Outcome::later(async move {
            if request.replica_id != ListOffsetCaller::DEBUGGER_ID {
                let topic_partitions = || topic_partitions(&request);
                self.replicas.until_leading(topic_partitions, Duration::MAX).await;
            }
            let response = self.respond(&request, version).await;
            self.with_lookups(request, response).await
        })
    }
}

fn topic_partitions(request: &ListOffsetsRequest) -> Vec<TopicPartition> {
    let topic_partitions = request.topics.iter().flat_map(|topic| {
        let name = TopicName::new(&topic.name);
        let partitions = topic.partitions.iter();
        partitions.map(move |it| TopicPartition::new(name.clone(), it.partition_index))
    });
    topic_partitions.collect()
}

impl ListOffsets {
    async fn respond(&self, request: &ListOffsetsRequest, version: i16) -> ListOffsetsResponse {
        let isolation = isolation(request.isolation_level);
        let caller = match request.replica_id {
            0.. => ListOffsetCaller::Replica,
            ListOffsetCaller::DEBUGGER_ID => ListOffsetCaller::Debugger,
            _ => ListOffsetCaller::Consumer(isolation),
        };
        let is_known = |requested: &ListOffsetsPartition| {
            !SINCE
                .iter()
                .any(|(special, since)| special.0 == requested.timestamp && version < *since)
        };
        let all = request.topics.iter().flat_map(|topic| &topic.partitions);
        let known = topic_partitions(request).into_iter().zip(all).filter(|(_, it)| is_known(it));
        let wanted = known.map(|(name, requested)| (name, query(requested, caller))).collect();
        let timeout_ms = u64::try_from(request.timeout_ms).ok().filter(|ms| *ms > 0);
        let listed =
            self.replicas.list_offsets(wanted, timeout_ms.map(Duration::from_millis)).await;
        let mut listed = listed.into_iter();
        let topics = request.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|requested| {
                let found = is_known(requested).then(|| listed.next()).flatten();
                response(requested, found.unwrap_or(Err(ErrorCode::UnsupportedVersion)))
            });
            ListOffsetsTopicResponse { partitions: partitions.collect(), name: topic.name.clone() }
        });
        ListOffsetsResponse { topics: topics.collect(), ..Default::default() }
    }

    /// Adds the lookups in partitions that were answered without an error: the client may describe those, and this
    /// broker leads them.
    async fn with_lookups(
        &self,
        request: ListOffsetsRequest,
        mut response: ListOffsetsResponse,
    ) -> ListOffsetsResponse {
        if request.lookups.is_empty() {
            return response;
        }
        let replicas = Arc::clone(&self.replicas);
        let look_up = move || {
            let answered = response.topics.iter().flat_map(|topic| {
                let fine =
                    topic.partitions.iter().filter(|it| it.error_code == ErrorCode::None.code());
                fine.map(|it| TopicPartition::new(&*topic.name, it.partition_index))
            });
            let (mut answered, mut lookups) = (BTreeSet::from_iter(answered), Lookups::default());
            for lookup in request.lookups {
                let Some(name) =
                    answered.take(&TopicPartition::new(&*lookup.topic, lookup.partition))
                else {
                    continue;
                };
                let values = match replicas.partition(&name) {
                    Ok(partition) if request.looks_up_outcomes => {
                        lookups.outcomes(&partition.log(), &lookup.values)
                    }
                    Ok(partition) => lookups.timestamps(&partition.log(), &lookup.values),
                    Err(_) => vec![LATER; lookup.values.len()],
                };
                response.lookups.push(OffsetLookup { values, ..lookup });
            }
            response
        };
        // The broker stops. Clients ask again for partitions that have no answer.
        offload(&*self.offload, look_up).await.unwrap_or_default()
    }
}

fn query(requested: &ListOffsetsPartition, caller: ListOffsetCaller) -> ListOffset {
    ListOffset {
        timestamp: TimestampMs(requested.timestamp),
        current_leader_epoch: LeaderEpoch(requested.current_leader_epoch),
        caller,
    }
}

fn response(
    requested: &ListOffsetsPartition,
    found: Result<ListedOffset, ErrorCode>,
) -> ListOffsetsPartitionResponse {
    let listed = found.unwrap_or(ListedOffset::NONE);
    ListOffsetsPartitionResponse {
        partition_index: requested.partition_index,
        error_code: found.err().unwrap_or(ErrorCode::None).code(),
        timestamp: listed.timestamp.0,
        offset: listed.offset.0,
        leader_epoch: listed.leader_epoch.0,
    }
}
