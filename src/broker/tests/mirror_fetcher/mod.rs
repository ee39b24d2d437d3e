//! A whole node mirrors a stand-in, of Kafka's oldest and newest versions.
//!
//! - `stand_in`: the source
//! - `uncompared`: records that the source has removed before a comparison
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod stand_in;
mod uncompared;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use uuid::Uuid;

use crate::metrics::Names;
use crate::testing::Node;
use ottla_controller::Submitter;
use ottla_controller::machine::{AlterMirrors, Command, NewMirroredTopic, Reply};
use ottla_log::Log;
use ottla_metadata::{Mirror, NamePatterns, SourceConnection};
use ottla_mirror::PartitionStatus;
use ottla_node::seams::Seams;
use ottla_node::testing::seams;
use ottla_protocol::own::verify_mirror::{VerifyMirrorRequest, VerifyMirrorResponse};
use ottla_record::{
    Batch, BatchBuilder, BatchHeader, CRC_FROM, EndTransactionMarker, assign, emptied,
};
use ottla_types::{
    ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs, TopicId, TopicName,
    TopicPartition,
};

use ottla_types::testing::Polling;
use stand_in::{ADDRESS, CLUSTER_ID, SourceLog, SourceState, StandIn, TOPIC};

const PATIENCE: Duration = Duration::from_secs(60);
const OLDEST: i16 = 4;
const NEWEST: i16 = 18;

struct World {
    node: Node,
    source: StandIn,
}

/// A log of three batches, which end at 2, 3 and 5.
fn five_records() -> SourceLog {
    let mut log = SourceLog { epoch: 40, ..SourceLog::default() };
    [&["a", "b"][..], &["c"], &["d", "e"]].into_iter().for_each(|values| log.push(values));
    log
}

async fn until<T>(what: &str, mut look: impl FnMut() -> Result<T, String>) -> T {
    let mut seen = String::new();
    let attempt = || std::future::ready(look().map_err(|state| seen = state).ok());
    let found = Polling::DEFAULT.try_until(attempt).await;
    found.unwrap_or_else(|| panic!("waited for {what}: {seen}"))
}

impl World {
    async fn new(fetch_version: i16, logs: Vec<SourceLog>) -> World {
        World::with(fetch_version, logs, |_| {}).await
    }

    async fn with(version: i16, logs: Vec<SourceLog>, prepare: fn(&mut SourceState)) -> World {
        World::on(seams(), version, logs, prepare).await
    }

    async fn on(
        seams: Seams,
        version: i16,
        logs: Vec<SourceLog>,
        prepare: fn(&mut SourceState),
    ) -> World {
        let partitions = i32::try_from(logs.len()).unwrap();
        let node = Node::start_on(seams).await;
        let source = StandIn::start(&*node.seams.network, version, logs).await;
        prepare(&mut source.state());
        let source_topic_id = source.state().topic_id.filter(|_| version >= 13).map(TopicId);
        let configs = BTreeMap::from([("retention.ms".to_owned(), "-1".to_owned())]);
        let name = TopicName::new(TOPIC);
        let topics = vec![NewMirroredTopic { name, source_topic_id, partitions, configs }];
        let connection = SourceConnection {
            bootstrap_servers: ADDRESS.to_owned(),
            properties: BTreeMap::from([("request.timeout.ms".to_owned(), "300".to_owned())]),
            files: BTreeMap::new(),
        };
        let mirror = Mirror {
            cluster_id: CLUSTER_ID.to_owned(),
            connection,
            topics: NamePatterns { included: [TOPIC.to_owned()].into(), ..Default::default() },
            groups: NamePatterns::default(),
            replication_factor: None,
        };
        let world = World { node, source };
        world.submit(AlterMirrors::Start { mirror, topics, validate_only: false }).await;
        world
    }

    async fn submit(&self, command: AlterMirrors) {
        let submitter = Submitter::internal(self.node.seams.clock.monotonic().plus(PATIENCE));
        let controller = self.node.server().controller();
        let reply = controller.submit(Command::AlterMirrors(command), submitter).await;
        assert!(matches!(reply, Ok(Reply::Done)), "{reply:?}");
    }

    fn change(&self, change: impl FnOnce(&mut SourceLog)) {
        change(&mut self.source.state().logs[0]);
    }

