//! Fetch (key 1), versions 4-18, for consumers and followers alike.
//!
//! Phase one updates the fetch session (KIP-227). Reading and the long poll come after it, once the
//! requests before this one are answered, and hold up no other request. Records are never null, as
//! librdkafka refuses that: an empty set is sent.
//!
//! `session` keeps the incremental sessions.

pub(crate) mod session;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;

use crate::dispatch::{Call, Handler, Outcome};
use crate::leaders::Leaders;
use crate::records::list_offsets::isolation;
use ottla_metadata::MetadataSource;
use ottla_node::background::lost_brokers::LostBrokers;
use ottla_node::security::Rights;
use ottla_protocol::codec::{Records, Str};
use ottla_protocol::messages::fetch::{
    AbortedTransaction, FetchRequest, FetchResponse, FetchableTopicResponse, PartitionData,
};
use ottla_replication::{
    Comparison, FetchPartition, FetchSpec, FetchedPartition, IdleWatch, Replicas, Service,
};
use ottla_security::acl::Operation;
use ottla_types::{
    BrokerEpoch, Clock, ErrorCode, LeaderEpoch, NodeId, Offset, PartitionId, TopicId,
    TopicIdPartition, TopicName, TopicPartition,
};

use session::{Context, Entered, SentOffsets, SessionRequest, Sessions, WantedPartition};

/// A consumer far behind asks for up to 50 MB, and many may catch up at once.
const HELD_BYTES: usize = 64 << 10;

/// The pause between two looks for abandoned sessions.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(15);

/// Ends abandoned sessions, until the node stops. Otherwise each append to their partitions would go on waking them.
pub(crate) async fn expire_fetch_sessions(sessions: Arc<Mutex<Sessions>>, clock: Arc<dyn Clock>) {
    loop {
        tokio::time::sleep(EXPIRY_INTERVAL).await;
        sessions.lock().expire(clock.monotonic());
    }
}

pub(crate) struct Fetch {
    pub replicas: Arc<Replicas>,
    /// Maps topic ids to names.
    pub metadata: Arc<dyn MetadataSource>,
    /// Endpoints for clients whose metadata is old.
    pub leaders: Leaders,
    pub sessions: Arc<Mutex<Sessions>>,
    /// For the age of sessions.
    pub clock: Arc<dyn Clock>,
    /// `fetch.max.bytes`: no answer is larger, unless its first batch is.
    pub max_bytes: usize,
    pub lost_brokers: Arc<LostBrokers>,
}

impl Handler for Fetch {
    type Request = FetchRequest;

