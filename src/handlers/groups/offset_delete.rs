//! OffsetDelete (key 47), version 0 (KIP-496).

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_metadata::{Image, MetadataSource};
use ottla_protocol::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestTopic, OffsetDeleteResponse,
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use ottla_types::{ErrorCode, TopicPartition};

pub(crate) struct OffsetDelete {
    pub groups: Arc<GroupCoordinator>,
    pub metadata: Arc<dyn MetadataSource>,
}

impl Handler for OffsetDelete {
    type Request = OffsetDeleteRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<OffsetDeleteRequest>,
    ) -> Outcome<OffsetDeleteResponse> {
        let Call { context, version, mut request, .. } = call;
        if request.group_id.is_empty() {
            return Outcome::Now(refused(ErrorCode::InvalidGroupId));
        }
        let (known, unknown) = sort_out(&self.metadata.image(), request.topics);
        request.topics = known;
        let deleted = self.groups.delete_offsets(caller(&context, version), request);
        Outcome::later(async move {
            let mut response = deleted.await.unwrap_or_else(refused);
            // An error of the whole group stands alone.
            if response.error_code == 0 {
                response.topics = merged(unknown, response.topics);
            }
            response
        })
    }
}

fn refused(error: ErrorCode) -> OffsetDeleteResponse {
    OffsetDeleteResponse { error_code: error.code(), ..Default::default() }
}

/// Splits a request into the partitions that exist, and the answers for the others.
fn sort_out(
    image: &Image,
    topics: Vec<OffsetDeleteRequestTopic>,
) -> (Vec<OffsetDeleteRequestTopic>, Vec<OffsetDeleteResponseTopic>) {
    let (mut known, mut unknown) = (Vec::new(), Vec::new());
    for topic in topics {
        let exists =
            |index: i32| image.partition(&TopicPartition::new(&*topic.name, index)).is_some();
        let (here, gone): (Vec<_>, Vec<_>) =
            topic.partitions.into_iter().partition(|it| exists(it.partition_index));
        if !gone.is_empty() {
            let gone = gone.into_iter().map(|it| OffsetDeleteResponsePartition {
                partition_index: it.partition_index,
                error_code: ErrorCode::UnknownTopicOrPartition.code(),
            });
            let (name, partitions) = (topic.name.clone(), gone.collect());
            unknown.push(OffsetDeleteResponseTopic { name, partitions });
        }
        if !here.is_empty() {
            known.push(OffsetDeleteRequestTopic { name: topic.name, partitions: here });
        }
    }
    (known, unknown)
}

/// Merges two answers, so that each topic is there once.
fn merged(
    mut one: Vec<OffsetDeleteResponseTopic>,
    other: Vec<OffsetDeleteResponseTopic>,
) -> Vec<OffsetDeleteResponseTopic> {
    for topic in other {
        match one.iter_mut().find(|it| it.name == topic.name) {
            Some(found) => found.partitions.extend(topic.partitions),
            None => one.push(topic),
        }
    }
    one
}