    /// Waits until every partition is as wanted, and returns the first.
    async fn status(
        &self,
        what: &str,
        is_so: impl Fn(&PartitionStatus) -> bool,
    ) -> PartitionStatus {
        let fetcher = Arc::clone(self.node.server().mirror_fetcher().unwrap());
        until(what, || {
            let all = fetcher.statuses();
            let are_all = all.len() == self.source.state().logs.len() && all.iter().all(&is_so);
            if are_all { Ok(all[0].clone()) } else { Err(format!("{all:?}")) }
        })
        .await
    }

    async fn caught_up(&self, end: i64) -> PartitionStatus {
        let is_so = |it: &PartitionStatus| {
            let has_all = it.high_watermark.0 == end && it.records_behind() == Some(0);
            has_all && it.is_compared && it.problem.is_none()
        };
        self.status(&format!("the records up to {end}"), is_so).await
    }

    async fn problem(&self, is_halted: bool, said: &str) -> PartitionStatus {
        let is_so = |it: &PartitionStatus| {
            it.problem
                .as_ref()
                .is_some_and(|it| it.is_halted == is_halted && it.text.contains(said))
        };
        self.status(said, is_so).await
    }

    async fn stored_halts(&self, count: usize) {
        until(&format!("{count} stored halts"), || {
            let image = self.node.server().controller().metadata().image();
            let stored: usize = image.mirrors.topics.values().map(|it| it.diverged.len()).sum();
            if stored == count { Ok(()) } else { Err(stored.to_string()) }
        })
        .await;
    }

    fn log(&self) -> Arc<Log> {
        let replicas = self.node.server().replicas().unwrap();
        replicas.partition(&TopicPartition::new(TOPIC, 0)).unwrap().log()
    }

    /// The batches here, each with the offset after it.
    fn batches(&self) -> Vec<(i64, Bytes)> {
        let log = self.log();
        let slice = log.read(log.log_start_offset(), log.log_end_offset(), 1 << 20, true).unwrap();
        let batches = ottla_record::batches(&slice.records).map(Result::unwrap);
        batches.map(|batch| (batch.header.next_offset().0, batch.bytes)).collect()
    }

    async fn verify(&self) -> VerifyMirrorResponse {
        let request = VerifyMirrorRequest { topic: TOPIC.into(), ..Default::default() };
        self.node.connect().await.call_at(0, &request).await.unwrap()
    }

    async fn metric(&self, sample: &str) {
        let page = self.node.metrics().scrape(Names::Own).await.unwrap();
        assert!(page.lines().any(|line| line == sample), "{sample}\n{page}");
    }
}

fn without_epochs(batches: &[(i64, Bytes)]) -> Vec<(i64, Bytes)> {
    batches.iter().map(|(next, batch)| (*next, batch.slice(CRC_FROM..))).collect()
}

#[tokio::test]
async fn batches_keep_their_offsets_and_bytes_in_every_version_of_fetch() {
    for version in [OLDEST, 8, 12, 13, NEWEST] {
        let mut log = five_records();
        log.start = 1;
        log.batches.remove(1);
        let world = World::new(version, vec![log]).await;
        world.caught_up(5).await;
        world.change(|log| {
            log.elect(5);
            log.push(&["f"]);
        });
        let status = world.caught_up(6).await;
        assert_eq!((status.log_start, status.missed), (Offset(1), None), "{version}");
        let expected = without_epochs(&world.source.state().logs[0].batches);
        assert_eq!(without_epochs(&world.batches()), expected, "{version}");
        world.metric("ottla_mirror_lag_records{topic=\"orders\"} 0").await;
        world.node.stop().await;
    }
}

#[tokio::test]
async fn source_that_differs_halts_the_partition_and_changes_nothing() {
    let rewritten = |state: &mut SourceState| {
        state.logs[0].elect(3);
        state.logs[0].push(&["d", "x"]);
        state.logs[0].push(&["y"]);
    };
    let shorter = |state: &mut SourceState| state.logs[0].elect(3);
    let shorter_by_one = |state: &mut SourceState| {
        state.logs[0].elect(3);
        state.logs[0].push(&["d"]);
    };
    let made_again = |state: &mut SourceState| {
        state.topic_id = Some(Uuid::from_u128(8));
        state.logs[0].push(&["f"]);
    };
    let cases = [
        (NEWEST, rewritten as fn(&mut SourceState), "at offset 4 the records' values differ"),
        (OLDEST, rewritten, "at offset 4 the records' values differ"),
        (NEWEST, shorter, "its log ends before offset 5"),
        (OLDEST, shorter_by_one, "its log ends before offset 5"),
        (NEWEST, made_again, "the topic was made again at the source: its id is"),
    ];
    for (version, change, said) in cases {
        let world = World::new(version, vec![five_records()]).await;
        world.caught_up(5).await;
        change(&mut world.source.state());
        let status = world.problem(true, said).await;
        assert_eq!((status.log_end, status.is_compared), (Offset(5), false), "{said}");
        world.metric("ottla_mirror_halted_partitions 1").await;
        world.node.stop().await;
    }
}