    async fn handle(self: Arc<Self>, call: Call<FetchRequest>) -> Outcome<FetchResponse> {
        let Call { context, version, request, rights } = call;
        let replica = replica(&request, version);
        let is_broker =
            || rights.as_ref().is_none_or(|it| it.sees_cluster(Operation::ClusterAction));
        let is_replica = replica.is_some() && is_broker();
        context.is_follower.store(is_replica, Ordering::Relaxed);
        let (wanted, unknown) = self.wanted(&request, version);
        let session_epoch = if version >= 7 { request.session_epoch } else { session::FINAL_EPOCH };
        // A session must not begin or go on without a partition that the client believes to be in
        // it: the client would never ask for it again.
        let epoch = match (unknown.is_empty(), session_epoch) {
            (true, epoch) | (false, epoch @ session::FINAL_EPOCH) => epoch,
            (false, session::INITIAL_EPOCH) => session::FINAL_EPOCH,
            (false, _) => return Outcome::Now(refused(ErrorCode::FetchSessionTopicIdError)),
        };
        let session_request = SessionRequest {
            session_id: if version >= 7 { request.session_id } else { session::NO_SESSION },
            epoch,
            owner: Arc::clone(&context.principal),
            is_replica,
            wanted,
            forgotten: self.forgotten(&request, version),
        };
        let received_at = self.clock.monotonic();
        let entered = self.sessions.lock().enter(session_request, received_at);
        let Entered { context: session, mut wanted, idle } = match entered {
            Ok(entered) => entered,
            Err(error) => return Outcome::Now(refused(error)),
        };
        // A session goes on with partitions that the client may not read any more, so each is looked at
        // every time.
        let mut may = allowed(rights.as_ref(), replica.is_some(), &wanted);
        let mut spec = FetchSpec {
            replica,
            // An unknown topic id is answered at once, so that the client can look for newer
            // metadata.
            max_wait: match unknown.is_empty() && may.iter().all(|may| *may) {
                true => Duration::from_millis(request.max_wait_ms.max(0).unsigned_abs().into()),
                false => Duration::ZERO,
            },
            min_bytes: usize::try_from(request.min_bytes).unwrap_or(0),
            max_bytes: usize::try_from(request.max_bytes).unwrap_or(0).min(self.max_bytes),
            // Followers get only what was checked byte for byte.
            held_bytes: replica.is_none().then_some(HELD_BYTES),
            isolation: isolation(request.isolation_level),
            // Before version 11 a consumer cannot name its rack, and reads from leaders only.
            client_rack: (version >= 11).then(|| Arc::from(&*request.rack_id)),
            // It marks a repair, for which the cleaner waits.
            every_batch: request.cluster_id.is_some() && is_broker(),
            partitions: Vec::with_capacity(wanted.len()),
        };
        let readable = wanted.iter().zip(&may).filter(|(_, may)| **may);
        spec.partitions.extend(readable.map(|(it, _)| to_fetch(it)));
        Outcome::in_turn(async move {
            // Other long polls may have come first: the client does not wait for their sum.
            let waited = self.clock.monotonic().since(received_at);
            spec.max_wait = spec.max_wait.saturating_sub(waited);
            if replica.is_none() {
                let topic_partitions =
                    || wanted.iter().map(|wanted| wanted.topic_partition.clone()).collect();
                let reads_anywhere = spec.client_rack.is_some();
                let service = if reads_anywhere { Service::Reading } else { Service::Leading };
                self.replicas.until_in(service, topic_partitions, spec.max_wait).await;
            }
            let comparisons = wanted.iter().filter_map(|it| {
                it.comparison.map(|comparison| (it.topic_partition.clone(), comparison))
            });
            let comparisons = comparisons.collect();
            let join = |moved: &[usize]| {
                let mut joining = self.sessions.lock().wake(session.session_id(), moved);
                // What the client may not read any more is refused with its next request.
                let mut may = allowed(rights.as_ref(), replica.is_some(), &joining).into_iter();
                joining.retain(|_| may.next() == Some(true));
                wanted.extend_from_slice(&joining);
                joining.iter().map(to_fetch).collect()
            };
            let mut fetched =
                self.replicas.fetch_comparing(spec, comparisons, idle.as_deref(), join).await;
            may.resize(wanted.len(), true);
            if replica.is_none()
                && let Some(first) = fetched.first_mut()
                && self.lost_brokers.is_news(&context.lost_brokers_reported)
            {
                // Every client then refreshes its metadata, and finds out which brokers it waits
                // for in vain.
                *first = FetchedPartition::failed(ErrorCode::NotLeaderOrFollower, None);
            }
            let fetched = with_refusals(fetched, &may);
            if let Some(idle) = &idle {
                self.note_idle(session, idle, &wanted, &fetched);
            }
            let mut response = self.response(session, &wanted, fetched, unknown, version);
            self.leaders.complete_fetch(&mut response, version, &context.listener);
            response
        })
    }
}

/// Tells for each partition if the client may read it. Followers need another right.
fn allowed(rights: Option<&Rights>, is_replica: bool, wanted: &[WantedPartition]) -> Vec<bool> {
    let Some(rights) = rights else { return vec![true; wanted.len()] };
    if is_replica {
        return vec![rights.cluster(Operation::ClusterAction); wanted.len()];
    }
    let mut last: Option<(&TopicName, bool)> = None;
    let may = wanted.iter().map(|wanted| {
        let topic = &wanted.topic_partition.topic;
        match last {
            Some((known, may)) if known == topic => may,
            _ => {
                let may = rights.topic(Operation::Read, topic);
                last = Some((topic, may));
                may
            }
        }
    });
    may.collect()
}

/// Puts refusals in the places of the partitions that were not read.
fn with_refusals(fetched: Vec<FetchedPartition>, may: &[bool]) -> Vec<FetchedPartition> {
    if fetched.len() == may.len() {
        return fetched;
    }
    let mut fetched = fetched.into_iter();
    let refused = || FetchedPartition::failed(ErrorCode::TopicAuthorizationFailed, None);
    may.iter().filter_map(|may| if *may { fetched.next() } else { Some(refused()) }).collect()
}

