//! Elections that lose records on which compaction has relied (rule `cuts`). Node 2 has `kept` at 0 and `deleted` at 1. The
//! others have removed the second, because of a tombstone that node 2 lacks.

use std::path::Path;

use super::cluster::{Cluster, eventually};
use super::mirroring::{answer, enter, mirror};
use super::tombstones::{
    begin_pass, compact, keyed, offsets_on, send_away, with_a_follower_that_is_away, write,
};
use crate::SourceRecords;
use ottla_metadata::MirrorPhase;
use ottla_storage::Disk;
use ottla_topic_config::TopicConfig;
use ottla_types::Offset;

async fn elect_node_2(cluster: &mut Cluster, in_sync: usize) {
    cluster.change(Some(2), &[2]);
    cluster.run(2).await;
    cluster.publish();
    eventually("all to be in sync", || cluster.isr().len() == in_sync).await;
}

fn was_emptied(cluster: &Cluster, node: i32) -> bool {
    let files = cluster.machine(node).disk.list(Path::new("/data/orders-0")).unwrap();
    files.iter().any(|file| file.name.contains("outdated"))
}

/// Nodes 1 and 2 have one more record, at 2. Node 3 has copied the compacted log up to it, and is down.
async fn with_half_a_copy() -> Cluster {
    let mut cluster = with_a_follower_that_is_away().await;
    cluster.log_on(1).truncate_to(Offset(2)).await.unwrap();
    write(&cluster, "also kept", Some(b"1"));
    cluster.run(2).await;
    cluster.until_same(&[1, 2]).await;
    eventually("node 2 to be in sync", || cluster.isr().len() == 2).await;
    send_away(&mut cluster).await;
    write(&cluster, "deleted", None);
    compact(&cluster).await;
    cluster.add_replica(3);
    eventually("node 3 to be in sync", || cluster.isr().len() == 2).await;
    cluster.change(None, &[1]);
    cluster.publish();
    eventually("node 3 to wait", || cluster.orders_on(3).followed_leader().is_none()).await;
    cluster.log_on(3).truncate_to(Offset(3)).await.unwrap();
    assert_eq!(offsets_on(&cluster, 3), [0, 2]);
    cluster.kill(3).await;
    cluster.fence(3);
    cluster
}

#[tokio::test]
async fn rule_cuts_follower_gets_back_what_it_has_compacted_even_if_the_pass_was_interrupted() {
    for is_interrupted in [false, true] {
        let mut cluster = with_a_follower_that_is_away().await;
        let mut pass = begin_pass(&cluster).await;
        let has_removed = (0..100).any(|_| {
            pass.step(1).unwrap();
            pass.cleaned().records.kept < pass.cleaned().records.read
        });
        assert!(has_removed);
        if !is_interrupted {
            pass.step(u64::MAX).unwrap();
        }
        drop(pass);
        assert_eq!(offsets_on(&cluster, 1), [0, 2, 3]);
        assert_eq!(cluster.log_on(1).compacted_to() == Offset::ZERO, is_interrupted);
        elect_node_2(&mut cluster, 2).await;
        assert_eq!(offsets_on(&cluster, 1), [0, 1], "interrupted: {is_interrupted}");
    }
}

#[tokio::test]
async fn rule_cuts_follower_without_its_catalog_gets_back_what_it_has_compacted() {
    let mut cluster = with_a_follower_that_is_away().await;
    compact(&cluster).await;
    cluster.kill(1).await;
    cluster.lose_catalog(1);
    cluster.fence(1);
    elect_node_2(&mut cluster, 1).await;
    cluster.run(1).await;
    eventually("node 1 to be in sync", || cluster.isr().len() == 2).await;
    assert_eq!(offsets_on(&cluster, 1), [0, 1]);
}

#[tokio::test]
async fn rule_cuts_copy_in_one_segment_gets_what_its_source_has_compacted() {
    let mut cluster = with_a_follower_that_is_away().await;
    compact(&cluster).await;
    cluster.change(None, &[1]);
    cluster.add_replica(3);
    eventually("the replica", || cluster.node(3).replicas.online().len() == 1).await;
    let log = cluster.log_on(3);
    log.set_config(TopicConfig { segment_bytes: 1 << 20, ..TopicConfig::clone(&log.config()) });
    cluster.change(Some(1), &[1]);
    cluster.publish();
    cluster.until_same(&[1, 3]).await;
    assert_eq!((offsets_on(&cluster, 3), log.sealed_segments().len()), (vec![0, 2, 3], 0));
    elect_node_2(&mut cluster, 3).await;
    assert_eq!(offsets_on(&cluster, 3), [0, 1]);
}

#[tokio::test]
async fn rule_cuts_half_a_copy_begins_again_only_if_the_next_leader_lacks_its_basis() {
    for (leader, expected) in [(1, &[0, 2, 3, 4][..]), (2, &[0, 1, 2])] {
        let mut cluster = with_half_a_copy().await;
        cluster.change(Some(leader), &[leader]);
        cluster.run(2).await;
        cluster.run(3).await;
        eventually("all to be in sync", || cluster.isr().len() == 3).await;
        assert_eq!(offsets_on(&cluster, 3), expected);
        assert_eq!(was_emptied(&cluster, 3), leader == 2);
    }
}

