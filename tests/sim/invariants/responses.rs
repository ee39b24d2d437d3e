//! Statements to clients, recorded as soon as they arrive.

use ottla_net::HostPort;
use ottla_types::{Offset, PartitionId, TopicId};
use parking_lot::Mutex;
use uuid::Uuid;

use super::PartitionKey;

/// A statement to a client about a record.
#[derive(Debug, Clone, Copy)]
pub enum ClientResponse {
    /// All in-sync replicas have it, at this offset.
    Acknowledged(PartitionKey, Offset),
    /// The record itself was read, so it is committed.
    Read(PartitionKey, Offset),
}

impl ClientResponse {
    /// Returns the record's offset.
    pub(super) fn offset(&self) -> Offset {
        match self {
            ClientResponse::Acknowledged(_, offset) | ClientResponse::Read(_, offset) => *offset,
        }
    }

    /// Returns the record's partition.
    pub(super) fn key(&self) -> PartitionKey {
        match self {
            ClientResponse::Acknowledged(key, _) | ClientResponse::Read(key, _) => *key,
        }
    }
}

/// The statements since `take` was last called, each with the machine that made it: a client may read it late.
#[derive(Debug, Default)]
pub struct Responses(Mutex<Vec<(ClientResponse, String)>>);

impl Responses {
    /// Notes that the record at that offset was acknowledged with acks=all.
    pub fn acknowledged(&self, by: &HostPort, topic: Uuid, partition: i32, offset: i64) {
        let key = (TopicId(topic), PartitionId(partition));
        self.0.lock().push((ClientResponse::Acknowledged(key, Offset(offset)), by.host.clone()));
    }

    /// Notes that a consumer was given the record at that offset.
    pub fn read(&self, by: &HostPort, topic: Uuid, partition: i32, offset: i64) {
        let key = (TopicId(topic), PartitionId(partition));
        self.0.lock().push((ClientResponse::Read(key, Offset(offset)), by.host.clone()));
    }

    pub(super) fn take(&self) -> Vec<(ClientResponse, String)> {
        std::mem::take(&mut *self.0.lock())
    }
}
