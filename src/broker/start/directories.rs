//! Opens the data directories of a node.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::start::start_error::StartError;
use ottla_config::BrokerConfig;
use ottla_log::to_kafka::Staging;
use ottla_log::{LogDirectory, LogDirectoryOptions, OpenError, settle_moves};
use ottla_node::directories::Directories;
use ottla_node::seams::Seams;
use ottla_storage::offload;
use ottla_takeover::error::TakeoverError;
use ottla_takeover::own_root;

/// Opens every directory, recovers its logs, and starts its checkpoints. If a disk fails, the node
/// starts without it, unless it has the cluster's metadata. A directory that is in use, or that
/// belongs to another node or cluster, is a mistake that must be mended first.
///
/// The disks of `failed` are known to fail already.
pub(crate) async fn open(
    config: &BrokerConfig,
    seams: &Seams,
    failed: Vec<PathBuf>,
) -> Result<Directories, StartError> {
    let mut paths: Vec<PathBuf> = config.log_dirs.clone();
    if !paths.contains(&config.metadata_log_dir) {
        paths.push(config.metadata_log_dir.clone());
    }
    paths.retain(|path| !failed.contains(path));
    let mut opened = Vec::new();
    let mut unopened = failed;
    for path in &paths {
        let opening = async { open_one(config, &own_root(&*seams.disk, path)?, seams).await };
        match opening.await {
            Ok(directory) => opened.push(directory),
            Err(error) if may_be_offline(&error) && *path != config.metadata_log_dir => {
                tracing::error!("{error}; the broker starts without it");
                unopened.push(path.clone());
            }
            Err(error) => return Err(error),
        }
    }
    let cluster_ids: Vec<(String, PathBuf)> = opened
        .iter()
        .filter_map(|directory| Some((directory.cluster_id()?, directory.named_path().to_owned())))
        .collect();
    if let Some((first, first_path)) = cluster_ids.first()
        && let Some((other, path)) = cluster_ids.iter().find(|(id, _)| id != first)
    {
        return Err(StartError::Directories(format!(
            "{} belongs to cluster {first}, {} to cluster {other}: remove one of them from log.dirs",
            first_path.display(),
            path.display()
        )));
    }
    let find = |path: &Path| opened.iter().find(|opened| opened.named_path() == path).cloned();
    let missing = || StartError::Directories("log.dirs names no directory".to_owned());
    let metadata = find(&config.metadata_log_dir).ok_or_else(missing)?;
    let data: Vec<_> = config.log_dirs.iter().filter_map(|path| find(path)).collect();
    if data.is_empty() {
        return Err(StartError::Directories(
            "no directory of log.dirs can be used: see the log above".to_owned(),
        ));
    }
    let moving = opened.clone();
    offload(&*seams.offload, move || settle_moves(&moving))
        .await
        .map_err(|error| StartError::Blocking(error.to_string()))?
        .map_err(|error| StartError::Directories(error.to_string()))?;
    for directory in &opened {
        // What an interrupted `storage to-kafka` left would keep deleted segments on the disk.
        match Staging::of(&seams.disk, directory.path()).remove_if_ours() {
            Ok(true) => {}
            Ok(false) => tracing::warn!(
                directory = %directory.path().display(),
                "the folder to-kafka may be somebody's, and stays: remove it if `storage to-kafka` left it"
            ),
            Err(error) => tracing::warn!("{error}"),
        }
        directory.set_sync_budget(config.syncs_per_second);
        directory.start_checkpoints();
    }
    Ok(Directories { metadata, data, unopened })
}

/// True if the disk is to blame, and not the configuration.
fn may_be_offline(error: &StartError) -> bool {
    matches!(
        error,
        StartError::Directory { error: OpenError::Storage(_), .. }
            | StartError::Takeover(TakeoverError::Io { .. })
    )
}

/// Opens one directory at its [`own_root`], and recovers its logs.
pub(crate) async fn open_one(
    config: &BrokerConfig,
    path: &Path,
    seams: &Seams,
) -> Result<Arc<LogDirectory>, StartError> {
    let options =
        LogDirectoryOptions { path: path.to_owned(), cluster_id: None, node_id: config.node_id };
    let environment = seams.log_environment(config);
    let open = move || {
        let directory = LogDirectory::open(options, environment)?;
        // The directory must know whether it has room for records before the broker registers it.
        directory.check_room()?;
        Ok::<_, OpenError>(directory)
    };
    offload(&*seams.offload, open)
        .await
        .map_err(|error| StartError::Blocking(error.to_string()))?
        .map_err(|error| StartError::Directory { path: path.to_owned(), error })
}
