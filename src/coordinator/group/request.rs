//! A request to the group machine, with its sender.

use std::sync::Arc;

use uuid::Uuid;

use crate::shard::RequestId;

/// The client that sent a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Client {
    /// The client id of the request's header; empty if it has none.
    pub id: Arc<str>,
    /// The client's address in Kafka's notation: `/127.0.0.1`.
    pub host: Arc<str>,
}

/// A request of the protocol.
#[derive(Debug, Clone)]
pub struct GroupRequest<R> {
    /// Identifies the request for its response.
    pub request_id: RequestId,
    pub client: Client,
    pub version: i16,
    /// A random id, used if a member id has to be made.
    pub fresh: Uuid,
    pub body: R,
}
