//! Checks the newest versions against bytes written out from the specification,
//! and the header that the oracle builds in another way.

use bytes::Bytes;

use ottla::protocol::header::{
    RequestHeader, decode_request_header, encode_request, encode_unsupported_api_versions,
};
use ottla::protocol::messages::add_raft_voter::{AddRaftVoterRequest, Listener};
use ottla::protocol::messages::api_versions::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse,
};
use ottla::protocol::messages::delete_groups::{DeletableGroupResult, DeleteGroupsResponse};
use ottla::protocol::messages::describe_log_dirs::{
    DescribeLogDirsResponse, DescribeLogDirsResult,
};
use ottla::protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopic, ListOffsetsTopicResponse,
};
use ottla::protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use ottla::protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics, OffsetFetchResponse,
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use ottla::protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use ottla::protocol::messages::unregister_controller::{
    UnregisterControllerRequest, UnregisterControllerResponse,
};
use ottla::protocol::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult,
    WritableTxnMarkerTopic, WritableTxnMarkerTopicResult, WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
};
use ottla::protocol::{Message, Part, Reader, Records, Writer};
use uuid::Uuid;

fn written<M: Message>(message: &M, version: i16) -> Bytes {
    let mut writer = Writer::new();
    message.encode(&mut writer, version).unwrap();
    writer.into_bytes()
}

#[test]
fn list_offsets_v11_matches_bytes_written_by_hand() {
    let request = ListOffsetsRequest {
        replica_id: -1,
        isolation_level: 1,
        topics: vec![ListOffsetsTopic {
            name: "t".into(),
            partitions: vec![ListOffsetsPartition {
                partition_index: 3,
                current_leader_epoch: 7,
                timestamp: -6,
            }],
        }],
        timeout_ms: 1000,
        ..Default::default()
    };
    #[rustfmt::skip]
    let bytes: &[u8] = &[
        0xff, 0xff, 0xff, 0xff,                         // replica id
        1,                                              // isolation level
        2,                                              // one topic
        2, b't',                                        // its name
        2,                                              // one partition
        0, 0, 0, 3,                                     // its index
        0, 0, 0, 7,                                     // current leader epoch
        0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfa, // timestamp
        0, 0,                                           // no tags in partition and topic
        0, 0, 3, 0xe8,                                  // timeout
        0,                                              // no tags
    ];
    assert_eq!(written(&request, 11), bytes);
    assert_eq!(
        ListOffsetsRequest::decode(&mut Reader::new(Bytes::from_static(bytes)), 11),
        Ok(request)
    );

    let response = ListOffsetsResponse {
        throttle_time_ms: 0,
        topics: vec![ListOffsetsTopicResponse {
            name: "t".into(),
            partitions: vec![ListOffsetsPartitionResponse {
                partition_index: 3,
                error_code: 0,
                timestamp: 5,
                offset: 6,
                leader_epoch: 7,
            }],
        }],
        ..Default::default()
    };
    #[rustfmt::skip]
    let bytes: &[u8] = &[
        0, 0, 0, 0,             // throttle time
        2, 2, b't', 2,          // one topic with one partition
        0, 0, 0, 3,             // its index
        0, 0,                   // error code
        0, 0, 0, 0, 0, 0, 0, 5, // timestamp
        0, 0, 0, 0, 0, 0, 0, 6, // offset
        0, 0, 0, 7,             // leader epoch
        0, 0, 0,                // no tags
    ];
    assert_eq!(written(&response, 11), bytes);
    assert_eq!(
        ListOffsetsResponse::decode(&mut Reader::new(Bytes::from_static(bytes)), 11),
        Ok(response)
    );
}