#[tokio::test]
async fn rule_cuts_replicas_agree_with_half_a_copy_that_is_elected_and_keep_their_values_aside() {
    // Node 2 ends before node 3, or just where that does.
    for end in [2, 3] {
        let mut cluster = with_half_a_copy().await;
        cluster.change(None, &[3]);
        cluster.run(2).await;
        eventually("the replica", || cluster.node(2).replicas.online().len() == 1).await;
        cluster.log_on(2).truncate_to(Offset(end)).await.unwrap();
        cluster.change(Some(3), &[3]);
        cluster.run(3).await;
        eventually("all to be in sync", || cluster.isr().len() == 3).await;
        for node in 1..=3 {
            assert_eq!(offsets_on(&cluster, node), [0, 2], "node {node}, from {end}");
            cluster.node(node).directory.checkpoint_blocking().unwrap();
        }
        assert!(was_emptied(&cluster, 2), "from {end}");
    }
}

#[tokio::test]
async fn rule_cuts_half_a_copy_that_has_led_gets_the_values_of_the_next_leader() {
    let mut cluster = with_half_a_copy().await;
    cluster.change(Some(3), &[3]);
    cluster.run(3).await;
    cluster.until_leading(3).await;
    elect_node_2(&mut cluster, 3).await;
    assert_eq!(offsets_on(&cluster, 3), [0, 1, 2]);
}

/// Node 3 leads a mirror with half a copy. Node 1 is down. Node 2 is down too, and ends where node 3 does.
async fn with_half_a_mirror_elected() -> Cluster {
    let mut cluster = with_half_a_copy().await;
    enter(&cluster, 1, MirrorPhase::Mirroring).await;
    cluster.kill(1).await;
    cluster.fence(1);
    cluster.change(Some(3), &[3]);
    cluster.run(3).await;
    cluster.until_leading(3).await;
    assert_eq!(cluster.log_on(3).log_end_offset(), Offset(3), "that offset is the source's");
    cluster
}

#[tokio::test]
async fn rule_cuts_replicas_agree_with_half_a_mirror_that_is_elected_while_the_source_is_away() {
    let mut cluster = with_half_a_mirror_elected().await;
    cluster.run(2).await;
    eventually("node 2 to be in sync", || cluster.isr().len() == 2).await;
    assert_eq!([2, 3].map(|node| offsets_on(&cluster, node)), [[0, 2]; 2]);

    // Later elections cost nothing, and the source's next batch may lie behind a gap.
    for (leader, offset) in [(2, 7), (3, 8)] {
        cluster.change(Some(leader), &[2, 3]);
        cluster.publish();
        cluster.until_leading(leader).await;
        let next = answer(0, offset, keyed("other", Some(b"1")));
        let next = SourceRecords { fetch_offset: Offset(3), ..next };
        mirror(&cluster, leader, &next).await.unwrap();
        cluster.until_same(&[2, 3]).await;
    }
    let [two, three] = [2, 3].map(|node| cluster.log_on(node));
    assert_eq!(offsets_on(&cluster, 2), [0, 2, 7, 8]);
    assert_eq!(two.compaction_basis(), three.compaction_basis());
    assert_eq!((two.demanded_repairs(), three.demanded_repairs()), (0, 0));
    assert!(was_emptied(&cluster, 2) && !was_emptied(&cluster, 3));
}

#[tokio::test]
async fn rule_cuts_half_a_mirror_that_has_led_gets_the_values_of_the_next_leader() {
    let mut cluster = with_half_a_mirror_elected().await;
    elect_node_2(&mut cluster, 2).await;
    assert_eq!(offsets_on(&cluster, 3), [0, 1, 2]);
}

#[tokio::test]
async fn follower_only_truncates_if_no_pass_can_have_relied_on_the_lost_records() {
    let mut cluster = with_a_follower_that_is_away().await;
    cluster.until_same(&[1]).await;
    elect_node_2(&mut cluster, 2).await;
    assert_eq!(offsets_on(&cluster, 1), [0, 1]);
    assert!(!was_emptied(&cluster, 1));
}

#[tokio::test]
async fn rule_cuts_follower_that_may_be_elected_is_repaired_and_never_emptied() {
    for (is_in_isr, is_half_a_copy) in [(true, false), (false, false), (true, true)] {
        let about = format!("in the ISR: {is_in_isr}, half a copy: {is_half_a_copy}");
        let (mut cluster, node, expected) = match is_half_a_copy {
            true => (with_half_a_copy().await, 3, &[0, 1, 2][..]),
            false => (with_a_follower_that_is_away().await, 1, &[0, 1][..]),
        };
        if !is_half_a_copy {
            compact(&cluster).await;
        }
        cluster.change(Some(2), &[node, 2]);
        if !is_in_isr {
            cluster.leave_eligible(&[node]);
        }
        cluster.run(2).await;
        if is_half_a_copy {
            cluster.run(3).await;
        }
        eventually("the replica", || cluster.node(node).replicas.online().len() == 1).await;
        let log = cluster.log_on(node);
        eventually("the repair", || {
            cluster.node(node).directory.checkpoint_blocking().unwrap();
            log.segments_to_mend().is_empty() && offsets_on(&cluster, node) == expected
        })
        .await;
        cluster.until_same(&[2, node]).await;
        assert_eq!((log.demanded_repairs(), was_emptied(&cluster, node)), (1, false), "{about}");
    }
}
