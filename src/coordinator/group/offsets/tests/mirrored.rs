//! Offsets that a mirror commits.

use super::groups::store;
use super::*;
use ottla_metadata::{MirrorPhase, MirroredTopic};
use ottla_types::ErrorCode;

/// Commits `offset` for t-0 of group `g`; as a client if `mirror_version` is -1. Returns the error, and the
/// number of records that were written.
fn commit_as(bench: &mut Bench, mirror_version: i64, offset: i64) -> (i16, usize) {
    let before = bench.log.len();
    let body = OffsetCommitRequest { mirror_version, ..commit("g", "t", &[0], offset) };
    let response = bench.commit(9, body);
    (response.topics[0].partitions[0].error_code, bench.log.len() - before)
}

#[test]
fn mirrored_offset_yields_to_clients_and_to_newer_mirrors_after_a_replay_too() {
    let (stale, in_use) = (ErrorCode::StaleMemberEpoch.code(), ErrorCode::NonEmptyGroup.code());
    let mut bench = Bench::new(GroupConfig::default());
    for (version, offset, outcome, stored) in [
        (10, 5, (0, 1), 5),
        (10, 5, (0, 0), 5),
        (10, 3, (0, 1), 3),
        (11, 3, (0, 1), 3),
        (10, 9, (stale, 0), 3),
        (-1, 4, (0, 1), 4),
        (12, 9, (in_use, 0), 4),
    ] {
        assert_eq!(commit_as(&mut bench, version, offset), outcome, "{version} {offset}");
        assert_eq!(bench.offsets()[0].2, stored, "{version} {offset}");
        bench.machine = bench.replayed();
    }
}

#[test]
fn mirror_leaves_a_group_alone_while_it_has_members() {
    for (has_member, outcome) in [(true, (ErrorCode::NonEmptyGroup.code(), 0)), (false, (0, 1))] {
        let mut bench = Bench::new(GroupConfig::default());
        store(&mut bench, "consumer", has_member);
        assert_eq!(commit_as(&mut bench, 1, 5), outcome);
    }
}

#[test]
fn mirrored_offset_follows_its_source_until_the_group_has_had_members_with_it() {
    for (is_joined_first, error) in [(true, ErrorCode::None), (false, ErrorCode::NonEmptyGroup)] {
        let mut bench = Bench::new(GroupConfig::default());
        for is_commit in [!is_joined_first, is_joined_first] {
            match is_commit {
                true => assert_eq!(commit_as(&mut bench, 1, 5), (0, 1)),
                false => store(&mut bench, "consumer", false),
            }
        }
        bench.machine = bench.replayed();
        assert_eq!(commit_as(&mut bench, 1, 6).0, error.code());
    }
}

#[test]
fn mirrored_offset_is_kept_although_its_group_has_long_been_empty() {
    let (mut bench, five_days) =
        (Bench::new(GroupConfig::default()), Duration::from_secs(5 * 24 * 3_600));
    store(&mut bench, "consumer", false);
    bench.pass(five_days);
    assert_eq!(commit_as(&mut bench, 1, 5), (0, 1));
    bench.pass(five_days);
    bench.tick();
    assert_eq!(bench.offsets().len(), 1);
}

#[test]
fn unchanged_mirrored_offset_is_renewed_before_it_expires() {
    let mut bench = Bench::new(GroupConfig::default());
    for _ in 0..3 {
        assert_eq!(commit_as(&mut bench, 1, 5), (0, 1));
        bench.pass(Duration::from_secs(5 * 24 * 3_600));
        bench.tick();
        assert_eq!(bench.offsets().len(), 1);
    }
}

#[test]
fn mirror_replaces_the_offset_of_an_earlier_topic_of_the_same_name() {
    let mut bench = Bench::new(GroupConfig::default());
    let mut earlier = commit("g", "t", &[0], 99);
    earlier.topics[0].topic_id = topic_id("earlier");
    bench.commit(9, earlier);
    assert_eq!(commit_as(&mut bench, 1, 5), (0, 1));
}

#[test]
fn after_the_promotion_a_deleted_offset_comes_back_only_if_the_group_never_had_members() {
    for (was_joined, error) in [(false, ErrorCode::None), (true, ErrorCode::NonEmptyGroup)] {
        let mut bench = Bench::new(GroupConfig::default());
        let topic = MirroredTopic {
            source_cluster_id: "old".into(),
            source_topic: TopicName::new("t"),
            source_topic_id: None,
            phase: MirrorPhase::Promoted { ends: Vec::new() },
            diverged: [].into(),
        };
        Arc::make_mut(&mut bench.machine.image)
            .mirrors
            .topics
            .insert(TopicId(topic_id("t")), Arc::new(topic));
        if was_joined {
            store(&mut bench, "consumer", false);
        }
        assert_eq!(commit_as(&mut bench, 1, 5).0, error.code());
    }
}
