//! Finds the client behind a request to a group's coordinator, and the topics that it names.

use ottla_coordinator::group::command::{Client, Describable};
use ottla_coordinator::group_coordinator::GroupCaller;
use ottla_metadata::{Image, Topic};
use ottla_net::server::RequestContext;
use ottla_types::{ErrorCode, TopicId};

/// Returns the client behind a request, with its host as Kafka writes it.
pub(crate) fn caller(context: &RequestContext, version: i16) -> GroupCaller {
    let id = context.client_id.as_deref().unwrap_or_default();
    let host = format!("/{}", context.peer.ip());
    GroupCaller {
        client: Client { id: id.into(), host: host.into() },
        version,
        describable: Describable::default(),
    }
}

/// Returns the topic with that id or, if the id is zero, with that name.
pub(crate) fn topic<'a>(image: &'a Image, name: &str, id: TopicId) -> Result<&'a Topic, ErrorCode> {
    if id == TopicId::ZERO {
        let found = image.topic(name);
        return found.map(|topic| &**topic).ok_or(ErrorCode::UnknownTopicOrPartition);
    }
    image.topic_by_id(id).map(|topic| &**topic).ok_or(ErrorCode::UnknownTopicId)
}
