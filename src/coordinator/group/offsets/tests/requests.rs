//! Responses to OffsetCommit, OffsetFetch and OffsetDelete.

use uuid::Uuid;

use super::*;
use crate::group::GroupConfig;
use crate::group::ids::GroupId;
use crate::group::record::GroupRecord;
use ottla_types::{ErrorCode, Offset, ProducerIdAndEpoch, TopicPartition};

fn codes(response: &OffsetCommitResponse) -> Vec<ErrorCode> {
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|partition| ErrorCode::from_code(partition.error_code).unwrap()).collect()
}

/// Partition, offset, leader epoch, metadata and error of each partition.
fn fetched(response: &OffsetFetchResponseGroup) -> Vec<(i32, i64, i32, String, ErrorCode)> {
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    let rows = partitions.map(|partition| {
        (
            partition.partition_index,
            partition.committed_offset,
            partition.committed_leader_epoch,
            partition.metadata.as_deref().unwrap().to_owned(),
            ErrorCode::from_code(partition.error_code).unwrap(),
        )
    });
    rows.collect()
}

#[test]
fn offset_commit_to_an_unknown_group_succeeds_only_without_a_generation() {
    let table = [
        (2, -1, ErrorCode::None),
        (9, -1, ErrorCode::None),
        (10, -7, ErrorCode::None),
        (8, 0, ErrorCode::IllegalGeneration),
        (8, 5, ErrorCode::IllegalGeneration),
        (9, 0, ErrorCode::GroupIdNotFound),
        (10, 5, ErrorCode::GroupIdNotFound),
    ];
    for (version, generation, expected) in table {
        let mut bench = Bench::new(GroupConfig::default());
        let mut body = commit("g", "t", &[0, 1], 5);
        body.generation_id_or_member_epoch = generation;
        body.member_id = "m".into();
        let response = bench.commit(version, body);
        assert_eq!(codes(&response), [expected; 2], "version {version}, {generation}");
        assert_eq!(response.topics[0].topic_id, topic_id("t"));
        assert_eq!(&*response.topics[0].name, "t");
        let (records, groups) = match expected {
            ErrorCode::None => (2, 1),
            _ => (0, 0),
        };
        assert_eq!(bench.log.len(), records);
        assert_eq!(bench.machine.groups.len(), groups);
    }
}

#[test]
fn offset_metadata_too_large_is_measured_as_in_kafka_per_partition() {
    let config = GroupConfig { offset_metadata_max_bytes: 4, ..GroupConfig::default() };
    let mut bench = Bench::new(config);
    let (fits, too_large) = (ErrorCode::None, ErrorCode::OffsetMetadataTooLarge);
    let table = [
        (None, fits),
        (Some(""), fits),
        (Some("abcd"), fits),
        (Some("abcde"), too_large),
        // Two bytes but one UTF-16 unit each; then four bytes and two units each.
        (Some("\u{e4}\u{e4}\u{e4}\u{e4}"), fits),
        (Some("\u{1f980}\u{1f980}"), fits),
        (Some("\u{1f980}\u{1f980}a"), too_large),
    ];
    let indexes: Vec<i32> = (0..7).collect();
    let mut body = commit("g", "t", &indexes, 5);
    for (partition, (metadata, _)) in body.topics[0].partitions.iter_mut().zip(&table) {
        partition.committed_metadata = metadata.map(Into::into);
    }
    let expected: Vec<_> = table.iter().map(|(_, error)| *error).collect();
    assert_eq!(codes(&bench.commit(9, body)), expected);
    assert_eq!(bench.offsets().len(), 5);
}

#[test]
fn offset_fetch_returns_the_last_committed_offset() {
    let mut bench = Bench::new(GroupConfig::default());
    bench.commit(9, commit("g", "t", &[0, 1], 5));
    bench.commit(9, commit("g", "t", &[1], 8));
    bench.commit(9, commit("g", "a", &[3], 1));
    bench.commit(9, commit("other", "t", &[2], 2));

    let response = bench.fetch(9, fetch("g", Some(&[("t", &[1, 2]), ("none", &[0])])));
    assert_eq!(response.error_code, 0);
    let nothing = |index| (index, -1, -1, String::new(), ErrorCode::None);
    let some = |index, offset| (index, offset, 3, "m".to_owned(), ErrorCode::None);
    assert_eq!(fetched(&response), [some(1, 8), nothing(2), nothing(0)]);

    let response = bench.fetch(9, fetch("g", None));
    assert_eq!(fetched(&response), [some(3, 1), some(0, 5), some(1, 8)]);
    let names: Vec<_> = response.topics.iter().map(|topic| topic.name.to_string()).collect();
    assert_eq!(names, ["a", "t"]);
}

#[test]
fn offset_fetch_of_an_unknown_group_returns_no_offsets() {
    let mut bench = Bench::new(GroupConfig::default());
    for version in [1, 9] {
        let response = bench.fetch(version, fetch("g", Some(&[("t", &[0])])));
        assert_eq!(response.error_code, 0);
        assert_eq!(fetched(&response), [(0, -1, -1, String::new(), ErrorCode::None)]);
        assert_eq!(bench.fetch(version, fetch("g", None)).topics, []);
    }
    assert!(bench.machine.groups.is_empty());
}

