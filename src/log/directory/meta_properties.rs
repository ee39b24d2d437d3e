//! `meta.properties` of a data directory and `partition.metadata` of a log, as Kafka writes them. The former has
//! one line more, which keeps Kafka from starting on the directory.

use std::path::Path;

use uuid::Uuid;

use crate::error::{OpenError, StorageError};
use ottla_storage::{Disk, OpenMode};
use ottla_types::ids::{uuid_from_base64, uuid_to_base64};
use ottla_types::{DirectoryId, NodeId, TopicId};

/// The file's name in the data directory.
pub const META_PROPERTIES: &str = "meta.properties";
/// The file's name in a log's directory.
pub const PARTITION_METADATA: &str = "partition.metadata";

/// A key of our own in `meta.properties`.
const FORMER: &str = "ottla.former.cluster.id";

/// Stands before the last line, `version=1`. Java joins the two, so Kafka finds a version that it does not know,
/// shows it, and ends. Nothing later would stop it in time: it truncates `__cluster_metadata-0` before it meets a
/// lock or a port. Every release of Ottla skips a line without `=`.
const NOT_FOR_KAFKA: &str =
    "version: this directory is Ottla's, and only `ottla storage to-kafka` makes it Kafka's; \\\n";

/// The owner of a data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetaProperties {
    pub node_id: NodeId,
    /// The cluster, once the node belongs to one.
    pub cluster_id: Option<String>,
    /// The cluster that this one is a copy of, if it is one.
    pub former_cluster_id: Option<String>,
    pub directory_id: DirectoryId,
}

impl MetaProperties {
    /// Reads the file; `None` if there is none.
    pub fn read(disk: &dyn Disk, directory: &Path) -> Result<Option<Self>, OpenError> {
        let path = directory.join(META_PROPERTIES);
        if !disk.try_exists(&path).map_err(StorageError::io("read", &path))? {
            return Ok(None);
        }
        let content = disk.read(&path).map_err(StorageError::io("read", &path))?;
        Self::parse(&String::from_utf8_lossy(&content))
            .map(Some)
            .map_err(|reason| OpenError::MetaProperties { path, reason })
    }

    fn parse(text: &str) -> Result<Self, String> {
        let mut node_id = None;
        let (mut cluster_id, mut former_cluster_id) = (None, None);
        let mut directory_id = None;
        let mut has_version = false;
        for (key, value) in properties(text) {
            has_version |= key == "version";
            match key {
                "version" if value != "1" => return Err(format!("version {value} is not 1")),
                "node.id" => {
                    let id = value.parse().map_err(|_| format!("'{value}' is no node.id"))?;
                    node_id = Some(NodeId(id));
                }
                "cluster.id" => cluster_id = Some(value.to_owned()),
                FORMER => former_cluster_id = Some(value.to_owned()),
                "directory.id" => {
                    directory_id = Some(value.parse().map_err(|error| format!("{error}"))?);
                }
                _ => {}
            }
        }
        let parsed = Self {
            node_id: node_id.ok_or("node.id is missing")?,
            cluster_id,
            former_cluster_id,
            directory_id: directory_id.ok_or("directory.id is missing")?,
        };
        // The version comes last: without this check the file could be cut off anywhere.
        if has_version { Ok(parsed) } else { Err("version is missing".to_owned()) }
    }

    /// Replaces the file by one that Kafka refuses.
    pub fn write(&self, disk: &dyn Disk, directory: &Path) -> Result<(), StorageError> {
        self.write_with(disk, directory, NOT_FOR_KAFKA)
    }

    /// Replaces the file by one that Kafka accepts.
    pub(crate) fn write_for_kafka(
        &self,
        disk: &dyn Disk,
        directory: &Path,
    ) -> Result<(), StorageError> {
        self.write_with(disk, directory, "")
    }

    /// Replaces the file if Kafka would accept it, as it does those of releases up to 0.3.0.
    pub(crate) fn keep_kafka_out(
        &self,
        disk: &dyn Disk,
        directory: &Path,
    ) -> Result<(), StorageError> {
        let path = directory.join(META_PROPERTIES);
        let content = disk.read(&path).map_err(StorageError::io("read", &path))?;
        if String::from_utf8_lossy(&content).contains(NOT_FOR_KAFKA) {
            return Ok(());
        }
        self.write(disk, directory)
    }

