//! A real directory of Kafka 3.9 on a disk in memory. `tests/sim` crashes whole clusters.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, LazyLock};

use super::journal::{Journal, nest};
use super::*;
use ottla_config::BrokerConfig;
use ottla_node::seams::Seams;
use ottla_node::testing as world;
use ottla_storage::{Catalog, CatalogError, Disk, FileDisk, MemoryCatalog, MemoryDisk, Operation};
use ottla_types::NodeId;

type Files = BTreeMap<PathBuf, Vec<u8>>;

const META: &str = "/one/meta.properties";
const CLUSTER: &str = "cluster.id=An5zqlC6RcqAxlD_wR9viA";
const SEGMENT: &str = "00000000000000000000.log";

static KAFKA: LazyLock<Files> = LazyLock::new(|| {
    let folder = tempfile::tempdir().unwrap();
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/takeover/kafka-3.9.tar.gz");
    let mut tar = Command::new("tar");
    assert!(tar.args(["-xzf", archive, "-C"]).arg(folder.path()).status().unwrap().success());
    files(&FileDisk, &folder.path().join("disk1"))
});

/// Returns all files below `root` but locks, by their paths from there.
fn files(disk: &dyn Disk, root: &Path) -> Files {
    let mut found = Files::new();
    for entry in disk.list(root).unwrap().into_iter().filter(|entry| entry.name != ".lock") {
        let (path, name) = (root.join(&entry.name), PathBuf::from(entry.name));
        if entry.is_dir {
            found.extend(files(disk, &path).into_iter().map(|(path, it)| (name.join(path), it)));
        } else {
            found.insert(name, disk.read(&path).unwrap());
        }
    }
    found
}

fn put(disk: &MemoryDisk, path: impl AsRef<Path>, content: impl AsRef<[u8]>) {
    disk.create_dir_all(path.as_ref().parent().unwrap()).unwrap();
    disk.write_atomic(path.as_ref(), content.as_ref()).unwrap();
}

fn rename(disk: &MemoryDisk, from: &str, to: &str) {
    disk.rename(Path::new(from), Path::new(to)).unwrap();
}

fn remove(disk: &MemoryDisk, path: &str) {
    let path = Path::new(path);
    disk.remove_file(path).or_else(|_| disk.remove_dir_all(path)).unwrap();
}

/// Kafka's directory as `/one`, and a second one that has `orders-2`.
fn kafkas() -> MemoryDisk {
    let disk = MemoryDisk::new();
    for (path, content) in &*KAFKA {
        let root = if path.starts_with("orders-2") { "/two" } else { "/one" };
        put(&disk, Path::new(root).join(path), content);
    }
    put(&disk, "/two/meta.properties", format!("version=1\nnode.id=1\n{CLUSTER}\n"));
    disk
}

fn config() -> BrokerConfig {
    config_with("")
}

fn config_with(more: &str) -> BrokerConfig {
    let text = "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@a:9093\n\
                listeners=PLAINTEXT://a:9092,CONTROLLER://a:9093\n\
                controller.listener.names=CONTROLLER\nlog.dirs=/one,/two\n";
    BrokerConfig::load(&format!("{text}{more}"), &[], |_| None).unwrap()
}

fn seams(disk: &MemoryDisk) -> Seams {
    let own = disk.clone();
    let open = move |path: &Path| {
        own.create_dir_all(path).map_err(|error| CatalogError::Failed(error.to_string()))?;
        Ok(Arc::new(MemoryCatalog::default()) as Arc<dyn Catalog>)
    };
    Seams { disk: Arc::new(disk.clone()), catalog_opener: Arc::new(open), ..world::seams() }
}

fn start(disk: &MemoryDisk) -> Result<Prepared, TakeoverError> {
    prepare(&config(), &seams(disk))
}

fn all(disk: &MemoryDisk) -> [Files; 2] {
    ["/one", "/two"].map(|root| files(disk, Path::new(root)))
}

/// Directories that were taken over, and have got the metadata from the controllers.
fn joined() -> MemoryDisk {
    let disk = kafkas();
    start(&disk).unwrap();
    let metadata = nested_root(Path::new("/one")).join("__cluster_metadata-0");
    put(&disk, metadata.join("00000000000000000135-0000000000.checkpoint"), "ours");
    disk
}

