//! Two data directories per broker. One disappears while the broker runs, like a disk that is
//! pulled; and replicas move between them under load.

use std::fs;

use crate::harness::{Cluster, eventually};
use crate::history::{Load, settle_and_check};

const TOPIC: &str = "disks";
const PARTITIONS: i32 = 4;
const WAITS: &str = "is log.dirs right, and the latest disk mounted?";

fn cluster_with_load() -> (Cluster, Load) {
    let cluster = Cluster::start_with_directories(3, 2, "");
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 2_000);
    load.await_progress(500);
    (cluster, load)
}

/// Returns the partitions of the topic whose replica on node 1 lies in its second directory.
fn in_second(cluster: &Cluster) -> Vec<i32> {
    let second = cluster.node(1).directories[1].clone();
    (0..PARTITIONS).filter(|index| second.join(format!("{TOPIC}-{index}")).is_dir()).collect()
}

fn await_isr(cluster: &Cluster, partition: i32, with_node_1: bool) {
    eventually(&format!("partition {partition} with node 1 in sync: {with_node_1}"), || {
        let metadata = cluster.metadata()?;
        let topic = metadata.topics().iter().find(|topic| topic.name() == TOPIC)?;
        let found = topic.partitions().iter().find(|found| found.id() == partition)?;
        (found.isr().contains(&1) == with_node_1 && found.leader() > 0).then_some(())
    });
}

#[test]
fn broker_runs_without_a_missing_log_dir_until_it_returns() {
    let (mut cluster, load) = cluster_with_load();
    let lost = in_second(&cluster);
    assert_eq!(lost.len(), 2, "two of the four are in the second directory");
    let kept: Vec<i32> = (0..PARTITIONS).filter(|index| !lost.contains(index)).collect();
    let second = cluster.node(1).directories[1].clone();
    let pulled = second.with_extension("pulled");
    fs::rename(&second, &pulled).unwrap();
    lost.iter().for_each(|&partition| await_isr(&cluster, partition, false));
    load.await_progress(1_000);
    kept.iter().for_each(|&partition| await_isr(&cluster, partition, true));
    let described = cluster.ottla(&["log-dirs", "--describe", "--broker-list", "1"]);
    assert!(described.contains("KafkaStorageException"), "{described}");
    assert!(described.contains(&format!("{TOPIC}-{}", kept[0])), "{described}");
    assert!(!described.contains(&format!("{TOPIC}-{}\"", lost[0])), "{described}");

    // It cannot be opened at the next start either: a file lies where it should be.
    cluster.terminate(1);
    fs::write(&second, "no directory").unwrap();
    cluster.spawn(1);
    cluster.await_brokers(3);
    kept.iter().for_each(|&partition| await_isr(&cluster, partition, true));
    lost.iter().for_each(|&partition| await_isr(&cluster, partition, false));
    load.await_progress(1_000);

    cluster.kill(1);
    fs::remove_file(&second).unwrap();
    fs::rename(&pulled, &second).unwrap();
    cluster.spawn(1);
    cluster.await_in_sync(TOPIC, 3);
    assert_eq!(in_second(&cluster), lost, "they are where they were");
    load.await_progress(500);
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}

fn refuses_to_go_to_kafka(cluster: &Cluster, log: &str) {
    let mut command = crate::harness::ottla_command();
    command.args(["storage", "to-kafka", "--dry-run", "--config"]).arg(&cluster.node(1).config);
    let said = String::from_utf8(command.output().unwrap().stderr).unwrap();
    assert!(said.contains(&format!("lacks the folder of {log}")), "{said}");
}

fn warnings(cluster: &Cluster) -> usize {
    cluster.node(1).log_output().matches(WAITS).count()
}

/// A mount point without its disk is an empty directory.
#[test]
fn lone_replicas_of_an_unmounted_disk_wait_for_it_or_for_an_unclean_election() {
    let mut cluster = Cluster::start_with_directories(1, 2, "");
    cluster.create_topic(TOPIC, PARTITIONS, 1, &[]);
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 2_000);
    load.await_progress(500);
    let history = load.finish();
    let second = cluster.node(1).directories[1].clone();
    let (disk, lost) = (second.with_extension("disk"), in_second(&cluster));
    let start_without_the_disk = |cluster: &mut Cluster| {
        cluster.terminate(1);
        let lost = in_second(cluster);
        let before = warnings(cluster);
        fs::rename(&second, &disk).unwrap();
        fs::create_dir(&second).unwrap();
        cluster.spawn(1);
        eventually("the broker's warning", || (warnings(cluster) > before).then_some(()));
        let offline = cluster.ottla(&["topics", "--describe", "--unavailable-partitions"]);
        assert_eq!(offline.matches(&format!("Topic: {TOPIC}")).count(), lost.len(), "{offline}");
    };

    start_without_the_disk(&mut cluster);
    cluster.terminate(1);
    fs::remove_dir_all(&second).unwrap();
    fs::rename(&disk, &second).unwrap();
    cluster.spawn(1);
    cluster.await_in_sync(TOPIC, 1);
    history.check(&cluster, TOPIC, PARTITIONS);

    // One folder is moved away by hand, and later into the other directory. By then it could be an old copy.
    cluster.terminate(1);
    let (name, before) = (format!("{TOPIC}-{}", lost[0]), warnings(&cluster));
    fs::rename(second.join(&name), &disk).unwrap();
    refuses_to_go_to_kafka(&cluster, &name);
    cluster.spawn(1);
    eventually("the broker's warning", || (warnings(&cluster) > before).then_some(()));
    cluster.terminate(1);
    refuses_to_go_to_kafka(&cluster, &name);
    fs::rename(&disk, cluster.node(1).directories[0].join(&name)).unwrap();
    let before = warnings(&cluster);
    cluster.spawn(1);
    eventually("the broker's warning", || (warnings(&cluster) > before).then_some(()));
    cluster.ottla(&["leader-election", "--election-type", "unclean", "--all-topic-partitions"]);
    cluster.await_in_sync(TOPIC, 1);
    history.check(&cluster, TOPIC, PARTITIONS);

    start_without_the_disk(&mut cluster);
    cluster.ottla(&["leader-election", "--election-type", "unclean", "--all-topic-partitions"]);
    cluster.await_in_sync(TOPIC, 1);
    Load::start(&cluster, TOPIC, PARTITIONS, 2_000).await_progress(500);
}

