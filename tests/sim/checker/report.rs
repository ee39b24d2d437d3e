//! The findings of a check.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::history::{History, Process};

/// The most findings of each kind that are kept in words; the others are only counted.
const KEPT_OF_EACH: usize = 20;

/// The most operations that are shown to explain failures.
const EXPLAINED: usize = 20;

/// The kinds of anomalies in a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Anomaly {
    /// A record was acknowledged by all in-sync replicas, or read by a consumer, and is gone in the
    /// end.
    LostWrite,
    /// Two values at one offset.
    InconsistentOffsets,
    /// One value at two offsets.
    Duplicate,
    /// A value that nobody sent to that log, or that was read before it was sent.
    Phantom,
    /// A record does not lie behind an earlier one.
    NonmonotonicSend,
    /// The same within one transaction.
    IntNonmonotonicSend,
    /// Others' records lie between those of one transaction.
    IntSendSkip,
    /// A consumer was given records that it had been given before, or earlier ones.
    NonmonotonicPoll,
    /// The same within one poll.
    IntNonmonotonicPoll,
    /// A consumer was not given a record that is there.
    PollSkip,
    /// The same within one poll.
    IntPollSkip,
    /// A record was read although its transaction was aborted or its send failed (G1a).
    AbortedRead,
    /// A record was read as committed before its transaction asked for the commit.
    PrecommittedRead,
    /// One record of a transaction is there and another is not.
    TornTransaction,
    /// A member was told of a committed offset that had been replaced, or of none.
    StaleOffset,
    /// A member committed for a log that its group had since given to another.
    FencedCommit,
    /// A consumer was given records that had been deleted.
    DeletedRead,
    /// No order of creations and deletions explains the answers about a topic.
    TopicNotLinearizable,
}

/// The reason why an anomaly is not the cluster's fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Allowed {
    /// Not all in-sync replicas had acknowledged it.
    Acks,
    /// Nothing distinguishes a retry from another record.
    NotIdempotent,
    /// The first copy was deleted before the leader that took the retry could fetch it.
    DeletedBeforeRetry,
    /// The log was allowed to lose acknowledged records.
    MayLose,
    /// A group rebalanced in between.
    Rebalanced,
    /// Kafka promises nothing of the kind.
    NotPromised,
}

/// One finding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    pub anomaly: Anomaly,
    /// None: a failure.
    pub allowed: Option<Allowed>,
    /// Places among the history's operations.
    pub operations: Vec<usize>,
    pub what: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// The first findings of each kind, in words.
    pub found: Vec<Found>,
    /// The number of findings of each kind.
    pub counts: BTreeMap<(Anomaly, Option<Allowed>), usize>,
    /// The number of acknowledged values that nobody ever read.
    pub unseen: usize,
}

impl Report {
    /// Adds a finding. `what` is called only if its words are kept.
    pub(super) fn add(
        &mut self,
        anomaly: Anomaly,
        allowed: Option<Allowed>,
        operations: &[usize],
        what: impl FnOnce() -> String,
    ) {
        let count = self.counts.entry((anomaly, allowed)).or_default();
        *count += 1;
        if *count <= KEPT_OF_EACH {
            let operations = operations.to_vec();
            self.found.push(Found { anomaly, allowed, operations, what: what() });
        }
    }

    /// Returns the kinds of failures.
    pub fn failures(&self) -> Vec<Anomaly> {
        self.kinds(|allowed| allowed.is_none())
    }

    /// Returns the kinds of allowed anomalies.
    pub fn allowed(&self) -> Vec<Anomaly> {
        self.kinds(|allowed| allowed.is_some())
    }

    fn kinds(&self, wanted: impl Fn(Option<Allowed>) -> bool) -> Vec<Anomaly> {
        let wanted = self.counts.keys().filter(|(_, allowed)| wanted(*allowed));
        let mut kinds: Vec<_> = wanted.map(|(anomaly, _)| *anomaly).collect();
        kinds.dedup();
        kinds
    }
}

impl Report {
    /// Returns the report, with the operations that the failures are about.
    pub fn explain(&self, history: &History, name: impl Fn(Process) -> String) -> String {
        let mut text = self.to_string();
        let failures = self.found.iter().filter(|found| found.allowed.is_none());
        let places: BTreeSet<usize> =
            failures.flat_map(|found| found.operations.iter().copied()).take(EXPLAINED).collect();
        for place in places {
            let operation = &history.operations[place];
            let (from, to) = (operation.invoked.as_secs_f64(), operation.completed.as_secs_f64());
            let (process, action) = (name(operation.process), &operation.action);
            text += &format!("[{place}] {from:.6}..{to:.6} by {process}: {action:?}\n");
        }
        text
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A failure's first line is taken for its kind.
        let (failed, excused): (Vec<_>, Vec<_>) =
            self.counts.iter().partition(|((_, why), _)| why.is_none());
        for ((anomaly, allowed), count) in failed.into_iter().chain(excused) {
            match allowed {
                None => writeln!(f, "{anomaly:?}: {count}")?,
                Some(why) => writeln!(f, "{anomaly:?}: {count}, allowed ({why:?})")?,
            }
            let of_kind =
                self.found.iter().filter(|one| (one.anomaly, one.allowed) == (*anomaly, *allowed));
            for found in of_kind {
                writeln!(f, "  {} (operations {:?})", found.what, found.operations)?;
            }
        }
        writeln!(f, "acknowledged and never read: {}", self.unseen)
    }
}
