//! Describes this node's data directories for tools (KIP-113, KIP-827).

use std::path::PathBuf;
use std::sync::Arc;

use super::replicas::Replicas;
use ottla_log::METADATA_TOPIC_ID;
use ottla_log::{Log, LogDirectory};
use ottla_metadata::Image;
use ottla_storage::{Space, offload};
use ottla_types::{NodeId, TopicPartition};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectoryDescription {
    pub path: PathBuf,
    /// The directory has failed: nothing in it is served.
    pub is_offline: bool,
    /// The directory gets no new replicas.
    pub is_cordoned: bool,
    /// The space on its file system, if it is known.
    pub space: Option<Space>,
    /// The logs of topics in the directory.
    pub logs: Vec<LogDescription>,
}

/// One log in a data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogDescription {
    pub topic_partition: TopicPartition,
    /// The size of its segments.
    pub size_bytes: u64,
    /// The number of offsets that it lacks to the high watermark, or to the current log's end if it
    /// is a future log. None if no replica serves the partition here.
    pub offset_lag: Option<i64>,
    /// The log is being filled to replace the current log.
    pub is_future: bool,
}

/// True if the directory, which is one of `node`, gets no new replicas (KIP-1066).
pub(super) fn is_cordoned(image: &Image, node: NodeId, directory: &LogDirectory) -> bool {
    let broker = image.broker(node);
    broker.is_some_and(|broker| broker.cordoned.contains(&directory.directory_id()))
}

impl Replicas {
    /// Describes every data directory and its logs. Directories that could not be opened come last.
    pub async fn describe_directories(&self) -> Vec<DirectoryDescription> {
        let mut described = Vec::new();
        for directory in self.directories() {
            described.push(self.describe_directory(directory).await);
        }
        let offline = |path: &PathBuf| DirectoryDescription {
            path: path.clone(),
            is_offline: true,
            is_cordoned: false,
            space: None,
            logs: Vec::new(),
        };
        described.extend(self.unopened.iter().map(offline));
        described
    }

    async fn describe_directory(&self, directory: &Arc<LogDirectory>) -> DirectoryDescription {
        let path = directory.named_path().to_owned();
        let is_cordoned = is_cordoned(&self.metadata.image(), self.context.node, directory);
        if directory.is_offline() {
            let (space, logs) = (None, Vec::new());
            return DirectoryDescription { path, is_offline: true, is_cordoned, space, logs };
        }
        let measured = Arc::clone(directory);
        let space = match offload(&*self.offload, move || measured.space()).await {
            Ok(Ok(space)) => Some(space),
            Ok(Err(_)) | Err(_) => None,
        };
        let logs = directory.logs().into_iter();
        let logs = logs.filter(|log| log.topic_id() != METADATA_TOPIC_ID);
        let mut logs: Vec<_> = logs.map(|log| self.describe_log(&log, false)).collect();
        let futures = directory.futures();
        logs.extend(futures.iter().map(|future| self.describe_log(future, true)));
        DirectoryDescription { path, is_offline: false, is_cordoned, space, logs }
    }

    fn describe_log(&self, log: &Arc<Log>, is_future: bool) -> LogDescription {
        let topic_partition = log.topic_partition().clone();
        let current = self.partition(&topic_partition).ok().map(|partition| partition.log());
        let lag = |current: Arc<Log>| {
            let end = if is_future { current.log_end_offset() } else { current.high_watermark() };
            end.since(log.log_end_offset()).max(0)
        };
        LogDescription {
            topic_partition,
            size_bytes: log.size_bytes(),
            offset_lag: current.map(lag),
            is_future,
        }
    }
}
