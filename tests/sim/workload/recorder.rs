//! Writes down what clients do and see, in the form that the checker reads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_types::Offset;
use parking_lot::Mutex;
use uuid::Uuid;

use crate::checker::history::{
    Action, FinalRead, History, Log, Operation, Outcome, Process, Send, Value,
};
use crate::trace::Trace;

/// The place of an operation in the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct OperationIndex(usize);

/// The history of one run.
#[derive(Debug)]
pub struct Recorder {
    trace: Arc<Trace>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    history: History,
    /// The time of the last entry.
    last: Duration,
    processes: BTreeMap<String, Process>,
    /// Topics by their ids: each incarnation has its own number.
    topics: BTreeMap<Uuid, u32>,
    answered: u64,
    /// The events that a run is about, by the words for their count.
    counts: BTreeMap<&'static str, u64>,
}

impl State {
    /// Returns a later time at each call: within one step of the simulation, later by a nanosecond.
    fn now(&mut self, trace: &Trace) -> Duration {
        self.last = trace.now().max(self.last + Duration::from_nanos(1));
        self.last
    }
}

impl Recorder {
    pub fn new(trace: &Arc<Trace>) -> Recorder {
        Recorder { trace: Arc::clone(trace), state: Mutex::default() }
    }

    /// Returns the client of that name.
    pub fn process(&self, name: &str) -> Process {
        let mut state = self.state.lock();
        let next = Process(u32::try_from(state.processes.len()).unwrap_or(u32::MAX));
        *state.processes.entry(name.to_owned()).or_insert(next)
    }

    /// Returns that partition of the topic with that id.
    pub fn log(&self, topic_id: Uuid, partition: i32) -> Log {
        let mut state = self.state.lock();
        let next = u32::try_from(state.topics.len()).unwrap_or(u32::MAX);
        let topic = *state.topics.entry(topic_id).or_insert(next);
        Log { topic, partition }
    }

    /// Adds an operation that begins now. Its outcome is unknown until `end`.
    pub fn begin(&self, process: Process, action: Action) -> OperationIndex {
        let mut state = self.state.lock();
        let invoked = state.now(&self.trace);
        let completed = Duration::MAX;
        state.history.operations.push(Operation { process, invoked, completed, action });
        OperationIndex(state.history.operations.len() - 1)
    }

    /// Ends an operation. `outcome` writes its outcome into the action.
    pub fn end(&self, place: OperationIndex, outcome: impl FnOnce(&mut Action)) {
        let mut state = self.state.lock();
        let now = state.now(&self.trace);
        let operation = &mut state.history.operations[place.0];
        operation.completed = now;
        outcome(&mut operation.action);
    }

    /// Ends the send of a record.
    pub fn sent(&self, place: OperationIndex, outcome: Outcome<Option<Offset>>) {
        self.end(place, |action| {
            if let Action::Send(Send { outcome: unknown, .. }) = action {
                *unknown = outcome;
            }
        });
    }

    /// Counts a request that was answered with success.
    pub fn answered(&self) {
        self.state.lock().answered += 1;
    }

    /// Returns the number of requests that were answered with success.
    pub fn operations(&self) -> u64 {
        self.state.lock().answered
    }

    /// Counts an event that the run is about.
    pub fn count(&self, what: &'static str) {
        *self.state.lock().counts.entry(what).or_default() += 1;
    }

    pub fn count_of(&self, what: &str) -> u64 {
        self.state.lock().counts.get(what).copied().unwrap_or(0)
    }

    pub fn counts(&self) -> BTreeMap<&'static str, u64> {
        self.state.lock().counts.clone()
    }

    /// Returns the highest offset before which anybody has asked to delete records.
    pub fn requested_start(&self, of: Log) -> Offset {
        let state = self.state.lock();
        let requested = state.history.operations.iter().filter_map(|it| match it.action {
            Action::DeleteRecords { log, before, .. } if log == of => Some(before),
            _ => None,
        });
        requested.max().unwrap_or_default()
    }

    /// Returns the name of a client.
    pub fn name(&self, process: Process) -> String {
        let state = self.state.lock();
        let found = state.processes.iter().find(|(_, one)| **one == process);
        found.map(|(name, _)| name.clone()).unwrap_or_default()
    }

    /// Returns the whole history, with the final contents of the logs. Polls without records are
    /// left out.
    pub fn history(&self, final_reads: BTreeMap<Log, FinalRead>) -> History {
        let mut history = std::mem::take(&mut self.state.lock().history);
        history.operations.retain(|operation| match &operation.action {
            Action::Poll { outcome, .. } => outcome.acknowledged().is_some(),
            _ => true,
        });
        history.final_reads = final_reads;
        history
    }

    /// Tells the checker that `cause`, which is no client, may have deleted the records below `before`.
    pub fn allow_start(&self, history: &mut History, cause: &str, log: Log, before: Offset) {
        history.operations.push(Operation {
            process: self.process(cause),
            invoked: self.trace.now(),
            completed: Duration::MAX,
            action: Action::DeleteRecords { log, before, outcome: Outcome::Unknown },
        });
    }
}

/// Returns a record's value as it lies in a log.
pub fn written(value: Value) -> [u8; 8] {
    value.0.to_be_bytes()
}

/// Reads a value from a log.
pub fn read(bytes: &[u8]) -> Option<Value> {
    Some(Value(u64::from_be_bytes(bytes.try_into().ok()?)))
}
