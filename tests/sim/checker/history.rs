//! The history of a run: the operations of its clients, and the final contents of the logs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use ottla_types::{Offset, ProducerId};

/// One client. It does one thing after the other, except that several sends may be under way.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Process(pub u32);

/// One partition of one incarnation of a topic: a topic that is created again has another number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Log {
    pub topic: u32,
    pub partition: i32,
}

/// A record's value. Each is sent once. The upper half may name the sender.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Value(pub u64);

/// A record's key, for logs that are compacted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key(pub u64);

/// A transaction of one producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransactionId(pub u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Group(pub u32);

/// The acknowledgements that a producer waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acks {
    Zero,
    One,
    All,
}

/// The outcome of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome<T> {
    Acknowledged(T),
    /// It certainly had no effect, and will have none.
    Failed,
    /// No answer, or one that leaves it open; it may still take effect.
    Unknown,
}

impl<T> Outcome<T> {
    /// Returns the answer, if there is one.
    pub fn acknowledged(&self) -> Option<&T> {
        match self {
            Outcome::Acknowledged(answer) => Some(answer),
            Outcome::Failed | Outcome::Unknown => None,
        }
    }

    /// Converts the answer, if there is one.
    pub fn map<U>(self, map: impl FnOnce(T) -> U) -> Outcome<U> {
        match self {
            Outcome::Acknowledged(answer) => Outcome::Acknowledged(map(answer)),
            Outcome::Failed => Outcome::Failed,
            Outcome::Unknown => Outcome::Unknown,
        }
    }
}

/// The send of one record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Send {
    pub log: Log,
    pub value: Value,
    pub key: Option<Key>,
    /// The record removes its key.
    pub tombstone: bool,
    pub acks: Acks,
    /// None: not idempotent; a retry may append the record again.
    pub producer: Option<ProducerId>,
    pub transaction: Option<TransactionId>,
    /// The offset, if the acknowledgement tells it: with acks=0 it does not.
    pub outcome: Outcome<Option<Offset>>,
}

/// One log's part of a poll.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Polled {
    pub log: Log,
    /// The consumer's position before the poll.
    pub from: Offset,
    pub records: Vec<(Offset, Value)>,
}

/// The answer to an attempt to create or delete a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TopicAnswer {
    Done,
    /// The topic to create exists already, or the topic to delete does not exist.
    NothingToDo,
}

/// An action of a client, with its outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    Send(Send),
    Poll {
        /// With `isolation.level=read_committed`.
        committed: bool,
        outcome: Outcome<Vec<Polled>>,
    },
    Assign {
        logs: BTreeSet<Log>,
        /// Assigned by a group's rebalance: records may come again, or other members may have read
        /// on.
        subscribed: bool,
    },
    Seek {
        log: Log,
        to: Offset,
    },
    /// The group has given the member these logs, in that generation or member epoch.
    Own {
        group: Group,
        epoch: i32,
        logs: BTreeSet<Log>,
    },
    CommitOffset {
        group: Group,
        log: Log,
        /// The next offset to read.
        next: Offset,
        outcome: Outcome<()>,
    },
    FetchOffset {
        group: Group,
        log: Log,
        outcome: Outcome<Option<Offset>>,
    },
    DeleteRecords {
        log: Log,
        before: Offset,
        /// The new start of the log on all replicas.
        outcome: Outcome<Offset>,
    },
    EndTransaction {
        transaction: TransactionId,
        commit: bool,
        outcome: Outcome<()>,
    },
    CreateTopic {
        name: String,
        outcome: Outcome<TopicAnswer>,
    },
    DeleteTopic {
        name: String,
        outcome: Outcome<TopicAnswer>,
    },
    ListTopics {
        /// Answered by the active controller; a broker's answer may lag behind.
        current: bool,
        outcome: Outcome<BTreeSet<String>>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    pub process: Process,
    pub invoked: Duration,
    /// The time when it was answered or given up.
    pub completed: Duration,
    pub action: Action,
}

/// The final contents of a log, read with `read_committed` once all replicas were whole again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FinalRead {
    /// The start of the log: everything before it was deleted.
    pub start: Offset,
    pub records: Vec<(Offset, Value)>,
}

/// Exceptions from what is promised of a log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Concessions {
    /// Only the last record of each key stays.
    pub compacted: bool,
    /// An unclean leader was elected, or as many machines as `min.insync.replicas` lost power.
    pub may_lose: bool,
}

/// A whole run. Operations are in the order in which they were invoked.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    pub operations: Vec<Operation>,
    pub final_reads: BTreeMap<Log, FinalRead>,
    pub concessions: BTreeMap<Log, Concessions>,
    /// By the start offset of each leader epoch: the end of the records that were deleted before its leader could fetch them.
    pub missed: BTreeMap<Log, BTreeMap<Offset, Offset>>,
}

impl History {
    pub fn concessions(&self, log: Log) -> Concessions {
        self.concessions.get(&log).copied().unwrap_or_default()
    }

    /// True if the record at `earlier` was deleted before the leader that wrote `later` could fetch it.
    pub fn was_missed(&self, log: Log, earlier: Offset, later: Offset) -> bool {
        let leader = self.missed.get(&log).and_then(|epochs| epochs.range(..=later).next_back());
        leader.is_some_and(|(_, missed_end)| earlier < *missed_end)
    }

    /// Returns the sends, each with its place among the operations.
    pub fn sends(&self) -> impl Iterator<Item = (usize, &Operation, &Send)> {
        self.operations.iter().enumerate().filter_map(|(place, operation)| {
            match &operation.action {
                Action::Send(send) => Some((place, operation, send)),
                _ => None,
            }
        })
    }
}

impl fmt::Display for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0 >> 32, self.0 & u64::from(u32::MAX))
    }
}
