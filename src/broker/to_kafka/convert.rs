//! The second step: gives a prepared node the snapshot that all reports lead to, and puts Kafka's files in the
//! place of Ottla's.

use std::path::Path;

use crate::to_kafka::agreement::{Agreement, Options, Outcome, agree};
use crate::to_kafka::error::ToKafkaError;
use crate::to_kafka::prepare::{cancel, prepare, trial_report};
use crate::to_kafka::progress::{self, Progress, SNAPSHOT_ID};
use crate::to_kafka::report::Report;
use ottla_config::BrokerConfig;
use ottla_kraft::METADATA_FOLDER;
use ottla_log::MetaProperties;
use ottla_log::to_kafka::{Barrier, Staging, foreign_folders, switch};
use ottla_node::seams::Seams;
use ottla_storage::Disk;
use ottla_takeover as takeover;
use ottla_types::DirectoryId;

/// Prepares and converts all nodes of a cluster.
///
/// # Errors
/// One of them cannot go to Kafka: then all are as before. Or a disk failed: the same call completes it.
pub async fn convert_all(
    nodes: &[(BrokerConfig, Seams)],
    options: &Options,
) -> Result<Outcome, ToKafkaError> {
    convert_all_announced(nodes, options, |_| {}).await
}

/// As [`convert_all`]. `announce` learns what Kafka will get while the nodes can still stay Ottla's.
pub async fn convert_all_announced(
    nodes: &[(BrokerConfig, Seams)],
    options: &Options,
    announce: impl FnOnce(&Outcome),
) -> Result<Outcome, ToKafkaError> {
    let mut fresh = Vec::new();
    for (config, seams) in nodes {
        if Progress::of(config, &*seams.disk)? == Progress::NotBegun {
            fresh.push((config, seams));
        }
    }
    let agreement = match prepare_all(nodes, options).await {
        Ok(agreement) => agreement,
        Err(error) => {
            for (config, seams) in fresh {
                // If this fails too, the node's next start says how to go on.
                let _ = cancel(config, seams).await;
            }
            return Err(error);
        }
    };
    announce(&agreement.outcome);
    // All first: Kafka must not start while the nodes have different snapshots.
    for (config, seams) in nodes {
        bar_for_other_level(config, &*seams.disk, &agreement)?;
    }
    let mut outcome = agreement.outcome.clone();
    for (config, seams) in nodes {
        outcome.notes.extend(convert_one(config, seams, &agreement, options)?);
    }
    Ok(outcome)
}

/// Returns what [`convert_all`] would, but for the snapshot's id and position. Prepares and converts no node.
pub async fn preview_all(
    nodes: &[(BrokerConfig, Seams)],
    options: &Options,
) -> Result<Outcome, ToKafkaError> {
    let mut reports = Vec::new();
    for (config, seams) in nodes {
        reports.push(trial_report(config, seams).await?);
    }
    Ok(agree_for_all(nodes, &reports, options)?.outcome)
}

async fn prepare_all(
    nodes: &[(BrokerConfig, Seams)],
    options: &Options,
) -> Result<Agreement, ToKafkaError> {
    let mut reports = Vec::new();
    for (config, seams) in nodes {
        reports.push(prepare(config, seams).await?);
    }
    agree_for_all(nodes, &reports, options)
}

fn agree_for_all(
    nodes: &[(BrokerConfig, Seams)],
    reports: &[Report],
    options: &Options,
) -> Result<Agreement, ToKafkaError> {
    let agreement = agree(reports, options)?;
    for (config, seams) in nodes {
        refuse_other_snapshot(config, &*seams.disk, &agreement, options)?;
    }
    Ok(agreement)
}

/// Converts a prepared node. `reports` are those of all nodes, with its own.
///
/// # Errors
/// The reports do not suffice: then nothing has changed. Or a disk failed: the same call completes it.
pub async fn convert(
    config: &BrokerConfig,
    seams: &Seams,
    reports: &[Report],
    options: &Options,
) -> Result<Outcome, ToKafkaError> {
    let disk = &*seams.disk;
    let agreement = agree_for_one(config, disk, reports, options)?;
    bar_for_other_level(config, disk, &agreement)?;
    let mut outcome = agreement.outcome.clone();
    outcome.notes.extend(convert_one(config, seams, &agreement, options)?);
    Ok(outcome)
}

/// Returns what [`convert`] would, and changes nothing.
pub fn preview(
    config: &BrokerConfig,
    seams: &Seams,
    reports: &[Report],
    options: &Options,
) -> Result<Outcome, ToKafkaError> {
    Ok(agree_for_one(config, &*seams.disk, reports, options)?.outcome)
}

fn agree_for_one(
    config: &BrokerConfig,
    disk: &dyn Disk,
    reports: &[Report],
    options: &Options,
) -> Result<Agreement, ToKafkaError> {
    if Progress::of(config, disk)? == Progress::NotBegun {
        return Err(ToKafkaError::NotPrepared(config.node_id));
    }
    if !reports.contains(&progress::own_report(config, disk)?) {
        return Err(ToKafkaError::OwnReportMissing(config.node_id));
    }
    let agreement = agree(reports, options)?;
    refuse_other_snapshot(config, disk, &agreement, options)?;
    Ok(agreement)
}

/// Returns the id of the snapshot that the node has got, if that is not the agreed one.
fn other_snapshot(
    config: &BrokerConfig,
    disk: &dyn Disk,
    agreement: &Agreement,
) -> Result<Option<String>, ToKafkaError> {
    if let Progress::NotBegun | Progress::Prepared = Progress::of(config, disk)? {
        return Ok(None);
    }
    let done = String::from_utf8_lossy(&progress::read(config, disk, SNAPSHOT_ID)?).into_owned();
    Ok((done != agreement.outcome.id).then_some(done))
}