fn has_log(disk: &MemoryDisk, directory: &str, name: &str) -> bool {
    disk.exists(&nested_root(Path::new(directory)).join(name))
}

#[test]
fn meta_properties_of_both_versions_are_read_and_faults_are_named() {
    let read = Identity::parse("#Mon\r\nversion : 0\r\nbroker.id=1001 \r\n").unwrap();
    assert_eq!((read.node_id, read.began_with_zookeeper), (NodeId(1001), true));
    for (text, fault) in [
        ("", "version is missing"),
        ("version=2\nnode.id=1", "version '2'"),
        ("version=1\nbroker.id=1", "node.id is missing"),
        ("version=1\nnode.id=-1", "'-1' is no node.id"),
        ("version=1\nnode.id=1", "cluster.id is missing"),
        ("version=1\nnode.id=1\ncluster.id=a\ndirectory.id=?", "directory.id"),
    ] {
        let said = Identity::parse(text).unwrap_err();
        assert!(said.contains(fault), "{text}: {said}");
    }
}

#[test]
fn refusals_name_the_mend_and_change_nothing() {
    type Harm = fn(&MemoryDisk);
    fn second(disk: &MemoryDisk, lines: &str) {
        put(disk, "/two/meta.properties", format!("version=1\nnode.id=1\n{CLUSTER}\n{lines}"));
    }
    let cases: [(Harm, &str); 9] = [
        (|disk| second(disk, "cluster.id=other"), "to cluster other"),
        (|disk| second(disk, "node.id=2"), "set node.id=2"),
        (
            |disk| put(disk, "/two/meta.properties", disk.read(Path::new(META)).unwrap()),
            "same directory.id",
        ),
        (|disk| remove(disk, META), "it is missing"),
        (|disk| put(disk, "/two/catalog/db", ""), "Ottla has run on /two"),
        (|disk| remove(disk, "/one/__cluster_metadata-0"), "none of its metadata"),
        (
            |disk| rename(disk, "/one/__cluster_metadata-0", "/two/__cluster_metadata-0"),
            "set metadata.log.dir=/two",
        ),
        (
            |disk| {
                remove(disk, "/two/meta.properties");
                remove(disk, "/two/orders-2");
            },
            "mount its disk",
        ),
        (
            |disk| {
                let path = Path::new("/two/orders-2").join(SEGMENT);
                let mut content = disk.read(&path).unwrap();
                content[16] = 1;
                put(disk, path, content);
            },
            "orders-2",
        ),
    ];
    for (harm, mend) in cases {
        let disk = kafkas();
        harm(&disk);
        let before = all(&disk);
        let said = start(&disk).unwrap_err().to_string();
        assert!(said.contains(mend), "{mend}: {said}");
        assert_eq!(check(&config(), &seams(&disk)).unwrap_err().to_string(), said);
        assert!(all(&disk) == before, "{mend}: something has changed");
    }
}

#[test]
fn kafka_and_ottla_lock_each_other_out() {
    let disk = kafkas();
    let kafka = disk.lock_as_java(Path::new("/two/.lock")).unwrap();
    assert!(matches!(start(&disk), Err(TakeoverError::InUse(_))));
    drop(kafka);
    let _node = start(&disk).unwrap();
    assert!(disk.lock_as_java(Path::new("/two/.lock")).is_err());
    assert!(matches!(discard(&config(), &seams(&disk)), Err(TakeoverError::InUse(_))));
}

#[test]
fn metadata_is_brought_and_kept_until_the_node_has_joined() {
    let disk = kafkas();
    for _ in 0..2 {
        assert!(start(&disk).unwrap().metadata.unwrap().image.topic("orders").is_some());
    }
    assert!(matches!(finish(&config(), &seams(&disk), true), Err(TakeoverError::NotJoined)));
    assert!(start(&joined()).unwrap().metadata.is_none());
}

