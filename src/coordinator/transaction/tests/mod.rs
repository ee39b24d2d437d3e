//! Runs a transaction machine as its shell does. The log accepts everything, and the clocks only move
//! when told.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod dialogues;
mod encoding;
mod interruptions;
mod random;
mod refusals;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::shard::RequestId;
use crate::transaction::command::{
    AddPartitions, Command, Effect, EndTransaction, InitProducer, Marking, TransactionFilter,
    TransactionRequest, TransactionResponse, VerifyPartitions,
};
use crate::transaction::ids::TransactionalId;
use crate::transaction::record::TransactionRecord;
use crate::transaction::{State, Transaction, TransactionConfig, TransactionMachine};
use ottla_types::machine::{Machine, Now};
use ottla_types::{
    ErrorCode, LeaderEpoch, Monotonic, PartitionId, ProducerId, ProducerIdAndEpoch, TimestampMs,
    TopicPartition,
};

const ID: &str = "billing";
const TIMEOUT_MS: i32 = 60_000;
const APP: &str = "app at 10.0.0.5";

/// The protocol of a client: whether each of its transactions has an epoch of its own.
const OLD: bool = false;
const NEW: bool = true;

fn producer(id: i64, epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch::new(id, epoch)
}

fn topic_partition(partition: i32) -> TopicPartition {
    TopicPartition::new("orders", partition)
}

/// A machine and its surroundings.
struct Bench {
    machine: TransactionMachine,
    now: Now,
    /// All records so far, in order.
    log: Vec<TransactionRecord>,
    /// The markers that are to be written.
    markings: Vec<Marking>,
    responses: BTreeMap<RequestId, TransactionResponse>,
    last_request_id: u64,
    /// The next id that no producer has.
    next_id: i64,
}

impl Bench {
    /// A machine that has loaded an empty log.
    fn new() -> Self {
        Self::replaying(&[], LeaderEpoch(0))
    }

    /// A machine that has loaded `log`.
    fn replaying(log: &[TransactionRecord], leader_epoch: LeaderEpoch) -> Self {
        let config = Arc::new(TransactionConfig::default());
        let mut machine = TransactionMachine::new(config, (PartitionId(3), leader_epoch));
        for record in log {
            machine.apply(record);
        }
        let now = Now {
            monotonic: Monotonic(Duration::from_secs(1000)),
            wall: TimestampMs(1_700_000_000_000),
        };
        let mut bench = Self {
            machine,
            now,
            log: log.to_vec(),
            markings: Vec::new(),
            responses: BTreeMap::new(),
            last_request_id: 0,
            next_id: 100,
        };
        bench.run(Command::Loaded);
        bench
    }

    /// Moves the coordinator: everything that was not in the log is lost.
    fn fail_over(&mut self) {
        let leader_epoch = LeaderEpoch(self.machine.leadership.1.0 + 1);
        let (now, next_id) = (self.now, self.next_id);
        let mut next = Bench::replaying(&self.log, leader_epoch);
        next.now = now;
        next.next_id = next_id;
        *self = next;
    }

    fn run(&mut self, command: Command) {
        let decision = self.machine.decide(self.now, command);
        for record in &decision.records {
            self.machine.apply(record);
        }
        self.log.extend(decision.records);
        for note in decision.notes {
            self.machine.note(note);
        }
        for effect in decision.effects {
            if let Effect::WriteMarkers(marking) = effect {
                self.markings.push(marking);
            }
        }
        self.responses.extend(decision.replies);
    }

    /// Lets time pass, with the ticks that are due.
    fn advance(&mut self, time: Duration) {
        let end = self.now.monotonic.plus(time);
        while let Some(due) = self.machine.next_due().filter(|due| *due <= end) {
            self.move_clocks(due);
            self.run(Command::Tick);
        }
        self.move_clocks(end);
    }

    fn move_clocks(&mut self, to: Monotonic) {
        let passed = to.since(self.now.monotonic);
        self.now.monotonic = to.max(self.now.monotonic);
        self.now.wall.0 += i64::try_from(passed.as_millis()).unwrap();
    }

    fn ask<B>(
        &mut self,
        command: fn(TransactionRequest<B>) -> Command,
        body: B,
    ) -> TransactionResponse {
        self.last_request_id += 1;
        let request_id = RequestId(self.last_request_id);
        self.run(command(TransactionRequest { request_id, id: TransactionalId::from(ID), body }));
        self.responses.remove(&request_id).expect("every request is answered at once")
    }

    /// InitProducerId, with a new id where one is needed.
    fn init(&mut self, known: Option<ProducerIdAndEpoch>) -> TransactionResponse {
        let mut body =
            InitProducer { timeout_ms: TIMEOUT_MS, known, fresh: None, client: APP.into() };
        let response = self.ask(Command::Init, body.clone());
        if response != TransactionResponse::NeedsProducerId {
            return response;
        }
        body.fresh = Some(self.fresh());
        self.ask(Command::Init, body)
    }

    /// Gives the producer that epoch, as if it had used the earlier ones.
    fn skip_to_epoch(&mut self, epoch: i16) {
        let mut skipped = self.transaction().clone();
        skipped.producer.epoch.0 = epoch;
        let record = TransactionRecord { id: TransactionalId::from(ID), value: Some(skipped) };
        self.machine.apply(&record);
        self.log.push(record);
    }

    fn fresh(&mut self) -> ProducerId {
        self.next_id += 1;
        ProducerId(self.next_id)
    }

    fn add(
        &mut self,
        producer: ProducerIdAndEpoch,
        partition: i32,
        raises_epoch: bool,
    ) -> TransactionResponse {
        let partitions = [topic_partition(partition)].into();
        self.ask(Command::AddPartitions, AddPartitions { producer, partitions, raises_epoch })
    }

    fn verify(&mut self, producer: ProducerIdAndEpoch, partition: i32) -> TransactionResponse {
        let partitions = [topic_partition(partition)].into();
        self.ask(Command::VerifyPartitions, VerifyPartitions { producer, partitions })
    }

    fn end(
        &mut self,
        producer: ProducerIdAndEpoch,
        committed: bool,
        raises_epoch: bool,
    ) -> TransactionResponse {
        let mut body =
            EndTransaction { producer, committed, raises_epoch, fresh: None, client: APP.into() };
        let response = self.ask(Command::End, body.clone());
        if response != TransactionResponse::NeedsProducerId {
            return response;
        }
        body.fresh = Some(self.fresh());
        self.ask(Command::End, body)
    }

    /// Writes all markers that are due, and returns their producers and outcomes.
    fn write_markers(&mut self) -> Vec<(ProducerIdAndEpoch, bool)> {
        let markings = std::mem::take(&mut self.markings);
        let written = markings.iter().map(|marking| (marking.producer, marking.committed));
        let written = written.collect();
        for marking in markings {
            let partitions = marking.partitions.clone();
            self.note_markers(&marking, partitions);
        }
        written
    }

    fn note_markers(&mut self, marking: &Marking, partitions: Vec<TopicPartition>) {
        self.last_request_id += 1;
        let (id, producer) = (marking.id.clone(), marking.producer);
        let request_id = RequestId(self.last_request_id);
        self.run(Command::MarkersWritten { request_id, id, producer, partitions });
        assert_eq!(self.responses[&request_id], TransactionResponse::Done);
    }

    fn transaction(&self) -> &Transaction {
        &self.machine.transactions[ID]
    }

    fn state(&self) -> State {
        self.transaction().state
    }
}

fn refused(error: ErrorCode) -> TransactionResponse {
    TransactionResponse::Refused(error)
}
