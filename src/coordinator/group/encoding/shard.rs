//! Connects the group machine to its log.

use std::sync::Arc;

use bytes::Bytes;

use crate::group::GroupMachine;
use crate::group::command::{Command, GroupResponse};
use crate::group::encoding;
use crate::group::record::GroupRecord;
use crate::shard::{Framing, ShardMachine};
use ottla_metadata::Image;
use ottla_protocol::DecodeError;
use ottla_record::TransactionEnd;
use ottla_types::{Monotonic, ProducerIdAndEpoch, TimestampMs};

impl ShardMachine for GroupMachine {
    type Response = GroupResponse;

    fn may_be_stale(response: &GroupResponse) -> bool {
        match response {
            GroupResponse::OffsetsFetched(_)
            | GroupResponse::OffsetsCommitted(_)
            | GroupResponse::OffsetsDeleted(_)
            | GroupResponse::TransactionEnded
            | GroupResponse::Deleted(_)
            | GroupResponse::ShareOffsetsAltered(_)
            | GroupResponse::ShareOffsetsDeleted(_) => false,
            // A member with a stale assignment is fenced when it commits.
            GroupResponse::Join(_)
            | GroupResponse::Sync(_)
            | GroupResponse::Heartbeat(_)
            | GroupResponse::Leave(_)
            | GroupResponse::ConsumerHeartbeat(_)
            | GroupResponse::ShareHeartbeat(_)
            | GroupResponse::StreamsHeartbeat(_)
            | GroupResponse::DescriptionUpdated(_)
            | GroupResponse::Listed(_)
            | GroupResponse::Described(_)
            | GroupResponse::Refused(_)
            | GroupResponse::JobNoted => true,
        }
    }

    fn encode(record: &GroupRecord) -> (Bytes, Option<Bytes>) {
        encoding::encode(record)
    }

    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<GroupRecord>, DecodeError> {
        encoding::decode(key, value)
    }

    fn framing(record: &GroupRecord) -> Framing {
        match record {
            GroupRecord::Offset { producer: Some(producer), .. } => Framing::Transaction(*producer),
            GroupRecord::TransactionEnded(end) => Framing::Marker(*end),
            _ => Framing::Plain,
        }
    }

    fn in_transaction(producer: ProducerIdAndEpoch, record: GroupRecord) -> GroupRecord {
        match record {
            GroupRecord::Offset { group, partition, value, .. } => {
                GroupRecord::Offset { group, partition, value, producer: Some(producer) }
            }
            other => other,
        }
    }

    fn transaction_ended(end: TransactionEnd) -> Option<GroupRecord> {
        Some(GroupRecord::TransactionEnded(end))
    }

    fn expire_by(&mut self, time: TimestampMs) {
        self.expiry_time = Some(time);
    }

    fn next_deadline(&self) -> Option<Monotonic> {
        GroupMachine::next_deadline(self)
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
