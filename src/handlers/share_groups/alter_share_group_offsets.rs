//! AlterShareGroupOffsets (key 91), version 0: sets the start offsets of a group without members, and
//! makes the group if there is none. What was in flight or complete beyond them is forgotten.
//!
//! Unlike in Kafka, each reset has a new state epoch, and members cannot join until it is done.
//!
//! A start offset has passed the unfinished records that sleep or wait for their key. So a partition that has
//! any is left alone if its start offset would stay as it is, unless a tagged field asks to drop them.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use crate::share_groups::describe_share_group_offsets::summaries;
use ottla_coordinator::group_coordinator::{GroupCaller, GroupCoordinator};
use ottla_metadata::MetadataSource;
use ottla_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
    AlterShareGroupOffsetsResponsePartition,
};
use ottla_protocol::messages::describe_share_group_offsets::DescribeShareGroupOffsetsRequestTopic;
use ottla_shares::state_client::ShareStateClient;
use ottla_types::{ErrorCode, Offset, TopicPartition};

pub(crate) struct AlterShareGroupOffsets {
    pub groups: Arc<GroupCoordinator>,
    pub metadata: Arc<dyn MetadataSource>,
    pub state: Arc<ShareStateClient>,
}

impl Handler for AlterShareGroupOffsets {
    type Request = AlterShareGroupOffsetsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AlterShareGroupOffsetsRequest>,
    ) -> Outcome<AlterShareGroupOffsetsResponse> {
        let Call { context, version, request, .. } = call;
        if self.metadata.image().share_version() == 0 {
            return Outcome::Now(refused(ErrorCode::UnsupportedVersion));
        }
        if request.group_id.is_empty() {
            return Outcome::Now(refused(ErrorCode::InvalidGroupId));
        }
        let caller = caller(&context, version);
        Outcome::later(async move { self.alter(caller, request).await.unwrap_or_else(refused) })
    }
}

impl AlterShareGroupOffsets {
    async fn alter(
        &self,
        caller: GroupCaller,
        mut request: AlterShareGroupOffsetsRequest,
    ) -> Result<AlterShareGroupOffsetsResponse, ErrorCode> {
        let unchanged = match request.drops_sleepers {
            true => Vec::new(),
            false => self.take_unchanged(&mut request).await?,
        };
        // Also without a partition: the coordinator refuses a group that has members.
        let mut response = self.groups.alter_share_offsets(caller, request).await?;
        for (topic, indexes) in response.responses.iter_mut().zip(unchanged) {
            for partition_index in indexes {
                topic.partitions.push(AlterShareGroupOffsetsResponsePartition {
                    partition_index,
                    error_code: ErrorCode::None.code(),
                    error_message: None,
                });
            }
        }
        Ok(response)
    }

    /// Takes out the partitions that have sleepers and the requested start offset. Returns them for each
    /// topic of the request, in its order.
    async fn take_unchanged(
        &self,
        request: &mut AlterShareGroupOffsetsRequest,
    ) -> Result<Vec<Vec<i32>>, ErrorCode> {
        let mut topics = Vec::new();
        for topic in &request.topics {
            topics.push(DescribeShareGroupOffsetsRequestTopic {
                topic_name: topic.topic_name.clone(),
                partitions: topic.partitions.iter().map(|it| it.partition_index).collect(),
            });
        }
        let image = self.metadata.image();
        let summaries = summaries(&self.state, &image, &request.group_id, &topics).await?;
        let mut unchanged = Vec::new();
        for topic in &mut request.topics {
            let name = topic.topic_name.as_str();
            let taken = topic.partitions.extract_if(.., |one| {
                summaries.get(&TopicPartition::new(name, one.partition_index)).is_some_and(|it| {
                    it.start_offset == Some(Offset(one.start_offset))
                        && it.sleepers.sleeping + it.sleepers.due > 0
                })
            });
            unchanged.push(taken.map(|one| one.partition_index).collect());
        }
        Ok(unchanged)
    }
}

fn refused(error: ErrorCode) -> AlterShareGroupOffsetsResponse {
    AlterShareGroupOffsetsResponse {
        error_code: error.code(),
        error_message: Some(error.message().into()),
        ..Default::default()
    }
}