/// Answers a request whose session is refused.
fn refused(error: ErrorCode) -> FetchResponse {
    FetchResponse { error_code: error.code(), ..Default::default() }
}

/// Returns the replica that fetches, with the epoch that it claims; `None` for a consumer.
pub(super) fn replica(request: &FetchRequest, version: i16) -> Option<(NodeId, BrokerEpoch)> {
    let (id, epoch) = match version {
        15.. => (request.replica_state.replica_id, request.replica_state.replica_epoch),
        _ => (request.replica_id, -1),
    };
    (id >= 0).then_some((NodeId(id), BrokerEpoch(epoch)))
}

fn to_fetch(wanted: &WantedPartition) -> FetchPartition {
    FetchPartition {
        topic_partition: wanted.topic_partition.clone(),
        topic_id: wanted.id.topic_id,
        fetch_offset: wanted.fetch_offset,
        log_start_offset: wanted.log_start_offset,
        last_fetched_epoch: wanted.last_fetched_epoch,
        current_leader_epoch: wanted.current_leader_epoch,
        max_bytes: usize::try_from(wanted.max_bytes).unwrap_or(0),
    }
}

impl Fetch {
    fn name(&self, name: &Str, id: TopicId, version: i16) -> Option<TopicName> {
        match version {
            13.. => Some(self.metadata.image().topic_by_id(id)?.name.clone()),
            _ => Some(TopicName::new(name)),
        }
    }

    /// Returns the requested partitions, and apart from them those of unknown topic ids.
    fn wanted(
        &self,
        request: &FetchRequest,
        version: i16,
    ) -> (Vec<WantedPartition>, Vec<TopicIdPartition>) {
        let count = request.topics.iter().map(|topic| topic.partitions.len()).sum();
        let mut wanted = Vec::with_capacity(count);
        let mut unknown = Vec::new();
        for topic in &request.topics {
            let topic_id = TopicId(topic.topic_id);
            let name = self.name(&topic.topic, topic_id, version);
            for requested in &topic.partitions {
                let id = TopicIdPartition { topic_id, partition: PartitionId(requested.partition) };
                let Some(name) = &name else {
                    unknown.push(id);
                    continue;
                };
                wanted.push(WantedPartition {
                    topic_partition: TopicPartition::new(name.clone(), requested.partition),
                    id,
                    fetch_offset: Offset(requested.fetch_offset),
                    log_start_offset: Offset(requested.log_start_offset),
                    last_fetched_epoch: LeaderEpoch(requested.last_fetched_epoch),
                    comparison: Comparison::of(requested),
                    current_leader_epoch: LeaderEpoch(requested.current_leader_epoch),
                    max_bytes: requested.partition_max_bytes,
                    number: 0,
                });
            }
        }
        (wanted, unknown)
    }

    fn forgotten(&self, request: &FetchRequest, version: i16) -> Vec<TopicPartition> {
        let mut topic_partitions = Vec::new();
        for topic in &request.forgotten_topics_data {
            let topic_id = TopicId(topic.topic_id);
            let name = self.name(&topic.topic, topic_id, version);
            topic_partitions.extend(topic.partitions.iter().filter_map(|&index| match &name {
                Some(name) => Some(TopicPartition::new(name.clone(), index)),
                None => {
                    let id = TopicIdPartition { topic_id, partition: PartitionId(index) };
                    self.sessions.lock().name_of(request.session_id, id)
                }
            }));
        }
        topic_partitions
    }

    fn response(
        &self,
        session: Context,
        wanted: &[WantedPartition],
        fetched: Vec<FetchedPartition>,
        unknown: Vec<TopicIdPartition>,
        version: i16,
    ) -> FetchResponse {
        let mut response = FetchResponse { session_id: session.session_id(), ..Default::default() };
        for (wanted, fetched) in wanted.iter().zip(fetched) {
            if self.is_mentioned(session, wanted, &fetched) {
                let data = partition_data(wanted.topic_partition.partition, fetched);
                push(
                    &mut response,
                    &wanted.topic_partition.topic,
                    wanted.id.topic_id,
                    data,
                    version,
                );
            }
        }
        for id in unknown {
            let mut data = empty(id.partition);
            data.error_code = ErrorCode::UnknownTopicId.code();
            push(&mut response, &TopicName::new(""), id.topic_id, data, version);
        }
        response
    }

