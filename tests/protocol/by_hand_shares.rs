//! Checks the newest versions of share groups' APIs against bytes written out
//! from the specification.

use bytes::Bytes;

use ottla::protocol::messages::describe_share_group_offsets::*;
use ottla::protocol::messages::read_share_group_state::ShareStateBatch;
use ottla::protocol::messages::read_share_group_state_summary::*;
use ottla::protocol::messages::share_acknowledge::*;
use ottla::protocol::messages::share_fetch::*;
use ottla::protocol::messages::write_share_group_state::*;
use ottla::protocol::own::acknowledge_receipts::*;
use ottla::protocol::own::alter_sleepers::*;
use ottla::protocol::own::describe_share_partitions::*;
use ottla::protocol::own::describe_sleepers::*;
use ottla::protocol::{Message, Writer};

use crate::by_hand::{same, topic_id};

/// Offsets 5 and 6 are accepted and renewed.
fn acknowledgements() -> Vec<AcknowledgementBatch> {
    vec![AcknowledgementBatch { first_offset: 5, last_offset: 6, acknowledge_types: vec![1, 4] }]
}

fn endpoints() -> Vec<ShareNodeEndpoint> {
    vec![ShareNodeEndpoint { node_id: 2, host: "h".into(), port: 9092, rack: None }]
}

#[test]
fn share_fetch_v2_matches_bytes_written_by_hand() {
    let partition =
        ShareFetchPartition { partition_index: 3, acknowledgement_batches: acknowledgements() };
    let request = ShareFetchRequest {
        group_id: Some("g".into()),
        member_id: Some("m".into()),
        share_session_epoch: 7,
        max_wait_ms: 500,
        min_bytes: 1,
        max_bytes: 1024,
        max_records: 10,
        batch_size: 9,
        share_acquire_mode: 1,
        is_renew_ack: false,
        topics: vec![ShareFetchTopic { topic_id: topic_id(), partitions: vec![partition] }],
        forgotten_topics_data: vec![ShareForgottenTopic {
            topic_id: topic_id(),
            partitions: vec![4],
        }],
        ..Default::default()
    };
    #[rustfmt::skip]
    same(request, 2, &[
        2, b'g', 2, b'm',                   // group and member
        0, 0, 0, 7,                         // session epoch
        0, 0, 1, 0xf4,                      // max wait
        0, 0, 0, 1, 0, 0, 4, 0,             // min and max bytes
        0, 0, 0, 10, 0, 0, 0, 9,            // max records, batch size
        1, 0,                               // record_limit, no renewal
        2, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // one topic
        2, 0, 0, 0, 3,                      // one partition
        2, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0, 6, // one range
        3, 1, 4,                            // its two types
        0, 0, 0,                            // no tags in range, partition and topic
        2, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // one topic to forget
        2, 0, 0, 0, 4, 0,                   // its partition, no tags
        0,                                  // no tags
    ]);

    let partition = ShareFetchPartitionResponse {
        partition_index: 3,
        error_code: 6,
        error_message: None,
        acknowledge_error_code: 121,
        acknowledge_error_message: Some("a".into()),
        current_leader: ShareLeader { leader_id: 2, leader_epoch: 8 },
        records: Some(Bytes::from_static(b"rs").into()),
        acquired_records: vec![AcquiredRecords {
            first_offset: 5,
            last_offset: 6,
            delivery_count: 2,
        }],
    };
    let response = ShareFetchResponse {
        throttle_time_ms: 1,
        error_code: 0,
        error_message: None,
        acquisition_lock_timeout_ms: 30_000,
        responses: vec![ShareFetchTopicResponse {
            topic_id: topic_id(),
            partitions: vec![partition],
        }],
        node_endpoints: endpoints(),
        has_more: false,
    };
    #[rustfmt::skip]
    same(response, 2, &[
        0, 0, 0, 1, 0, 0, 0,                // throttle time, no error
        0, 0, 0x75, 0x30,                   // the locks' time
        2, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // one topic
        2, 0, 0, 0, 3,                      // one partition
        0, 6, 0,                            // the fetch's error
        0, 121, 2, b'a',                    // the acknowledgements' error
        0, 0, 0, 2, 0, 0, 0, 8, 0,          // the leader
        3, b'r', b's',                      // records
        2, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0, 6, 0, 2, // one range, its delivery count
        0, 0, 0,                            // no tags in range, partition and topic
        2, 0, 0, 0, 2, 2, b'h', 0, 0, 0x23, 0x84, 0, 0, // one broker, without a rack
        0,                                  // no tags
    ]);
}

