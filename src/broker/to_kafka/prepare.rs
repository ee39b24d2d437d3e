//! The first step: builds Kafka's files for a node's logs beside Ottla's, and writes its report. Nothing of
//! Ottla's is lost by it, and [`cancel`] takes it back.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;

use crate::start::directories::open_one;
use crate::to_kafka::agreement::check_topics;
use crate::to_kafka::error::ToKafkaError;
use crate::to_kafka::leaders::trusted;
use crate::to_kafka::progress::{self, Progress, REPORT};
use crate::to_kafka::report::{Report, ReportedDirectory, ReportedMetadata};
use crate::to_kafka::sleepers;
use ottla_config::BrokerConfig;
use ottla_controller::MemberNode;
use ottla_controller::stopped::StoppedMetadata;
use ottla_kraft::{self as kraft, METADATA_FOLDER};
use ottla_log::to_kafka::{Barrier, Staging};
use ottla_log::{LogDirectory, MetaProperties, Mirrored, StorageError, settle_moves};
use ottla_metadata::Image;
use ottla_node::seams::Seams;
use ottla_storage::{DirLock, Disk, OpenMode};
use ottla_takeover::{self as takeover, Owner, Stage};
use ottla_types::{LeaderEpoch, NodeId, Offset, TopicPartition};

/// A directory as the configuration names it, and what is open of Ottla's there.
type Opened = (PathBuf, Arc<LogDirectory>);

/// Prepares a stopped node, and returns its report. From then on neither broker starts on it. A node that is
/// prepared already returns the same report again.
///
/// # Errors
/// The node runs, or cannot go to Kafka. It is still Ottla's then.
pub async fn prepare(config: &BrokerConfig, seams: &Seams) -> Result<Report, ToKafkaError> {
    let disk = &*seams.disk;
    if Progress::of(config, disk)? != Progress::NotBegun {
        // An earlier run may have died before the barrier was durable.
        let path = &config.metadata_log_dir;
        disk.sync_dir(path).map_err(StorageError::io("sync", path))?;
        return progress::own_report(config, disk);
    }
    let _kafkas_locks = claim(config, seams)?;
    let (report, opened) = stage_and_close(config, seams).await;
    if report.is_err() {
        remove_staging(&opened, seams);
    }
    let report = report?;
    progress::write(config, disk, REPORT, &report.encode())?;
    // While the directories are still locked.
    Barrier::Prepared.set(disk, &config.metadata_log_dir)?;
    Ok(report)
}

/// Returns what [`prepare`] would, and leaves the node as far as it was.
pub(super) async fn trial_report(
    config: &BrokerConfig,
    seams: &Seams,
) -> Result<Report, ToKafkaError> {
    if Progress::of(config, &*seams.disk)? != Progress::NotBegun {
        return progress::own_report(config, &*seams.disk);
    }
    let _kafkas_locks = claim(config, seams)?;
    let (report, opened) = stage_and_close(config, seams).await;
    remove_staging(&opened, seams);
    report
}

/// The directories stay locked until they are dropped.
async fn stage_and_close(
    config: &BrokerConfig,
    seams: &Seams,
) -> (Result<Report, ToKafkaError>, Vec<Opened>) {
    let mut opened = Vec::new();
    let mut report = open_and_stage(config, seams, &mut opened).await;
    for (_, directory) in &opened {
        if let Err(error) = directory.close().await {
            report = report.and(Err(error.into()));
        }
    }
    (report, opened)
}

fn remove_staging(opened: &[Opened], seams: &Seams) {
    for (_, directory) in opened {
        // Where segments had to be copied, it may fill the disk. The next start tries again.
        let _ = Staging::of(&seams.disk, directory.path()).remove_if_ours();
    }
}

/// Takes back [`prepare`], so that Ottla starts on the node again. Returns false if it was not prepared.
///
/// # Errors
/// Its conversion has begun.
pub async fn cancel(config: &BrokerConfig, seams: &Seams) -> Result<bool, ToKafkaError> {
    let (disk, path) = (&*seams.disk, &config.metadata_log_dir);
    if Progress::of(config, disk)? == Progress::NotBegun {
        return Ok(false);
    }
    let _lock = progress::lock(config, disk)?;
    match Progress::of(config, disk)? {
        Progress::NotBegun => return Ok(false),
        Progress::Switching => return Err(ToKafkaError::Switching(path.clone())),
        Progress::Converted => return Err(ToKafkaError::Kafkas(path.clone())),
        Progress::Prepared => {}
    }
    Barrier::remove(disk, path)?;
    for directory in takeover::directories(config) {
        Staging::of(&seams.disk, &takeover::own_root(disk, &directory)?).remove()?;
    }
    let report = path.join(REPORT);
    disk.remove_file(&report).map_err(StorageError::io("remove", &report))?;
    Ok(true)
}

/// Checks that all directories are Ottla's, and keeps Kafka from those that still have its files.
fn claim(config: &BrokerConfig, seams: &Seams) -> Result<Vec<Box<dyn DirLock>>, ToKafkaError> {
    let disk = &*seams.disk;
    let paths = takeover::directories(config);
    for path in &paths {
        if let Owner::TakenOver(Stage::Finishing | Stage::MovingUp) = takeover::owner(disk, path)? {
            takeover::make_ordinary(config, seams)?;
        }
    }
    let mut locks = Vec::new();
    for path in paths {
        match takeover::owner(disk, &path)? {
            Owner::Kafka => return Err(ToKafkaError::Kafkas(path)),
            Owner::TakenOver(_) => {
                locks.extend(takeover::lock_out_kafka(disk, std::slice::from_ref(&path))?);
                takeover::check_one_history(disk, &path)?;
            }
            // Opening would make a new directory of it.
            Owner::Ottla if MetaProperties::read(disk, &path)?.is_none() => {
                return Err(ToKafkaError::Unused(path));
            }
            Owner::Ottla => {}
        }
    }
    Ok(locks)
}