#[test]
fn kafkas_metadata_version_is_known_before_and_after_the_finish() {
    let (disk, home) = (joined(), Path::new("/one"));
    let (unnoted, root) = (disk.copy(), nested_root(home));
    unnoted.remove_file(&root.join(ottla_log::to_kafka::KAFKAS_LEVEL)).unwrap();
    assert_eq!(kafkas_level(&unnoted, home, &root), ottla_kraft::level_of("3.9"));
    make_ordinary(&config(), &seams(&disk)).unwrap();
    assert_eq!(kafkas_level(&disk, home, home), ottla_kraft::level_of("3.9"));
}

#[test]
fn finish_keeps_and_names_logs_that_were_set_aside() {
    let disk = joined();
    let kept = ["/two/old-0.0123456789abcdef0123456789abcdef-stray", "/two/old-1.do-not-delete"];
    for folder in kept {
        put(&disk, Path::new(folder).join(SEGMENT), "the last copy");
    }
    let said = finish(&config(), &seams(&disk), true).unwrap().join("\n");
    start(&disk).unwrap();
    for folder in kept {
        assert!(said.contains(folder), "{said}");
        assert!(disk.exists(&Path::new(folder).join(SEGMENT)), "{folder}");
    }
}

#[test]
fn future_log_counts_only_where_its_move_has_ended() {
    let future = |name: &str| format!("/one/{name}.0123456789abcdef0123456789abcdef-future");
    let disk = kafkas();
    // The metadata has all partitions in /one.
    rename(&disk, "/one/orders-0", &future("orders-0"));
    rename(&disk, "/one/orders-1", &future("orders-2"));
    rename(&disk, "/one/empty-0", "/one/unknown-0");
    let lines = check(&config(), &seams(&disk)).unwrap().join("\n");
    for words in ["where they were: orders-2", "--finish`: unknown-0", "empty-0, orders-1"] {
        assert!(lines.contains(words), "{words}: {lines}");
    }
    start(&disk).unwrap();
    assert!(has_log(&disk, "/one", "orders-0") && has_log(&disk, "/two", "orders-2"));
    assert!(!has_log(&disk, "/one", "orders-2") && !has_log(&disk, "/one", "unknown-0"));
}

#[test]
fn single_broker_of_zookeepers_time_gets_topics_that_delete_nothing() {
    let disk = kafkas();
    remove(&disk, "/one/__cluster_metadata-0");
    remove(&disk, "/one/prices-0/partition.metadata");
    put(&disk, META, format!("version=0\nbroker.id=1\n{CLUSTER}\n"));
    let several = disk.copy();
    let image = start(&disk).unwrap().metadata.unwrap().image;
    assert_eq!(image.topic("orders").unwrap().partitions.len(), 3);
    assert_eq!(image.topic("prices").unwrap().configs["retention.ms"], "-1");
    assert!(has_log(&disk, "/one", "prices-0"));
    assert_eq!(start(&disk).unwrap().metadata.unwrap().image, image, "at the second start");

    remove(&several, "/one/orders-1");
    let said = start(&several).unwrap_err().to_string();
    assert!(said.contains("no log of orders-1") && said.contains("KRaft"), "{said}");
}

#[test]
fn zookeepers_broker_is_refused_if_its_lost_acls_would_leave_it_open() {
    let disk = kafkas();
    remove(&disk, "/one/__cluster_metadata-0");
    put(&disk, META, format!("version=0\nbroker.id=1\n{CLUSTER}\n"));
    let allowing_everyone = |is_allowed: bool| {
        config_with(&format!(
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
             super.users=User:ANONYMOUS\nallow.everyone.if.no.acl.found={is_allowed}\n"
        ))
    };
    let before = all(&disk);
    let refused = prepare(&allowing_everyone(true), &seams(&disk));
    assert!(matches!(refused, Err(TakeoverError::OpenWithoutAcls)) && all(&disk) == before);
    prepare(&allowing_everyone(false), &seams(&disk)).unwrap();
}

/// A `--finish` that was killed may have left its seal in the page cache.
#[test]
fn kafkas_files_are_deleted_only_after_a_sync_of_their_directory() {
    let disk = joined();
    let before = all(&disk);
    disk.fail(Operation::Sync, 1);
    assert!(crate::kafka_files::delete(&disk, Path::new("/one")).is_err());
    assert!(all(&disk) == before);
    crate::kafka_files::delete(&disk, Path::new("/one")).unwrap();
    assert!(all(&disk) != before);
}

