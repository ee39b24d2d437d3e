//! One request of each API of share groups. It goes on where `requests` ends.

use uuid::Uuid;

use super::requests::Table;
use ottla_protocol::messages::*;
use ottla_protocol::own;
use ottla_types::ErrorCode;

/// `g` is a consumer group. The tests' rules cover all groups whose ids begin like it.
const GROUP: &str = "g-shared";

pub fn fill(table: &mut impl Table, topic_id: Uuid) {
    of_members(table, topic_id);
    of_tools(table);
    of_brokers(table, topic_id);
}

fn of_members(table: &mut impl Table, topic_id: Uuid) {
    let refused = Some(ErrorCode::GroupAuthorizationFailed);
    table.row(refused, |_| share_group_heartbeat::ShareGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: "m".into(),
        subscribed_topic_names: Some(vec!["t".into()]),
        ..Default::default()
    });
    table.row(refused, move |_| share_fetch::ShareFetchRequest {
        group_id: Some(GROUP.into()),
        member_id: Some("m".into()),
        max_records: 1,
        batch_size: 1,
        topics: vec![share_fetch::ShareFetchTopic {
            topic_id,
            partitions: vec![Default::default()],
        }],
        ..Default::default()
    });
    table.row(refused, move |_| own::acknowledge_receipts::AcknowledgeReceiptsRequest {
        group_id: GROUP.into(),
        topic_id,
        acknowledge_type: 1,
        receipts: vec![Default::default()],
    });
    table.row(refused, move |_| share_acknowledge::ShareAcknowledgeRequest {
        group_id: Some(GROUP.into()),
        member_id: Some("m".into()),
        share_session_epoch: 1,
        topics: vec![share_acknowledge::ShareAcknowledgeTopic {
            topic_id,
            partitions: vec![Default::default()],
        }],
        ..Default::default()
    });
}

fn of_tools(table: &mut impl Table) {
    let refused = Some(ErrorCode::GroupAuthorizationFailed);
    table.row(refused, |_| share_group_describe::ShareGroupDescribeRequest {
        group_ids: vec![GROUP.into()],
        ..Default::default()
    });
    table.row(refused, |_| describe_share_group_offsets::DescribeShareGroupOffsetsRequest {
        groups: vec![describe_share_group_offsets::DescribeShareGroupOffsetsRequestGroup {
            group_id: GROUP.into(),
            topics: Some(vec![
                describe_share_group_offsets::DescribeShareGroupOffsetsRequestTopic {
                    topic_name: "t".into(),
                    partitions: vec![0],
                },
            ]),
        }],
    });
    table.row(refused, |_| alter_share_group_offsets::AlterShareGroupOffsetsRequest {
        group_id: GROUP.into(),
        drops_sleepers: false,
        topics: vec![alter_share_group_offsets::AlterShareGroupOffsetsRequestTopic {
            topic_name: "t".into(),
            partitions: vec![Default::default()],
        }],
    });
    table.row(refused, |_| delete_share_group_offsets::DeleteShareGroupOffsetsRequest {
        group_id: GROUP.into(),
        topics: vec![delete_share_group_offsets::DeleteShareGroupOffsetsRequestTopic {
            topic_name: "t".into(),
        }],
    });
    table.row(refused, |_| own::describe_share_partitions::DescribeSharePartitionsRequest {
        group_id: GROUP.into(),
        partitions: vec![own::describe_share_partitions::RequestedSharePartition {
            topic: "t".into(),
            ..Default::default()
        }],
    });
    table.row(refused, |_| own::describe_sleepers::DescribeSleepersRequest {
        group_id: GROUP.into(),
        topic: "t".into(),
        ..Default::default()
    });
    table.row(refused, |_| own::alter_sleepers::AlterSleepersRequest {
        group_id: GROUP.into(),
        topic: "t".into(),
        ..Default::default()
    });
}

fn of_brokers(table: &mut impl Table, topic_id: Uuid) {
    let refused = Some(ErrorCode::ClusterAuthorizationFailed);
    table.row(refused, move |_| initialize_share_group_state::InitializeShareGroupStateRequest {
        group_id: GROUP.into(),
        topics: vec![initialize_share_group_state::InitializeStateTopic {
            topic_id,
            partitions: vec![Default::default()],
        }],
    });
    table.row(refused, move |_| read_share_group_state::ReadShareGroupStateRequest {
        group_id: GROUP.into(),
        topics: vec![read_share_group_state::ReadStateTopic {
            topic_id,
            partitions: vec![Default::default()],
        }],
    });
    table.row(refused, move |_| write_share_group_state::WriteShareGroupStateRequest {
        group_id: GROUP.into(),
        topics: vec![write_share_group_state::WriteStateTopic {
            topic_id,
            partitions: vec![Default::default()],
        }],
    });
    table.row(refused, move |_| delete_share_group_state::DeleteShareGroupStateRequest {
        group_id: GROUP.into(),
        topics: vec![delete_share_group_state::DeleteStateTopic {
            topic_id,
            partitions: vec![Default::default()],
        }],
    });
    table.row(refused, move |_| {
        read_share_group_state_summary::ReadShareGroupStateSummaryRequest {
            group_id: GROUP.into(),
            topics: vec![read_share_group_state_summary::ReadStateSummaryTopic {
                topic_id,
                partitions: vec![Default::default()],
            }],
        }
    });
}
