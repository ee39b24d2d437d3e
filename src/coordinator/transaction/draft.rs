//! A decision that is being made. It leaves the machine unchanged.

use std::time::Duration;

use crate::shard::RequestId;
use crate::transaction::command::{Effect, TransactionResponse};
use crate::transaction::ids::TransactionalId;
use crate::transaction::record::TransactionRecord;
use crate::transaction::state::{Note, Transaction, TransactionMachine};
use ottla_types::machine::{Decision, Now};

/// A decision that is being made.
pub(super) struct Draft<'a> {
    pub machine: &'a TransactionMachine,
    pub now: Now,
    decision: Decision<TransactionRecord, Note, (RequestId, TransactionResponse), Effect>,
}

impl<'a> Draft<'a> {
    pub fn new(machine: &'a TransactionMachine, now: Now) -> Self {
        Self { machine, now, decision: Decision::default() }
    }

    pub fn finish(
        self,
    ) -> Decision<TransactionRecord, Note, (RequestId, TransactionResponse), Effect> {
        self.decision
    }

    /// Records the new state of an id; `None` removes it.
    pub fn record(&mut self, id: &TransactionalId, value: Option<Transaction>) {
        self.decision.records.push(TransactionRecord { id: id.clone(), value });
    }

    pub fn note(&mut self, note: Note) {
        self.decision.notes.push(note);
    }

    pub fn reply(&mut self, request_id: RequestId, response: TransactionResponse) {
        self.decision.replies.push((request_id, response));
    }

    pub fn effect(&mut self, effect: Effect) {
        self.decision.effects.push(effect);
    }

    /// Has the transaction aborted after that time, unless it ends before.
    pub fn set_deadline(&mut self, id: &TransactionalId, after: Duration) {
        self.note(Note::Deadline(id.clone(), self.now.monotonic.plus(after)));
    }
}
