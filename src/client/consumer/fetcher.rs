//! Fetches records. It sends one request at a time to each leader, for all of its partitions. The
//! position advances as soon as a response is taken, so the next fetch runs while that is decoded.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::task::JoinSet;

use crate::batch;
use crate::cluster::Cluster;
use crate::consumer::{EARLIEST, LATEST, list_offset};
use crate::error::ClientFailure;
use crate::memory::ConsumerMemory;
use crate::options::{ConsumerOptions, Reset};
use ottla_protocol::ApiKey;
use ottla_protocol::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, PartitionData,
};
use ottla_types::{
    ErrorCode, LeaderEpoch, NodeId, Offset, PartitionId, ProducerId, TopicName, TopicPartition,
    guarded,
};

/// The memory that is reserved for a response: a batch of the largest size that brokers take by
/// default. It comes whole, however little the request asks for.
pub(crate) const RESPONSE_BYTES: usize = 1 << 20;
/// The pause after a fetch that found nothing and could not be a long poll.
pub(crate) const POLL_PAUSE: Duration = Duration::from_millis(200);

/// One partition's part of a fetch response.
#[derive(Debug)]
pub(crate) struct Fetched {
    pub(crate) topic_partition: TopicPartition,
    /// The first batch may begin before this offset.
    pub(crate) from: Offset,
    pub(crate) records: Bytes,
    /// The producers of aborted transactions in these records, with the transactions' first
    /// offsets.
    pub(crate) aborted: Vec<(ProducerId, Offset)>,
}

type FetchOffsets = BTreeMap<TopicPartition, Offset>;
type FetchOutcome = (NodeId, FetchOffsets, Result<FetchResponse, ClientFailure>);

#[derive(Debug)]
pub(super) struct Fetcher {
    cluster: Arc<Cluster>,
    options: ConsumerOptions,
    positions: BTreeMap<TopicPartition, Position>,
    /// The parts of the last response that were not returned yet.
    fetched: VecDeque<Fetched>,
    in_flight: JoinSet<FetchOutcome>,
    busy_leaders: BTreeSet<NodeId>,
    /// The positions that were chosen because the old ones were not in the log, until somebody takes note.
    pub(super) resets: FetchOffsets,
}

/// The next position to read in a partition.
#[derive(Debug, Clone, Copy)]
struct Position {
    offset: Offset,
    /// The epoch of the last batch that was read.
    last_epoch: LeaderEpoch,
}

impl Fetcher {
    pub(super) fn new(
        cluster: Arc<Cluster>,
        options: ConsumerOptions,
        positions: Vec<(TopicPartition, Offset)>,
    ) -> Self {
        let positions = positions
            .into_iter()
            .map(|(topic_partition, offset)| {
                (topic_partition, Position { offset, last_epoch: LeaderEpoch::NONE })
            })
            .collect();
        Self {
            cluster,
            options,
            positions,
            fetched: VecDeque::new(),
            in_flight: JoinSet::new(),
            busy_leaders: BTreeSet::new(),
            resets: BTreeMap::new(),
        }
    }

    /// Waits for the next records of some partition. May be dropped and called again: a position
    /// advances only when its records are queued, so what is dropped is fetched again.
    pub(super) async fn next(&mut self) -> Result<Fetched, ClientFailure> {
        loop {
            if let Some(fetched) = self.fetched.pop_front() {
                return Ok(fetched);
            }
            let has_orphans = self.fetch_from_free_leaders();
            let backoff = self.options.retry_backoff;
            tokio::select! {
                biased;
                Some(outcome) = self.in_flight.join_next() => {
                    let failed = |error| ClientFailure::Batch(format!("fetching failed: {error}"));
                    self.handle_response(outcome.map_err(failed)?).await?;
                }
                () = tokio::time::sleep(backoff), if has_orphans => self.refresh_leaders().await?,
                else => std::future::pending().await,
            }
            if !self.options.memory.as_ref().is_some_and(|memory| memory.pressure.is_high()) {
                self.fetch_from_free_leaders();
            }
        }
    }

    /// Drops all that it has fetched or is fetching. Those records and the `unread` ones, which it has
    /// returned before, are fetched again when they are wanted.
    pub(super) fn rewind(&mut self, unread: impl Iterator<Item = (TopicPartition, Offset)>) {
        self.in_flight = JoinSet::new();
        self.busy_leaders.clear();
        let queued = self.fetched.drain(..).map(|it| (it.topic_partition, it.from));
        for (topic_partition, offset) in queued.chain(unread) {
            if let Some(position) = self.positions.get_mut(&topic_partition)
                && offset < position.offset
            {
                *position = Position { offset, last_epoch: LeaderEpoch::NONE };
            }
        }
    }

