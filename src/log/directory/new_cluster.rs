//! Moves a stopped node's data directories from their cluster to a new one. A copy of a whole
//! cluster, for example one restored from a backup, needs this before it runs beside the original.

use std::path::PathBuf;

use crate::directory::marker::accept_restore;
use crate::directory::meta_properties::MetaProperties;
use crate::directory::opening::LOCK;
use crate::error::{OpenError, StorageError};
use ottla_storage::{DirLock, Disk};
use ottla_types::ids::uuid_to_base64;
use ottla_types::random::mix;

/// Reasons why the directories were not changed.
#[derive(Debug, thiserror::Error)]
pub enum NewClusterError {
    /// One of them cannot be used, or a running node has it.
    #[error(transparent)]
    Directory(#[from] OpenError),
    /// One of them belongs to no cluster.
    #[error(
        "{0} belongs to no cluster yet: a node that starts with it joins or forms one by itself"
    )]
    NoCluster(PathBuf),
    /// They belong to different clusters.
    #[error("{path} belongs to cluster {found}, and others of log.dirs to {expected}")]
    Different {
        /// The directory that differs.
        path: PathBuf,
        found: String,
        /// The cluster of the directories before it.
        expected: String,
    },
    /// The new id is the old one.
    #[error("these directories belong to cluster {0} already")]
    Same(String),
}

/// The change of a cluster's id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewCluster {
    /// The id of the cluster that was copied.
    pub from: String,
    /// The id of the copy.
    pub to: String,
}

/// Gives all of a node's directories another cluster id: `wanted`, or one derived from the old id,
/// so that all nodes of a copy get the same one without being told. May be repeated after an
/// interruption.
///
/// # Errors
/// A directory cannot be used, or they do not belong together. Nothing has changed then, unless
/// writing failed.
pub fn found_new_cluster(
    disk: &dyn Disk,
    paths: &[PathBuf],
    wanted: Option<&str>,
) -> Result<NewCluster, NewClusterError> {
    let mut locks: Vec<Box<dyn DirLock>> = Vec::new();
    let mut directories = Vec::new();
    let mut from: Option<String> = None;
    for path in paths {
        if !disk.exists(path) {
            return Err(NewClusterError::NoCluster(path.clone()));
        }
        let lock = disk.lock(&path.join(LOCK)).map_err(|error| match error.kind() {
            std::io::ErrorKind::WouldBlock => OpenError::Locked(path.clone()),
            _ => StorageError::io("lock", path)(error).into(),
        })?;
        locks.push(lock);
        let no_cluster = || NewClusterError::NoCluster(path.clone());
        let meta = MetaProperties::read(disk, path)?.ok_or_else(no_cluster)?;
        let bound = meta.cluster_id.clone().ok_or_else(no_cluster)?;
        // An interrupted attempt has already changed this directory.
        let is_done = |former: &String| wanted.unwrap_or(&derived(former)) == bound;
        let former = meta.former_cluster_id.clone().filter(is_done).unwrap_or(bound);
        match &from {
            Some(expected) if *expected != former => {
                let (path, found, expected) = (path.clone(), former, expected.clone());
                return Err(NewClusterError::Different { path, found, expected });
            }
            _ => from = Some(former),
        }
        directories.push((path, meta));
    }
    let Some(from) = from else { return Err(NewClusterError::NoCluster(PathBuf::new())) };
    let to = wanted.map_or_else(|| derived(&from), str::to_owned);
    if to == from {
        return Err(NewClusterError::Same(to));
    }
    for (path, meta) in directories {
        let (cluster_id, former_cluster_id) = (Some(to.clone()), Some(from.clone()));
        let meta = MetaProperties { cluster_id, former_cluster_id, ..meta };
        meta.write(disk, path).map_err(OpenError::from)?;
        // No node of the new cluster has anything later.
        accept_restore(disk, path, meta.directory_id).map_err(OpenError::from)?;
    }
    Ok(NewCluster { from, to })
}

fn derived(from: &str) -> String {
    let mut halves = [1_u64, 2];
    for byte in from.bytes() {
        halves = halves.map(|half| mix(half ^ u64::from(byte)));
    }
    let bits = (u128::from(halves[0]) << 64) | u128::from(halves[1]);
    // Like every id that people type, it does not begin with a dash.
    uuid_to_base64(uuid::Builder::from_random_bytes((bits >> 1).to_be_bytes()).into_uuid())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_storage::MemoryDisk;
    use ottla_types::{DirectoryId, NodeId};

    fn directory(disk: &MemoryDisk, path: &str, cluster_id: Option<&str>) -> PathBuf {
        let path = PathBuf::from(path);
        disk.create_dir_all(&path).unwrap();
        let meta = MetaProperties {
            node_id: NodeId(1),
            cluster_id: cluster_id.map(str::to_owned),
            former_cluster_id: None,
            directory_id: DirectoryId::ZERO,
        };
        meta.write(disk, &path).unwrap();
        path
    }

    #[test]
    fn new_cluster_id_is_the_same_in_all_directories_and_old_one_is_kept() {
        let disk = MemoryDisk::new();
        let one = vec![directory(&disk, "/a", Some("old")), directory(&disk, "/b", Some("old"))];
        let other = vec![directory(&disk, "/c", Some("old"))];
        let renamed = found_new_cluster(&disk, &one, None).unwrap();
        assert_eq!(renamed.from, "old");
        assert_eq!(found_new_cluster(&disk, &other, None).unwrap(), renamed);
        for path in one.iter().chain(&other) {
            let meta = MetaProperties::read(&disk, path).unwrap().unwrap();
            assert_eq!(meta.cluster_id.as_ref(), Some(&renamed.to));
            assert_eq!(meta.former_cluster_id.as_deref(), Some("old"));
        }
        assert_eq!(found_new_cluster(&disk, &one, None).unwrap(), renamed, "once more");
        let again = found_new_cluster(&disk, &one, Some("mine")).unwrap();
        assert_eq!((again.from, again.to), (renamed.to, "mine".to_owned()));
    }

    #[test]
    fn new_cluster_refuses_mismatched_or_locked_directories() {
        let disk = MemoryDisk::new();
        let (a, b) = (directory(&disk, "/a", Some("x")), directory(&disk, "/b", Some("y")));
        let free = directory(&disk, "/c", None);
        for (paths, wanted, message) in [
            (vec![a.clone(), b], None, "/b belongs to cluster y, and others of log.dirs to x"),
            (vec![free], None, "/c belongs to no cluster yet"),
            (vec!["/nowhere".into()], None, "/nowhere belongs to no cluster yet"),
            (vec![a.clone()], Some("x"), "belong to cluster x already"),
        ] {
            let error = found_new_cluster(&disk, &paths, wanted).unwrap_err().to_string();
            assert!(error.contains(message), "{error}");
        }
        let _running = disk.lock(&a.join(LOCK)).unwrap();
        assert!(found_new_cluster(&disk, &[a], None).is_err(), "a running node has it");
    }
}