#[test]
fn a_request_frame_begins_with_its_length_and_header() {
    let parts = encode_request(11, 5, Some("me"), &ListOffsetsRequest::default()).unwrap();
    let frame = Part::join(&parts);
    #[rustfmt::skip]
    let header: &[u8] = &[
        0, 0, 0, 24,    // length
        0, 2,           // ListOffsets
        0, 11,          // version
        0, 0, 0, 5,     // correlation id
        0, 2, b'm', b'e',
        0,              // no tags: a flexible version
    ];
    assert_eq!(&frame[..header.len()], header);
    assert_eq!(frame.len(), 4 + 24);
    let mut reader = Reader::new(frame.slice(4..));
    let read = decode_request_header(&mut reader).unwrap();
    let expected = RequestHeader {
        api_key: 2,
        api_version: 11,
        correlation_id: 5,
        client_id: Some("me".into()),
    };
    assert_eq!(read, expected);
    assert_eq!(reader.remaining(), 11);
}

#[test]
fn an_unknown_version_of_api_versions_is_answered_in_version_0() {
    let served = ApiVersionsResponse {
        api_keys: vec![ApiVersion { api_key: 18, min_version: 0, max_version: 4 }],
        ..Default::default()
    };
    let parts = encode_unsupported_api_versions(9, served).unwrap();
    #[rustfmt::skip]
    let bytes: &[u8] = &[
        0, 0, 0, 9,             // correlation id, and no tags
        0, 35,                  // UNSUPPORTED_VERSION
        0, 0, 0, 1,             // one API
        0, 18, 0, 0, 0, 4,
    ];
    assert_eq!(Part::join(&parts), bytes);
}

#[test]
fn request_headers_of_unknown_apis_and_versions_are_decoded() {
    // key, version, client id there?, tags there?
    let table = [
        (999, 5, true, false),
        (18, 99, true, true),
        (18, 0, false, false),
        (18, 3, false, true),
        (0, -1, true, false),
        (-7, 0, false, false),
        (17, 1, true, false),
        (1, i16::MAX, true, true),
    ];
    for (api_key, api_version, is_named, is_tagged) in table {
        let mut bytes = Vec::new();
        bytes.extend(i16::to_be_bytes(api_key));
        bytes.extend(i16::to_be_bytes(api_version));
        bytes.extend([0xff, 0xff, 0xff, 0xfe]);
        bytes.extend_from_slice(if is_named { &[0, 1, b'c'] } else { &[0xff, 0xff] });
        bytes.extend_from_slice(if is_tagged { &[1, 4, 2, 8, 8] } else { &[] });
        let length = bytes.len();
        bytes.push(42);
        let frame = Bytes::from(bytes);
        let about = format!("key {api_key} version {api_version}");
        let mut reader = Reader::new(frame.clone());
        let expected = RequestHeader {
            api_key,
            api_version,
            correlation_id: -2,
            client_id: is_named.then(|| "c".into()),
        };
        assert_eq!(decode_request_header(&mut reader), Ok(expected), "{about}");
        assert_eq!(reader.remaining_bytes(), &[42][..], "{about}");
        for short in 0..length {
            let cut = decode_request_header(&mut Reader::new(frame.slice(..short)));
            assert!(cut.is_err(), "{about}: {short} bytes pass");
        }
    }
}

#[test]
fn fetch_response_records_default_to_empty_not_null() {
    let partition = ottla::protocol::messages::fetch::PartitionData::default();
    assert_eq!(partition.records, Some(Records::default()));
}

/// The bytes 0 to 15.
pub fn topic_id() -> Uuid {
    Uuid::from_bytes(std::array::from_fn(|at| at as u8))
}

/// Asserts that `message` is written as `bytes`, and that `bytes` are read as `message`.
pub fn same<M: Message + PartialEq + std::fmt::Debug>(message: M, version: i16, bytes: &[u8]) {
    assert_eq!(written(&message, version), bytes);
    assert_eq!(M::decode_all(Bytes::copy_from_slice(bytes), version), Ok(message));
}