#[test]
fn second_history_is_refused_until_one_is_chosen() {
    let disk = joined();
    put(&disk, Path::new("/two/later-0").join(SEGMENT), "Kafka has run");
    assert!(matches!(start(&disk), Err(TakeoverError::TwoHistories(_))));
    assert!(matches!(finish(&config(), &seams(&disk), false), Err(TakeoverError::TwoHistories(_))));
    let other = disk.copy();
    discard(&config(), &seams(&other)).unwrap();
    assert!(other.exists(Path::new("/two/later-0")) && !other.exists(&nest(Path::new("/two"))));
    finish(&config(), &seams(&disk), true).unwrap();
    assert!(!disk.exists(Path::new("/two/later-0")));
    assert!(matches!(discard(&config(), &seams(&disk)), Err(TakeoverError::Finished(_))));
}

#[test]
fn preview_of_a_discard_names_the_records_that_kafka_lacks_and_changes_nothing() {
    let disk = joined();
    let preview = || preview_discard(&config(), &seams(&disk)).unwrap().join("\n");
    assert!(!preview().contains("deletes up to"), "{}", preview());
    let (kafkas, ours) = (Path::new("/two"), nested_root(Path::new("/two")));
    for (log, in_kafka, in_ottla) in [
        ("grown-0", "old", "old, new"),
        ("forked-0", "old, Kafka's", "old, ours"),
        ("same-0", "old, more", "old"),
    ] {
        put(&disk, kafkas.join(log).join(SEGMENT), in_kafka);
        put(&disk, ours.join(log).join(SEGMENT), in_ottla);
    }
    put(&disk, ours.join("later-0").join(SEGMENT), "ours");
    put(&disk, ours.join("moved-0.1-stray").join(format!("{SEGMENT}.1.damaged")), "ours");
    let (before, said) = (all(&disk), preview());
    for words in ["in 4 logs", "grown-0 (5 bytes)", "forked-0 (9 bytes)", "later-0 (4 bytes)"] {
        assert!(said.contains(words), "{words}: {said}");
    }
    assert!(all(&disk) == before);
}

#[test]
fn metadata_log_that_has_changed_is_a_second_history_only_if_its_content_has() {
    let disk = joined();
    let folder = "/one/__cluster_metadata-0";
    put(&disk, format!("{folder}/00000000000000000135.log"), "");
    start(&disk).unwrap();
    for name in ["00000000000000000135.log", SEGMENT, "00000000000000000115-0000000001.checkpoint"]
    {
        remove(&disk, &format!("{folder}/{name}"));
    }
    assert!(matches!(start(&disk), Err(TakeoverError::TwoHistories(_))));
}

#[test]
fn root_that_has_served_is_no_leftover_without_its_journal() {
    let disk = joined();
    for directory in ["/one", "/two"] {
        disk.remove_file(&Journal::path(Path::new(directory))).unwrap();
    }
    let said = start(&disk).unwrap_err().to_string();
    assert!(said.contains("takeover.json is missing"), "{said}");
}

/// Lets the power fail at each step of `work`, and gives `judge` what is left.
fn at_every_step(
    before: &MemoryDisk,
    work: impl Fn(&MemoryDisk) -> Result<(), TakeoverError>,
    judge: impl Fn(&MemoryDisk, u64),
) {
    for step in 1.. {
        let disk = before.copy();
        disk.fail_from(step);
        let is_whole = work(&disk).is_ok() && !disk.is_broken();
        judge(&disk.crash(step), step);
        if is_whole {
            return assert!(step > 10, "only {step} steps");
        }
    }
}

