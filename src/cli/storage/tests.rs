#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::fs;
use std::path::{Path, PathBuf};

use super::backup::{Backup, Source};
use super::listing;

const SEGMENT: &str = "t-0/00000000000000000000.log";
const BATCH_BYTES: u64 = 100;

/// A data directory with one log, and a folder for its backup.
struct Scene {
    data: PathBuf,
    folder: PathBuf,
    root: tempfile::TempDir,
}

impl Scene {
    fn new() -> Scene {
        let root = tempfile::tempdir().unwrap();
        let scene = Scene { data: root.path().join("data"), folder: root.path().join("b"), root };
        scene.write("meta.properties", b"node.id=1");
        scene.write("catalog/db", b"old");
        scene.write(SEGMENT, &batches(&[1, 1]));
        scene
    }

    /// Keeps the inode of a file that is there, as a truncation does.
    fn write(&self, path: &str, content: &[u8]) {
        let path = self.data.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let changed = || listing::of_data(&self.data).unwrap();
        let before = changed();
        fs::write(&path, content).unwrap();
        // File systems keep times in ticks of some milliseconds.
        let is_listed = before.keys().any(|listed| path.ends_with(listed));
        for _ in (0..1_000_000).take_while(|_| is_listed && changed() == before) {
            fs::write(&path, content).unwrap();
        }
    }

    fn open_in(&self, folder: &Path) -> anyhow::Result<Backup> {
        Backup::open(vec![Source { path: self.data.clone(), name: "one".to_owned() }], folder)
    }

    fn open(&self) -> Backup {
        self.open_in(&self.folder).unwrap()
    }

    fn copied(&self, path: &str) -> Option<Vec<u8>> {
        fs::read(self.folder.join("one").join(path)).ok()
    }
}

/// One batch for each leader epoch in the list. They differ only in their headers, like those that a
/// producer has sent again to another leader.
fn batches(epochs: &[i32]) -> Vec<u8> {
    let batch = |(offset, epoch): (i64, &i32)| {
        let length = BATCH_BYTES as i32 - 12;
        let mut bytes =
            [&offset.to_be_bytes()[..], &length.to_be_bytes(), &epoch.to_be_bytes(), &[2]].concat();
        bytes.resize(BATCH_BYTES as usize, 0);
        bytes
    };
    (0..).zip(epochs).flat_map(batch).collect()
}

#[test]
fn pause_copies_only_new_batches_unless_the_segment_was_truncated() {
    let torn = batches(&[1, 1, 1])[..270].to_vec();
    for (case, early, late, new_batches) in [
        ("unchanged", batches(&[1, 1]), batches(&[1, 1]), 0),
        ("grown", batches(&[1, 1]), batches(&[1, 1, 2]), 1),
        ("copied amid a write", torn, batches(&[1, 1, 2]), 1),
        ("truncated", batches(&[1, 1]), batches(&[1]), 1),
        ("truncated and as long as before", batches(&[1, 1]), batches(&[1, 2]), 2),
        ("truncated and grown", batches(&[1, 1]), batches(&[1, 2, 2]), 3),
        ("truncated while it was copied", batches(&[1, 1, 2]), batches(&[1, 2, 2, 2]), 4),
    ] {
        let scene = Scene::new();
        scene.write(SEGMENT, &early);
        assert_eq!(scene.open().prepare().unwrap(), early.len() as u64, "{case}");
        scene.write(SEGMENT, &late);
        let catalog_bytes = 3;
        let copied_bytes = scene.open().finish().unwrap();
        assert_eq!(copied_bytes, new_batches * BATCH_BYTES + catalog_bytes, "{case}");
        assert_eq!(scene.copied(SEGMENT), Some(late), "{case}");
    }
}

#[test]
fn backup_follows_compaction_retention_and_deleted_topics() {
    let scene = Scene::new();
    let (expired, deleted) = ("u-0/00000000000000000000.log", "v-0/00000000000000000000.log");
    scene.write(expired, &batches(&[1]));
    scene.write(deleted, &batches(&[1]));
    scene.open().prepare().unwrap();
    assert_eq!(scene.copied("meta.properties"), None, "no node starts with it yet");

    // The new file has the same last batch at the same position.
    let mut compacted = batches(&[1, 1]);
    compacted[70] = 1;
    scene.write("swap", &compacted);
    let rename = |from: &str, to: &str| fs::rename(scene.data.join(from), scene.data.join(to));
    rename("swap", SEGMENT).unwrap();
    rename(expired, &format!("{expired}.deleted")).unwrap();
    rename("v-0", "v-0.0123-delete").unwrap();
    scene.write("catalog/db", b"new");
    scene.write(".ottla_running", b"");
    scene.open().finish().unwrap();

    let listed = listing::of_copy(&scene.folder.join("one")).unwrap();
    let names: Vec<&str> = listed.keys().map(|path| path.to_str().unwrap()).collect();
    assert_eq!(names, ["catalog", "catalog/db", "meta.properties", "t-0", SEGMENT, "u-0"]);
    assert_eq!(scene.copied(SEGMENT), Some(compacted));
    assert_eq!(scene.copied("catalog/db"), Some(b"new".to_vec()));
}

#[test]
fn segment_that_is_missing_from_the_copy_is_copied_again() {
    let scene = Scene::new();
    scene.open().prepare().unwrap();
    fs::remove_file(scene.folder.join("one").join(SEGMENT)).unwrap();
    scene.open().finish().unwrap();
    assert_eq!(scene.copied(SEGMENT), Some(batches(&[1, 1])));
}

#[test]
fn backup_is_not_finished_while_files_change() {
    let scene = Scene::new();
    let backup = scene.open();
    // Each round of copying makes one more of these links lead to a file.
    std::os::unix::fs::symlink(scene.folder.join("one/catalog/db"), scene.data.join("z")).unwrap();
    std::os::unix::fs::symlink(scene.folder.join("one/z"), scene.data.join("zz")).unwrap();
    let error = backup.finish().unwrap_err().to_string();
    assert!(error.contains("has changed while it was copied"), "{error}");
    assert_eq!(scene.copied("meta.properties"), None);
}

#[test]
fn folders_that_a_backup_would_harm_are_refused() {
    let scene = Scene::new();
    let refusal = |folder: &Path| scene.open_in(folder).unwrap_err().to_string();
    assert!(refusal(&scene.data.join("a/b")).contains("within the data directory"));
    assert!(!scene.data.join("a").exists());
    assert!(refusal(scene.root.path()).contains("or other files"));

    let running = scene.open();
    assert!(refusal(&scene.folder).contains("another backup is being written"));
    running.prepare().unwrap();
    scene.write("meta.properties", b"node.id=2");
    assert!(refusal(&scene.folder).contains("the backup of other directories"));
    scene.write("meta.properties", b"node.id=1");
    scene.open().finish().unwrap();
    assert!(refusal(&scene.folder).contains("has a finished backup"));

    fs::remove_file(scene.data.join("meta.properties")).unwrap();
    assert!(refusal(&scene.root.path().join("c")).contains("is no data directory"));
}