    /// Sends a fetch to each leader without a pending one. Returns true if some partitions have no
    /// known leader.
    fn fetch_from_free_leaders(&mut self) -> bool {
        let mut has_orphans = false;
        let mut by_leader: BTreeMap<NodeId, Vec<(TopicPartition, LeaderEpoch)>> = BTreeMap::new();
        for topic_partition in self.positions.keys() {
            let known = self.cluster.partition(&topic_partition.topic, topic_partition.partition);
            match known.and_then(|known| Some((known.leader?, known.leader_epoch))) {
                Some((leader, epoch)) => {
                    by_leader.entry(leader).or_default().push((topic_partition.clone(), epoch));
                }
                None => has_orphans = true,
            }
        }
        for (leader, partitions) in by_leader {
            if self.busy_leaders.contains(&leader) {
                continue;
            }
            let request = self.request(&partitions);
            let (cluster, memory) = (self.cluster.clone(), self.options.memory.clone());
            let with_offset = |(name, _)| self.positions.get(&name).map(|at| (name, at.offset));
            let offsets: FetchOffsets = partitions.into_iter().filter_map(with_offset).collect();
            self.busy_leaders.insert(leader);
            self.in_flight.spawn(async move {
                let response = match memory {
                    Some(memory) => fetch_within(&memory, &cluster, leader, request).await,
                    None => fetch(&cluster, leader, &request).await,
                };
                (leader, offsets, response)
            });
        }
        has_orphans
    }