#[tokio::test]
async fn difference_is_found_before_a_last_batch_that_the_source_has_compacted() {
    for (version, keeps_header) in [(OLDEST, false), (NEWEST, false), (NEWEST, true)] {
        let world = World::new(version, vec![five_records()]).await;
        world.caught_up(5).await;
        world.change(|log| {
            log.elect(2);
            log.push(&["x"]);
            log.push(&["y", "z"]);
            let (next, last) = log.batches.pop().unwrap();
            let header = ottla_record::batches(&last).next().unwrap().unwrap().header;
            log.batches.extend(keeps_header.then(|| (next, emptied(&header).unwrap().1.into())));
            log.push(&["f"]);
        });
        let status = world.problem(true, "at offset 2 the records' values differ").await;
        assert_eq!(status.log_end, Offset(5));
        world.node.stop().await;
    }
}

#[tokio::test]
async fn partitions_that_overlap_keep_their_records_although_a_response_has_room_for_one() {
    let world = World::new(NEWEST, vec![five_records(); 3]).await;
    world.caught_up(5).await;
    let mut diverged = five_records();
    diverged.elect(3);
    diverged.push(&["x", "y", "z"]);
    diverged.start = 5;
    world.source.state().fetch_max_bytes = Some(1);
    world.source.state().logs = vec![diverged; 3];
    world.problem(true, "the two logs differ").await;
    let statuses = world.node.server().mirror_fetcher().unwrap().statuses();
    assert_eq!(Vec::from_iter(statuses.iter().map(|it| it.log_start.0)), [0; 3]);
    world.node.stop().await;
}

#[tokio::test]
async fn halt_outlasts_the_deletion_of_its_evidence_and_ends_with_equal_records() {
    let world = World::new(NEWEST, vec![five_records()]).await;
    world.caught_up(5).await;
    world.change(|log| log.elect(3));
    world.problem(true, "has lost records").await;
    world.change(|log| {
        *log = SourceLog { start: 9, end: 9, epoch: 50, ..SourceLog::default() };
        log.push(&["z"]);
    });
    // A halted partition is not in the fetches, so only the look at the leaders finds the election.
    let is_located = |it: &PartitionStatus| it.source.is_some_and(|it| it.start == Offset(9));
    let status = world.status("the source's new start", is_located).await;
    assert!(status.problem.unwrap().is_halted);
    world.change(|log| {
        *log = SourceLog { epoch: 60, ..five_records() };
        log.push(&["f"]);
    });
    assert_eq!(world.caught_up(6).await.log_start, Offset(0));
    world.node.stop().await;
}

#[tokio::test]
async fn rule_mirrors_halt_outlasts_a_restart_after_the_source_has_deleted_or_compacted_its_evidence()
 {
    for start in [9, 0] {
        let world = World::new(NEWEST, vec![five_records()]).await;
        world.caught_up(5).await;
        let kept = world.batches();
        world.change(|log| log.elect(3));
        world.stored_halts(1).await;
        let World { node, source } = world;
        let seams = node.seams.clone();
        node.stop().await;
        let mut log = SourceLog { start, end: 9, epoch: 50, ..SourceLog::default() };
        log.push(&["z"]);
        source.state().logs[0] = log;
        source.state().fetches.clear();

        let world = World { node: Node::start_on(seams).await, source };
        until("a second comparison, and no copy", || {
            let offsets = Vec::from_iter(world.source.state().fetches.iter().map(|it| it.0));
            let count = offsets.iter().filter(|offset| **offset == 4).count();
            if count > 1 { Ok(()) } else { Err(format!("{:?}", offsets.last())) }
        })
        .await;
        world.problem(true, "an earlier leader").await;
        assert_eq!(world.batches(), kept);

        world.change(|log| *log = SourceLog { epoch: 60, ..five_records() });
        world.caught_up(5).await;
        world.stored_halts(0).await;
        world.node.stop().await;
    }
}

