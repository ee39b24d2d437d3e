//! The files of a machine, as other programs see them.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use ottla_storage::{Disk, MemoryDisk};

/// The log directory of every node.
pub const DATA: &str = "/data";

/// The folder in which Ottla keeps everything as long as Kafka's files are there.
const OTTLAS: &str = "/data/__cluster_metadata-1";

/// The contents of files, by path.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Files(pub BTreeMap<PathBuf, Bytes>);

impl Files {
    /// Reads all files that Kafka would look at.
    pub fn of_kafka(disk: &MemoryDisk) -> io::Result<Files> {
        Files::read(disk, |path| {
            let is_passed_over = path.extension().is_some_and(|it| it == "tmp" || it == "report");
            !path.starts_with(OTTLAS) && !path.ends_with(".lock") && !is_passed_over
        })
    }

    /// Reads the files that hold records or describe them, Kafka's and Ottla's.
    pub fn of_records(disk: &MemoryDisk) -> io::Result<Files> {
        let kinds = ["log", "index", "timeindex", "txnindex", "snapshot", "checkpoint"];
        Files::read(disk, |path| path.extension().is_some_and(|it| kinds.iter().any(|k| it == *k)))
    }

    /// Reads a copy of the disk, so that no call counts towards a crash.
    fn read(disk: &MemoryDisk, is_meant: impl Fn(&Path) -> bool) -> io::Result<Files> {
        let disk = disk.copy();
        let mut files = BTreeMap::new();
        for (path, is_dir) in below(&disk, Path::new(DATA))? {
            if !is_dir && is_meant(&path) {
                let content = disk.read(&path)?;
                files.insert(path, content.into());
            }
        }
        Ok(Files(files))
    }

    /// Returns the files of one folder that have that extension, each with its name before it.
    pub fn named(&self, folder: &Path, extension: &str) -> Vec<(&str, &Bytes)> {
        let is_meant = |path: &Path| {
            path.parent() == Some(folder) && path.extension().is_some_and(|it| it == extension)
        };
        let meant = self.0.iter().filter(|(path, _)| is_meant(path));
        meant.filter_map(|(path, bytes)| Some((path.file_stem()?.to_str()?, bytes))).collect()
    }

    /// Describes the first difference of `now` from these.
    pub fn difference(&self, now: &Files) -> Option<String> {
        let changed = self.0.iter().find_map(|(path, before)| match now.0.get(path) {
            Some(after) if after == before => None,
            Some(after) => Some(format!(
                "{} was changed: it had {} bytes, and has {}",
                path.display(),
                before.len(),
                after.len()
            )),
            None => Some(format!("{} is gone", path.display())),
        });
        let new = now.0.keys().find(|path| !self.0.contains_key(*path));
        changed.or(new.map(|path| format!("{} is new", path.display())))
    }
}

/// Returns every path below `folder`, with true for folders.
fn below(disk: &MemoryDisk, folder: &Path) -> io::Result<Vec<(PathBuf, bool)>> {
    let mut all = Vec::new();
    for entry in disk.list(folder)? {
        let path = folder.join(&entry.name);
        if entry.is_dir {
            all.extend(below(disk, &path)?);
        }
        all.push((path, entry.is_dir));
    }
    Ok(all)
}