    fn write_with(
        &self,
        disk: &dyn Disk,
        directory: &Path,
        before_version: &str,
    ) -> Result<(), StorageError> {
        let mut text = String::from("#\n");
        if let Some(cluster_id) = &self.cluster_id {
            text.push_str(&format!("cluster.id={cluster_id}\n"));
        }
        if let Some(former) = &self.former_cluster_id {
            text.push_str(&format!("{FORMER}={former}\n"));
        }
        text.push_str(&format!("directory.id={}\n", self.directory_id));
        text.push_str(&format!("node.id={}\n{before_version}version=1\n", self.node_id));
        let path = directory.join(META_PROPERTIES);
        disk.write_atomic(&path, text.as_bytes()).map_err(StorageError::io("write", &path))
    }
}

/// Returns the topic id in a log's directory, if there is one.
pub fn read_partition_metadata(
    disk: &dyn Disk,
    directory: &Path,
) -> Result<Option<TopicId>, StorageError> {
    let content = read_if_there(disk, &directory.join(PARTITION_METADATA))?;
    Ok(content.and_then(parse_partition_metadata))
}

/// Reads a file; `None` if there is none.
pub(crate) fn read_if_there(disk: &dyn Disk, path: &Path) -> Result<Option<Vec<u8>>, StorageError> {
    match disk.read(path).map_err(StorageError::io("read", path)) {
        Err(error) if error.is_not_found() => Ok(None),
        read => read.map(Some),
    }
}

fn parse_partition_metadata(content: Vec<u8>) -> Option<TopicId> {
    let text = String::from_utf8(content).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix("topic_id: "))?;
    uuid_from_base64(line.trim()).ok().map(TopicId).filter(|id| id.0 != Uuid::nil())
}

/// Writes the topic id into a log's directory. It is not synced: until a checkpoint has made the
/// directory durable, the catalog knows the topic too.
pub fn write_partition_metadata(
    disk: &dyn Disk,
    directory: &Path,
    topic_id: TopicId,
) -> Result<(), StorageError> {
    let path = directory.join(PARTITION_METADATA);
    let text = partition_metadata(topic_id);
    disk.open(&path, OpenMode::Create)
        .and_then(|file| file.write_at(&[std::io::IoSlice::new(text.as_bytes())], 0))
        .map_err(StorageError::io("write", &path))
}

/// As [`write_partition_metadata`], but replaces a damaged file, durably.
pub fn replace_partition_metadata(
    disk: &dyn Disk,
    directory: &Path,
    topic_id: TopicId,
) -> Result<(), StorageError> {
    let path = directory.join(PARTITION_METADATA);
    let text = partition_metadata(topic_id);
    disk.write_atomic(&path, text.as_bytes()).map_err(StorageError::io("write", &path))
}

pub(crate) fn partition_metadata(topic_id: TopicId) -> String {
    format!("version: 0\ntopic_id: {}", uuid_to_base64(topic_id.0))
}

fn properties(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines()
        .map(str::trim)
        .filter(|line| !line.starts_with('#') && !line.starts_with('!'))
        .filter_map(|line| line.split_once('='))
        .map(|(key, value)| (key.trim(), value.trim()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn kafkas_meta_properties_file_is_parsed() {
        let text = "#\n#Fri Nov 20 10:00:00 UTC 2026\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n\
                    directory.id=AAAAAAAAAAAAAAAAAAAAAQ\nnode.id=3\nversion=1\n";
        let expected = MetaProperties {
            node_id: NodeId(3),
            cluster_id: Some("MkU3OEVBNTcwNTJENDM2Qg".to_owned()),
            former_cluster_id: None,
            directory_id: DirectoryId(Uuid::from_u128(1)),
        };
        assert_eq!(MetaProperties::parse(text), Ok(expected));
        for (text, problem) in [
            ("version=0\nnode.id=1\n", "version"),
            ("version=1\nnode.id=x\n", "node.id"),
            ("version=1\nnode.id=1\n", "directory.id"),
            ("version=1\nnode.id=1\ndirectory.id=?\n", "uuid"),
            ("node.id=1\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAQ\n", "version"),
        ] {
            assert!(MetaProperties::parse(text).unwrap_err().contains(problem), "{text}");
        }
    }
}
