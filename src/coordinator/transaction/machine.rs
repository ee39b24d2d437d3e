//! The decisions of one partition of `__transaction_state`: each command goes to its module.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::shard::{RequestId, ShardMachine};
use crate::transaction::command::{Command, Effect, TransactionResponse};
use crate::transaction::draft::Draft;
use crate::transaction::record::TransactionRecord;
use crate::transaction::state::{Note, State, TransactionMachine, timeout};
use crate::transaction::{admin, begin, encoding, end, expiry, partitions};
use ottla_metadata::Image;
use ottla_protocol::DecodeError;
use ottla_types::machine::{Decision, Machine, Now};
use ottla_types::{ErrorCode, Monotonic, TimestampMs};

impl TransactionMachine {
    fn loaded(&self, draft: &mut Draft<'_>) {
        let now = self.expiry_time.unwrap_or(draft.now.wall);
        for (id, transaction) in &self.transactions {
            if transaction.state == State::Ongoing {
                let open_ms = now.0.saturating_sub(transaction.started_at.0);
                let open = Duration::from_millis(u64::try_from(open_ms).unwrap_or(0));
                let left = timeout(transaction.timeout_ms).saturating_sub(open);
                draft.set_deadline(id, left);
            } else if transaction.state.preparing().is_some() {
                ottla_types::reached!("transactions: a prepared transaction resumes on load");
                end::write_markers(draft, id, transaction, transaction.partitions.clone());
            }
        }
        let due = draft.now.monotonic.plus(self.config.id_expiration_check_interval);
        draft.note(Note::Expiry(due.max(self.config.expires_from), None));
    }
}

impl Machine for TransactionMachine {
    type Command = Command;
    type Record = TransactionRecord;
    type Note = Note;
    type Reply = (RequestId, TransactionResponse);
    type Effect = Effect;

    fn decide(
        &self,
        now: Now,
        command: Command,
    ) -> Decision<TransactionRecord, Note, (RequestId, TransactionResponse), Effect> {
        let mut draft = Draft::new(self, now);
        match command {
            Command::Tick => expiry::tick(&mut draft),
            Command::Loaded => self.loaded(&mut draft),
            Command::MetadataChanged => {}
            Command::Init(request) => begin::init(&mut draft, request),
            Command::AddPartitions(request) => partitions::add(&mut draft, request),
            Command::VerifyPartitions(request) => partitions::verify(&mut draft, request),
            Command::End(request) => end::end(&mut draft, request),
            Command::MarkersWritten { request_id, id, producer, partitions } => {
                end::markers_written(&mut draft, &id, producer, &partitions);
                draft.reply(request_id, TransactionResponse::Done);
            }
            Command::List(request_id, filter) => admin::list(&mut draft, request_id, &filter),
            Command::Describe(request_id, ids) => admin::describe(&mut draft, request_id, &ids),
        }
        draft.finish()
    }

    fn apply(&mut self, record: &TransactionRecord) {
        let TransactionRecord { id, value } = record;
        let state = value.as_ref().map(|value| value.state);
        if state != Some(State::Ongoing) {
            self.set_deadline(id, None);
        }
        if state.and_then(State::preparing).is_none() {
            self.unmarked.remove(id);
        }
        match value {
            Some(value) => self.transactions.insert(id.clone(), value.clone()),
            None => self.transactions.remove(id),
        };
    }

    fn note(&mut self, note: Note) {
        match note {
            Note::Deadline(id, at) => self.set_deadline(&id, Some(at)),
            Note::Unmarked(id, partitions) => _ = self.unmarked.insert(id, partitions),
            Note::Expiry(due, after) => (self.expiry_due, self.expiry_after) = (Some(due), after),
        }
    }
}

impl ShardMachine for TransactionMachine {
    type Response = TransactionResponse;

    fn is_notification(command: &Command) -> bool {
        matches!(command, Command::MarkersWritten { .. })
    }

    fn may_be_stale(response: &TransactionResponse) -> bool {
        matches!(
            response,
            TransactionResponse::Listed(_)
                | TransactionResponse::Described(_)
                // These two only make the caller ask again.
                | TransactionResponse::NeedsProducerId
                | TransactionResponse::Refused(ErrorCode::ConcurrentTransactions)
        )
    }

    fn encode(record: &TransactionRecord) -> (Bytes, Option<Bytes>) {
        encoding::encode(record)
    }

    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<TransactionRecord>, DecodeError> {
        encoding::decode(key, value)
    }

    fn expire_by(&mut self, time: TimestampMs) {
        self.expiry_time = Some(time);
    }

    fn next_deadline(&self) -> Option<Monotonic> {
        self.next_due()
    }

    fn tick() -> Command {
        Command::Tick
    }

    fn loaded() -> Command {
        Command::Loaded
    }

    fn metadata_changed(_: Arc<Image>) -> Command {
        Command::MetadataChanged
    }
}
