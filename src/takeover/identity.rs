//! Kafka's `meta.properties`, in both its versions, and the line in it that stops Kafka for good.

use std::collections::BTreeMap;
use std::path::Path;

use crate::error::TakeoverError;
use crate::journal::exists;
use ottla_config::bootstrap::check_cluster_id;
use ottla_log::META_PROPERTIES;
use ottla_storage::{Disk, OpenMode};
use ottla_types::{DirectoryId, NodeId, properties, text};

/// The last lines of the file once a takeover is being finished. Of two lines for a key the later
/// counts, and Kafka neither starts on a version that it does not know, nor formats over it.
const SEAL: &str =
    "\n# Kafka's files here are deleted: `ottla takeover --finish`.\nversion=ottla\n";
/// The real file has five short lines.
const MOST_BYTES: u64 = 1 << 20;

/// The owner of a directory of Kafka's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    pub node_id: NodeId,
    /// None before Kafka 2.4.
    pub cluster_id: Option<String>,
    /// None before Kafka 3.7.
    pub directory_id: Option<DirectoryId>,
    /// True for version 0: the directory was first used with ZooKeeper.
    pub began_with_zookeeper: bool,
}

impl Identity {
    /// Reads the file; none if there is none.
    ///
    /// # Errors
    /// It cannot be read, or lacks something.
    pub fn read(disk: &dyn Disk, directory: &Path) -> Result<Option<Identity>, TakeoverError> {
        let Some(content) = content(disk, directory)? else { return Ok(None) };
        let path = directory.join(META_PROPERTIES);
        let parsed = text::decode(&content).map_err(|why| why.to_string());
        let parsed = parsed.and_then(|text| Self::parse(&text));
        parsed.map(Some).map_err(|reason| TakeoverError::Identity { path, reason })
    }

    pub(super) fn parse(text: &str) -> Result<Identity, String> {
        let mut values = BTreeMap::new();
        for property in properties::read(text) {
            let line = property.line;
            let value = property.value.map_err(|why| format!("line {line}: {why}"))?;
            values.insert(property.key, value.trim().to_owned());
        }
        let get = |key: &str| values.get(key).map(String::as_str);
        let shown = |value: &str| text::printable(value).chars().take(60).collect::<String>();
        let id_key = match get("version").ok_or("version is missing")? {
            "0" => "broker.id",
            "1" => "node.id",
            other => return Err(format!("version '{}' is neither 0 nor 1", shown(other))),
        };
        let id = get(id_key).ok_or_else(|| format!("{id_key} is missing"))?;
        let node_id = id.parse().ok().filter(|id| *id >= 0).map(NodeId);
        let node_id = node_id.ok_or_else(|| format!("'{}' is no {id_key}", shown(id)))?;
        let began_with_zookeeper = id_key == "broker.id";
        let cluster_id = get("cluster.id").filter(|id| !id.is_empty());
        match cluster_id {
            Some(id) => check_cluster_id(id).map_err(|why| format!("cluster.id: {why}"))?,
            None if began_with_zookeeper => {}
            None => return Err("cluster.id is missing".to_owned()),
        }
        let directory_id = get("directory.id").map(str::parse::<DirectoryId>).transpose();
        let directory_id = directory_id.map_err(|why| format!("directory.id: {why}"))?;
        let cluster_id = cluster_id.map(str::to_owned);
        Ok(Identity { node_id, cluster_id, directory_id, began_with_zookeeper })
    }
}

/// True if the file has the comment with the date that Java writes, and Ottla does not.
pub(super) fn is_written_by_java(disk: &dyn Disk, directory: &Path) -> bool {
    let content = content(disk, directory).ok().flatten().unwrap_or_default();
    content.split(|byte| *byte == b'\n').take(2).any(|line| {
        line.starts_with(b"#") && line.contains(&b':') && line.iter().any(u8::is_ascii_digit)
    })
}

pub(super) fn is_sealed(disk: &dyn Disk, directory: &Path) -> Result<bool, TakeoverError> {
    Ok(content(disk, directory)?.is_some_and(|content| content.ends_with(SEAL.as_bytes())))
}

/// Makes Kafka refuse the directory, durably. The ids stay: a container finds its volume by them.
pub(super) fn seal(disk: &dyn Disk, directory: &Path) -> Result<(), TakeoverError> {
    let path = directory.join(META_PROPERTIES);
    let mut content = content(disk, directory)?.unwrap_or_default();
    content.extend_from_slice(SEAL.as_bytes());
    disk.write_atomic(&path, &content).map_err(TakeoverError::io("write", &path))
}

fn content(disk: &dyn Disk, directory: &Path) -> Result<Option<Vec<u8>>, TakeoverError> {
    let path = directory.join(META_PROPERTIES);
    if !exists(disk, &path)? {
        return Ok(None);
    }
    let size_bytes = disk.open(&path, OpenMode::Read).and_then(|file| file.size_bytes());
    if size_bytes.map_err(TakeoverError::io("read", &path))? > MOST_BYTES {
        let reason = "it is longer than 1 MiB".to_owned();
        return Err(TakeoverError::Identity { path, reason });
    }
    disk.read(&path).map(Some).map_err(TakeoverError::io("read", &path))
}
