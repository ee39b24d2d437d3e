//! The decisions of one partition of `__remote_log_metadata`.

use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;

use crate::remote::command::{Command, RemoteResult};
use crate::remote::record::RemoteRecord;
use crate::remote::state::{Note, RemoteMachine};
use crate::remote::{encoding, operations};
use crate::shard::{RequestId, ShardMachine};
use ottla_metadata::{Image, Topic};
use ottla_protocol::DecodeError;
use ottla_types::Monotonic;
use ottla_types::machine::{Decision, Machine, Now};

impl Machine for RemoteMachine {
    type Command = Command;
    type Record = RemoteRecord;
    type Note = Note;
    type Reply = (RequestId, RemoteResult);
    type Effect = Infallible;

    fn decide(
        &self,
        now: Now,
        command: Command,
    ) -> Decision<RemoteRecord, Note, Self::Reply, Infallible> {
        let mut decision = Decision::default();
        match command {
            Command::Request(request_id, partition, operation) => {
                let decided = operations::decide(self, now.wall, partition, &operation);
                let result = decided.map(|(response, facts)| {
                    (decision.records, decision.notes) = facts;
                    response
                });
                decision.replies.push((request_id, result));
            }
            Command::MetadataChanged(image) => decision.notes.push(Note::Image(image)),
            Command::Nothing => {}
        }
        decision
    }

    fn apply(&mut self, record: &RemoteRecord) {
        self.apply_record(record);
    }

    fn note(&mut self, note: Note) {
        self.apply_note(note);
    }
}

impl ShardMachine for RemoteMachine {
    type Response = RemoteResult;

    fn is_own_topic(topic: &Topic) -> bool {
        topic.is_remote_metadata()
    }

    fn encode(record: &RemoteRecord) -> (Bytes, Option<Bytes>) {
        encoding::encode(record)
    }

    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<RemoteRecord>, DecodeError> {
        encoding::decode(key, value)
    }

    fn next_deadline(&self) -> Option<Monotonic> {
        None
    }

    fn tick() -> Command {
        Command::Nothing
    }

    fn loaded() -> Command {
        Command::Nothing
    }

    fn metadata_changed(image: Arc<Image>) -> Command {
        Command::MetadataChanged(image)
    }
}