#[test]
fn finish_that_is_interrupted_ends_with_ottlas_files_and_strangers_only() {
    let before = joined();
    put(&before, "/two/notes-1/server.log", "somebody's");
    let mut expected = ["/one", "/two"].map(|it| files(&before, &nested_root(Path::new(it))));
    expected[1].insert("notes-1/server.log".into(), b"somebody's".to_vec());
    let whole = all(&before);
    let work = |disk: &MemoryDisk| make_ordinary(&config(), &seams(disk));
    at_every_step(&before, work, |disk, step| {
        if owner(disk, Path::new("/one")).unwrap() == Owner::TakenOver(Stage::Taken) {
            let mut now = all(disk);
            now[0].remove(Path::new("meta.properties.tmp"));
            assert!(now == whole, "step {step}: Kafka could start, and lacks something");
            finish(&config(), &seams(disk), false).unwrap();
        }
        start(disk).unwrap_or_else(|error| panic!("step {step}: {error}"));
        assert!(all(disk) == expected, "step {step}: {:?}", all(disk).map(Files::into_keys));
        assert!(!disk.exists(&nest(Path::new("/one"))), "step {step}");
    });
}

#[test]
fn start_and_finish_lose_nothing_if_any_one_call_fails() {
    let before = joined();
    put(&before, nested_root(Path::new("/two")).join("orders-2/later.log"), "since the takeover");
    let expected = ["/one", "/two"].map(|it| files(&before, &nested_root(Path::new(it))));
    for step in 1.. {
        let disk = before.copy();
        disk.fail(Operation::Any, step);
        drop(start(&disk));
        drop(make_ordinary(&config(), &seams(&disk)));
        let is_whole = disk.fails_later(Operation::Any);
        let disk = disk.kill();
        if owner(&disk, Path::new("/one")).unwrap() == Owner::TakenOver(Stage::Taken) {
            finish(&config(), &seams(&disk), false).unwrap();
        }
        start(&disk).unwrap_or_else(|error| panic!("step {step}: {error}"));
        assert!(all(&disk) == expected, "step {step}: {:?}", all(&disk).map(Files::into_keys));
        if is_whole {
            return assert!(step > 10, "only {step} steps");
        }
    }
}

/// Kills `work` at its first step after which `is_so`.
fn killed_once(
    before: &MemoryDisk,
    work: impl Fn(&MemoryDisk),
    is_so: impl Fn(&MemoryDisk) -> bool,
) -> MemoryDisk {
    let killed = |step| {
        let disk = before.copy();
        disk.fail_from(step);
        work(&disk);
        disk.kill()
    };
    (1..2_000).map(killed).find(is_so).unwrap()
}

#[test]
fn journal_of_a_killed_start_is_synced_before_the_node_runs() {
    let is_taken = |disk: &MemoryDisk| {
        ["/one", "/two"]
            .iter()
            .all(|it| owner(disk, Path::new(it)).unwrap() == Owner::TakenOver(Stage::Taken))
    };
    let disk = killed_once(&kafkas(), |disk| drop(start(disk)), is_taken);
    start(&disk).unwrap();
    for seed in 0..20 {
        assert!(is_taken(&disk.copy().crash(seed)), "seed {seed}");
    }
}

#[test]
fn discard_that_is_interrupted_keeps_all_of_ottlas_side_or_none() {
    let before = joined();
    let ours = |it: &str| nested_root(Path::new(it)).join("later-0").join(SEGMENT);
    put(&before, ours("/one"), "ours");
    put(&before, ours("/two"), "ours");
    let work = |disk: &MemoryDisk| discard(&config(), &seams(disk)).map(drop);
    at_every_step(&before, work, |disk, step| {
        start(disk).unwrap_or_else(|error| panic!("step {step}: {error}"));
        assert_eq!(disk.exists(&ours("/one")), disk.exists(&ours("/two")), "step {step}");
    });
    work(&before).unwrap();
    assert!(all(&before) == all(&kafkas()));
}

#[test]
fn no_file_of_kafka_is_deleted_before_its_directory_is_synced() {
    let (disk, root) = (MemoryDisk::new(), Path::new("/one"));
    KAFKA.iter().for_each(|(path, content)| put(&disk, root.join(path), content));
    disk.fail(Operation::Sync, 1);
    kafka_files::delete(&disk, root).unwrap_err();
    assert!(files(&disk, root).keys().eq(KAFKA.keys()));
    kafka_files::delete(&disk, root).unwrap();
    assert!(!files(&disk, root).keys().any(|path| path.ends_with(SEGMENT)));
}