#[tokio::test]
async fn lagging_high_watermark_and_compaction_at_the_source_are_no_difference() {
    let world = World::new(NEWEST, vec![five_records()]).await;
    world.caught_up(5).await;
    world.change(|log| {
        log.elect(5);
        log.high_watermark = Some(2);
    });
    world.problem(false, "has not yet committed").await;
    world.change(|log| {
        log.batches.pop();
        log.push(&["f"]);
        log.high_watermark = None;
    });
    world.caught_up(6).await;
    let verified = world.verify().await;
    assert_eq!((verified.equal_records, verified.only_here, verified.difference), (4, 2, None));
    assert_eq!((verified.stale_keys.len(), verified.other_keys.len()), (0, 1), "one replaces them");
    world.node.stop().await;
}

#[tokio::test]
async fn log_start_follows_the_source_and_missed_records_are_said() {
    for version in [OLDEST, NEWEST] {
        let emptied = SourceLog { start: 5, end: 5, ..SourceLog::default() };
        let world = World::new(version, vec![emptied]).await;
        let status = world.status("the start", |it| it.log_start == Offset(5)).await;
        assert_eq!((status.log_end, status.missed), (Offset(5), None));
        world.change(|log| log.push(&["a", "b"]));
        world.caught_up(7).await;
        world.change(|log| {
            log.push(&["c"]);
            log.push(&["d", "e"]);
            log.start = 9;
        });
        let status = world.status("the next start", |it| it.log_start == Offset(9)).await;
        assert_eq!((status.log_end, status.missed), (Offset(10), Some(Offset(7)..Offset(9))));
        world.node.stop().await;
    }
}

#[tokio::test]
async fn source_whose_high_watermark_lags_at_a_start_within_a_batch_is_not_taken_for_empty() {
    let log = SourceLog { start: 4, high_watermark: Some(4), ..five_records() };
    let world = World::new(NEWEST, vec![log]).await;
    world.problem(false, "has not yet committed its first records").await;
    world.change(|log| log.high_watermark = None);
    world.caught_up(5).await;
    world.node.stop().await;
}

#[tokio::test]
async fn old_message_format_halts_only_after_the_batches_before_it() {
    let mut log = five_records();
    let old = [&5_i64.to_be_bytes()[..], &22_i32.to_be_bytes(), &[0; 4], &[1], &[0; 17]].concat();
    log.push_raw(1, old.into());
    let world = World::new(NEWEST, vec![log]).await;
    assert_eq!(world.problem(true, "(magic 1) at offset 5").await.log_end, Offset(5));
    world.node.stop().await;
}

#[tokio::test]
async fn other_cluster_and_deleted_topic_bring_and_delete_nothing() {
    let world = World::with(NEWEST, vec![five_records()], |it| it.cluster_id = "another").await;
    let status = world.problem(false, "has the id another, not the-source").await;
    assert_eq!(status.log_end, Offset(0));
    world.metric("ottla_mirror_waiting_partitions 1").await;
    world.source.state().cluster_id = CLUSTER_ID;
    world.caught_up(5).await;
    world.source.state().topic_id = None;
    world.problem(false, "no longer has the topic").await;
    assert_eq!(world.batches().len(), 3);
    let verified = world.verify().await;
    assert_eq!(verified.error_code, ErrorCode::BrokerNotAvailable.code());
    assert!(verified.error_message.unwrap().contains("no longer has the topic"));
    world.node.stop().await;
}

#[tokio::test]
async fn batch_that_takes_longer_than_the_timeout_arrives() {
    let mut log = SourceLog::default();
    log.push(&[&"x".repeat(256 << 10)]);
    // 1.3 s for the batch; 0.8 s of silence would end the request.
    let world = World::with(NEWEST, vec![log], |it| it.slowness = Duration::from_millis(20)).await;
    world.caught_up(1).await;
    world.node.stop().await;
}

