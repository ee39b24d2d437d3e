//! The task of one partition. It sends batches in order, several at a time without waiting for
//! answers. If one fails, it first awaits the answers to those after it. Then it sends all batches
//! that may be retried, in their old order and before anything new. An idempotent producer's
//! sequence numbers stay with the batch, so that the broker recognises duplicates.

use std::collections::VecDeque;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;

use crate::error::ClientFailure;
use crate::options::Acks;
use crate::producer::accumulator::{Accumulator, Next, OpenBatch};
use crate::producer::sealed::{Identity, SealedBatch, Sequence, Verdict, judge};
use crate::producer::{Delivery, Shared};
use ottla_net::client::BrokerClient;
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_protocol::messages::produce::{
    PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData,
};
use ottla_types::{
    ErrorCode, LeaderEpoch, Monotonic, NodeId, Offset, ProducerEpoch, ProducerId, TopicPartition,
};

/// Sends the batches of the accumulator until it is closed and empty.
pub(super) async fn run(
    shared: Arc<Shared>,
    topic_partition: TopicPartition,
    accumulator: Arc<Accumulator>,
) {
    Lane {
        shared,
        topic_partition,
        accumulator,
        sequence: None,
        waiting: VecDeque::new(),
        in_flight: VecDeque::new(),
        leader_connection: None,
    }
    .run()
    .await;
}

struct Lane {
    shared: Arc<Shared>,
    topic_partition: TopicPartition,
    accumulator: Arc<Accumulator>,
    /// `None` until the producer has its id.
    sequence: Option<Sequence>,
    /// Failed batches in order, to be sent before anything new.
    waiting: VecDeque<SealedBatch>,
    in_flight: VecDeque<InFlight>,
    /// The connection in use. It is kept as long as possible, so that batches cannot overtake each
    /// other.
    leader_connection: Option<LeaderConnection>,
}

struct InFlight {
    batch: SealedBatch,
    response: BoxFuture<'static, Result<Offset, ClientFailure>>,
}

impl InFlight {
    fn failed(batch: SealedBatch, failure: ClientFailure) -> Self {
        Self { batch, response: std::future::ready(Err(failure)).boxed() }
    }
}

struct LeaderConnection {
    leader: NodeId,
    epoch: LeaderEpoch,
    connection: Arc<BrokerClient>,
}

impl Lane {
    async fn run(mut self) {
        loop {
            let wait = match self.send_what_is_due().await {
                Next::Closed if self.in_flight.is_empty() => return,
                Next::Wait(wait) => Some(wait),
                Next::Batch(_) | Next::Nothing | Next::Closed => None,
            };
            let accumulator = self.accumulator.clone();
            let linger = async {
                match wait {
                    Some(wait) => tokio::time::sleep(wait).await,
                    None => std::future::pending().await,
                }
            };
            let has_room = self.in_flight.len() < self.shared.options.max_in_flight;
            tokio::select! {
                biased;
                outcome = first_response(&mut self.in_flight), if !self.in_flight.is_empty() => {
                    self.handle_response(outcome).await;
                }
                () = accumulator.bell.notified(), if has_room => {}
                () = linger, if has_room => {}
            }
        }
    }

    /// Sends until nothing is due or enough is in flight. Returns the last answer of the
    /// accumulator.
    async fn send_what_is_due(&mut self) -> Next {
        while self.in_flight.len() < self.shared.options.max_in_flight {
            let batch = match self.waiting.pop_front() {
                Some(batch) => batch,
                None => match self.accumulator.next(self.now()) {
                    Next::Batch(open) => match self.seal(open).await {
                        Some(batch) => batch,
                        None => continue,
                    },
                    other => return other,
                },
            };
            self.send(batch).await;
        }
        Next::Nothing
    }

    /// Numbers and encodes a batch. If that fails, reports the batch as lost.
    async fn seal(&mut self, open: OpenBatch) -> Option<SealedBatch> {
        let mut sequence = match self.sequence {
            Some(sequence) => sequence,
            None => match self.identity(open.created).await {
                Ok(identity) => Sequence::new(identity),
                Err(failure) => {
                    self.lose_open(open, failure);
                    return None;
                }
            },
        };
        let sealed = SealedBatch::new(open, &mut sequence, self.shared.options.compression);
        self.sequence = Some(sequence);
        match sealed {
            Ok(batch) => Some(batch),
            Err((open, error)) => {
                self.lose_open(open, error.into());
                None
            }
        }
    }

