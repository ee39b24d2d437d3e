//! One request of each API of streams groups for `requests`, and their dialogue for `successes`.

use super::requests::Table;
use super::successes::Round;
use ottla_protocol::messages::streams_group_describe::StreamsGroupDescribeRequest;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsSubtopology, StreamsTopology,
};
use ottla_protocol::messages::streams_group_topology_description_update::StreamsGroupTopologyDescriptionUpdateRequest;
use ottla_types::ErrorCode;

/// `g` is a consumer group. The tests' rules cover all groups whose ids begin like it.
const GROUP: &str = "g-streams";

/// A subtopology without state.
pub fn reading(topic: &str) -> StreamsSubtopology {
    let (subtopology_id, source_topics) = ("0".into(), vec![topic.into()]);
    StreamsSubtopology { subtopology_id, source_topics, ..Default::default() }
}

/// The first heartbeat of the member `m`.
pub fn join(group: &str, subtopologies: Vec<StreamsSubtopology>) -> StreamsGroupHeartbeatRequest {
    StreamsGroupHeartbeatRequest {
        group_id: group.into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 60_000,
        topology: Some(StreamsTopology { epoch: 0, subtopologies }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some("p".into()),
        ..Default::default()
    }
}

pub fn describe(group: &str) -> StreamsGroupDescribeRequest {
    StreamsGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() }
}

/// An empty description from the member `m`.
pub fn update(group: &str) -> StreamsGroupTopologyDescriptionUpdateRequest {
    let (group_id, member_id) = (group.into(), "m".into());
    StreamsGroupTopologyDescriptionUpdateRequest { group_id, member_id, ..Default::default() }
}

pub fn fill(table: &mut impl Table) {
    let refused = Some(ErrorCode::GroupAuthorizationFailed);
    table.row(refused, |_| join(GROUP, vec![reading("t")]));
    table.row(refused, |_| describe(GROUP));
    table.row(refused, |_| update(GROUP));
}

impl Round<'_> {
    pub(super) async fn streams_group(&mut self) {
        let group = format!("streams-{}", self.number);
        self.call(join(&group, vec![reading(&self.name)])).await;
        self.call(update(&group)).await;
        let include_topology_description = self.number > 0;
        let request =
            StreamsGroupDescribeRequest { include_topology_description, ..describe(&group) };
        let described = self.call(request).await.groups.remove(0);
        assert_eq!(described.topology_description.is_some(), include_topology_description);
    }
}