#[tokio::test]
async fn partitions_with_batches_larger_than_a_response_take_turns() {
    let mut log = SourceLog::default();
    (0..3).for_each(|_| log.push(&[&"x".repeat(1_100_000)]));
    // Partitions get their leaders one by one, and the first would have a head start.
    let world = World::new(NEWEST, vec![SourceLog::default(); 3]).await;
    world.caught_up(0).await;
    // The mirror's own limit grows with the speed of the machine.
    world.source.state().fetch_max_bytes = Some(1 << 20);
    world.source.state().logs = vec![log; 3];
    world.caught_up(3).await;
    let firsts: Vec<i64> = world.source.state().fetches.iter().map(|(offset, _)| *offset).collect();
    assert!(firsts.is_sorted(), "nobody is first while another is further behind: {firsts:?}");
    assert!(firsts.iter().filter(|offset| **offset == 1).count() >= 3, "each is first: {firsts:?}");
    world.node.stop().await;
}

#[tokio::test]
async fn pause_that_the_source_asks_for_is_kept() {
    let world = World::with(NEWEST, vec![five_records()], |it| it.throttle_ms = 400).await;
    world.caught_up(5).await;
    let fetches = world.source.state().fetches.clone();
    assert!(fetches[1].1 - fetches[0].1 >= Duration::from_millis(400));
    world.node.stop().await;
}

#[tokio::test]
async fn verify_counts_equal_records_and_finds_a_difference_before_the_last_batch() {
    let world = World::new(NEWEST, vec![five_records()]).await;
    world.caught_up(5).await;
    let verified = world.verify().await;
    let ends = (verified.next_offset, verified.end_offset, verified.source_end_offset);
    assert_eq!((ends, verified.equal_records, verified.difference), ((5, 5, 5), 5, None));
    world.change(|log| {
        let mut other = SourceLog { end: 2, ..SourceLog::default() };
        other.push(&["x"]);
        log.batches[1] = other.batches.remove(0);
    });
    let verified = world.verify().await;
    assert_eq!((verified.difference_offset, verified.next_offset), (2, 5));
    assert_eq!(verified.difference.as_deref(), Some("the records' values differ"));
    world.node.stop().await;
}

#[tokio::test]
async fn record_that_never_came_is_found_as_a_gap_in_a_topic_that_is_not_compacted() {
    let untouched: fn(&mut SourceLog) = |_| {};
    let without_batch: fn(&mut SourceLog) = |log| log.batches.retain(|(next, _)| *next != 10);
    let without_record: fn(&mut SourceLog) = |log| {
        let mut builder = BatchBuilder::new(Offset(7));
        builder.push(TimestampMs(1_000), Some(b"key"), Some(b"a"), &[]).unwrap();
        builder.reach_to(Offset(8)).unwrap();
        log.batches[0].1 = builder.build().unwrap();
    };
    for (compact, is_gapless) in
        [(untouched, true), (without_batch, false), (without_record, false)]
    {
        // The leap to the source's start has the leader read its log.
        let mut log = SourceLog { start: 7, end: 7, ..SourceLog::default() };
        [&["a", "b"][..], &["c"], &["d", "e"]].into_iter().for_each(|values| log.push(values));
        compact(&mut log);
        let world = World::new(NEWEST, vec![log]).await;
        world.status("the records", |it| (it.log_start.0, it.high_watermark.0) == (7, 12)).await;
        let request =
            VerifyMirrorRequest { topic: TOPIC.into(), seeks_gap: true, ..Default::default() };
        let found: VerifyMirrorResponse =
            world.node.connect().await.call_at(0, &request).await.unwrap();
        assert_eq!((found.error_code, found.is_gapless, found.bytes), (0, is_gapless, 0));
        assert_eq!(found.next_offset, found.end_offset);
        world.node.stop().await;
    }
}

#[tokio::test]
async fn aborted_record_does_not_clear_a_stale_key_in_a_topic_that_is_no_longer_compacted() {
    let mut log = SourceLog::default();
    log.push(&["stale"]);
    log.push_in_transaction(3, 0);
    log.push_marker(3, false);
    let world = World::new(NEWEST, vec![log]).await;
    world.caught_up(3).await;
    world.change(|log| log.batches.retain(|(next, _)| *next > 1));
    assert_eq!(world.verify().await.stale_keys.len(), 1);
    world.node.stop().await;
}

