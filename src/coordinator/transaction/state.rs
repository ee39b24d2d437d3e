//! The state of transactional ids.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::transaction::TransactionConfig;
use crate::transaction::ids::TransactionalId;
use crate::transaction::interruption::{
    ClientName, Interruption, InterruptionCause, with_one_more,
};
use ottla_types::{
    LeaderEpoch, Monotonic, PartitionId, ProducerEpoch, ProducerId, ProducerIdAndEpoch,
    TimestampMs, TopicPartition, head_start,
};

/// The last epoch with which a client may write. The one above it is for the marker that ends its
/// last transaction.
const LAST_EPOCH: ProducerEpoch = ProducerEpoch(i16::MAX - 1);

/// The state of a transactional id, by Kafka's names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// There was no transaction yet.
    Empty,
    Ongoing,
    /// It will be committed: the markers are being written.
    PrepareCommit,
    /// It will be aborted: the markers are being written.
    PrepareAbort,
    CompleteCommit,
    CompleteAbort,
}

impl State {
    pub const ALL: [State; 6] = [
        State::Empty,
        State::Ongoing,
        State::PrepareCommit,
        State::PrepareAbort,
        State::CompleteCommit,
        State::CompleteAbort,
    ];

    /// The number in a record.
    pub fn number(self) -> i8 {
        self as i8
    }

    pub fn from_number(number: i8) -> Option<State> {
        State::ALL.into_iter().find(|state| state.number() == number)
    }

    /// The state with that name of Kafka's.
    pub fn named(name: &str) -> Option<State> {
        State::ALL.into_iter().find(|state| state.name() == name)
    }

    pub fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::Ongoing => "Ongoing",
            State::PrepareCommit => "PrepareCommit",
            State::PrepareAbort => "PrepareAbort",
            State::CompleteCommit => "CompleteCommit",
            State::CompleteAbort => "CompleteAbort",
        }
    }

    /// The state in which the markers are being written.
    pub(super) fn prepare(committed: bool) -> State {
        if committed { State::PrepareCommit } else { State::PrepareAbort }
    }

    /// The outcome, if the markers are being written.
    pub(super) fn preparing(self) -> Option<bool> {
        match self {
            State::PrepareCommit => Some(true),
            State::PrepareAbort => Some(false),
            State::Empty | State::Ongoing | State::CompleteCommit | State::CompleteAbort => None,
        }
    }
}

/// A transactional id: its producer, and that producer's present or last transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    /// The producer that may write. While the markers are being written, it is as in the markers.
    pub producer: ProducerIdAndEpoch,
    /// The epoch with which the producer asked for the present one. It may ask again if it missed
    /// the response. Not stored, as in Kafka.
    pub last_epoch: ProducerEpoch,
    /// The id before the present one, whose epochs are used up.
    pub previous_id: ProducerId,
    /// The producer's id after this transaction, if the epochs of the present one are used up.
    pub next_id: ProducerId,
    pub timeout_ms: i32,
    pub state: State,
    /// The partitions that the transaction includes; none once it is over.
    pub partitions: BTreeSet<TopicPartition>,
    pub started_at: TimestampMs,
    pub updated_at: TimestampMs,
    /// True if each transaction has an epoch of its own (transaction version 2).
    pub raises_epoch: bool,
    /// The client that was given the present id and epoch; none if Kafka wrote the record.
    pub client: Option<ClientName>,
    /// The last aborts and fenced producers, the oldest first.
    pub interruptions: Arc<[Interruption]>,
}

impl Transaction {
    /// A transactional id that was not used before.
    pub(super) fn new(id: ProducerId, timeout_ms: i32, now: TimestampMs) -> Transaction {
        Transaction {
            producer: ProducerIdAndEpoch { id, epoch: head_start::first_producer_epoch() },
            last_epoch: ProducerEpoch::NONE,
            previous_id: ProducerId::NONE,
            next_id: ProducerId::NONE,
            timeout_ms,
            state: State::Empty,
            partitions: BTreeSet::new(),
            started_at: TimestampMs::NONE,
            updated_at: now,
            raises_epoch: false,
            client: None,
            interruptions: Arc::default(),
        }
    }

    /// False if no producer was given the present epoch: it only fences the one before.
    pub(super) fn has_producer(&self) -> bool {
        let is_fenced = |last: &Interruption| {
            last.leaves_nobody()
                && last.producer.id == self.producer.id
                && i32::from(last.producer.epoch.0) + 1 == i32::from(self.producer.epoch.0)
        };
        !self.interruptions.last().is_some_and(is_fenced)
    }

