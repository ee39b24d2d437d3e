//! Evidence that a value lies at an offset.

use std::collections::{BTreeMap, BTreeSet};

use ottla_types::Offset;

use super::history::{Acks, Action, History, Log, Operation, Send, TransactionId, Value};
use super::report::Allowed;

/// The strength of a witness, the weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strength {
    /// Acknowledged, but not by all in-sync replicas.
    Acknowledged,
    /// Acknowledged by all in-sync replicas.
    Promised,
    /// Given to a consumer.
    Read,
    /// Found in the final read.
    Final,
}

/// One statement that a value lies at an offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Witness {
    pub log: Log,
    pub offset: Offset,
    pub value: Value,
    pub strength: Strength,
    /// The operation that says so; none for the final read.
    pub operation: Option<usize>,
}

impl Witness {
    /// True for the final read, and for a read_committed consumer.
    pub fn is_read_as_committed(&self, history: &History) -> bool {
        self.operation.is_none_or(|place| {
            matches!(&history.operations[place].action, Action::Poll { committed: true, .. })
        })
    }
}

/// The end of a transaction, as far as its client or a reader knows.
#[derive(Debug, Clone, Copy)]
pub struct Ending {
    /// The first operation that asked for the commit.
    pub commit: Option<usize>,
    pub fate: Fate,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    Committed,
    /// Its abort was asked for, or its commit was refused.
    Aborted,
    Unknown,
}

/// All witnesses, in the orders that the checks need.
pub struct Evidence<'a> {
    /// Sorted by log, then offset, then value.
    pub witnesses: Vec<Witness>,
    /// The send of each value: the first one, if it was sent again.
    sends: Vec<(Value, usize)>,
    pub resent: Vec<Value>,
    pub endings: BTreeMap<TransactionId, Ending>,
    /// Offsets that certainly have a record: no consumer may pass them over.
    certain: BTreeMap<Log, Vec<Offset>>,
    history: &'a History,
}

