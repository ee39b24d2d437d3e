//! Carries a plan out: makes the nested roots, then writes the journals that make them count.

use crate::error::TakeoverError;
use crate::history::Fingerprint;
use crate::journal::{Journal, Stage, nested_root, remove_nest};
use crate::plan::{Plan, Planned, Source};
use ottla_config::BrokerConfig;
use ottla_log::takeover::{ImportOptions, Imported, KafkaDirectory, import, survey};
use ottla_log::to_kafka::KAFKAS_LEVEL;
use ottla_log::{LogOwner, MetaProperties};
use ottla_node::bootstrap_file::BootstrapFile;
use ottla_node::seams::Seams;
use ottla_storage::Disk;
use ottla_types::text::size;
use ottla_types::{BrokerEpoch, DirectoryId};

/// Takes over the directories that are due. Kafka's locks must be held.
pub(super) fn build(
    plan: &Plan,
    config: &BrokerConfig,
    seams: &Seams,
) -> Result<(), TakeoverError> {
    let disk = &*seams.disk;
    for directory in plan.due() {
        remove_nest(disk, &directory.path)?;
    }
    check_room(plan, disk)?;
    let mut imported = Vec::new();
    for directory in plan.due() {
        match build_root(plan, directory, config, seams) {
            Ok(done) => imported.extend(done),
            Err(error) => {
                // Kafka may need the room. If this fails too, the next start removes the rest.
                let _ = plan.due().try_for_each(|it| remove_nest(disk, &it.path));
                return Err(error);
            }
        }
    }
    // The metadata directory comes first. After a crash the others then count as disks that came late.
    for directory in plan.due() {
        let image = plan.source.image().filter(|_| directory.path == config.metadata_log_dir);
        let fingerprint = Fingerprint::of(disk, &directory.path, image)?;
        let was_only_formatted = matches!(plan.source, Source::Formatted(_));
        Journal { stage: Stage::Taken, fingerprint, was_only_formatted }
            .write(disk, &directory.path)?;
    }
    tracing::info!(
        "took over Kafka's {}; copied {}. Kafka's files stay as they are until `ottla takeover --finish`",
        plan.describe(),
        size(imported.iter().map(Imported::copied_bytes).sum())
    );
    for note in plan.notes.iter().cloned().chain(imported.iter().flat_map(Imported::notes)) {
        tracing::warn!("takeover: {note}");
    }
    Ok(())
}

pub(super) fn check_room(plan: &Plan, disk: &dyn Disk) -> Result<(), TakeoverError> {
    Ok(plan.due().flat_map(|it| &it.files).try_for_each(|files| files.check_room(disk))?)
}

fn build_root(
    plan: &Plan,
    directory: &Planned,
    config: &BrokerConfig,
    seams: &Seams,
) -> Result<Option<Imported>, TakeoverError> {
    let (disk, root) = (&*seams.disk, nested_root(&directory.path));
    if let Source::Formatted(users) = &plan.source {
        disk.create_dir_all(&root).map_err(TakeoverError::io("make", &root))?;
        if directory.path == config.metadata_log_dir {
            let file = BootstrapFile {
                cluster_id: Some(plan.cluster_id.clone()),
                formatted_users: users.clone(),
                ..BootstrapFile::default()
            };
            file.write(disk, &root).map_err(TakeoverError::Other)?;
        }
        return Ok(None);
    }
    let unused;
    let files = match &directory.files {
        Some(files) => files,
        None => {
            unused = survey(disk, &directory.path)?;
            &unused
        }
    };
    let directory_id = directory.identity.as_ref().and_then(|identity| identity.directory_id);
    let meta = MetaProperties {
        node_id: config.node_id,
        cluster_id: Some(plan.cluster_id.clone()),
        former_cluster_id: None,
        directory_id: directory_id.unwrap_or_else(|| DirectoryId(seams.random.uuid())),
    };
    let broker_epoch = clean_epoch(plan, files, config);
    // The broker claims a log once the cluster's metadata places it here.
    let options = ImportOptions { root, meta, owner: LogOwner::nobody(), broker_epoch };
    let imported = import(files, &options, &seams.log_environment(config))?;
    if let Source::Brought(brought) = &plan.source
        && let Some(level) = &brought.level
        && directory.path == config.metadata_log_dir
    {
        let path = options.root.join(KAFKAS_LEVEL);
        disk.write_atomic(&path, level.as_bytes()).map_err(TakeoverError::io("write", &path))?;
    }
    Ok(Some(imported))
}

/// Returns the epoch under which Kafka closed the directory, if it did. Before 3.7 it did not note that.
fn clean_epoch(plan: &Plan, files: &KafkaDirectory, config: &BrokerConfig) -> Option<BrokerEpoch> {
    let registered = plan.source.image().and_then(|image| image.broker(config.node_id));
    files.broker_epoch.or(registered.map(|broker| broker.broker_epoch)).filter(|_| files.is_clean)
}