#[tokio::test]
async fn forced_promotion_aborts_and_verify_leaves_its_markers_out() {
    let mut log = five_records();
    let open = BatchBuilder::new(Offset(5)).producer(ProducerId(3), ProducerEpoch(0), 0);
    let mut open = open.transactional();
    open.push(TimestampMs(1_000), None, Some(b"open"), &[]).unwrap();
    log.push_raw(1, open.build().unwrap());
    let world = World::new(NEWEST, vec![log]).await;
    let topic_id = world.caught_up(6).await.topic_id;
    world
        .submit(AlterMirrors::Seal { topics: vec![topic_id], is_forced: true, is_last: true })
        .await;
    let metadata = world.node.server().controller().metadata();
    let end = until("the promotion", || {
        metadata.image().mirrors.mirrored_end(topic_id, 0.into()).ok_or_else(String::new)
    });
    assert_eq!(end.await, Offset(7));
    world.change(|log| log.push(&["late", "later"]));
    let verified = world.verify().await;
    let ends = (verified.end_offset, verified.source_end_offset);
    assert_eq!((ends, verified.equal_records, verified.difference), ((6, 8), 6, None));
    world.node.stop().await;
}

/// What compaction at the source has left of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Left {
    Nothing,
    MarkersHeader,
    SecondBatchAndMarker,
}

impl SourceLog {
    fn push_in_transaction(&mut self, producer_id: i64, sequence: i32) {
        let builder = BatchBuilder::new(Offset(self.end)).transactional();
        let mut builder = builder.producer(ProducerId(producer_id), ProducerEpoch(0), sequence);
        builder.push(TimestampMs(1_000), Some(b"key"), Some(b"value"), &[]).unwrap();
        self.push_raw(1, builder.build().unwrap());
    }

    fn push_commit(&mut self, producer_id: i64) {
        self.push_marker(producer_id, true);
    }

    fn push_marker(&mut self, producer_id: i64, committed: bool) {
        let marker = EndTransactionMarker { committed, coordinator_epoch: LeaderEpoch(0) };
        let batch = marker.batch(TimestampMs(1_000), ProducerId(producer_id), ProducerEpoch(0));
        let mut bytes = batch.unwrap().to_vec();
        assign(&mut bytes, Offset(self.end), LeaderEpoch(self.epoch), None).unwrap();
        self.push_raw(1, bytes.into());
    }
}

#[tokio::test]
async fn transaction_whose_marker_the_source_has_compacted_is_not_committed_by_the_next_marker() {
    for (left, expected) in [
        (Left::Nothing, &[(2, false), (5, true)][..]),
        (Left::MarkersHeader, &[(2, false), (5, true)]),
        (Left::SecondBatchAndMarker, &[(3, true), (5, true)]),
    ] {
        let mut log = SourceLog::default();
        (0..2).for_each(|sequence| log.push_in_transaction(3, sequence));
        let world = World::new(NEWEST, vec![log]).await;
        world.caught_up(2).await;
        world.change(|log| {
            if left == Left::MarkersHeader {
                log.push_commit(3);
                let (_, marker) = &mut log.batches[2];
                *marker = emptied(&BatchHeader::parse(marker).unwrap()).unwrap().1.into();
                log.push(&["other"]);
            } else {
                log.end += 1;
                log.push_commit(3);
            }
            log.push_in_transaction(3, 2);
            log.push_commit(3);
            let removed = match left {
                Left::Nothing => 3,
                Left::MarkersHeader => 2,
                Left::SecondBatchAndMarker => 1,
            };
            log.batches.drain(..removed);
        });
        assert_eq!(world.caught_up(6).await.last_stable, Offset(6), "{left:?}");
        let marker = |(next, mut bytes): (i64, Bytes)| {
            let batch = Batch::split_from(&mut bytes).ok().filter(|it| it.header.is_control())?;
            let marker = EndTransactionMarker::of(batch.records().unwrap().first()?).unwrap()?;
            Some((next - 1, marker.committed))
        };
        let markers: Vec<(i64, bool)> = world.batches().into_iter().filter_map(marker).collect();
        assert_eq!(markers, expected, "{left:?}");
        assert_eq!(world.verify().await.difference, None, "{left:?}");
        world.node.stop().await;
    }
}

#[tokio::test]
async fn gap_too_small_for_the_compacted_transactions_takes_no_more_records() {
    let mut log = SourceLog::default();
    [3, 4].into_iter().for_each(|producer_id| log.push_in_transaction(producer_id, 0));
    let world = World::new(NEWEST, vec![log]).await;
    world.caught_up(2).await;
    world.change(|log| {
        (log.batches, log.end) = (Vec::new(), 3);
        log.push_commit(4);
    });
    assert_eq!(world.problem(false, "cannot all be ended").await.log_end, Offset(2));
    world.node.stop().await;
}