#[test]
fn api_versions_v5_matches_bytes_written_by_hand() {
    let request = ApiVersionsRequest {
        client_software_name: "a".into(),
        client_software_version: "1".into(),
        cluster_id: Some("c".into()),
        node_id: 258,
        ..Default::default()
    };
    #[rustfmt::skip]
    same(request, 5, &[
        2, b'a',    // client software
        2, b'1',    // its version
        2, b'c',    // cluster
        0, 0, 1, 2, // node
        0,          // no tags
    ]);
}

#[test]
fn delete_groups_v3_matches_bytes_written_by_hand() {
    let result = DeletableGroupResult {
        group_id: "g".into(),
        error_code: 68,
        error_message: Some("m".into()),
    };
    #[rustfmt::skip]
    same(DeleteGroupsResponse { throttle_time_ms: 0, results: vec![result] }, 3, &[
        0, 0, 0, 0, // throttle time
        2,          // one group
        2, b'g',    // its id
        0, 68,      // error
        2, b'm',    // error message
        0, 0,       // no tags
    ]);
}

#[test]
fn describe_log_dirs_v5_matches_bytes_written_by_hand() {
    let result = DescribeLogDirsResult {
        log_dir: "/d".into(),
        total_bytes: 2,
        usable_bytes: 1,
        is_cordoned: true,
        ..DescribeLogDirsResult::default()
    };
    let response = DescribeLogDirsResponse { results: vec![result], ..Default::default() };
    #[rustfmt::skip]
    same(response, 5, &[
        0, 0, 0, 0,             // throttle time
        0, 0,                   // no error
        2,                      // one directory
        0, 0,                   // no error
        3, b'/', b'd',          // its path
        1,                      // no topics
        0, 0, 0, 0, 0, 0, 0, 2, // total bytes
        0, 0, 0, 0, 0, 0, 0, 1, // usable bytes
        1,                      // cordoned
        0, 0,                   // no tags
    ]);
}

#[test]
fn offset_commit_v10_matches_bytes_written_by_hand() {
    let request = OffsetCommitRequest {
        group_id: "g".into(),
        generation_id_or_member_epoch: 5,
        member_id: "m".into(),
        group_instance_id: None,
        retention_time_ms: -1,
        mirror_version: -1,
        topics: vec![OffsetCommitRequestTopic {
            name: "".into(),
            topic_id: topic_id(),
            partitions: vec![OffsetCommitRequestPartition {
                partition_index: 1,
                committed_offset: 258,
                committed_leader_epoch: 3,
                committed_metadata: Some("x".into()),
            }],
        }],
    };
    #[rustfmt::skip]
    same(request, 10, &[
        2, b'g',                                              // group
        0, 0, 0, 5,                                           // generation or member epoch
        2, b'm',                                              // member
        0,                                                    // no instance
        2,                                                    // one topic
        0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // its id
        2,                                                    // one partition
        0, 0, 0, 1,                                           // its index
        0, 0, 0, 0, 0, 0, 1, 2,                               // offset
        0, 0, 0, 3,                                           // leader epoch
        2, b'x',                                              // metadata
        0, 0, 0,                                              // no tags
    ]);
    let response = OffsetCommitResponse {
        throttle_time_ms: 0,
        topics: vec![OffsetCommitResponseTopic {
            name: "".into(),
            topic_id: topic_id(),
            partitions: vec![OffsetCommitResponsePartition { partition_index: 1, error_code: 16 }],
        }],
    };
    #[rustfmt::skip]
    same(response, 10, &[
        0, 0, 0, 0,                                           // throttle time
        2,                                                    // one topic
        0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // its id
        2,                                                    // one partition
        0, 0, 0, 1,                                           // its index
        0, 16,                                                // error
        0, 0, 0,                                              // no tags
    ]);
}