impl<'a> Evidence<'a> {
    pub fn gather(history: &'a History) -> Evidence<'a> {
        let mut sends: Vec<(Value, usize)> =
            history.sends().map(|(place, _, send)| (send.value, place)).collect();
        sends.sort_unstable();
        let resent = sends.windows(2).filter(|pair| pair[0].0 == pair[1].0).map(|pair| pair[0].0);
        let resent = resent.collect();
        sends.dedup_by_key(|(value, _)| *value);
        let mut evidence = Evidence {
            witnesses: witnesses(history),
            sends,
            resent,
            endings: endings(history),
            certain: BTreeMap::new(),
            history,
        };
        evidence.settle_unanswered_commits();
        evidence.certain = evidence.certain_offsets();
        evidence
    }

    /// Returns the operation that sent the value to that log.
    pub fn sender(&self, log: Log, value: Value) -> Option<(usize, &'a Operation, &'a Send)> {
        let found = self.sends.binary_search_by_key(&value, |(value, _)| *value).ok()?;
        let place = self.sends[found].1;
        let operation = &self.history.operations[place];
        match &operation.action {
            Action::Send(send) if send.log == log => Some((place, operation, send)),
            _ => None,
        }
    }

    /// Returns the fate of the send's transaction; a send without one is committed.
    pub fn fate(&self, send: &Send) -> Fate {
        match send.transaction {
            None => Fate::Committed,
            Some(id) => self.endings.get(&id).map_or(Fate::Unknown, |ending| ending.fate),
        }
    }

    /// Returns the first offset in `from..to` that certainly has a record.
    pub fn certain_between(&self, log: Log, from: Offset, to: Offset) -> Option<Offset> {
        let offsets = self.certain.get(&log)?;
        let place = offsets.partition_point(|offset| *offset < from);
        offsets.get(place).copied().filter(|offset| *offset < to)
    }

    /// Returns the witnesses of each log and offset together.
    pub fn by_offset(&self) -> impl Iterator<Item = &[Witness]> {
        self.witnesses.chunk_by(|a, b| (a.log, a.offset) == (b.log, b.offset))
    }

    /// A commit without an answer has taken effect if a read_committed consumer got one of its records.
    fn settle_unanswered_commits(&mut self) {
        let polled = self.witnesses.iter().filter(|it| it.strength == Strength::Read);
        let committed = polled.filter(|it| it.is_read_as_committed(self.history));
        let sends = committed.filter_map(|it| self.sender(it.log, it.value));
        let shown: BTreeSet<_> = sends.filter_map(|(_, _, send)| send.transaction).collect();
        for (transaction, ending) in &mut self.endings {
            if ending.fate == Fate::Unknown && shown.contains(transaction) {
                ending.fate = Fate::Committed;
            }
        }
    }

    fn certain_offsets(&self) -> BTreeMap<Log, Vec<Offset>> {
        let mut certain: BTreeMap<Log, Vec<Offset>> = BTreeMap::new();
        for of_log in self.witnesses.chunk_by(|a, b| a.log == b.log) {
            let log = of_log[0].log;
            let compacted = self.history.concessions(log).compacted;
            let mut offsets: Vec<Offset> = Vec::new();
            for witness in of_log {
                let counts = match witness.strength {
                    Strength::Acknowledged => false,
                    _ if offsets.last() == Some(&witness.offset) => false,
                    Strength::Final => true,
                    // Compaction may have removed it before the consumer came by.
                    Strength::Promised | Strength::Read if compacted => false,
                    Strength::Promised | Strength::Read => self
                        .sender(log, witness.value)
                        .is_some_and(|(_, _, send)| self.fate(send) == Fate::Committed),
                };
                if counts {
                    offsets.push(witness.offset);
                }
            }
            certain.insert(log, offsets);
        }
        certain
    }
}

impl History {
    /// Returns the reason why an anomaly in a log is allowed: the log may lose records, or
    /// `otherwise`.
    pub(super) fn excuse(&self, log: Log, otherwise: Option<Allowed>) -> Option<Allowed> {
        if self.concessions(log).may_lose { Some(Allowed::MayLose) } else { otherwise }
    }
}

fn witnesses(history: &History) -> Vec<Witness> {
    let mut all = Vec::new();
    for (place, operation) in history.operations.iter().enumerate() {
        let operation_place = Some(place);
        match &operation.action {
            Action::Send(send) => {
                let Some(Some(offset)) = send.outcome.acknowledged() else { continue };
                let strength = match send.acks {
                    Acks::All => Strength::Promised,
                    Acks::Zero | Acks::One => Strength::Acknowledged,
                };
                let (log, value, offset) = (send.log, send.value, *offset);
                all.push(Witness { log, offset, value, strength, operation: operation_place });
            }
            Action::Poll { outcome, .. } => {
                for polled in outcome.acknowledged().into_iter().flatten() {
                    let (log, strength) = (polled.log, Strength::Read);
                    all.extend(polled.records.iter().map(|&(offset, value)| Witness {
                        log,
                        offset,
                        value,
                        strength,
                        operation: operation_place,
                    }));
                }
            }
            _ => {}
        }
    }
    for (&log, read) in &history.final_reads {
        let strength = Strength::Final;
        all.extend(read.records.iter().map(|&(offset, value)| Witness {
            log,
            offset,
            value,
            strength,
            operation: None,
        }));
    }
    all.sort_unstable();
    all
}

fn endings(history: &History) -> BTreeMap<TransactionId, Ending> {
    let mut endings = BTreeMap::new();
    for (place, operation) in history.operations.iter().enumerate() {
        let Action::EndTransaction { transaction, commit, outcome } = &operation.action else {
            continue;
        };
        use super::history::Outcome::{Acknowledged, Failed, Unknown};
        let fate = match (commit, outcome) {
            (false, _) | (true, Failed) => Fate::Aborted,
            (true, Acknowledged(())) => Fate::Committed,
            (true, Unknown) => Fate::Unknown,
        };
        let ending: &mut Ending =
            endings.entry(*transaction).or_insert(Ending { commit: None, fate });
        if *commit {
            ending.commit = ending.commit.or(Some(place));
        }
        // Of several attempts to end it, the acknowledged one counts.
        match (ending.fate, fate) {
            (Fate::Unknown, _) | (_, Fate::Committed) => ending.fate = fate,
            (Fate::Aborted, Fate::Unknown | Fate::Aborted) | (Fate::Committed, _) => {}
        }
    }
    endings
}
