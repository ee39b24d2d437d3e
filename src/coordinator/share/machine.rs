//! The decisions of one partition of `__share_group_state`: each command goes to its module.

use std::sync::Arc;

use bytes::Bytes;

use crate::shard::{RequestId, ShardMachine};
use crate::share::command::{Command, Effect, StateResponse, StateResult};
use crate::share::record::ShareStateRecord;
use crate::share::state::{Note, ShareDecision, ShareStateMachine};
use crate::share::{encoding, operations, upkeep};
use ottla_metadata::Image;
use ottla_protocol::DecodeError;
use ottla_types::machine::{Machine, Now};
use ottla_types::{Monotonic, Offset};

impl Machine for ShareStateMachine {
    type Command = Command;
    type Record = ShareStateRecord;
    type Note = Note;
    type Reply = (RequestId, StateResult);
    type Effect = Effect;

    fn decide(&self, now: Now, command: Command) -> ShareDecision {
        let mut decision = ShareDecision::default();
        match command {
            Command::Request(request_id, key, operation) => {
                let decided = operations::decide(self, now.wall, key, operation);
                let result = decided.map(|(response, records)| {
                    decision.records = records;
                    response
                });
                decision.replies.push((request_id, result));
            }
            Command::Relocate(request_id, step, found) => {
                upkeep::relocate(self, now.monotonic, &step, found, &mut decision);
                decision.replies.push((request_id, Ok(StateResponse::Done)));
            }
            Command::Tick => upkeep::tick(self, now, &mut decision),
            Command::Loaded => upkeep::loaded(self, now.monotonic, &mut decision),
            Command::MetadataChanged(image) => {
                upkeep::metadata_changed(self, now.monotonic, image, &mut decision);
            }
        }
        decision
    }

    fn apply(&mut self, record: &ShareStateRecord) {
        self.apply_record(record);
    }

    fn note(&mut self, note: Note) {
        match note {
            Note::Image(image) => self.image = image,
            Note::RemovalDue(due) => self.removal_due = due,
            Note::ColdSnapshotsDue(due) => {
                (self.cold_snapshots_due, self.cold_before) = (Some(due), self.log_end);
            }
            Note::PruneDue(due) => self.prune_due = Some(due),
        }
    }
}

impl ShardMachine for ShareStateMachine {
    type Response = StateResult;

    fn encode(record: &ShareStateRecord) -> (Bytes, Option<Bytes>) {
        encoding::encode(record)
    }

    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<ShareStateRecord>, DecodeError> {
        encoding::decode(key, value)
    }

    fn next_record_is_at(&mut self, offset: Offset) {
        self.log_end = offset;
    }

    fn next_deadline(&self) -> Option<Monotonic> {
        [self.removal_due, self.cold_snapshots_due, self.prune_due].into_iter().flatten().min()
    }

    fn tick() -> Command {
        Command::Tick
    }

    fn loaded() -> Command {
        Command::Loaded
    }

    fn metadata_changed(image: Arc<Image>) -> Command {
        Command::MetadataChanged(image)
    }
}