    /// Marks those partitions as idle in which nothing is new for the reader, now that it hears of the last news.
    fn note_idle(
        &self,
        session: Context,
        idle: &IdleWatch,
        wanted: &[WantedPartition],
        fetched: &[FetchedPartition],
    ) {
        let id = session.session_id();
        let now = self.clock.monotonic();
        let found = wanted.iter().zip(fetched).filter(|(_, fetched)| fetched.is_idle);
        for (WantedPartition { topic_partition, number, .. }, _) in found {
            if self.sessions.lock().contains(id, *number)
                && let Ok(partition) = self.replicas.partition(topic_partition)
                && idle.watch(*number, &partition)
            {
                self.sessions.lock().mark_idle(id, *number, now);
            }
        }
    }

    fn is_mentioned(
        &self,
        session: Context,
        wanted: &WantedPartition,
        fetched: &FetchedPartition,
    ) -> bool {
        let sent = SentOffsets {
            high_watermark: fetched.high_watermark,
            log_start_offset: fetched.log_start_offset,
        };
        // A consumer that could not reach the replica that it was sent to has to be told of one
        // again.
        let must_hear = !fetched.error.is_none()
            || fetched.diverging_epoch.is_some()
            || fetched.preferred_read_replica.is_some();
        let has_records = fetched.size_bytes() > 0;
        let note =
            |id| self.sessions.lock().is_news(id, wanted.number, sent, has_records, must_hear);
        match session {
            Context::Sessionless => true,
            Context::New(id) => {
                note(id);
                true
            }
            Context::Incremental(id) => note(id),
        }
    }
}

/// Adds `data` under its topic; neighbours of one topic share an entry.
fn push(
    response: &mut FetchResponse,
    topic: &TopicName,
    topic_id: TopicId,
    data: PartitionData,
    version: i16,
) {
    let by_id = version >= 13;
    let is_same = |last: &FetchableTopicResponse| match by_id {
        true => last.topic_id == topic_id.0,
        false => &*last.topic == topic.as_str(),
    };
    match response.responses.last_mut().filter(|last| is_same(last)) {
        Some(last) => last.partitions.push(data),
        None => response.responses.push(FetchableTopicResponse {
            topic: if by_id { Str::default() } else { topic.as_str().into() },
            topic_id: if by_id { topic_id.0 } else { Default::default() },
            partitions: vec![data],
        }),
    }
}

fn empty(partition: PartitionId) -> PartitionData {
    PartitionData {
        partition_index: partition.0,
        high_watermark: -1,
        last_stable_offset: -1,
        log_start_offset: -1,
        records: Some(Records::default()),
        preferred_read_replica: -1,
        ..Default::default()
    }
}

fn partition_data(partition: PartitionId, fetched: FetchedPartition) -> PartitionData {
    let mut data = empty(partition);
    data.error_code = fetched.error.code();
    data.high_watermark = fetched.high_watermark.0;
    data.last_stable_offset = fetched.last_stable_offset.0;
    data.log_start_offset = fetched.log_start_offset.0;
    data.removed_tombstones = fetched.removed_tombstones.to_field();
    data.compaction_basis = fetched.compaction_basis.to_field();
    data.records = Some(Records { held: fetched.records, unread: fetched.unread });
    if let Some(diverging) = fetched.diverging_epoch {
        data.diverging_epoch.epoch = diverging.epoch.0;
        data.diverging_epoch.end_offset = diverging.end_offset.0;
    }
    if let Some(current) = fetched.current_leader {
        data.current_leader.leader_id = current.leader.unwrap_or(NodeId::NONE).0;
        data.current_leader.leader_epoch = current.leader_epoch.0;
    }
    data.aborted_transactions = fetched.aborted.map(|aborted| {
        let aborted = aborted.into_iter();
        aborted
            .map(|aborted| AbortedTransaction {
                producer_id: aborted.producer_id.0,
                first_offset: aborted.first_offset.0,
            })
            .collect()
    });
    data.preferred_read_replica = fetched.preferred_read_replica.unwrap_or(NodeId::NONE).0;
    data
}
