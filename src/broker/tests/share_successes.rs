//! The dialogues of `successes` for share groups.

use uuid::Uuid;

use super::successes::{Round, TIMEOUT_MS};
use ottla_protocol::messages::*;
use ottla_protocol::{Str, own};

impl Round<'_> {
    /// A member takes the round's one record and accepts it.
    pub(super) async fn share_group(&mut self, topic_id: Uuid) {
        let group_id: Str = format!("share-{}", self.number).into();
        let topic_name = self.name.clone();
        let topics = vec![alter_share_group_offsets::AlterShareGroupOffsetsRequestTopic {
            topic_name: topic_name.clone(),
            partitions: vec![Default::default()],
        }];
        self.call(alter_share_group_offsets::AlterShareGroupOffsetsRequest {
            group_id: group_id.clone(),
            topics,
            ..Default::default()
        })
        .await;
        let join = share_group_heartbeat::ShareGroupHeartbeatRequest {
            group_id: group_id.clone(),
            member_id: "member".into(),
            subscribed_topic_names: Some(vec![topic_name.clone()]),
            ..Default::default()
        };
        self.call(join.clone()).await;
        self.call(share_group_describe::ShareGroupDescribeRequest {
            group_ids: vec![group_id.clone()],
            ..Default::default()
        })
        .await;
        self.accept_first_record(&group_id, topic_id).await;
        self.call(own::describe_sleepers::DescribeSleepersRequest {
            group_id: group_id.clone(),
            topic: topic_name.clone(),
            offsets: Some(vec![0]),
            ..Default::default()
        })
        .await;
        self.call(own::acknowledge_receipts::AcknowledgeReceiptsRequest {
            group_id: group_id.clone(),
            topic_id,
            acknowledge_type: 1,
            receipts: Vec::new(),
        })
        .await;
        self.call(own::alter_sleepers::AlterSleepersRequest {
            group_id: group_id.clone(),
            topic: topic_name.clone(),
            offsets: Some(vec![0]),
            ..Default::default()
        })
        .await;
        let groups = vec![describe_share_group_offsets::DescribeShareGroupOffsetsRequestGroup {
            group_id: group_id.clone(),
            topics: Some(vec![
                describe_share_group_offsets::DescribeShareGroupOffsetsRequestTopic {
                    topic_name: topic_name.clone(),
                    partitions: vec![0],
                },
            ]),
        }];
        self.call(describe_share_group_offsets::DescribeShareGroupOffsetsRequest { groups }).await;
        self.call(share_group_heartbeat::ShareGroupHeartbeatRequest { member_epoch: -1, ..join })
            .await;
        let topics =
            vec![delete_share_group_offsets::DeleteShareGroupOffsetsRequestTopic { topic_name }];
        self.call(delete_share_group_offsets::DeleteShareGroupOffsetsRequest { group_id, topics })
            .await;
    }

    async fn accept_first_record(&mut self, group_id: &Str, topic_id: Uuid) {
        let fetch = share_fetch::ShareFetchRequest {
            group_id: Some(group_id.clone()),
            member_id: Some("member".into()),
            max_wait_ms: TIMEOUT_MS,
            min_bytes: 1,
            max_records: 1,
            batch_size: 1,
            topics: vec![share_fetch::ShareFetchTopic {
                topic_id,
                partitions: vec![Default::default()],
            }],
            ..Default::default()
        };
        let fetched = self.call(fetch).await;
        let first =
            share_fetch::AcquiredRecords { first_offset: 0, last_offset: 0, delivery_count: 1 };
        assert_eq!(fetched.responses[0].partitions[0].acquired_records, [first]);
        let partitions = vec![own::describe_share_partitions::RequestedSharePartition {
            topic: self.name.clone(),
            ..Default::default()
        }];
        let described = self
            .call(own::describe_share_partitions::DescribeSharePartitionsRequest {
                group_id: group_id.clone(),
                partitions,
            })
            .await;
        assert_eq!(described.partitions[0].in_flight, 1);
        let acknowledgement_batches = vec![share_acknowledge::AcknowledgementBatch {
            acknowledge_types: vec![1],
            ..Default::default()
        }];
        let partitions = vec![share_acknowledge::ShareAcknowledgePartition {
            partition_index: 0,
            acknowledgement_batches,
        }];
        self.call(share_acknowledge::ShareAcknowledgeRequest {
            group_id: Some(group_id.clone()),
            member_id: Some("member".into()),
            share_session_epoch: -1,
            topics: vec![share_acknowledge::ShareAcknowledgeTopic { topic_id, partitions }],
            ..Default::default()
        })
        .await;
    }

    /// What brokers ask of the share coordinator, for a group that nobody else knows.
    pub(super) async fn share_state(&mut self, topic_id: Uuid) {
        let group_id: Str = format!("state-{}", self.number).into();
        self.call(initialize_share_group_state::InitializeShareGroupStateRequest {
            group_id: group_id.clone(),
            topics: vec![initialize_share_group_state::InitializeStateTopic {
                topic_id,
                partitions: vec![Default::default()],
            }],
        })
        .await;
        self.call(read_share_group_state::ReadShareGroupStateRequest {
            group_id: group_id.clone(),
            topics: vec![read_share_group_state::ReadStateTopic {
                topic_id,
                partitions: vec![Default::default()],
            }],
        })
        .await;
        let moved =
            write_share_group_state::WriteStatePartition { start_offset: 1, ..Default::default() };
        self.call(write_share_group_state::WriteShareGroupStateRequest {
            group_id: group_id.clone(),
            topics: vec![write_share_group_state::WriteStateTopic {
                topic_id,
                partitions: vec![moved],
            }],
        })
        .await;
        let summary = self
            .call(read_share_group_state_summary::ReadShareGroupStateSummaryRequest {
                group_id: group_id.clone(),
                topics: vec![read_share_group_state_summary::ReadStateSummaryTopic {
                    topic_id,
                    partitions: vec![Default::default()],
                }],
            })
            .await;
        assert_eq!(summary.results[0].partitions[0].start_offset, 1);
        self.call(delete_share_group_state::DeleteShareGroupStateRequest {
            group_id,
            topics: vec![delete_share_group_state::DeleteStateTopic {
                topic_id,
                partitions: vec![Default::default()],
            }],
        })
        .await;
    }
}