#[test]
fn offset_fetch_v10_matches_bytes_written_by_hand() {
    let request = OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: "g".into(),
            member_id: Some("m".into()),
            member_epoch: 4,
            topics: Some(vec![OffsetFetchRequestTopics {
                name: "".into(),
                topic_id: topic_id(),
                partition_indexes: vec![2],
            }]),
        }],
        require_stable: true,
        ..OffsetFetchRequest::default()
    };
    #[rustfmt::skip]
    same(request, 10, &[
        2,                                                    // one group
        2, b'g',                                              // its id
        2, b'm',                                              // member
        0, 0, 0, 4,                                           // member epoch
        2,                                                    // one topic
        0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // its id
        2,                                                    // one partition
        0, 0, 0, 2,                                           // its index
        0, 0,                                                 // no tags in topic and group
        1,                                                    // require stable
        0,                                                    // no tags
    ]);
    let response = OffsetFetchResponse {
        groups: vec![OffsetFetchResponseGroup {
            group_id: "g".into(),
            topics: vec![OffsetFetchResponseTopics {
                name: "".into(),
                topic_id: topic_id(),
                partitions: vec![OffsetFetchResponsePartitions {
                    partition_index: 2,
                    committed_offset: 7,
                    committed_leader_epoch: -1,
                    metadata: None,
                    error_code: 0,
                }],
            }],
            error_code: 0,
        }],
        ..OffsetFetchResponse::default()
    };
    #[rustfmt::skip]
    same(response, 10, &[
        0, 0, 0, 0,                                           // throttle time
        2,                                                    // one group
        2, b'g',                                              // its id
        2,                                                    // one topic
        0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // its id
        2,                                                    // one partition
        0, 0, 0, 2,                                           // its index
        0, 0, 0, 0, 0, 0, 0, 7,                               // offset
        0xff, 0xff, 0xff, 0xff,                               // leader epoch
        0,                                                    // no metadata
        0, 0,                                                 // no error
        0, 0,                                                 // no tags in partition and topic
        0, 0,                                                 // no error in the group
        0, 0,                                                 // no tags
    ]);
}

#[test]
fn verify_logs_v0_matches_bytes_written_by_hand() {
    use ottla::protocol::own::verify_logs::{
        VerifyLogsFinding, VerifyLogsRequest, VerifyLogsResponse, VerifyLogsTopic,
    };
    let request = VerifyLogsRequest {
        verification_id: -1,
        topics: Some(vec![VerifyLogsTopic { name: "t".into(), partitions: vec![3] }]),
        bytes_per_second: 512,
    };
    #[rustfmt::skip]
    let bytes: &[u8] = &[
        0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, // a new verification
        2,                                              // one topic
        2, b't',                                        // its name
        2, 0, 0, 0, 3,                                  // one partition
        0,                                              // no tags in the topic
        0, 0, 0, 0, 0, 0, 2, 0,                         // bytes per second
        0,                                              // no tags
    ];
    assert_eq!(written(&request, 0), bytes);
    assert_eq!(VerifyLogsRequest::decode_all(written(&request, 0), 0), Ok(request));

    let response = VerifyLogsResponse {
        verification_id: 7,
        is_done: true,
        total_bytes: 256,
        verified_bytes: 255,
        verified_segments: 2,
        findings: vec![VerifyLogsFinding {
            log_dir: "/d".into(),
            topic: "t".into(),
            partition: 3,
            segment: 100,
            position: 61,
            from_offset: 101,
            to_offset: 105,
            reason: "r".into(),
            state: 1,
            obstacle: None,
        }],
        ..VerifyLogsResponse::default()
    };
    #[rustfmt::skip]
    let bytes: &[u8] = &[
        0, 0, 0, 0,                 // throttle time
        0, 0,                       // no error
        0,                          // no error message
        0, 0, 0, 0, 0, 0, 0, 7,     // verification
        1,                          // done
        0, 0, 0, 0, 0, 0, 1, 0,     // total bytes
        0, 0, 0, 0, 0, 0, 0, 255,   // verified bytes
        0, 0, 0, 2,                 // verified segments
        2,                          // one finding
        3, b'/', b'd',              // log directory
        2, b't',                    // topic
        0, 0, 0, 3,                 // partition
        0, 0, 0, 0, 0, 0, 0, 100,   // segment
        0, 0, 0, 0, 0, 0, 0, 61,    // position
        0, 0, 0, 0, 0, 0, 0, 101,   // from
        0, 0, 0, 0, 0, 0, 0, 105,   // to
        2, b'r',                    // reason
        1,                          // mended
        0,                          // no obstacle
        0,                          // no tags in the finding
        0,                          // no tags
    ];
    assert_eq!(written(&response, 0), bytes);
    assert_eq!(VerifyLogsResponse::decode_all(written(&response, 0), 0), Ok(response));
}

