//! The source has removed records before the leader could compare them (rule `mirrors`).

use std::path::PathBuf;

use super::*;
use ottla_protocol::own::describe_mirrors::{DescribeMirrorsRequest, DescribeMirrorsResponse};
use ottla_storage::MemoryDisk;

impl World {
    fn files_set_aside(&self) -> Vec<PathBuf> {
        let log = self.log();
        let files = self.node.seams.disk.list(log.path()).unwrap().into_iter();
        files
            .filter(|it| it.name.ends_with(".damaged"))
            .map(|it| log.path().join(it.name))
            .collect()
    }

    /// The batches in those files, each with the offset after it.
    fn set_aside(&self) -> Vec<(i64, Bytes)> {
        let mut found = Vec::new();
        for file in self.files_set_aside() {
            let bytes = Bytes::from(self.node.seams.disk.read(&file).unwrap());
            let batches = ottla_record::batches(&bytes).map(Result::unwrap);
            found.extend(batches.map(|batch| (batch.header.next_offset().0, batch.bytes)));
        }
        found
    }

    async fn described_problem(&self) -> Option<String> {
        let request = DescribeMirrorsRequest::default();
        let described: DescribeMirrorsResponse =
            self.node.connect().await.call_at(0, &request).await.unwrap();
        described.topics[0].partitions[0].problem.as_deref().map(str::to_owned)
    }

    async fn reports_files(&self, count: usize) {
        let expected = format!("*.uncompared-*.damaged per partition: {count})");
        let ask = || async { self.described_problem().await.filter(|it| it.contains(&expected)) };
        Polling::DEFAULT.until("the files to be reported", ask).await;
    }

    async fn starts_at(&self, start: i64) {
        self.status("the source's start", |it| it.log_start.0 == start).await;
    }
}

/// Loses the last of [`five_records`], gives its offsets to others, and deletes all below `start`.
fn diverge_and_delete(log: &mut SourceLog, start: i64) {
    log.elect(3);
    log.push(&["x", "y"]);
    (log.batches, log.start, log.end) = (Vec::new(), start, start);
}

#[tokio::test]
async fn rule_mirrors_records_are_set_aside_if_the_source_deletes_them_after_an_election() {
    let cases = [(NEWEST, 5, 0), (NEWEST, 5, 1), (NEWEST, 9, 0), (NEWEST, 9, 1), (OLDEST, 9, 1)];
    for (version, start, later) in cases {
        let world = World::new(version, vec![five_records()]).await;
        world.caught_up(5).await;
        let kept = world.batches();
        world.change(|log| {
            diverge_and_delete(log, start);
            (0..later).for_each(|_| log.push(&["z"]));
        });
        world.starts_at(start).await;
        world.caught_up(start + later).await;
        assert_eq!(world.set_aside(), kept, "{version} {start} {later}");
        world.node.stop().await;
    }
}

#[tokio::test]
async fn rule_mirrors_new_leader_sets_aside_what_it_cannot_compare_though_no_halt_is_stored() {
    let world = World::new(NEWEST, vec![five_records()]).await;
    world.caught_up(5).await;
    let kept = world.batches();
    let World { node, source } = world;
    let seams = node.seams.clone();
    node.stop().await;
    diverge_and_delete(&mut source.state().logs[0], 5);
    let world = World { node: Node::start_on(seams).await, source };
    world.starts_at(5).await;
    assert_eq!(world.set_aside(), kept);
    world.caught_up(5).await;
    world.reports_files(1).await;

    let World { node, source } = world;
    let seams = node.seams.clone();
    node.stop().await;
    let world = World { node: Node::start_on(seams).await, source };
    world.caught_up(5).await;
    world.reports_files(1).await;

    let topic_id = world.source.state().topic_id.take();
    world.problem(false, "no longer has the topic").await;
    world.reports_files(1).await;
    world.source.state().topic_id = topic_id;
    world.caught_up(5).await;

    world.files_set_aside().iter().for_each(|it| world.node.seams.disk.remove_file(it).unwrap());
    let is_gone = || async { world.described_problem().await.is_none().then_some(()) };
    assert!(Polling::DEFAULT.try_until(is_gone).await.is_some(), "it outlasts its files");
    world.node.stop().await;
}

#[tokio::test]
async fn source_that_does_not_tell_of_elections_is_compared_again_after_a_pause() {
    let world = World::new(8, vec![five_records()]).await;
    world.caught_up(5).await;
    let kept = world.batches();
    {
        let mut source = world.source.state();
        // The next response asks for the pause, and tells nothing else.
        source.throttle_ms = 5_500;
        diverge_and_delete(&mut source.logs[0], 5);
    }
    world.starts_at(5).await;
    assert_eq!(world.set_aside(), kept);
    world.node.stop().await;
}

#[tokio::test]
async fn only_the_records_behind_the_last_equal_batch_are_set_aside() {
    let world = World::new(NEWEST, vec![five_records()]).await;
    world.caught_up(5).await;
    let kept = world.batches();
    world.change(|log| {
        log.elect(3);
        log.end = 5;
        log.push(&["z"]);
    });
    world.caught_up(6).await;
    assert_eq!(world.set_aside(), kept[2..]);

    // Those that were equal then may be lost later.
    world.change(|log| diverge_and_delete(log, 9));
    world.starts_at(9).await;
    let set_aside = world.set_aside();
    assert!(kept.iter().all(|batch| set_aside.contains(batch)), "{set_aside:?}");
    world.node.stop().await;
}

#[tokio::test]
async fn nothing_is_set_aside_after_an_equal_last_batch_or_without_an_election() {
    let world = World::new(NEWEST, vec![five_records()]).await;
    world.caught_up(5).await;
    world.change(|log| {
        log.elect(5);
        log.push(&["f"]);
        log.start = 4;
    });
    world.caught_up(6).await;
    world.change(|log| {
        (log.batches, log.start, log.end) = (Vec::new(), 9, 9);
        log.push(&["z"]);
    });
    assert_eq!(world.caught_up(10).await.missed, Some(Offset(6)..Offset(9)));
    assert_eq!(world.set_aside(), []);
    world.node.stop().await;
}

#[tokio::test]
async fn partition_that_halts_sets_nothing_aside() {
    let world = World::new(NEWEST, vec![five_records()]).await;
    world.caught_up(5).await;
    world.change(|log| {
        log.elect(3);
        log.push(&["x", "y", "z"]);
        log.start = 5;
    });
    assert_eq!(world.problem(true, "the two logs differ").await.log_start, Offset(0));
    assert_eq!(world.set_aside(), []);
    world.node.stop().await;
}

#[tokio::test]
async fn log_start_waits_while_its_records_cannot_be_set_aside() {
    let disk = MemoryDisk::new();
    let seams = Seams { disk: Arc::new(disk.clone()), ..seams() };
    let world = World::on(seams, NEWEST, vec![five_records()], |_| {}).await;
    world.caught_up(5).await;
    let kept = world.batches();
    let segment = world.log().path().join("00000000000000000000.log");
    disk.set_unreadable(&segment, true);
    world.change(|log| diverge_and_delete(log, 5));
    assert_eq!(world.problem(false, "cannot be set aside").await.log_start, Offset(0));
    disk.set_unreadable(&segment, false);
    world.starts_at(5).await;
    assert_eq!(world.set_aside(), kept);
    world.node.stop().await;
}
