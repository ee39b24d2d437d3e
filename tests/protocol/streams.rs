//! Checks the APIs of streams groups, which the oracle does not know, against the bytes that the message
//! classes of Kafka 4.4.0 wrote for the same values.

use ottla::protocol::messages::streams_group_describe::*;
use ottla::protocol::messages::streams_group_heartbeat::*;
use ottla::protocol::messages::streams_group_topology_description_update::*;

use crate::by_hand::same;
use crate::captured::from_hex;

const HEARTBEAT_REQUEST: &str = "0267026d0000000100000002026902720000000301000000040202300203696e0204722e2a02046c6f670000\
        0000000302026b0276000002046f757402047265700000000400000100020200010200020200030000000202\
        300200000001000202300200000002000202300200000003000270010268fde80002057a6f6e650261000202\
        3000000001000000000000000500020230000000010000000000000006000100";
const HEARTBEAT_RESPONSES: [&str; 2] = [
    "0000000100020265026d00000003000000040000000500000006020302640002023002000000010002023002\
        000000020002023002000000030000000008020268fde8000203696e0200000001000203696e020000000200\
        0000",
    "0000000100020265026d00000003000000040000000600000000000000070203026400020230020000000100\
        0202300200000002000202300200000003000100000008020268fde8000203696e0200000001000203696e02\
        00000002000000",
];
const DESCRIBE_RESPONSES: [&str; 2] = [
    "000000010200020265026707537461626c65000000030000000401000000050202300203696e02046f757402\
        046c6f6700000000000302026b0276000002047265700000000400000100000002026d000000060269027202\
        63032f68000000070270010268fde80002057a6f6e6502610002023000000001000000000000000500020230\
        0000000100000000000000060002023002000000010002023002000000020002023002000000030000020230\
        020000000400020230020000000500020230020000000600000100000000080000",
    "000000010200020265026707537461626c65000000030000000401000000050202300203696e02046f757402\
        046c6f6700000000000302026b0276000002047265700000000400000100000002026d000000060269027202\
        63032f68000000070270010268fde80002057a6f6e6502610002023000000001000000000000000500020230\
        0000000100000000000000060002023002000000010002023002000000020002023002000000030000020230\
        0200000004000202300200000005000202300200000006000001000000000801020230020261030203696e04\
        6f757402027302026e0000020262010203696e046f757402027302026e000263020203696e046f7574020273\
        02026e0000000307737469636b790000",
];
const UPDATE_REQUEST: &str = "0267026d00000001020230020261030203696e046f757402027302026e0000020262010203696e046f757402\
        027302026e000263020203696e046f757402027302026e00000000";

fn tasks(partition: i32) -> Vec<StreamsTaskIds> {
    vec![StreamsTaskIds { subtopology_id: "0".into(), partitions: vec![partition] }]
}

fn offsets(offset: i64) -> Vec<StreamsTaskOffset> {
    vec![StreamsTaskOffset { subtopology_id: "0".into(), partition: 1, offset }]
}

fn pair(key: &str, value: &str) -> Vec<StreamsKeyValue> {
    vec![StreamsKeyValue { key: key.into(), value: value.into() }]
}

fn endpoint() -> StreamsEndpoint {
    StreamsEndpoint { host: "h".into(), port: 65_000 }
}

fn changelogs() -> Vec<StreamsTopicInfo> {
    let (name, topic_configs) = ("log".into(), pair("k", "v"));
    vec![StreamsTopicInfo { name, partitions: 0, replication_factor: 3, topic_configs }]
}

fn repartitions() -> Vec<StreamsTopicInfo> {
    vec![StreamsTopicInfo { name: "rep".into(), partitions: 4, ..Default::default() }]
}

fn description() -> TopologyDescription {
    let node = |name: &str, node_type| TopologyDescriptionNode {
        name: name.into(),
        node_type,
        source_topics: vec!["in".into()],
        sink_topic: Some("out".into()),
        stores: vec!["s".into()],
        successors: vec!["n".into()],
    };
    let nodes = vec![node("a", TopologyDescriptionNode::SINK)];
    TopologyDescription {
        subtopologies: vec![TopologyDescriptionSubtopology { subtopology_id: "0".into(), nodes }],
        global_stores: vec![TopologyDescriptionGlobalStore {
            source: node("b", TopologyDescriptionNode::SOURCE),
            processor: node("c", TopologyDescriptionNode::PROCESSOR),
        }],
    }
}