    fn request(&self, partitions: &[(TopicPartition, LeaderEpoch)]) -> FetchRequest {
        let metadata = self.cluster.metadata();
        let mut topics: BTreeMap<&TopicName, Vec<FetchPartition>> = BTreeMap::new();
        for (topic_partition, epoch) in partitions {
            let Some(position) = self.positions.get(topic_partition) else { continue };
            topics.entry(&topic_partition.topic).or_default().push(FetchPartition {
                partition: topic_partition.partition.0,
                current_leader_epoch: epoch.0,
                fetch_offset: position.offset.0,
                last_fetched_epoch: position.last_epoch.0,
                partition_max_bytes: self.options.max_partition_fetch_bytes,
                ..Default::default()
            });
        }
        FetchRequest {
            max_wait_ms: i32::try_from(self.options.fetch_max_wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: self.options.fetch_min_bytes,
            max_bytes: self.options.fetch_max_bytes,
            isolation_level: i8::from(self.options.is_read_committed),
            rack_id: self.options.rack.as_str().into(),
            topics: topics
                .into_iter()
                .map(|(topic, partitions)| FetchTopic {
                    topic: topic.as_str().into(),
                    topic_id: metadata
                        .topics
                        .get(topic)
                        .map(|known| known.id.0)
                        .unwrap_or_default(),
                    partitions,
                })
                .collect(),
            ..Default::default()
        }
    }

    async fn handle_response(
        &mut self,
        (leader, requested, result): FetchOutcome,
    ) -> Result<(), ClientFailure> {
        self.busy_leaders.remove(&leader);
        let response = match result.and_then(|response| {
            ClientFailure::check(response.error_code, None)?;
            Ok(response)
        }) {
            Ok(response) => response,
            Err(failure) if failure.is_retriable() => {
                tokio::time::sleep(self.options.retry_backoff).await;
                return self.refresh_leaders().await;
            }
            Err(failure) => return Err(failure),
        };
        let mut must_look = false;
        for (topic_partition, data) in self.by_name(&requested, response) {
            match ErrorCode::from_code(data.error_code) {
                Some(ErrorCode::None) => self.take(topic_partition, data)?,
                Some(ErrorCode::OffsetOutOfRange) => self.reset(&topic_partition).await?,
                Some(code) if code.is_retriable() => must_look = true,
                _ => {
                    return ClientFailure::check(
                        data.error_code,
                        Some(&format!("cannot read {topic_partition}")),
                    );
                }
            }
        }
        if must_look {
            tokio::time::sleep(self.options.retry_backoff).await;
            self.refresh_leaders().await?;
        }
        Ok(())
    }

    /// Maps the partitions of a response to the names in the request.
    fn by_name(
        &self,
        requested: &FetchOffsets,
        response: FetchResponse,
    ) -> Vec<(TopicPartition, PartitionData)> {
        let metadata = self.cluster.metadata();
        let mut named = Vec::new();
        for topic in response.responses {
            let by_id = metadata
                .topics
                .iter()
                .find(|(_, known)| !topic.topic_id.is_nil() && known.id.0 == topic.topic_id)
                .map(|(name, _)| name.clone());
            let name = by_id.unwrap_or_else(|| TopicName::new(&topic.topic));
            for data in topic.partitions {
                let partition = PartitionId(data.partition_index);
                let topic_partition = TopicPartition { topic: name.clone(), partition };
                // After a leader change two fetches may be in flight. The first answer has moved the position.
                let position = self.positions.get(&topic_partition);
                if position.is_some_and(|at| requested.get(&topic_partition) == Some(&at.offset)) {
                    named.push((topic_partition, data));
                }
            }
        }
        named
    }

    /// Queues records and advances the position past them.
    fn take(
        &mut self,
        topic_partition: TopicPartition,
        data: PartitionData,
    ) -> Result<(), ClientFailure> {
        let Some(position) = self.positions.get_mut(&topic_partition) else { return Ok(()) };
        // The leader's log ends before this position: it was truncated in an unclean election.
        if data.diverging_epoch.end_offset >= 0 {
            let end = Offset(data.diverging_epoch.end_offset);
            let (before, what) =
                (position.offset, format!("{topic_partition} was truncated at offset {end}"));
            self.reset_to(topic_partition, end);
            // As Kafka's LogTruncationException.
            if self.options.reset == Reset::None {
                let code = ErrorCode::OffsetOutOfRange;
                return Err(ClientFailure::Refused { code, message: Some(what) });
            }
            eprintln!("WARN {what}: reading goes on from there instead of {before}");
            return Ok(());
        }
        let records = data.records.unwrap_or_default().held;
        let Some((next, epoch)) = batch::end_of(&records)? else { return Ok(()) };
        let fetched = Fetched {
            topic_partition,
            from: position.offset,
            records,
            aborted: data
                .aborted_transactions
                .unwrap_or_default()
                .iter()
                .map(|aborted| (ProducerId(aborted.producer_id), Offset(aborted.first_offset)))
                .collect(),
        };
        position.offset = position.offset.max(next);
        position.last_epoch = epoch;
        self.fetched.push_back(fetched);
        Ok(())
    }

    /// Chooses a new position, because the old one is not or no longer in the log.
    async fn reset(&mut self, topic_partition: &TopicPartition) -> Result<(), ClientFailure> {
        let to = match self.options.reset {
            Reset::Earliest => EARLIEST,
            Reset::Latest => LATEST,
            Reset::None => {
                return Err(ClientFailure::Refused {
                    code: ErrorCode::OffsetOutOfRange,
                    message: Some(format!(
                        "the offset to read {topic_partition} from is not in its log"
                    )),
                });
            }
        };
        let offset = list_offset(&self.cluster, topic_partition, to, &self.options).await?;
        self.reset_to(topic_partition.clone(), offset);
        Ok(())
    }

    fn reset_to(&mut self, topic_partition: TopicPartition, offset: Offset) {
        let position = Position { offset, last_epoch: LeaderEpoch::NONE };
        self.positions.insert(topic_partition.clone(), position);
        self.resets.insert(topic_partition.clone(), offset);
        // This ends the wait for records, so that the caller learns of it.
        let (records, aborted) = Default::default();
        self.fetched.push_back(Fetched { topic_partition, from: offset, records, aborted });
    }

    /// Refreshes the leaders. It is no error if no broker answers: the cluster may come back.
    async fn refresh_leaders(&mut self) -> Result<(), ClientFailure> {
        let topics: BTreeSet<TopicName> =
            self.positions.keys().map(|partition| partition.topic.clone()).collect();
        let topics: Vec<TopicName> = topics.into_iter().collect();
        match self.cluster.refresh(Some(&topics), false).await {
            Err(failure) if !failure.is_retriable() => Err(failure),
            _ => Ok(()),
        }
    }
}

async fn fetch(
    cluster: &Cluster,
    leader: NodeId,
    request: &FetchRequest,
) -> Result<FetchResponse, ClientFailure> {
    Ok(cluster.broker(leader).await?.poll(request).await?)
}

/// Fetches once there is memory for the response. Its records keep that memory reserved.
async fn fetch_within(
    memory: &ConsumerMemory,
    cluster: &Cluster,
    leader: NodeId,
    mut request: FetchRequest,
) -> Result<FetchResponse, ClientFailure> {
    // First, so that a throttled consumer holds no memory that others need.
    cluster.wait_for_throttle(ApiKey::Fetch).await;
    let mut reservation = memory.fetched.reserve(RESPONSE_BYTES).await;
    let long_poll = memory.long_polls.try_acquire().ok();
    if long_poll.is_none() {
        request.max_wait_ms = 0;
    }
    let mut response = fetch(cluster, leader, &request).await?;
    let partitions = response.responses.iter_mut().flat_map(|topic| &mut topic.partitions);
    let records = partitions.filter_map(|data| data.records.as_mut()).map(|it| &mut it.held);
    let records: Vec<&mut Bytes> = records.filter(|records| !records.is_empty()).collect();
    reservation.resize(records.iter().map(|records| records.len()).sum());
    if records.is_empty() && long_poll.is_none() {
        tokio::time::sleep(POLL_PAUSE).await;
    }
    // All are slices of one frame.
    let reservation = Arc::new(reservation);
    for records in records {
        *records = guarded(std::mem::take(records), Arc::clone(&reservation));
    }
    Ok(response)
}