/// Adds the directories to `opened`, which the caller closes whatever the result is.
async fn open_and_stage(
    config: &BrokerConfig,
    seams: &Seams,
    opened: &mut Vec<Opened>,
) -> Result<Report, ToKafkaError> {
    for path in takeover::directories(config) {
        let root = takeover::own_root(&*seams.disk, &path)?;
        opened.push((path, open_one(config, &root, seams).await?));
    }
    let node = config.node_id;
    let unused = || ToKafkaError::Unused(config.metadata_log_dir.clone());
    let (named, first) = opened.first().ok_or_else(unused)?;
    let cluster_id = first.cluster_id().ok_or_else(unused)?;
    let mut clusters = opened.iter().filter_map(|(_, directory)| directory.cluster_id());
    if let Some(other) = clusters.find(|id| *id != cluster_id) {
        return Err(ToKafkaError::TwoClusters(node, cluster_id, node, other));
    }
    let metadata = StoppedMetadata::read(first, &seams.quorum_environment()).await?;
    let image = metadata.as_ref().map(|metadata| Arc::clone(&metadata.image)).unwrap_or_default();
    check_topics(&image)?;
    let metadata = metadata.map(ReportedMetadata::of).transpose();
    let minimum = config.topic_defaults.get("min.insync.replicas");
    let address = config.controller_address.clone();
    let mut report = Report {
        node_id: node,
        cluster_id,
        written_ms: seams.clock.wall().0,
        metadata: metadata.map_err(|reason| ToKafkaError::BadReport { node, reason })?,
        directories: stage(config, opened, &image)?,
        controller_listener: config.listeners.controller.clone(),
        controller: address.map(|it| MemberNode { node_id: node, host: it.host, port: it.port }),
        has_dynamic_quorum: !config.bootstrap_servers.is_empty(),
        min_insync_replicas: minimum.and_then(|value| value.parse().ok()).unwrap_or(1),
        kafkas_log: (named != first.path()).then(|| kafkas_log(&*seams.disk, named)).flatten(),
        kafkas_level: takeover::kafkas_level(&*seams.disk, named, first.path()),
        share_states: Vec::new(),
    };
    // Only now is it settled which logs have moved.
    let logs: Vec<_> = opened.iter().flat_map(|(_, directory)| directory.logs()).collect();
    report.share_states = sleepers::find(logs, &*seams.offload).await;
    Ok(report)
}

fn stage(
    config: &BrokerConfig,
    opened: &[Opened],
    image: &Image,
) -> Result<Vec<ReportedDirectory>, ToKafkaError> {
    let all: Vec<_> = opened.iter().map(|(_, directory)| Arc::clone(directory)).collect();
    settle_moves(&all)?;
    let mut names = BTreeSet::new();
    for log in all.iter().flat_map(|directory| directory.logs()) {
        if !names.insert(log.topic_partition().clone()) {
            let log = log.topic_partition().clone();
            return Err(ToKafkaError::TwoLogs { node: config.node_id, log });
        }
        // Kafka gets the state of this cluster's producers, and none of a source's (rule `promotion`).
        if let Some(end) =
            image.mirrors.mirrored_end(log.topic_id(), log.topic_partition().partition)
        {
            log.set_mirrored_blocking(Mirrored::Below(end))?;
        }
    }
    check_logs_are_there(config.node_id, &all, &names, image)?;
    let mut reported = Vec::new();
    for (named, directory) in opened {
        reported.push(ReportedDirectory {
            id: directory.directory_id(),
            is_for_logs: config.log_dirs.contains(named),
            intact_epoch: directory.previous_run().intact_epoch(),
            logs: Staging::build(directory, named)?,
        });
    }
    Ok(reported)
}

/// Kafka would lead from what stands in for a missing log, and cut the other replicas (rule `eligible`).
fn check_logs_are_there(
    node: NodeId,
    directories: &[Arc<LogDirectory>],
    found: &BTreeSet<TopicPartition>,
    image: &Image,
) -> Result<(), ToKafkaError> {
    let logs = directories.iter().flat_map(|directory| directory.logs());
    let stand_ins = logs.filter(|log| log.is_stand_in());
    let stand_ins = stand_ins.map(|log| (log.topic_partition().clone(), log.topic_id()));
    let missing = directories.iter().flat_map(|directory| directory.missing_logs());
    for (log, topic_id) in missing.filter(|(name, _)| !found.contains(name)).chain(stand_ins) {
        let partition = image.topic_by_id(topic_id).and_then(|it| it.partition(log.partition));
        if partition.is_some_and(|it| trusted(it).contains(&node)) {
            return Err(ToKafkaError::LogMissing { node, log });
        }
    }
    Ok(())
}

/// Returns where Kafka's old metadata log ends. One that cannot be read wins no election.
fn kafkas_log(disk: &dyn Disk, directory: &Path) -> Option<(LeaderEpoch, Offset)> {
    let folder = directory.join(METADATA_FOLDER);
    let entries = disk.list(&folder).ok()?.into_iter().filter(|entry| !entry.is_dir);
    let files: Vec<(String, u64)> = entries.map(|entry| (entry.name, entry.size_bytes)).collect();
    let read_at = |name: &str, position: u64, length: usize| {
        let file = disk.open(&folder.join(name), OpenMode::Read);
        let content = file.and_then(|file| file.read_vec_at(length, position));
        content.map(Bytes::from).map_err(|error| error.to_string())
    };
    let position = kraft::read_position(&files, read_at).ok()?;
    Some((position.epoch, position.end))
}
