//! A transactional producer. Each transaction writes to some partitions, commits an offset of the
//! producer's group, and is committed or aborted. Now and then the producer is replaced in the middle
//! of one, and goes on writing all the same: nobody may ever read that. And now and then the request
//! that ended the transaction before arrives once more, or its marker; or a transaction is aborted while a batch is on its way.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_net::HostPort;
use ottla_protocol::Request;
use ottla_protocol::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use ottla_protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic,
};
use ottla_protocol::messages::end_txn::EndTxnRequest;
use ottla_protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use ottla_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use ottla_protocol::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use ottla_types::{ErrorCode, Offset, ProducerIdAndEpoch, Random};
use std::sync::Arc;
use uuid::Uuid;

use super::produce::{self, Author, Batch};
use super::recorder::OperationIndex;
use super::{Surroundings, TOPIC};
use crate::checker::history::{Acks, Action, Group, Outcome, Process, TransactionId};
use crate::client::Client;

/// The time after which the coordinator aborts a transaction that does not end.
const TIMEOUT_MS: i32 = 3_000;
/// The pause before a request is sent again.
const PAUSE: Duration = Duration::from_millis(40);
/// The most attempts for one request. After that its outcome stays unknown.
const ATTEMPTS: u32 = 25;
/// The most batches in a transaction.
const BATCHES: u64 = 4;
/// One of so many transactions is aborted.
const ABORTED: u64 = 4;
/// In one of so many transactions another producer takes over.
const REPLACED: u64 = 8;

/// One of so many transactions of an old client is aborted while a batch is on its way.
const HASTY: u64 = 5;

/// After one of so many transactions the request that ended it arrives again.
const LATE: u64 = 4;

/// FindCoordinator's numbers for groups and for transactional ids.
const GROUP: i8 = 0;
pub const TRANSACTION: i8 = 1;

/// The generation of a client: which versions of the requests it sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Generation {
    /// It announces its partitions, and its transactions share an epoch.
    Old,
    /// Leaders add the partitions, and each transaction has an epoch.
    New,
}

struct Transactional {
    name: String,
    generation: Generation,
    process: Process,
    author: Author,
    around: Surroundings,
    random: Arc<dyn Random>,
    client: Client,
    producer: Option<ProducerIdAndEpoch>,
    /// The number of records in each partition, in this epoch.
    sequences: BTreeMap<i32, i32>,
    /// True once a batch that may be written was given up. Another batch with its sequence number would count as its
    /// retry, so Kafka's clients write no more in that epoch.
    needs_new_epoch: bool,
    /// The request that ended the last transaction.
    last_end: Option<EndTxnRequest>,
    group: Group,
    transactions: u32,
    number: u32,
}

/// The reason why a request had no success.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Setback {
    Refused(ErrorCode),
    /// No answer: it may have been carried out.
    Silence,
}

/// Works until `until`.
pub async fn run(
    around: Surroundings,
    number: u32,
    generation: Generation,
    until: Duration,
) -> turmoil::Result {
    let name = format!("t{number}");
    let random = around.random(&name);
    let mut producer = Transactional {
        generation,
        process: around.recorder.process(&name),
        author: Author::new(&around, &name, 200 + number, &random),
        client: around.client(&name),
        random,
        producer: None,
        sequences: BTreeMap::new(),
        needs_new_epoch: false,
        last_end: None,
        group: Group(1_000 + number),
        transactions: 0,
        number,
        name,
        around,
    };
    while producer.around.trace.now() < until {
        // Half of the transactions follow at once, before the markers of the last one are written.
        if producer.random.below(2) == 0 {
            let pause_us = producer.random.below(20_000 * producer.around.plan.leisure);
            tokio::time::sleep(Duration::from_micros(pause_us)).await;
        }
        match producer.producer {
            Some(_) if !producer.needs_new_epoch => producer.transaction().await?,
            _ => producer.begin().await,
        }
    }
    Ok(())
}