/// Java's client cannot read null there, and the oracle allows null everywhere.
#[test]
fn share_fetch_response_never_has_null_records() {
    let written = |records| {
        let partitions = vec![ShareFetchPartitionResponse { records, ..Default::default() }];
        let responses = vec![ShareFetchTopicResponse { topic_id: topic_id(), partitions }];
        let mut writer = Writer::new();
        ShareFetchResponse { responses, ..Default::default() }.encode(&mut writer, 1).unwrap();
        writer.into_bytes()
    };
    assert_eq!(written(None), written(Some(Bytes::new().into())));
}

#[test]
fn share_acknowledge_v2_matches_bytes_written_by_hand() {
    let partition = ShareAcknowledgePartition {
        partition_index: 3,
        acknowledgement_batches: acknowledgements(),
    };
    let request = ShareAcknowledgeRequest {
        group_id: Some("g".into()),
        member_id: Some("m".into()),
        share_session_epoch: 7,
        is_renew_ack: true,
        topics: vec![ShareAcknowledgeTopic { topic_id: topic_id(), partitions: vec![partition] }],
        ..Default::default()
    };
    #[rustfmt::skip]
    same(request, 2, &[
        2, b'g', 2, b'm',                   // group and member
        0, 0, 0, 7,                         // session epoch
        1,                                  // a renewal
        2, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // one topic
        2, 0, 0, 0, 3,                      // one partition
        2, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0, 6, // one range
        3, 1, 4,                            // its two types
        0, 0, 0, 0,                         // no tags
    ]);

    let partitions = vec![ShareAcknowledgePartitionResponse {
        partition_index: 3,
        error_code: 6,
        error_message: Some("e".into()),
        current_leader: ShareLeader { leader_id: 2, leader_epoch: 8 },
    }];
    let response = ShareAcknowledgeResponse {
        throttle_time_ms: 1,
        error_code: 0,
        error_message: None,
        acquisition_lock_timeout_ms: 30_000,
        responses: vec![ShareAcknowledgeTopicResponse { topic_id: topic_id(), partitions }],
        node_endpoints: endpoints(),
    };
    #[rustfmt::skip]
    same(response, 2, &[
        0, 0, 0, 1, 0, 0, 0,                // throttle time, no error
        0, 0, 0x75, 0x30,                   // the locks' time
        2, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // one topic
        2, 0, 0, 0, 3, 0, 6, 2, b'e',       // one partition, its error
        0, 0, 0, 2, 0, 0, 0, 8, 0,          // the leader
        0, 0,                               // no tags in partition and topic
        2, 0, 0, 0, 2, 2, b'h', 0, 0, 0x23, 0x84, 0, 0, // one broker, without a rack
        0,                                  // no tags
    ]);
}

#[test]
fn write_share_group_state_v1_matches_bytes_written_by_hand() {
    let batch =
        ShareStateBatch { first_offset: 6, last_offset: 9, delivery_state: 2, delivery_count: 1 };
    let partitions = vec![WriteStatePartition {
        partition: 3,
        state_epoch: 7,
        leader_epoch: 8,
        start_offset: 5,
        delivery_complete_count: 4,
        state_batches: vec![batch],
        ..Default::default()
    }];
    let topics = vec![WriteStateTopic { topic_id: topic_id(), partitions }];
    #[rustfmt::skip]
    same(WriteShareGroupStateRequest { group_id: "g".into(), topics }, 1, &[
        2, b'g',                            // group
        2, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // one topic
        2, 0, 0, 0, 3,                      // one partition
        0, 0, 0, 7, 0, 0, 0, 8,             // state epoch, leader epoch
        0, 0, 0, 0, 0, 0, 0, 5,             // start offset
        0, 0, 0, 4,                         // complete records
        2, 0, 0, 0, 0, 0, 0, 0, 6, 0, 0, 0, 0, 0, 0, 0, 9, // one range
        2, 0, 1,                            // its state and delivery count
        0, 0, 0, 0,                         // no tags
    ]);

    let partitions =
        vec![WriteStatePartitionResult { partition: 3, error_code: 124, error_message: None }];
    let results = vec![WriteStateTopicResult { topic_id: topic_id(), partitions }];
    #[rustfmt::skip]
    same(WriteShareGroupStateResponse { results }, 1, &[
        2, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // one topic
        2, 0, 0, 0, 3, 0, 124, 0,           // one partition, its error
        0, 0, 0,                            // no tags
    ]);
}