/// The old disk is mounted again, some time after a move to a new one.
#[test]
fn lone_replicas_of_an_old_copy_of_a_disk_do_not_lead() {
    lone_replicas_of_a_copy_do_not_lead(|cluster| cluster.terminate(1), |cluster| cluster.spawn(1));
}

/// Only the stamps in `/dev/shm` show that it is old.
#[test]
#[cfg(target_os = "linux")]
fn lone_replicas_of_a_snapshot_from_the_last_run_do_not_lead() {
    lone_replicas_of_a_copy_do_not_lead(|cluster| cluster.pause(1), |cluster| cluster.resume(1));
}

fn lone_replicas_of_a_copy_do_not_lead(
    before_copy: fn(&mut Cluster),
    after_copy: fn(&mut Cluster),
) {
    let mut cluster = Cluster::start_with_directories(1, 2, "");
    cluster.create_topic(TOPIC, PARTITIONS / 2, 1, &[]);
    before_copy(&mut cluster);
    let second = cluster.node(1).directories[1].clone();
    let (old, new) = (second.with_extension("old"), second.with_extension("new"));
    let copied = std::process::Command::new("cp").arg("-a").args([&second, &old]).status();
    assert!(copied.unwrap().success());
    after_copy(&mut cluster);
    cluster.await_in_sync(TOPIC, 1);
    // The copy has no folders of these.
    cluster.ottla(&[
        "topics",
        "--alter",
        "--topic",
        TOPIC,
        "--partitions",
        &PARTITIONS.to_string(),
    ]);
    cluster.await_in_sync(TOPIC, 1);
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 2_000);
    load.await_progress(500);
    let (history, on_the_disk) = (load.finish(), in_second(&cluster));
    assert!(on_the_disk.iter().any(|partition| *partition >= PARTITIONS / 2), "{on_the_disk:?}");

    for (away, back) in [(&new, &old), (&old, &new)] {
        cluster.terminate(1);
        let before = warnings(&cluster);
        fs::rename(&second, away).unwrap();
        fs::rename(back, &second).unwrap();
        cluster.spawn(1);
        eventually("the broker's warning", || (warnings(&cluster) > before).then_some(()));
        let offline = cluster.ottla(&["topics", "--describe", "--unavailable-partitions"]);
        let waiting = offline.matches(&format!("Topic: {TOPIC}")).count();
        assert_eq!(waiting, on_the_disk.len(), "{offline}");
    }
    cluster.ottla(&["leader-election", "--election-type", "unclean", "--all-topic-partitions"]);
    cluster.await_in_sync(TOPIC, 1);
    history.check(&cluster, TOPIC, PARTITIONS);
}

#[test]
fn replicas_move_between_log_dirs_under_load() {
    let (mut cluster, load) = cluster_with_load();
    for round in 0..2 {
        let away = in_second(&cluster);
        for index in 0..PARTITIONS {
            let node = cluster.node(1);
            let to = if away.contains(&index) {
                node.directory.clone()
            } else {
                node.directories[1].clone()
            };
            let place = format!("{TOPIC}-{index}");
            let to = to.display().to_string();
            let arguments = ["--alter", "--broker", "1", "--topic-partition", &place, "--to", &to];
            let output = cluster.ottla_output(&[&["log-dirs"], &arguments[..]].concat());
            assert!(output.status.success(), "{output:?}");
        }
        let expected: Vec<i32> = (0..PARTITIONS).filter(|index| !away.contains(index)).collect();
        eventually(&format!("the replicas to have moved in round {round}"), || {
            let described = cluster.ottla(&["log-dirs", "--describe", "--broker-list", "1"]);
            let is_over = !described.contains("\"isFuture\":true");
            (is_over && in_second(&cluster) == expected).then_some(())
        });
        load.await_progress(500);
        cluster.kill(1);
        cluster.spawn(1);
        cluster.await_in_sync(TOPIC, 3);
        assert_eq!(in_second(&cluster), expected, "round {round}");
    }
    let nowhere = ["--alter", "--broker", "1", "--topic-partition", "disks-0", "--to", "/nowhere"];
    let refused = cluster.ottla_output(&[&["log-dirs"], &nowhere[..]].concat());
    assert!(String::from_utf8_lossy(&refused.stderr).contains("LOG_DIR_NOT_FOUND"), "{refused:?}");
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}