    /// Returns the interruptions with one more, which concerns the present producer.
    pub(super) fn interrupted(
        &self,
        cause: InterruptionCause,
        at: TimestampMs,
        client: Option<&ClientName>,
    ) -> Arc<[Interruption]> {
        let (producer, client) = (self.producer, client.cloned());
        let next = Interruption { cause, at, producer, client, times: 1 };
        with_one_more(&self.interruptions, next)
    }

    /// True if the producer can have no further epoch, and needs another id.
    pub(super) fn is_exhausted(&self) -> bool {
        self.producer.epoch >= LAST_EPOCH
    }

    /// True if the present epoch is the one above [`LAST_EPOCH`]. No producer may get it or write with it: the
    /// marker of its transaction could not have a higher one (KAFKA-20090).
    pub(super) fn has_marker_epoch(&self) -> bool {
        self.producer_after().epoch > LAST_EPOCH
    }

    /// The same transactional id with a new producer id.
    pub(super) fn rotated(&self, fresh: ProducerId) -> Transaction {
        let producer = ProducerIdAndEpoch { id: fresh, epoch: ProducerEpoch(0) };
        Transaction { producer, previous_id: self.producer.id, ..self.clone() }
    }

    /// True if `claimed` is the producer before the last change of its id or epoch: it may have missed
    /// the response.
    pub(super) fn follows(&self, claimed: ProducerIdAndEpoch) -> bool {
        let same_id = self.producer.id == claimed.id;
        let next_epoch = i32::from(self.producer.epoch.0) == i32::from(claimed.epoch.0) + 1;
        let next_id = self.previous_id == claimed.id
            && claimed.epoch >= LAST_EPOCH
            && self.producer.epoch == ProducerEpoch(0);
        self.raises_epoch && ((same_id && next_epoch) || next_id)
    }

    /// The producer that the client is told while or after the transaction ends.
    pub(super) fn producer_after(&self) -> ProducerIdAndEpoch {
        match self.next_id {
            ProducerId::NONE => self.producer,
            id => ProducerIdAndEpoch { id, epoch: ProducerEpoch(0) },
        }
    }
}

/// All transactional ids of one partition of `__transaction_state`.
#[derive(Debug)]
pub struct TransactionMachine {
    pub(super) config: Arc<TransactionConfig>,
    /// The partition that it is for, and its leader epoch.
    pub(super) leadership: (PartitionId, LeaderEpoch),
    pub(super) transactions: BTreeMap<TransactionalId, Transaction>,
    /// The partitions that lack the marker of a transaction that is ending.
    pub(super) unmarked: BTreeMap<TransactionalId, BTreeSet<TopicPartition>>,
    /// The ends of open transactions that are not ended before.
    pub(super) deadlines: BTreeSet<(Monotonic, TransactionalId)>,
    deadline_of: BTreeMap<TransactionalId, Monotonic>,
    /// The time to look for expired ids, from this one on.
    pub(super) expiry_due: Option<Monotonic>,
    pub(super) expiry_after: Option<TransactionalId>,
    /// See `ShardMachine::expire_by`. Without a shell the time of the decision counts.
    pub(super) expiry_time: Option<TimestampMs>,
}

/// A change that is not durable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Note {
    /// The time at which an open transaction is aborted.
    Deadline(TransactionalId, Monotonic),
    /// The partitions that still lack the transaction's marker.
    Unmarked(TransactionalId, BTreeSet<TopicPartition>),
    /// The time of the next search for expired ids, and the id after which it goes on.
    Expiry(Monotonic, Option<TransactionalId>),
}

impl TransactionMachine {
    /// A machine for one partition in one leader epoch, before its log is replayed.
    pub fn new(config: Arc<TransactionConfig>, leadership: (PartitionId, LeaderEpoch)) -> Self {
        Self {
            config,
            leadership,
            transactions: BTreeMap::new(),
            unmarked: BTreeMap::new(),
            deadlines: BTreeSet::new(),
            deadline_of: BTreeMap::new(),
            expiry_due: None,
            expiry_after: None,
            expiry_time: None,
        }
    }

    /// All transactional ids, with their state.
    pub fn transactions(&self) -> impl Iterator<Item = (&TransactionalId, &Transaction)> {
        self.transactions.iter()
    }

    /// The time when the next tick is due.
    pub(super) fn next_due(&self) -> Option<Monotonic> {
        let first = self.deadlines.first().map(|(at, _)| *at);
        first.into_iter().chain(self.expiry_due).min()
    }

    pub(super) fn set_deadline(&mut self, id: &TransactionalId, at: Option<Monotonic>) {
        if let Some(before) = self.deadline_of.remove(id) {
            self.deadlines.remove(&(before, id.clone()));
        }
        if let Some(at) = at {
            self.deadline_of.insert(id.clone(), at);
            self.deadlines.insert((at, id.clone()));
        }
    }
}

/// A time-out as a client gives it.
pub(super) fn timeout(timeout_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0))
}