#[test]
fn describe_timeline_v0_matches_bytes_written_by_hand() {
    use ottla::protocol::own::describe_timeline::{
        DescribeTimelineRequest, DescribeTimelineResponse, DescribedEvent, TimelineEvent,
    };
    let request = DescribeTimelineRequest {
        before_id: -1,
        after_id: 7,
        limit: 200,
        topic: Some("t".into()),
        in_bursts: false,
    };
    #[rustfmt::skip]
    let bytes: &[u8] = &[
        0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, // before: none
        0, 0, 0, 0, 0, 0, 0, 7,                         // after event 7
        0, 0, 0, 200,                                   // limit
        2, b't',                                        // topic
        0,                                              // no tags
    ];
    assert_eq!(written(&request, 0), bytes);
    assert_eq!(DescribeTimelineRequest::decode_all(written(&request, 0), 0), Ok(request));

    let facts = TimelineEvent {
        id: 8,
        at_ms: 256,
        kind: 10,
        topic: Some("t".into()),
        partitions: 3,
        ..TimelineEvent::default()
    };
    let response = DescribeTimelineResponse {
        events: vec![DescribedEvent { sentence: "s".into(), facts }],
        has_more: true,
        ..DescribeTimelineResponse::default()
    };
    #[rustfmt::skip]
    let bytes: &[u8] = &[
        0, 0, 0, 0,                 // throttle time
        0, 0,                       // no error
        0,                          // no error message
        2,                          // one event
        2, b's',                    // its sentence
        0, 0, 0, 0, 0, 0, 0, 8,     // its id
        0, 0, 0, 0, 0, 0, 1, 0,     // when
        10,                         // a topic was deleted
        0xff, 0xff,                 // no cause
        0xff, 0xff, 0xff, 0xff,     // no broker
        2,                          // two tags in the facts
        1, 2, 2, b't',              // the topic
        4, 4, 0, 0, 0, 3,           // its partitions
        0,                          // no tags in the event
        1,                          // there is more
        0,                          // no tags
    ];
    assert_eq!(written(&response, 0), bytes);
    assert_eq!(DescribeTimelineResponse::decode_all(written(&response, 0), 0), Ok(response));
}

/// Checks that a message is written as these bytes, and read from them.
fn is_written_as<M: Message + PartialEq + std::fmt::Debug>(
    message: M,
    version: i16,
    bytes: &'static [u8],
) {
    assert_eq!(written(&message, version), bytes);
    assert_eq!(M::decode_all(Bytes::from_static(bytes), version), Ok(message));
}