/// A node gets another snapshot only from the same reports, and for a release that was named.
fn refuse_other_snapshot(
    config: &BrokerConfig,
    disk: &dyn Disk,
    agreement: &Agreement,
    options: &Options,
) -> Result<(), ToKafkaError> {
    let Some(done) = other_snapshot(config, disk, agreement)? else { return Ok(()) };
    if options.metadata_level.is_some() && agreement.gives_at_some_level(&done) {
        return Ok(());
    }
    Err(ToKafkaError::OtherSnapshot {
        node: config.node_id,
        done,
        now: agreement.outcome.id.clone(),
    })
}

/// Takes a node that was converted for another release back to the last step.
fn bar_for_other_level(
    config: &BrokerConfig,
    disk: &dyn Disk,
    agreement: &Agreement,
) -> Result<(), ToKafkaError> {
    if other_snapshot(config, disk, agreement)?.is_some() {
        let _lock = progress::lock(config, disk)?;
        Barrier::Switching.set(disk, &config.metadata_log_dir)?;
    }
    Ok(())
}

/// The file's name does not depend on the level, so this replaces the snapshot for any other.
fn replace_snapshot(
    config: &BrokerConfig,
    disk: &dyn Disk,
    agreement: &Agreement,
) -> Result<(), ToKafkaError> {
    let name = format!("{METADATA_FOLDER}/{}", agreement.snapshot.file_name);
    progress::write(config, disk, &name, &agreement.snapshot.bytes)?;
    Ok(progress::write(config, disk, SNAPSHOT_ID, agreement.outcome.id.as_bytes())?)
}

/// Does what is left to do on one node. Returns what people still have to do there.
fn convert_one(
    config: &BrokerConfig,
    seams: &Seams,
    agreement: &Agreement,
    options: &Options,
) -> Result<Vec<String>, ToKafkaError> {
    let disk = &*seams.disk;
    let _lock = progress::lock(config, disk)?;
    refuse_other_snapshot(config, disk, agreement, options)?;
    let report = progress::own_report(config, disk)?;
    let paths = takeover::directories(config);
    if paths.len() != report.directories.len() {
        return Err(ToKafkaError::OtherDirectories(config.node_id));
    }
    let found = Progress::of(config, disk)?;
    match found {
        Progress::NotBegun => return Err(ToKafkaError::NotPrepared(config.node_id)),
        Progress::Prepared => commit(config, seams, &report, agreement)?,
        Progress::Switching | Progress::Converted => {}
    }
    let mut notes = Vec::new();
    for (path, reported) in paths.iter().zip(&report.directories) {
        switch(disk, path, &takeover::nested_root(path))?;
        // A disk that is not mounted has nothing left to do either.
        if *path != config.metadata_log_dir && directory_id(disk, path)? != Some(reported.id) {
            return Err(ToKafkaError::OtherDirectories(config.node_id));
        }
        if reported.is_for_logs && config.is_broker {
            notes.extend(foreign_folders(disk, path)?.into_iter().map(|name| {
                let folder = path.join(name);
                format!("Move {} elsewhere: Kafka does not start beside it.", folder.display())
            }));
        }
    }
    // Whatever its id says: an earlier run may have died between the snapshot and the id.
    if found == Progress::Switching {
        replace_snapshot(config, disk, agreement)?;
    }
    Barrier::remove(disk, &config.metadata_log_dir)?;
    Ok(notes)
}

/// Completes Kafka's files in all directories, and only then passes the point of no return.
fn commit(
    config: &BrokerConfig,
    seams: &Seams,
    report: &Report,
    agreement: &Agreement,
) -> Result<(), ToKafkaError> {
    let (disk, node_id) = (&*seams.disk, config.node_id);
    let broker_epoch = agreement.image.broker(node_id).map(|broker| broker.broker_epoch);
    let mut stagings = Vec::new();
    for (path, reported) in takeover::directories(config).iter().zip(&report.directories) {
        let nested = takeover::nested_root(path);
        let root = if Staging::of(&seams.disk, &nested).exists() { nested } else { path.clone() };
        let staging = Staging::of(&seams.disk, &root);
        // The barrier makes the file of the metadata directory unreadable. Its report lies there.
        let is_same =
            *path == config.metadata_log_dir || directory_id(disk, &root)? == Some(reported.id);
        if !staging.exists() || !is_same {
            return Err(ToKafkaError::OtherDirectories(node_id));
        }
        let cluster_id = Some(report.cluster_id.clone());
        let meta = MetaProperties {
            node_id,
            cluster_id,
            former_cluster_id: None,
            directory_id: reported.id,
        };
        staging.complete(&meta, broker_epoch)?;
        stagings.push(staging);
    }
    let metadata = stagings.first().ok_or(ToKafkaError::OtherDirectories(node_id))?;
    metadata.put_snapshot(&agreement.snapshot.file_name, &agreement.snapshot.bytes)?;
    progress::write(config, disk, SNAPSHOT_ID, agreement.outcome.id.as_bytes())?;
    Ok(metadata.commit(&config.metadata_log_dir)?)
}

fn directory_id(disk: &dyn Disk, path: &Path) -> Result<Option<DirectoryId>, ToKafkaError> {
    Ok(MetaProperties::read(disk, path)?.map(|meta| meta.directory_id))
}