    /// Gets a producer id for this lane alone, because order only matters within a partition.
    async fn identity(&mut self, since: Monotonic) -> Result<Identity, ClientFailure> {
        if !self.shared.options.is_idempotent {
            return Ok(Identity::NONE);
        }
        let request = InitProducerIdRequest {
            transactional_id: None,
            transaction_timeout_ms: i32::MAX,
            ..Default::default()
        };
        loop {
            let attempt = self.shared.cluster.call_any(&request, "a producer id", |response| {
                ClientFailure::check(response.error_code, None)?;
                Ok(Identity {
                    id: ProducerId(response.producer_id),
                    epoch: ProducerEpoch(response.producer_epoch),
                })
            });
            match attempt.await {
                Err(failure) if failure.is_retriable() && !self.is_expired(since) => {
                    tokio::time::sleep(self.shared.options.retry_backoff).await;
                }
                outcome => return outcome,
            }
        }
    }

    /// Makes one attempt. An error while sending is handled like a failed answer.
    async fn send(&mut self, mut batch: SealedBatch) {
        batch.attempts += 1;
        match self.transmit(&batch).await {
            Ok(response) => self.in_flight.push_back(InFlight { batch, response }),
            Err(failure) => {
                self.in_flight.push_back(InFlight::failed(batch, failure));
                self.recover().await;
            }
        }
    }

    async fn transmit(
        &mut self,
        batch: &SealedBatch,
    ) -> Result<BoxFuture<'static, Result<Offset, ClientFailure>>, ClientFailure> {
        let connection = self.connection().await?;
        let topic = &self.topic_partition.topic;
        let metadata = self.shared.cluster.metadata();
        let topic_id = metadata.topics.get(topic).map(|known| known.id.0).unwrap_or_default();
        let options = &self.shared.options;
        let request = ProduceRequest {
            acks: options.acks.code(),
            timeout_ms: i32::try_from(options.request_timeout.as_millis()).unwrap_or(i32::MAX),
            topic_data: vec![TopicProduceData {
                name: topic.as_str().into(),
                topic_id,
                partition_data: vec![PartitionProduceData {
                    index: self.topic_partition.partition.0,
                    records: Some(batch.bytes.clone()),
                }],
            }],
            ..Default::default()
        };
        if options.acks == Acks::None {
            connection.send_without_response(&request).await?;
            return Ok(std::future::ready(Ok(Offset::UNKNOWN)).boxed());
        }
        let response = connection.send(&request)?;
        Ok(async move { base_offset(&response.await?) }.boxed())
    }

    /// The connection to the leader in the current metadata.
    async fn connection(&mut self) -> Result<Arc<BrokerClient>, ClientFailure> {
        let TopicPartition { topic, partition } = &self.topic_partition;
        let cluster = &self.shared.cluster;
        let known = match cluster.partition(topic, *partition) {
            Some(known) if known.leader.is_some() => known,
            _ => {
                cluster.refresh(Some(std::slice::from_ref(topic)), false).await?;
                cluster.partition(topic, *partition).ok_or_else(no_leader)?
            }
        };
        let leader = known.leader.ok_or_else(no_leader)?;
        if let Some(current) = &self.leader_connection {
            let is_same = current.leader == leader && current.epoch == known.leader_epoch;
            if is_same && !current.connection.is_closed() {
                return Ok(current.connection.clone());
            }
        }
        let connection = cluster.broker(leader).await?;
        let epoch = known.leader_epoch;
        self.leader_connection =
            Some(LeaderConnection { leader, epoch, connection: connection.clone() });
        Ok(connection)
    }

    async fn handle_response(&mut self, outcome: Result<Offset, ClientFailure>) {
        let Some(InFlight { batch, .. }) = self.in_flight.pop_front() else { return };
        match outcome {
            Ok(offset) => self.delivered(batch, offset),
            Err(failure) => {
                self.in_flight.push_front(InFlight::failed(batch, failure));
                self.recover().await;
            }
        }
    }

    /// Handles a failure. Awaits all answers in flight, decides about each batch, and queues those
    /// to be sent again before everything else.
    async fn recover(&mut self) {
        let mut failed = Vec::new();
        while let Some(InFlight { batch, response }) = self.in_flight.pop_front() {
            failed.push((batch, judge(response.await)));
        }
        let mut recovery = Recovery::default();
        let mut must_look = false;
        for (batch, verdict) in failed {
            let may_try_again = self.may_try_again(&batch);
            match verdict {
                Verdict::Delivered(offset) => self.delivered(batch, offset),
                Verdict::Again(_) if may_try_again => {
                    must_look = true;
                    recovery.keep(batch);
                }
                // It only failed because a batch before it did not arrive.
                Verdict::OutOfSequence(_) if recovery.has_gap() && may_try_again => {
                    recovery.keep(batch);
                }
                Verdict::TooLarge(_) if batch.records.len() > 1 => recovery.split(batch),
                Verdict::Again(failure)
                | Verdict::OutOfSequence(failure)
                | Verdict::TooLarge(failure)
                | Verdict::Lost(failure) => {
                    recovery.lost();
                    self.lose(batch, failure);
                }
            }
        }
        for batch in self.waiting.drain(..) {
            recovery.keep(batch);
        }
        self.prepare(recovery).await;
        if must_look {
            self.refresh_leader().await;
        }
    }

    /// Prepares the batches that are sent again. Those after a lost batch get a new producer id,
    /// because the sequence numbers of the lost one will never be used. Those before it keep their
    /// numbers, because the broker may have them already.
    async fn prepare(&mut self, recovery: Recovery) {
        if recovery.is_lost && self.shared.options.is_idempotent {
            self.sequence = None;
        }
        for Retry { batch, must_split, must_renumber } in recovery.retries {
            let compression = self.shared.options.compression;
            let attempts = batch.attempts;
            let opens = if must_renumber && must_split {
                Vec::from(batch.split())
            } else if must_renumber {
                vec![batch.reopen()]
            } else if must_split {
                for half in batch.split_in_sequence(compression) {
                    match half {
                        Ok(half) => self.waiting.push_back(half),
                        Err((open, error)) => self.lose_open(open, error.into()),
                    }
                }
                continue;
            } else {
                self.waiting.push_back(batch);
                continue;
            };
            for open in opens {
                if let Some(mut sealed) = self.seal(open).await {
                    sealed.attempts = attempts;
                    self.waiting.push_back(sealed);
                }
            }
        }
    }

    fn may_try_again(&self, batch: &SealedBatch) -> bool {
        batch.attempts <= self.shared.options.retries && !self.is_expired(batch.created)
    }

    fn is_expired(&self, created: Monotonic) -> bool {
        self.now().since(created) >= self.shared.options.delivery_timeout
    }

    /// Refreshes the leader after a pause.
    async fn refresh_leader(&mut self) {
        tokio::time::sleep(self.shared.options.retry_backoff).await;
        let topic = std::slice::from_ref(&self.topic_partition.topic);
        // If no broker answers, the next attempt reports it.
        let _ = self.shared.cluster.refresh(Some(topic), false).await;
    }

    fn delivered(&self, batch: SealedBatch, offset: Offset) {
        self.report(batch.tokens(), Ok(offset), batch.size_bytes);
    }

    fn lose(&self, batch: SealedBatch, failure: ClientFailure) {
        self.lose_open(batch.reopen(), failure);
    }

    fn lose_open(&self, open: OpenBatch, failure: ClientFailure) {
        let age = self.now().since(open.created);
        let failure = if failure.is_retriable() && age >= self.shared.options.delivery_timeout {
            ClientFailure::TimedOut {
                what: format!("the acknowledgement of {}", self.topic_partition),
                after: age,
                reason: Some(failure.to_string()),
            }
        } else {
            failure
        };
        let tokens = open.records.iter().map(|record| record.token).collect();
        self.report(tokens, Err(failure), open.size_bytes);
    }

    fn report(&self, tokens: Vec<u64>, outcome: Result<Offset, ClientFailure>, size_bytes: usize) {
        let topic_partition = self.topic_partition.clone();
        self.shared.deliver(Delivery { topic_partition, tokens, outcome }, size_bytes);
    }

    fn now(&self) -> Monotonic {
        self.shared.cluster.clock().monotonic()
    }
}