#[test]
fn streams_group_heartbeat_request_matches_kafkas_bytes() {
    let subtopology = StreamsSubtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["in".into()],
        source_topic_regex: vec!["r.*".into()],
        state_changelog_topics: changelogs(),
        repartition_sink_topics: vec!["out".into()],
        repartition_source_topics: repartitions(),
        copartition_groups: vec![StreamsCopartitionGroup {
            source_topics: vec![1],
            source_topic_regex: vec![2],
            repartition_source_topics: vec![3],
        }],
    };
    let request = StreamsGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        member_epoch: 1,
        endpoint_information_epoch: 2,
        instance_id: Some("i".into()),
        rack_id: Some("r".into()),
        rebalance_timeout_ms: 3,
        topology: Some(StreamsTopology { epoch: 4, subtopologies: vec![subtopology] }),
        active_tasks: Some(tasks(1)),
        standby_tasks: Some(tasks(2)),
        warmup_tasks: Some(tasks(3)),
        process_id: Some("p".into()),
        user_endpoint: Some(endpoint()),
        client_tags: Some(pair("zone", "a")),
        task_offsets: Some(offsets(5)),
        task_end_offsets: Some(offsets(6)),
        shutdown_application: true,
    };
    same(request.clone(), 0, &from_hex(HEARTBEAT_REQUEST));
    same(request, 1, &from_hex(HEARTBEAT_REQUEST));
}

#[test]
fn streams_group_heartbeat_response_matches_kafkas_bytes() {
    let partitions = |at| vec![StreamsTopicPartitions { topic: "in".into(), partitions: vec![at] }];
    let status_code = StreamsStatus::MISSING_INTERNAL_TOPICS;
    let both = StreamsGroupHeartbeatResponse {
        throttle_time_ms: 1,
        error_code: 2,
        error_message: Some("e".into()),
        member_id: "m".into(),
        member_epoch: 3,
        heartbeat_interval_ms: 4,
        task_offset_interval_ms: 6,
        status: Some(vec![StreamsStatus { status_code, status_detail: "d".into() }]),
        active_tasks: Some(tasks(1)),
        standby_tasks: Some(tasks(2)),
        warmup_tasks: Some(tasks(3)),
        endpoint_information_epoch: 8,
        partitions_by_user_endpoint: Some(vec![StreamsEndpointPartitions {
            user_endpoint: endpoint(),
            active_partitions: partitions(1),
            standby_partitions: partitions(2),
        }]),
        ..Default::default()
    };
    let old = StreamsGroupHeartbeatResponse { acceptable_recovery_lag_legacy: 5, ..both.clone() };
    same(old, 0, &from_hex(HEARTBEAT_RESPONSES[0]));
    let new = StreamsGroupHeartbeatResponse {
        acceptable_recovery_lag: 7,
        topology_description_required: true,
        ..both
    };
    same(new, 1, &from_hex(HEARTBEAT_RESPONSES[1]));
}

fn described_member() -> DescribedStreamsMember {
    let assignment = |first| DescribedStreamsAssignment {
        active_tasks: tasks(first),
        standby_tasks: tasks(first + 1),
        warmup_tasks: tasks(first + 2),
    };
    DescribedStreamsMember {
        member_id: "m".into(),
        member_epoch: 6,
        instance_id: Some("i".into()),
        rack_id: Some("r".into()),
        client_id: "c".into(),
        client_host: "/h".into(),
        topology_epoch: 7,
        process_id: "p".into(),
        user_endpoint: Some(endpoint()),
        client_tags: pair("zone", "a"),
        task_offsets: offsets(5),
        task_end_offsets: offsets(6),
        assignment: assignment(1),
        target_assignment: assignment(4),
        is_classic: true,
    }
}

#[test]
fn streams_group_describe_matches_kafkas_bytes() {
    let request = StreamsGroupDescribeRequest { group_ids: vec!["g".into()], ..Default::default() };
    same(request.clone(), 0, &from_hex("0202670000"));
    let request = StreamsGroupDescribeRequest { include_topology_description: true, ..request };
    same(request, 1, &from_hex("020267000100"));

    let subtopology = DescribedSubtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["in".into()],
        repartition_sink_topics: vec!["out".into()],
        state_changelog_topics: changelogs(),
        repartition_source_topics: repartitions(),
    };
    let old = DescribedStreamsGroup {
        error_code: 2,
        error_message: Some("e".into()),
        group_id: "g".into(),
        group_state: "Stable".into(),
        group_epoch: 3,
        assignment_epoch: 4,
        topology: Some(DescribedStreamsTopology {
            epoch: 5,
            subtopologies: Some(vec![subtopology]),
        }),
        members: vec![described_member()],
        authorized_operations: 8,
        ..Default::default()
    };
    let new = DescribedStreamsGroup {
        topology_description: Some(description()),
        topology_description_status: DescribedStreamsGroup::DESCRIPTION_AVAILABLE,
        assignor_name: Some("sticky".into()),
        ..old.clone()
    };
    for ((version, group), hex) in (0..).zip([old, new]).zip(DESCRIBE_RESPONSES) {
        let response = StreamsGroupDescribeResponse { throttle_time_ms: 1, groups: vec![group] };
        same(response, version, &from_hex(hex));
    }
}

#[test]
fn streams_group_topology_description_update_matches_kafkas_bytes() {
    let request = StreamsGroupTopologyDescriptionUpdateRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        topology_epoch: 1,
        topology_description: description(),
    };
    same(request, 0, &from_hex(UPDATE_REQUEST));
    let response = StreamsGroupTopologyDescriptionUpdateResponse {
        throttle_time_ms: 1,
        error_code: 2,
        error_message: Some("e".into()),
    };
    same(response, 0, &from_hex("000000010002026500"));
}