#[test]
fn read_share_group_state_summary_v1_matches_bytes_written_by_hand() {
    let partitions = vec![ReadStateSummaryPartition { partition: 3, leader_epoch: 8 }];
    let topics = vec![ReadStateSummaryTopic { topic_id: topic_id(), partitions }];
    #[rustfmt::skip]
    same(ReadShareGroupStateSummaryRequest { group_id: "g".into(), topics }, 1, &[
        2, b'g',                            // group
        2, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // one topic
        2, 0, 0, 0, 3, 0, 0, 0, 8,          // one partition, its leader epoch
        0, 0, 0,                            // no tags
    ]);

    let partitions = vec![ReadStateSummaryPartitionResult {
        partition: 3,
        error_code: 0,
        error_message: None,
        state_epoch: 7,
        leader_epoch: 8,
        start_offset: 5,
        delivery_complete_count: 4,
        ..Default::default()
    }];
    let results = vec![ReadStateSummaryTopicResult { topic_id: topic_id(), partitions }];
    #[rustfmt::skip]
    same(ReadShareGroupStateSummaryResponse { results }, 1, &[
        2, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // one topic
        2, 0, 0, 0, 3, 0, 0, 0,             // one partition, no error
        0, 0, 0, 7, 0, 0, 0, 8,             // state epoch, leader epoch
        0, 0, 0, 0, 0, 0, 0, 5,             // start offset
        0, 0, 0, 4,                         // complete records
        0, 0, 0,                            // no tags
    ]);
}

#[test]
fn describe_share_group_offsets_v1_matches_bytes_written_by_hand() {
    let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: "g".into(), topics: None }];
    same(DescribeShareGroupOffsetsRequest { groups }, 1, &[2, 2, b'g', 0, 0, 0]);

    let partitions = vec![DescribeShareGroupOffsetsResponsePartition {
        partition_index: 3,
        start_offset: 5,
        leader_epoch: 8,
        lag: 9,
        ..Default::default()
    }];
    let groups = vec![DescribeShareGroupOffsetsResponseGroup {
        group_id: "g".into(),
        topics: vec![DescribeShareGroupOffsetsResponseTopic {
            topic_name: "t".into(),
            topic_id: topic_id(),
            partitions,
        }],
        error_code: 16,
        error_message: None,
    }];
    #[rustfmt::skip]
    same(DescribeShareGroupOffsetsResponse { throttle_time_ms: 1, groups }, 1, &[
        0, 0, 0, 1,                         // throttle time
        2, 2, b'g',                         // one group
        2, 2, b't', 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // one topic
        2, 0, 0, 0, 3,                      // one partition
        0, 0, 0, 0, 0, 0, 0, 5,             // start offset
        0, 0, 0, 8,                         // leader epoch
        0, 0, 0, 0, 0, 0, 0, 9,             // lag
        0, 0, 0,                            // no error
        0, 0,                               // no tags in partition and topic
        0, 16, 0,                           // the group's error
        0, 0,                               // no tags
    ]);
}

/// Nodes and tools of different releases speak it, so its form must not change.
#[test]
fn describe_share_partitions_v0_matches_bytes_written_by_hand() {
    let partitions =
        vec![RequestedSharePartition { topic: "t".into(), partition: 3, start_offset: 5, lag: 0 }];
    #[rustfmt::skip]
    same(DescribeSharePartitionsRequest { group_id: "g".into(), partitions }, 0, &[
        2, b'g',                            // group
        2, 2, b't', 0, 0, 0, 3,             // one partition
        0, 0, 0, 0, 0, 0, 0, 5,             // start offset
        0, 0,                               // no tags
    ]);

    let partitions = vec![DescribedSharePartition {
        topic: "t".into(),
        partition: 3,
        error_code: 0,
        sessions: 2,
        start_offset: 5,
        high_watermark: 20,
        waiting: 11,
        in_flight: 4,
        retrying: 1,
        dead: 6,
        oldest_timestamp: 1000,
        standstill: Some("s".into()),
        holders: vec![SharePartitionHolder {
            member_id: "m".into(),
            records: 4,
            first_offset: 5,
            delivery_count: 2,
            lock_expires_in_ms: 500,
        }],
        sleeping: 7,
        hot_keys: vec![HotKey {
            key: Some(Bytes::from_static(b"k")),
            records: 3,
            first_offset: 2,
            due_ms: 9,
        }],
        notices: vec!["n".into()],
    }];
    #[rustfmt::skip]
    same(DescribeSharePartitionsResponse { partitions, ..Default::default() }, 0, &[
        0, 0, 0, 0, 0, 0, 0,                // throttle time, no error
        2, 2, b't', 0, 0, 0, 3, 0, 0,       // one partition, no error
        0, 0, 0, 2,                         // sessions
        0, 0, 0, 0, 0, 0, 0, 5,             // start offset
        0, 0, 0, 0, 0, 0, 0, 20,            // high watermark
        0, 0, 0, 0, 0, 0, 0, 11,            // waiting
        0, 0, 0, 0, 0, 0, 0, 4,             // in flight
        0, 0, 0, 0, 0, 0, 0, 1,             // retrying
        0, 0, 0, 0, 0, 0, 0, 6,             // dead
        0, 0, 0, 0, 0, 0, 3, 0xe8,          // oldest timestamp
        2, b's',                            // standstill
        2, 2, b'm',                         // one holder
        0, 0, 0, 0, 0, 0, 0, 4,             // its records
        0, 0, 0, 0, 0, 0, 0, 5,             // its first offset
        0, 2,                               // its delivery count
        0, 0, 0, 0, 0, 0, 1, 0xf4, 0,       // its first lock, no tags
        0, 0, 0, 0, 0, 0, 0, 7,             // sleeping
        2, 2, b'k',                         // one hot key
        0, 0, 0, 0, 0, 0, 0, 3,             // its records
        0, 0, 0, 0, 0, 0, 0, 2,             // its first offset
        0, 0, 0, 0, 0, 0, 0, 9, 0,          // its due time, no tags
        2, 2, b'n',                         // one notice
        0, 0,                               // no tags
    ]);
}