/// The decisions of a recovery, in the order of the batches.
#[derive(Default)]
struct Recovery {
    retries: Vec<Retry>,
    is_lost: bool,
}

struct Retry {
    batch: SealedBatch,
    must_split: bool,
    must_renumber: bool,
}

impl Recovery {
    fn keep(&mut self, batch: SealedBatch) {
        let must_renumber = self.is_lost && batch.is_numbered();
        self.retries.push(Retry { batch, must_split: false, must_renumber });
    }

    fn split(&mut self, batch: SealedBatch) {
        let must_renumber = self.is_lost && batch.is_numbered();
        self.retries.push(Retry { batch, must_split: true, must_renumber });
    }

    fn lost(&mut self) {
        self.is_lost = true;
    }

    /// True if an earlier batch is missing in the log.
    fn has_gap(&self) -> bool {
        self.is_lost || !self.retries.is_empty()
    }
}

/// Awaits the answer to the oldest request, which stays in the queue.
async fn first_response(in_flight: &mut VecDeque<InFlight>) -> Result<Offset, ClientFailure> {
    match in_flight.front_mut() {
        Some(first) => (&mut first.response).await,
        None => std::future::pending().await,
    }
}

/// The result for the only partition in the response.
fn base_offset(response: &ProduceResponse) -> Result<Offset, ClientFailure> {
    let partition = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partition_responses)
        .next()
        .ok_or(ClientFailure::Unsupported("an answer for this partition"))?;
    let of_record =
        partition.record_errors.iter().find_map(|of| of.batch_index_error_message.as_deref());
    let message = of_record.or(partition.error_message.as_deref());
    ClientFailure::check(partition.error_code, message)?;
    Ok(Offset(partition.base_offset))
}

fn no_leader() -> ClientFailure {
    ClientFailure::Refused { code: ErrorCode::LeaderNotAvailable, message: None }
}
