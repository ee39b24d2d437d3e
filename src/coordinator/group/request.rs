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
    pub describable: Describable,
    pub body: R,
}

/// The topics that a client may describe, by the ACLs of its request. The default is all.
#[derive(Clone, Default)]
pub struct Describable(Option<Arc<TopicTest>>);

type TopicTest = dyn Fn(&str) -> bool + Send + Sync;

impl Describable {
    pub fn only(is_allowed: impl Fn(&str) -> bool + Send + Sync + 'static) -> Describable {
        Describable(Some(Arc::new(is_allowed)))
    }

    pub fn contains(&self, topic: &str) -> bool {
        self.0.as_ref().is_none_or(|is_allowed| is_allowed(topic))
    }
}

impl std::fmt::Debug for Describable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if self.0.is_some() { "Some" } else { "All" })
    }
}