#[test]
fn describe_sleepers_v0_matches_bytes_written_by_hand() {
    let request = DescribeSleepersRequest {
        group_id: "g".into(),
        topic: "t".into(),
        partition: 3,
        offsets: None,
        max_sleepers: 20,
        after_due_ms: 9,
        after_offset: 5,
    };
    #[rustfmt::skip]
    same(request, 0, &[
        2, b'g', 2, b't', 0, 0, 0, 3,       // group, topic, partition
        0, 0, 0, 0, 20,                     // no offsets, the most sleepers
        0, 0, 0, 0, 0, 0, 0, 9,             // after this due time
        0, 0, 0, 0, 0, 0, 0, 5, 0,          // and this offset, no tags
    ]);

    let response = DescribeSleepersResponse {
        now_ms: 1,
        counts: vec![2],
        first_due_ms: 3,
        last_due_ms: 4,
        unread_offset: 5,
        lost: 6,
        notices: vec!["n".into()],
        sleepers: vec![DescribedSleeper {
            offset: 7,
            due_ms: 8,
            delivery_count: 9,
            holds_key: true,
        }],
        ..Default::default()
    };
    #[rustfmt::skip]
    same(response, 0, &[
        0, 0, 0, 0, 0, 0, 0,                // throttle time, no error
        0, 0, 0, 0, 0, 0, 0, 1,             // now
        2, 0, 0, 0, 0, 0, 0, 0, 2,          // one count
        0, 0, 0, 0, 0, 0, 0, 3,             // first due time
        0, 0, 0, 0, 0, 0, 0, 4,             // last due time
        0, 0, 0, 0, 0, 0, 0, 5,             // unread offset
        0, 0, 0, 0, 0, 0, 0, 6,             // lost
        2, 2, b'n',                         // one notice
        2, 0, 0, 0, 0, 0, 0, 0, 7,          // one sleeper
        0, 0, 0, 0, 0, 0, 0, 8,             // its due time
        0, 9, 1,                            // its delivery count, it holds its key
        0, 0,                               // no tags
    ]);
}

#[test]
fn alter_sleepers_v0_matches_bytes_written_by_hand() {
    let request = AlterSleepersRequest {
        group_id: "g".into(),
        topic: "t".into(),
        partition: 3,
        action: CANCEL,
        offsets: Some(vec![5]),
    };
    #[rustfmt::skip]
    same(request, 0, &[
        2, b'g', 2, b't', 0, 0, 0, 3, 1,    // group, topic, partition, cancel
        2, 0, 0, 0, 0, 0, 0, 0, 5, 0,       // one offset, no tags
    ]);

    let response = AlterSleepersResponse {
        altered: 2,
        has_more: true,
        unread_offset: 5,
        ..Default::default()
    };
    #[rustfmt::skip]
    same(response, 0, &[
        0, 0, 0, 0, 0, 0, 0,                // throttle time, no error
        0, 0, 0, 0, 0, 0, 0, 2, 1,          // altered, has more
        0, 0, 0, 0, 0, 0, 0, 5, 0,          // unread offset, no tags
    ]);
}

#[test]
fn acknowledge_receipts_v0_matches_bytes_written_by_hand() {
    let request = AcknowledgeReceiptsRequest {
        group_id: "g".into(),
        topic_id: topic_id(),
        acknowledge_type: 4,
        receipts: vec![RecordReceipt { partition: 3, offset: 5, proof: topic_id() }],
    };
    #[rustfmt::skip]
    same(request, 0, &[
        2, b'g', 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 4, // group, topic, renew
        2, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 5, // one receipt
        0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 0, 0, // its proof, no tags
    ]);

    let results = vec![ReceiptResult { error_code: 121, error_message: Some("a".into()) }];
    #[rustfmt::skip]
    same(AcknowledgeReceiptsResponse { results, ..Default::default() }, 0, &[
        0, 0, 0, 0, 0, 0, 0,                // throttle time, no error
        2, 0, 121, 2, b'a', 0, 0,           // one result, no tags
    ]);
}