#[test]
fn offset_fetch_omits_offsets_of_a_recreated_topic() {
    let mut bench = Bench::new(GroupConfig::default());
    bench.commit(9, commit("g", "t", &[0], 5));
    let table = [(topic_id("t"), 5), (Uuid::nil(), 5), (topic_id("other"), -1)];
    for (id, expected) in table {
        let mut body = fetch("g", Some(&[("t", &[0])]));
        body.topics.as_mut().unwrap()[0].topic_id = id;
        let response = bench.fetch(10, body);
        assert_eq!(fetched(&response)[0].1, expected, "{id}");
        assert_eq!(response.topics[0].topic_id, id);
    }
    // Offsets without a topic id, from before ids were stored, match any id.
    let mut body = commit("g", "t", &[0], 6);
    body.topics[0].topic_id = Uuid::nil();
    bench.commit(9, body);
    let response = bench.fetch(10, fetch("g", Some(&[("t", &[0])])));
    assert_eq!(fetched(&response)[0].1, 6);
}

#[test]
fn offset_fetch_of_all_topics_fills_in_topic_ids() {
    let mut bench = Bench::new(GroupConfig::default());
    bench.run(image(&[("t", topic_id("t"))]));
    for topic in ["t", "gone"] {
        let mut body = commit("g", topic, &[0], 5);
        body.topics[0].topic_id = Uuid::nil();
        bench.commit(9, body);
    }
    let response = bench.fetch(10, fetch("g", None));
    let ids: Vec<_> = response.topics.iter().map(|topic| topic.topic_id).collect();
    assert_eq!(ids, [Uuid::nil(), topic_id("t")]);
}

#[test]
fn offset_delete_removes_offsets_and_refuses_unknown_groups() {
    let mut bench = Bench::new(GroupConfig::default());
    let code = |error: ErrorCode| error.code();
    let response = bench.delete(delete("g", "t", &[0]));
    assert_eq!(response.error_code, code(ErrorCode::GroupIdNotFound));
    assert_eq!(response.topics, []);
    let response = bench.delete(delete("", "t", &[0]));
    assert_eq!(response.error_code, code(ErrorCode::InvalidGroupId));

    bench.commit(9, commit("g", "t", &[0, 1], 5));
    let before = bench.log.len();
    let response = bench.delete(delete("g", "t", &[1, 2]));
    assert_eq!(response.error_code, 0);
    let partitions: Vec<_> = response.topics[0]
        .partitions
        .iter()
        .map(|partition| (partition.partition_index, partition.error_code))
        .collect();
    assert_eq!(partitions, [(1, 0), (2, 0)]);
    assert_eq!(bench.log.len(), before + 1);
    assert_eq!(bench.offsets(), [("g".to_owned(), "t-0".to_owned(), 5)]);
    // The group exists until the search through all groups finds that it has nothing left.
    bench.delete(delete("g", "t", &[0]));
    assert_eq!(bench.delete(delete("g", "t", &[0])).error_code, 0);
}

#[test]
fn lag_is_end_minus_committed_and_never_negative() {
    use crate::group::lag;
    use ottla_types::Offset;
    for (committed, end, expected) in
        [(0, 0, 0), (3, 10, 7), (10, 10, 0), (12, 10, 0), (i64::MIN, i64::MAX, i64::MAX)]
    {
        assert_eq!(lag(Offset(committed), Offset(end)), expected);
    }
}

/// They are read in portions, and may change in between.
#[test]
fn iteration_of_committed_offsets_resumes_after_any_key() {
    let mut bench = Bench::new(GroupConfig::default());
    for group in ["g", "h", "i"] {
        for topic in ["t", "u"] {
            bench.commit(9, commit(group, topic, &[0, 1], 5));
        }
    }
    let place =
        |(group, place, _): (&GroupId, &TopicPartition, Offset)| (group.clone(), place.clone());
    let all: Vec<_> = bench.machine.committed_offsets(None).map(place).collect();
    assert_eq!(all.len(), 12);
    let goes_on = |machine: &GroupMachine, at: usize| {
        machine.committed_offsets(Some(&all[at])).map(place).eq(all[at + 1..].iter().cloned())
    };
    assert!((0..12).all(|at| goes_on(&bench.machine, at)));
    for (at, (group, TopicPartition { topic, partition })) in all.iter().enumerate() {
        bench.delete(delete(group, topic, &[partition.0]));
        assert!(goes_on(&bench.machine, at), "{group} {topic} {partition}");
    }
}

#[test]
fn offset_delete_voids_an_offset_in_an_open_transaction() {
    let mut bench = Bench::new(GroupConfig::default());
    let producer = ProducerIdAndEpoch::new(1, 0);
    bench.machine.apply(&GroupRecord::Offset {
        group: GroupId::from("g"),
        partition: TopicPartition::new("t", 0),
        value: Some(Default::default()),
        producer: Some(producer),
    });
    assert_eq!(bench.delete(delete("g", "t", &[0])).error_code, 0);
    assert_eq!(bench.machine.pending.end(producer.id, true).count(), 0);
}