#[test]
fn txn_offset_commit_v6_matches_bytes_written_by_hand() {
    let topic_id = Uuid::from_u128(5);
    let request = TxnOffsetCommitRequest {
        transactional_id: "x".into(),
        group_id: "g".into(),
        producer_id: 7,
        producer_epoch: 2,
        generation_id_or_member_epoch: 3,
        member_id: "m".into(),
        group_instance_id: None,
        topics: vec![TxnOffsetCommitRequestTopic {
            topic_id,
            partitions: vec![TxnOffsetCommitRequestPartition {
                partition_index: 1,
                committed_offset: 4,
                committed_leader_epoch: 6,
                committed_metadata: Some("n".into()),
            }],
            ..Default::default()
        }],
    };
    #[rustfmt::skip]
    is_written_as(request, 6, &[
        2, b'x', 2, b'g',                                  // transactional id, group
        0, 0, 0, 0, 0, 0, 0, 7, 0, 2,                      // producer id and epoch
        0, 0, 0, 3, 2, b'm', 0,                            // generation, member, no instance
        2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 5, // one topic, by its id
        2, 0, 0, 0, 1,                                     // one partition
        0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 6, 2, b'n',       // offset, leader epoch, metadata
        0, 0, 0,                                           // no tags
    ]);
    let response = TxnOffsetCommitResponse {
        throttle_time_ms: 0,
        topics: vec![TxnOffsetCommitResponseTopic {
            topic_id,
            partitions: vec![TxnOffsetCommitResponsePartition {
                partition_index: 1,
                error_code: 3,
            }],
            ..Default::default()
        }],
    };
    #[rustfmt::skip]
    is_written_as(response, 6, &[
        0, 0, 0, 0,                                        // throttle time
        2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 5, // one topic, by its id
        2, 0, 0, 0, 1, 0, 3,                               // one partition, its error
        0, 0, 0,                                           // no tags
    ]);
}

#[test]
fn write_txn_markers_v2_matches_bytes_written_by_hand() {
    let request = WriteTxnMarkersRequest {
        markers: vec![WritableTxnMarker {
            producer_id: 7,
            producer_epoch: 2,
            transaction_result: true,
            topics: vec![WritableTxnMarkerTopic { name: "t".into(), partition_indexes: vec![1] }],
            coordinator_epoch: 9,
            transaction_version: 2,
        }],
    };
    #[rustfmt::skip]
    is_written_as(request, 2, &[
        2,                               // one marker
        0, 0, 0, 0, 0, 0, 0, 7, 0, 2, 1, // producer id and epoch, committed
        2, 2, b't', 2, 0, 0, 0, 1, 0,    // one topic with one partition
        0, 0, 0, 9, 2,                   // coordinator epoch, transaction version
        0, 0,                            // no tags
    ]);
    let response = WriteTxnMarkersResponse {
        markers: vec![WritableTxnMarkerResult {
            producer_id: 7,
            topics: vec![WritableTxnMarkerTopicResult {
                name: "t".into(),
                partitions: vec![WritableTxnMarkerPartitionResult {
                    partition_index: 1,
                    error_code: 3,
                }],
            }],
        }],
    };
    #[rustfmt::skip]
    is_written_as(response, 2, &[
        2, 0, 0, 0, 0, 0, 0, 0, 7,       // one marker, its producer
        2, 2, b't', 2, 0, 0, 0, 1, 0, 3, // one topic with one partition, its error
        0, 0, 0, 0,                      // no tags
    ]);
}

#[test]
fn add_raft_voter_v1_matches_bytes_written_by_hand() {
    let request = AddRaftVoterRequest {
        cluster_id: Some("c".into()),
        timeout_ms: 1000,
        voter_id: 4,
        voter_directory_id: topic_id(),
        listeners: vec![Listener { name: "C".into(), host: "h".into(), port: 9093 }],
        ack_when_committed: false,
    };
    #[rustfmt::skip]
    is_written_as(request, 1, &[
        2, b'c',                                        // cluster id
        0, 0, 3, 0xe8,                                  // timeout
        0, 0, 0, 4,                                     // node id
        0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, // metadata directory
        2, 2, b'C', 2, b'h', 0x23, 0x85, 0,             // one listener
        0,                                              // not only once committed
        0,                                              // no tags
    ]);
}

#[test]
fn unregister_controller_v0_matches_bytes_written_by_hand() {
    is_written_as(UnregisterControllerRequest { controller_id: 3 }, 0, &[0, 0, 0, 3, 0]);
    let response = UnregisterControllerResponse {
        throttle_time_ms: 0,
        error_code: 136,
        error_message: Some("m".into()),
    };
    is_written_as(response, 0, &[0, 0, 0, 0, 0, 136, 2, b'm', 0]);
}
