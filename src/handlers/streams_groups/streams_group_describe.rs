//! StreamsGroupDescribe (key 89), versions 0-1.
//!
//! Unlike in Kafka, a group says in a tagged field what keeps it from working.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use crate::large::{Describe, keep_first};
use crate::operations::GROUP_OPERATIONS;
use crate::streams_groups::internal_topics::InternalTopics;
use crate::streams_groups::switches::Switches;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_protocol::messages::streams_group_describe::{
    DescribedStreamsGroup, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
};
use ottla_protocol::{Estimate, Str};
use ottla_types::ErrorCode;

pub(super) struct StreamsGroupDescribe {
    pub groups: Arc<GroupCoordinator>,
    pub switches: Switches,
    pub internal_topics: Arc<InternalTopics>,
}

impl Handler for StreamsGroupDescribe {
    type Request = StreamsGroupDescribeRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<StreamsGroupDescribeRequest>,
    ) -> Outcome<StreamsGroupDescribeResponse> {
        let Call { context, version, mut request, .. } = call;
        let is_served = self.switches.serves_groups();
        let error =
            if is_served { ErrorCode::InvalidGroupId } else { ErrorCode::UnsupportedVersion };
        let left_out = request.group_ids.extract_if(.., |id| !is_served || id.is_empty());
        let refusals: Vec<_> = left_out.map(|id| refused(id, error)).collect();
        Outcome::in_turn(async move {
            let (caller, ids) = (caller(&context, version), request.group_ids);
            let with_description = request.include_topology_description;
            let mut groups = self.groups.streams_describe(&caller, ids, with_description).await;
            for group in groups.iter_mut().filter(|group| group.error_code == 0) {
                if request.include_authorized_operations {
                    group.authorized_operations = GROUP_OPERATIONS;
                }
                let problem = self.internal_topics.problem(&group.group_id, topics_of(group));
                group.problems.extend(problem.map(Str::from));
            }
            groups.extend(refusals);
            StreamsGroupDescribeResponse { groups, ..Default::default() }
        })
    }
}

impl Describe for StreamsGroupDescribe {
    fn estimate(&self, request: &StreamsGroupDescribeRequest, _: i16, size: &mut Estimate) {
        size.add_each(&request.group_ids, |size, id| self.groups.estimate_description(id, size));
    }

    fn drop_repeats(request: &mut StreamsGroupDescribeRequest) {
        keep_first(&mut request.group_ids, Clone::clone);
    }
}

/// All topics that the group's topology names. Some come more than once.
pub(super) fn topics_of(group: &DescribedStreamsGroup) -> impl Iterator<Item = &Str> {
    group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten()).flat_map(
        |it| {
            let internal = it.state_changelog_topics.iter().chain(&it.repartition_source_topics);
            let internal = internal.map(|topic| &topic.name);
            internal.chain(&it.source_topics).chain(&it.repartition_sink_topics)
        },
    )
}

pub(super) fn refused(group_id: Str, error: ErrorCode) -> DescribedStreamsGroup {
    DescribedStreamsGroup { error_code: error.code(), group_id, ..Default::default() }
}