impl Transactional {
    /// Asks a coordinator, and returns its response unless it names an error.
    async fn ask<R: Request>(
        &mut self,
        key_type: i8,
        key: &str,
        version: Option<i16>,
        request: &R,
        error: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, Setback> {
        let coordinator = self.coordinator(key_type, key).await.ok_or(Setback::Silence)?;
        let connected = self.client.connect(&coordinator).await;
        let answer = match (connected, version) {
            (Ok(connection), Some(version)) => connection.call_at(version, request).await,
            (Ok(connection), None) => connection.call(request).await,
            (Err(error), _) => Err(error),
        };
        let Ok(answer) = answer else {
            self.client.hang_up(&coordinator);
            return Err(Setback::Silence);
        };
        match ErrorCode::from_code(error(&answer)) {
            Some(ErrorCode::None) => Ok(answer),
            other => Err(Setback::Refused(other.unwrap_or(ErrorCode::UnknownServerError))),
        }
    }

    async fn coordinator(&mut self, key_type: i8, key: &str) -> Option<HostPort> {
        let request = FindCoordinatorRequest {
            key_type,
            coordinator_keys: vec![key.into()],
            ..Default::default()
        };
        let any = self.client.any();
        let found = self.client.ask(&any, &request).await.ok()?.coordinators.pop()?;
        let port = u16::try_from(found.port).unwrap_or_default();
        (found.error_code == 0).then(|| HostPort::new(found.host.to_string(), port))
    }

    /// Takes the transactional id.
    async fn begin(&mut self) {
        let mut request = InitProducerIdRequest {
            transactional_id: Some(self.name.as_str().into()),
            transaction_timeout_ms: TIMEOUT_MS,
            ..Default::default()
        };
        // It goes on as itself (KIP-360).
        if let Some(known) = self.producer.filter(|_| self.needs_new_epoch) {
            (request.producer_id, request.producer_epoch) = (known.id.0, known.epoch.0);
        }
        let id = self.name.clone();
        match self.ask(TRANSACTION, &id, None, &request, |answer| answer.error_code).await {
            Ok(answer) => {
                let producer = ProducerIdAndEpoch::new(answer.producer_id, answer.producer_epoch);
                self.around.trace.note(&self.name, format_args!("is {producer:?}"));
                self.set_producer(Some(producer));
            }
            Err(setback) => {
                self.around.trace.note(&self.name, format_args!("is nobody: {setback:?}"));
                if matches!(setback, Setback::Refused(error) if !may_pass(error)) {
                    self.set_producer(None);
                }
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    fn set_producer(&mut self, producer: Option<ProducerIdAndEpoch>) {
        if producer != self.producer {
            self.sequences.clear();
            self.needs_new_epoch = false;
        }
        self.producer = producer;
    }

    /// One transaction, from its first record to its end.
    async fn transaction(&mut self) -> turmoil::Result {
        self.transactions += 1;
        let upper = u64::from(200 + self.number) << 32;
        let transaction = TransactionId(upper | u64::from(self.transactions));
        let mut is_whole = true;
        for _ in 0..=self.random.below(BATCHES) {
            is_whole &= self.write(transaction).await?;
        }
        if self.random.below(REPLACED) == 0 {
            return self.be_replaced(transaction).await;
        }
        self.end_late().await;
        if self.generation == Generation::Old && self.random.below(HASTY) == 0 {
            return self.abort_in_haste(transaction).await;
        }
        let offset = match is_whole && self.random.below(2) == 0 {
            true => self.commit_offset().await,
            false => None,
        };
        let commit = is_whole && self.random.below(ABORTED) > 0;
        let outcome = self.end(transaction, commit).await;
        if let Some(place) = offset {
            let outcome = if commit { outcome } else { Outcome::Failed };
            self.around.recorder.end(place, |action| {
                if let Action::CommitOffset { outcome: unknown, .. } = action {
                    *unknown = outcome;
                }
            });
            self.fetch_offset().await;
        }
        Ok(())
    }

    /// Writes a batch to some partition. Returns false if it may not be there.
    async fn write(
        &mut self,
        transaction: TransactionId,
    ) -> Result<bool, Box<dyn std::error::Error>> {
        let Some(producer) = self.producer.filter(|_| !self.needs_new_epoch) else {
            return Ok(false);
        };
        let partition = self.around.some_partition(&*self.random);
        let Some((topic_id, _)) = self.client.leader(TOPIC, partition).await else {
            return Ok(false);
        };
        if self.generation == Generation::Old && !self.announce(producer, partition).await {
            return Ok(false);
        }
        let sequence =
            self.around.plan.sequence(self.sequences.get(&partition).copied().unwrap_or(0));
        let (values, places) = self.author.write_in(
            &self.around,
            topic_id,
            partition,
            Acks::All,
            Some(producer.id),
            Some(transaction),
        );
        let count = i32::try_from(values.len()).unwrap_or(0);
        let sequence = Some((producer.id, producer.epoch, sequence));
        let batch = Batch { partition, values, sequence };
        let mut is_doubtful = false;
        for _ in 0..ATTEMPTS {
            match self.send(topic_id, &batch).await? {
                Ok(base_offset) => {
                    *self.sequences.entry(partition).or_default() += count;
                    self.around.recorder.answered();
                    for (place, nth) in places.iter().zip(0..) {
                        let offset = Some(base_offset.plus(nth));
                        self.around.recorder.sent(*place, Outcome::Acknowledged(offset));
                    }
                    return Ok(true);
                }
                Err(Setback::Refused(ErrorCode::InvalidTxnState))
                    if self.generation == Generation::New =>
                {
                    // Its epoch belongs to this one transaction, which nobody else can end without
                    // raising it.
                    return Err(format!("{}: its own transaction is not open", self.name).into());
                }
                Err(Setback::Refused(error)) if !may_pass(error) => {
                    is_doubtful |= !produce::is_refusal(error);
                    self.around.trace.note(&self.name, format_args!("may not write: {error:?}"));
                    break;
                }
                Err(Setback::Refused(error)) => is_doubtful |= !produce::is_refusal(error),
                Err(Setback::Silence) => is_doubtful = true,
            }
            tokio::time::sleep(PAUSE).await;
        }
        if is_doubtful {
            self.needs_new_epoch = true;
            self.around.trace.note(&self.name, format_args!("gives up {batch:?}"));
        }
        let outcome = || if is_doubtful { Outcome::Unknown } else { Outcome::Failed };
        places.iter().for_each(|place| self.around.recorder.sent(*place, outcome()));
        Ok(false)
    }

    async fn send(
        &mut self,
        topic_id: Uuid,
        batch: &Batch,
    ) -> Result<Result<Offset, Setback>, Box<dyn std::error::Error>> {
        let Some((_, leader)) = self.client.leader(TOPIC, batch.partition).await else {
            return Ok(Err(Setback::Refused(ErrorCode::NotEnoughReplicas)));
        };
        let batches = std::slice::from_ref(batch);
        let request = produce::transactional(&self.around, &self.name, topic_id, batches)?;
        let version = if self.generation == Generation::Old { 11 } else { 13 };
        let answer = match self.client.connect(&leader).await {
            Ok(connection) => connection.call_at(version, &request).await,
            Err(error) => Err(error),
        };
        Ok(match answer {
            Ok(answer) => produce::answer(&answer, batch.partition).map_err(|error| {
                self.client.forget(TOPIC);
                Setback::Refused(error)
            }),
            Err(_) => {
                self.client.hang_up(&leader);
                self.client.forget(TOPIC);
                Err(Setback::Silence)
            }
        })
    }

    /// Tells the coordinator of a partition, as old clients do. Returns false without success.
    async fn announce(&mut self, producer: ProducerIdAndEpoch, partition: i32) -> bool {
        let topic = AddPartitionsToTxnTopic { name: TOPIC.into(), partitions: vec![partition] };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.name.as_str().into(),
            v3_and_below_producer_id: producer.id.0,
            v3_and_below_producer_epoch: producer.epoch.0,
            v3_and_below_topics: vec![topic],
            ..Default::default()
        };
        let id = self.name.clone();
        for _ in 0..ATTEMPTS {
            let added = self.ask(TRANSACTION, &id, Some(3), &request, |answer| {
                let topics = answer.results_by_topic_v3_and_below.iter();
                let mut results = topics.flat_map(|topic| &topic.results_by_partition);
                results.next().map_or(-1, |result| result.partition_error_code)
            });
            match added.await {
                Ok(_) => return true,
                Err(Setback::Refused(error)) if !may_pass(error) => return false,
                Err(_) => tokio::time::sleep(PAUSE).await,
            }
        }
        false
    }

    /// Commits an offset of its group with the transaction. Returns the operation, whose outcome is
    /// that of the transaction.
    async fn commit_offset(&mut self) -> Option<OperationIndex> {
        let producer = self.producer?;
        let (topic_id, _) = self.client.leader(TOPIC, 0).await?;
        let (id, group) = (self.name.clone(), self.group_id());
        if self.generation == Generation::Old {
            let request = AddOffsetsToTxnRequest {
                transactional_id: id.as_str().into(),
                producer_id: producer.id.0,
                producer_epoch: producer.epoch.0,
                group_id: group.as_str().into(),
            };
            self.ask(TRANSACTION, &id, Some(3), &request, |answer| answer.error_code).await.ok()?;
        }
        let partition = TxnOffsetCommitRequestPartition {
            committed_offset: i64::from(self.transactions),
            ..Default::default()
        };
        let topic = TxnOffsetCommitRequestTopic {
            name: TOPIC.into(),
            topic_id,
            partitions: vec![partition],
        };
        let request = TxnOffsetCommitRequest {
            transactional_id: id.as_str().into(),
            group_id: group.as_str().into(),
            producer_id: producer.id.0,
            producer_epoch: producer.epoch.0,
            topics: vec![topic],
            ..Default::default()
        };
        let log = self.around.recorder.log(topic_id, 0);
        let next = Offset(i64::from(self.transactions));
        let (group, outcome) = (self.group, Outcome::Unknown);
        let action = Action::CommitOffset { group, log, next, outcome };
        let place = self.around.recorder.begin(self.process, action);
        let version = if self.generation == Generation::Old { 4 } else { 6 };
        let group = self.group_id();
        for _ in 0..ATTEMPTS {
            let committed = self.ask(GROUP, &group, Some(version), &request, |answer| {
                let mut results = answer.topics.iter().flat_map(|topic| &topic.partitions);
                results.next().map_or(-1, |result| result.error_code)
            });
            match committed.await {
                Ok(_) => return Some(place),
                Err(Setback::Refused(error)) if !may_pass(error) => break,
                Err(setback) => {
                    // In the same epoch, an attempt that is still on its way would join the next transaction.
                    self.needs_new_epoch |=
                        setback == Setback::Silence && self.generation == Generation::Old;
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
        // Whether it is part of the transaction is unknown, and so is its outcome.
        None
    }

    fn group_id(&self) -> String {
        format!("group of {}", self.name)
    }

    /// Fetches the committed offset, once no transaction may change it any more.
    async fn fetch_offset(&mut self) {
        let Some((topic_id, _)) = self.client.leader(TOPIC, 0).await else { return };
        let group_id = self.group_id();
        let topic =
            OffsetFetchRequestTopics { name: TOPIC.into(), topic_id, partition_indexes: vec![0] };
        let requested_group = OffsetFetchRequestGroup {
            group_id: group_id.as_str().into(),
            topics: Some(vec![topic]),
            ..Default::default()
        };
        let request = OffsetFetchRequest {
            groups: vec![requested_group],
            require_stable: true,
            ..Default::default()
        };
        let log = self.around.recorder.log(topic_id, 0);
        let (group, outcome) = (self.group, Outcome::Unknown);
        let place =
            self.around.recorder.begin(self.process, Action::FetchOffset { group, log, outcome });
        for _ in 0..ATTEMPTS {
            let fetched = self.ask(GROUP, &group_id, None, &request, |answer| {
                let Some(group) = answer.groups.first() else { return -1 };
                let mut partitions = group.topics.iter().flat_map(|topic| &topic.partitions);
                let of_partition = partitions.next().map_or(-1, |found| found.error_code);
                if group.error_code != 0 { group.error_code } else { of_partition }
            });
            if let Ok(answer) = fetched.await {
                let topics = answer.groups.iter().flat_map(|group| &group.topics);
                let found = topics.flat_map(|topic| &topic.partitions).next();
                let offset = found.map(|found| found.committed_offset).filter(|it| *it >= 0);
                self.around.recorder.end(place, |action| {
                    if let Action::FetchOffset { outcome, .. } = action {
                        *outcome = Outcome::Acknowledged(offset.map(Offset));
                    }
                });
                return;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Ends the transaction, and takes the producer's next epoch.
    async fn end(&mut self, transaction: TransactionId, commit: bool) -> Outcome<()> {
        let Some(producer) = self.producer else { return Outcome::Failed };
        let action = Action::EndTransaction { transaction, commit, outcome: Outcome::Unknown };
        let place = self.around.recorder.begin(self.process, action);
        let request = EndTxnRequest {
            transactional_id: self.name.as_str().into(),
            producer_id: producer.id.0,
            producer_epoch: producer.epoch.0,
            committed: commit,
        };
        let version = if self.generation == Generation::Old { 4 } else { 5 };
        let (id, mut is_doubtful, mut result) = (self.name.clone(), false, None);
        for _ in 0..ATTEMPTS {
            match self.ask(TRANSACTION, &id, Some(version), &request, |it| it.error_code).await {
                Ok(answer) => {
                    self.around.recorder.answered();
                    let next = ProducerIdAndEpoch::new(answer.producer_id, answer.producer_epoch);
                    let next = if self.generation == Generation::New { next } else { producer };
                    self.set_producer(Some(next));
                    // In the same epoch, an attempt that is still on its way would end the next transaction (KIP-890).
                    self.needs_new_epoch |= is_doubtful && self.generation == Generation::Old;
                    result = Some(Outcome::Acknowledged(()));
                    break;
                }
                Err(Setback::Refused(error)) if !may_pass(error) => {
                    let what = format_args!("may not end {transaction:?}: {error:?}");
                    self.around.trace.note(&self.name, what);
                    result = Some(if is_doubtful { Outcome::Unknown } else { Outcome::Failed });
                    break;
                }
                // A coordinator may have written the outcome, and then been deposed.
                Err(Setback::Refused(error)) => {
                    is_doubtful |= error != ErrorCode::CoordinatorLoadInProgress;
                }
                Err(Setback::Silence) => is_doubtful = true,
            }
            tokio::time::sleep(PAUSE).await;
        }
        self.last_end = Some(request);
        let outcome = result.unwrap_or(Outcome::Unknown);
        if outcome != Outcome::Acknowledged(()) {
            self.set_producer(None);
        }
        let what = format_args!("{transaction:?}, commit: {commit}: {outcome:?}");
        self.around.trace.note(&self.name, what);
        self.around.recorder.end(place, |action| {
            if let Action::EndTransaction { outcome: unknown, .. } = action {
                *unknown = outcome.clone();
            }
        });
        outcome
    }

    /// Sends the request that ended the transaction before once more, as a network may that delivers
    /// it late. Old clients' requests say too little for the coordinator to tell.
    async fn end_late(&mut self) {
        let request = self.last_end.take().filter(|_| self.random.below(LATE) == 0);
        if let Some(request) = request.filter(|_| self.generation == Generation::New) {
            self.mark_late(&request).await;
            let id = self.name.clone();
            let answer = self.ask(TRANSACTION, &id, Some(5), &request, |it| it.error_code).await;
            let what = format_args!("ends the last transaction again: {:?}", answer.err());
            self.around.trace.note(&self.name, what);
        }
    }

    /// Sends the marker of the transaction before to a partition in which this one has records, as its coordinator's retry
    /// may arrive (KIP-1228).
    async fn mark_late(&mut self, end: &EndTxnRequest) {
        let next = ProducerIdAndEpoch::new(end.producer_id, end.producer_epoch.saturating_add(1));
        let written = self.sequences.keys().next().copied();
        let Some(partition) = written.filter(|_| self.producer == Some(next)) else { return };
        let Some((_, leader)) = self.client.leader(TOPIC, partition).await else { return };
        let marker = WritableTxnMarker {
            producer_id: next.id.0,
            producer_epoch: next.epoch.0,
            transaction_result: end.committed,
            topics: vec![WritableTxnMarkerTopic {
                name: TOPIC.into(),
                partition_indexes: vec![partition],
            }],
            coordinator_epoch: 0,
            transaction_version: 2,
        };
        // The checker sees it if the marker has ended this transaction.
        _ = self.client.ask(&leader, &WriteTxnMarkersRequest { markers: vec![marker] }).await;
    }

    /// Sends a batch, and aborts without waiting for the answer. The batch must not follow the marker (KIP-890).
    async fn abort_in_haste(&mut self, transaction: TransactionId) -> turmoil::Result {
        let partition = self.around.some_partition(&*self.random);
        let producer = self
            .producer
            .filter(|_| !self.needs_new_epoch && !self.sequences.contains_key(&partition));
        if let Some((producer, (topic_id, leader))) =
            producer.zip(self.client.leader(TOPIC, partition).await)
            && self.announce(producer, partition).await
        {
            let (around, id) = (&self.around, Some(producer.id));
            let (values, _) =
                self.author.write_in(around, topic_id, partition, Acks::All, id, Some(transaction));
            let sequence = Some((producer.id, producer.epoch, around.plan.first_sequence));
            let batches = [Batch { partition, values, sequence }];
            let request = produce::transactional(around, &self.name, topic_id, &batches)?;
            // On a connection of its own, which the abort can overtake.
            let mut hasty = around.client(&self.name);
            self.needs_new_epoch = true;
            _ = hasty.connect(&leader).await;
            let sending = hasty.ask_at(&leader, 11, &request);
            _ = futures::join!(sending, self.end(transaction, false));
        } else {
            self.end(transaction, false).await;
        }
        Ok(())
    }

    /// Another producer takes the id. The one before does not know, and goes on for a moment.
    async fn be_replaced(&mut self, transaction: TransactionId) -> turmoil::Result {
        let (before, sequences) = (self.producer, self.sequences.clone());
        let needed_new_epoch = self.needs_new_epoch;
        self.needs_new_epoch = false;
        for _ in 0..ATTEMPTS {
            self.begin().await;
            if self.producer != before {
                break;
            }
        }
        if self.producer == before {
            // Nobody is known to have taken over. Going on would add this transaction's records to the next one.
            self.set_producer(None);
            return Ok(());
        }
        let after = (self.producer, std::mem::replace(&mut self.sequences, sequences));
        self.producer = before;
        if !needed_new_epoch {
            self.write(transaction).await?;
        }
        (self.producer, self.sequences) = after;
        Ok(())
    }
}

/// True if the same request may have success later.
fn may_pass(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NotEnoughReplicas
            | ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::NotLeaderOrFollower
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::RequestTimedOut
            | ErrorCode::KafkaStorageError
            | ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::ConcurrentTransactions
            | ErrorCode::UnstableOffsetCommit
    )
}
