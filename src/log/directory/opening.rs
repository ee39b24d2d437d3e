//! Opens a data directory, in an order that is safe against a crash at any point: lock, identity,
//! markers, catalog, logs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};

use crate::directory::damage::DamageNotes;
use crate::directory::kafkas::is_kafkas_log;
use crate::directory::marker::{Markers, PreviousRun};
use crate::directory::meta_properties::{
    META_PROPERTIES, MetaProperties, read_partition_metadata, replace_partition_metadata,
};
use crate::directory::recovery::recover;
use crate::directory::room::make_room_to_start;
use crate::directory::to_open::LogToOpen;
use crate::directory::{LogDirectory, LogDirectoryOptions, LogEnvironment};
use crate::error::{OpenError, StorageError};
use crate::flush::checkpoint::lower_high_watermarks;
use crate::known::incidents::IncidentKind;
use crate::known::names::{DirectoryName, METADATA_TOPIC, METADATA_TOPIC_ID, stray_name};
use crate::moving::future::futures_found;
use crate::partition_log::{Log, MissingLog};
use crate::shared::DirectoryShared;
use crate::stored::{self, StoredLog};
use ottla_storage::{Catalog, CatalogBatch, CatalogError, DirEntry, Disk, share_out};
use ottla_topic_config::TopicConfig;
use ottla_types::{
    BrokerEpoch, DirectoryId, Offset, Random, TopicId, TopicIdPartition, TopicPartition,
};

/// The file in a data directory that a running broker locks.
pub const LOCK: &str = ".lock";
/// The catalog's name in a data directory.
pub const CATALOG: &str = "catalog";

type StoredLogs = BTreeMap<TopicIdPartition, StoredLog>;

pub(crate) fn open(
    options: LogDirectoryOptions,
    environment: LogEnvironment,
) -> Result<Arc<LogDirectory>, OpenError> {
    let path = options.path.clone();
    let disk = &*environment.disk;
    disk.create_dir_all(&path).map_err(StorageError::io("make", &path))?;
    let lock = disk.lock(&path.join(LOCK)).map_err(|error| match error.kind() {
        std::io::ErrorKind::WouldBlock => OpenError::Locked(path.clone()),
        _ => StorageError::io("lock", &path)(error).into(),
    })?;
    make_room_to_start(disk, &path);
    let (meta, is_new) = identify(&options, &environment)?;
    let markers = Markers {
        disk: Arc::clone(&environment.disk),
        directory: path.clone(),
        directory_id: meta.directory_id,
        boot_id: environment.boot_id.clone(),
    };
    let previous_run = markers.previous_run(is_new);
    let previous_shutdown = markers.clean_shutdown_id();
    let cache_survived = markers.cache_survived();
    // Errors that refuse the whole directory must come before anything in it is changed.
    let read = read_catalog(&path, &environment, meta.directory_id)?;
    let was_restored = markers.is_restored()?;
    let previous_run = if was_restored { previous_run.damaged() } else { previous_run };
    markers.begin(previous_run)?;
    // A node must start on a full disk too. The next start tries again.
    if !is_new && let Err(error) = meta.keep_kafka_out(disk, &path) {
        tracing::warn!("{error}; until the next start, Kafka would not refuse this directory");
    }

    let damage = Arc::new(DamageNotes::new(markers.clone(), previous_run));
    let OpenCatalog { catalog, stored, is_lost } = match read {
        Ok(read) => check_new(&path, &environment, read, meta.directory_id, &damage)?,
        Err(reason) => replace_catalog(&path, &environment, meta.directory_id, &damage, &reason)?,
    };
    // The previous run may have died between a batch and its flush. The files will follow that
    // batch, so a crash must not take it back.
    catalog.flush().map_err(StorageError::Catalog)?;
    let shared = Arc::new(DirectoryShared::new(
        meta.directory_id,
        path.clone(),
        Arc::clone(&environment.disk),
        Arc::clone(&environment.clock),
        Arc::clone(&environment.random),
        Arc::clone(&environment.offload),
        catalog,
    ));
    let (mut found, mut futures) =
        logs_found(&shared, &*environment.random, stored, is_lost, &damage)?;
    for log in found.iter_mut().chain(&mut futures) {
        // Without the catalog, all of a log would have to be rewritten. That is not needed, as the
        // directory counts as unclean, except for the metadata log: a voter's records count.
        let is_counted = !is_lost || log.topic_partition.topic.as_str() == METADATA_TOPIC;
        log.cache_only = cache_survived && is_counted;
    }
    let logs = recover_all(&shared, found, environment.recovery_threads, &damage)?;
    let futures = recover_all(&shared, futures, environment.recovery_threads, &damage)?;
    if matches!(previous_run, PreviousRun::ProcessDied { .. })
        && note_lost_appends(&shared, &markers, logs.values().chain(futures.values()))
    {
        ottla_types::reached!("log: a rollback is noticed by the ends of logs");
        markers.warn_of_rollback();
        damage.lost()?;
    }
    lower_high_watermarks(&shared, logs.values().chain(futures.values()))?;
    markers.keep_log_ends(&shared.log_ends);
    // This run may be killed too before their checkpoint.
    for log in logs.values().filter(|log| log.recovery_point() < log.log_end_offset()) {
        log.set_log_end(log.log_end_offset());
    }
    let previous_run = damage.previous_run();
    tracing::info!(path = %path.display(), logs = logs.len(), ?previous_run, "directory open");
    let directory = LogDirectory {
        shared,
        meta: Mutex::new(meta),
        logs: RwLock::new(logs),
        futures: RwLock::new(futures),
        creations: Arc::default(),
        previous_run,
        previous_shutdown,
        is_old_copy: false.into(),
        was_old_copy: false.into(),
        was_restored,
        broker_epoch: Mutex::new(previous_run.intact_epoch().unwrap_or(BrokerEpoch::NONE)),
        checkpointing: Mutex::new(()),
        checkpoints: Mutex::new(None),
        _lock: lock,
        environment,
    };
    directory.recall_damage();
    if was_restored {
        directory.distrust_restored_logs()?;
    }
    Ok(Arc::new(directory))
}

/// Notes the logs that lack what the previous run appended before it was killed. Returns true if there are any.
fn note_lost_appends<'a>(
    shared: &DirectoryShared,
    markers: &Markers,
    logs: impl Iterator<Item = &'a Arc<Log>>,
) -> bool {
    let (mut ends, mut has_lost) = (markers.noted_log_ends(), false);
    for log in logs {
        let (end, noted) = (log.log_end_offset(), ends.remove(&log.topic_id_partition()));
        if let Some(noted) = noted.filter(|noted| end < noted.end) {
            has_lost = true;
            let reason =
                format!("the log ends at {end}, and had {} when the process ended", noted.end);
            if !log.recovery().lost_below_recovery_point {
                tracing::error!(log = %log.topic_partition(), "{reason}");
                log.note_incident(IncidentKind::Lost, end, noted.end, 0, &reason);
            }
        }
    }
    for (name, missing) in shared.gone.lock().iter_mut() {
        let id = TopicIdPartition { topic_id: missing.topic_id, partition: name.partition };
        missing.end = ends.get(&id).map_or(missing.end, |noted| noted.end.max(missing.end));
    }
    // Those of earlier entries may have been deleted.
    has_lost || ends.values().any(|noted| noted.is_recent && noted.end > Offset::ZERO)
}

/// Reads the directory's owner. A directory without one becomes this node's. Also returns whether
/// it is new.
fn identify(
    options: &LogDirectoryOptions,
    environment: &LogEnvironment,
) -> Result<(MetaProperties, bool), OpenError> {
    let path = &options.path;
    let disk = &*environment.disk;
    let Some(mut meta) = MetaProperties::read(disk, path)? else {
        refuse_remains(disk, path)?;
        let meta = MetaProperties {
            node_id: options.node_id,
            cluster_id: options.cluster_id.clone(),
            former_cluster_id: None,
            directory_id: DirectoryId(environment.random.uuid()),
        };
        meta.write(disk, path)?;
        return Ok((meta, true));
    };
    if meta.node_id != options.node_id {
        let (found, expected) = (meta.node_id.0, options.node_id.0);
        return Err(OpenError::ForeignNode { path: path.clone(), found, expected });
    }
    match (&meta.cluster_id, &options.cluster_id) {
        (Some(found), Some(expected)) if found != expected => {
            let (found, expected) = (found.clone(), expected.clone());
            return Err(OpenError::ForeignCluster { path: path.clone(), found, expected });
        }
        (None, Some(cluster_id)) => {
            meta.cluster_id = Some(cluster_id.clone());
            meta.write(disk, path)?;
        }
        (Some(_), Some(_) | None) | (None, None) => {}
    }
    Ok((meta, false))
}

/// Refuses a directory that has any of our files but no `meta.properties`. It had one before, and
/// another would give its logs, and its votes, another identity.
fn refuse_remains(disk: &dyn Disk, path: &Path) -> Result<(), OpenError> {
    let is_ours = |entry: &DirEntry| {
        let is_log = matches!(DirectoryName::parse(&entry.name), Some(DirectoryName::Log(_)));
        entry.name == CATALOG || (entry.is_dir && is_log) || Markers::is_marker(&entry.name)
    };
    let entries = disk.list(path).map_err(StorageError::io("list", path))?;
    match entries.iter().find(|entry| is_ours(entry)) {
        None => Ok(()),
        Some(found) => Err(OpenError::MetaProperties {
            path: path.join(META_PROPERTIES),
            reason: format!("it is missing, although {} is there", found.name),
        }),
    }
}

struct OpenCatalog {
    catalog: Arc<dyn Catalog>,
    stored: StoredLogs,
    /// True if the catalog of an earlier run could not be used or is gone.
    is_lost: bool,
}

/// Opens the catalog and reads it. The inner error means that the catalog is damaged.
fn read_catalog(
    path: &Path,
    environment: &LogEnvironment,
    directory_id: DirectoryId,
) -> Result<Result<ReadCatalog, stored::LoadError>, OpenError> {
    let place = path.join(CATALOG);
    match try_catalog(&place, environment) {
        Ok((_, _, Some(owner))) if owner != directory_id => Err(OpenError::MetaProperties {
            path: path.join(META_PROPERTIES),
            reason: format!("directory.id is {directory_id}, but the catalog is of {owner}"),
        }),
        Ok(read) => Ok(Ok(read)),
        Err(stored::LoadError::Catalog(CatalogError::Locked)) => Err(OpenError::Locked(place)),
        // A refusal by the disk says nothing about the catalog.
        Err(stored::LoadError::Catalog(
            error @ (CatalogError::Unavailable(_) | CatalogError::TooManyOpenFiles(_)),
        )) => Err(StorageError::Catalog(error).into()),
        Err(reason) => Ok(Err(reason)),
    }
}

/// Sets aside a catalog that cannot be opened or read, and puts an empty one in its place. The
/// segments supply the rest.
fn replace_catalog(
    path: &Path,
    environment: &LogEnvironment,
    directory_id: DirectoryId,
    damage: &DamageNotes,
    reason: &stored::LoadError,
) -> Result<OpenCatalog, OpenError> {
    ottla_types::reached!("log: a damaged catalog is set aside");
    let place = path.join(CATALOG);
    let aside = path.join(format!("{CATALOG}.damaged-{}", environment.clock.wall()));
    tracing::error!(
        %reason, aside = %aside.display(),
        "the catalog is corrupt: it is set aside and rebuilt from the segments"
    );
    damage.lost()?;
    let disk = &*environment.disk;
    let existed = disk.try_exists(&place).map_err(StorageError::io("read", &place))?;
    if existed {
        disk.rename(&place, &aside).map_err(StorageError::io("rename", &place))?;
    }
    match try_catalog(&place, environment) {
        Ok((catalog, stored, _)) => {
            put_owner(&*catalog, directory_id)?;
            Ok(OpenCatalog { catalog, stored, is_lost: true })
        }
        Err(error) => {
            if existed {
                // Perhaps it was not the catalog that failed: the next start shall see it again.
                let _ = disk.remove_dir_all(&place);
                disk.rename(&aside, &place).map_err(StorageError::io("rename", &aside))?;
            }
            Err(StorageError::Catalog(CatalogError::Failed(error.to_string())).into())
        }
    }
}

type ReadCatalog = (Arc<dyn Catalog>, StoredLogs, Option<DirectoryId>);

fn try_catalog(
    place: &Path,
    environment: &LogEnvironment,
) -> Result<ReadCatalog, stored::LoadError> {
    let catalog = (environment.catalog_opener)(place)?;
    let stored = stored::load(&*catalog)?;
    let owner = stored::owner(&*catalog)?;
    Ok((catalog, stored, owner))
}

/// A catalog names its owner from its first moment on. One that does not is new, and if there are
/// logs, it has taken the place of one that was lost.
fn check_new(
    path: &Path,
    environment: &LogEnvironment,
    (catalog, stored, owner): ReadCatalog,
    directory_id: DirectoryId,
    damage: &DamageNotes,
) -> Result<OpenCatalog, OpenError> {
    let mut is_lost = false;
    if owner.is_none() {
        is_lost = stored.is_empty() && has_logs(&*environment.disk, path)?;
        if is_lost {
            ottla_types::reached!("log: a lost catalog is rebuilt from the segments");
            tracing::error!(
                path = %path.display(),
                "the catalog is gone or empty: it is rebuilt from the segments"
            );
            damage.lost()?;
        }
        put_owner(&*catalog, directory_id)?;
    }
    Ok(OpenCatalog { catalog, stored, is_lost })
}

fn put_owner(catalog: &dyn Catalog, directory_id: DirectoryId) -> Result<(), StorageError> {
    let mut batch = CatalogBatch::new();
    stored::put_owner(&mut batch, directory_id);
    catalog.apply(batch)?;
    Ok(catalog.flush()?)
}

fn has_logs(disk: &dyn Disk, path: &Path) -> Result<bool, StorageError> {
    let entries = disk.list(path).map_err(StorageError::io("list", path))?;
    Ok(entries.iter().any(|entry| {
        let name = DirectoryName::parse(&entry.name);
        entry.is_dir && matches!(name, Some(DirectoryName::Log(_)))
    }))
}

type Logs = BTreeMap<TopicPartition, Arc<crate::partition_log::Log>>;

/// Returns the logs and the future logs whose directories exist, each with the catalog's knowledge
/// of it. Logs that only the catalog knows are lost.
fn logs_found(
    shared: &DirectoryShared,
    random: &dyn Random,
    mut stored: StoredLogs,
    catalog_lost: bool,
    damage: &DamageNotes,
) -> Result<(Vec<LogToOpen>, Vec<LogToOpen>), OpenError> {
    let path = &shared.path;
    let topic_ids = topic_ids(&stored);
    let names: BTreeMap<TopicIdPartition, TopicPartition> = topic_ids
        .iter()
        .map(|(name, &topic_id)| {
            (TopicIdPartition { topic_id, partition: name.partition }, name.clone())
        })
        .collect();
    let mut misnamed = Vec::new();
    let mut found = Vec::new();
    let mut found_futures = Vec::new();
    for entry in shared.disk.list(path).map_err(StorageError::io("list", path))? {
        let name = DirectoryName::parse(&entry.name).filter(|_| entry.is_dir);
        let log_path = path.join(&entry.name);
        let (known, in_file) = match &name {
            Some(DirectoryName::Log(partition)) => {
                let known = topic_ids.get(partition).copied();
                match read_partition_metadata(&*shared.disk, &log_path) {
                    // Without any id the log would pass for a stray, and an empty one would take its place.
                    Err(error) if known.is_none() => return Err(error.into()),
                    in_file => (known, in_file.unwrap_or_default()),
                }
            }
            Some(_) | None => (None, None),
        };
        // Somebody may have put a folder of Kafka's in the place of a known log.
        let is_known = known.is_some() && known == in_file;
        if !matches!(&name, Some(DirectoryName::Stray { .. }) | None)
            && !is_known
            && is_kafkas_log(&*shared.disk, &log_path)
        {
            tracing::error!(
                path = %log_path.display(),
                "Kafka wrote this log, and Ottla cannot take it over: it is left as it is"
            );
            continue;
        }
        let partition = match name {
            Some(DirectoryName::Log(partition)) => partition,
            Some(DirectoryName::Deleted) => {
                shared.discard_later(path.join(&entry.name), Duration::ZERO);
                continue;
            }
            Some(DirectoryName::Future(partition)) => {
                found_futures.push((entry.name, partition));
                continue;
            }
            Some(DirectoryName::Stray { since_ms: None }) => {
                tracing::warn!(path = %log_path.display(), "this stray log stays until you remove it");
                continue;
            }
            Some(DirectoryName::Stray { .. }) | None => continue,
        };
        // Renamed or copied by hand. Opened, it would share the catalog's entry with the log of its id.
        let claimed = in_file.filter(|_| known.is_none());
        let claimed =
            claimed.map(|topic_id| TopicIdPartition { topic_id, partition: partition.partition });
        if let Some(original) = claimed.and_then(|id| names.get(&id)) {
            misnamed.push((log_path, partition, original));
            continue;
        }
        // Without its id the metadata log would pass for a stray.
        let is_metadata = partition == TopicPartition::new(METADATA_TOPIC, 0);
        let known = known.or((is_metadata && in_file.is_none()).then_some(METADATA_TOPIC_ID));
        let topic_id = topic_of(shared, &log_path, known, in_file, damage)?;
        let id = TopicIdPartition { topic_id, partition: partition.partition };
        found.push(LogToOpen {
            topic_partition: partition,
            topic_id,
            path: log_path,
            config: TopicConfig::default(),
            stored: stored.remove(&id),
            catalog_lost,
            may_salvage: !is_metadata,
            cache_only: false,
        });
    }
    let futures = futures_found(shared, &mut stored, found_futures, &found);
    note_missing(shared, &stored, [&found[..], &futures[..]], damage)?;
    for (from, name, original) in misnamed {
        let to = path.join(stray_name(&name, random));
        shared.disk.rename(&from, &to).map_err(StorageError::io("rename", &from))?;
        shared.disk.sync_dir(path).map_err(StorageError::io("sync", path))?;
        tracing::warn!(
            path = %to.display(),
            "the folder {name} has a log of {original}: it is set aside, and stays there until you remove it"
        );
    }
    Ok((found, futures))
}

/// Notes the logs whose directories are gone. The catalog keeps them until others take their places, but only
/// one log of each name.
fn note_missing(
    shared: &DirectoryShared,
    lost: &StoredLogs,
    found: [&[LogToOpen]; 2],
    damage: &DamageNotes,
) -> Result<(), OpenError> {
    let mut taken: BTreeSet<&TopicPartition> =
        found.into_iter().flatten().map(|log| &log.topic_partition).collect();
    for (id, log) in lost {
        ottla_types::reached!("log: the folder of a log is gone");
        let name = log.topic_partition.as_ref().map(ToString::to_string).unwrap_or_default();
        if name == format!("{METADATA_TOPIC}-0") {
            return Err(OpenError::LostMetadataLog(shared.path.join(name)));
        }
        match log.moving_to {
            Some(to) => {
                tracing::warn!(name, directory_id = %to, "the log has moved to another log directory, which this start needs")
            }
            None => {
                tracing::error!(topic_id = %id.topic_id, name, "the directory of a log is gone")
            }
        }
        damage.lost()?;
        if let Some(name) = &log.topic_partition
            && taken.insert(name)
        {
            let end = Offset(log.progress.as_ref().map_or(0, |it| it.recovery_point));
            let last_epoch = log.epochs.iter().rfind(|it| it.start_offset < end).map(|it| it.epoch);
            let missing = MissingLog { topic_id: id.topic_id, last_epoch, end };
            shared.gone.lock().insert(name.clone(), missing);
            continue;
        }
        let catalog = shared.gate.catalog();
        let deleted = shared.gate.durably(|batch| stored::delete_log(catalog, batch, *id));
        deleted.and_then(|deleted| deleted).map_err(StorageError::from)?;
    }
    Ok(())
}

/// Opens logs, `threads` at a time.
fn recover_all(
    shared: &Arc<DirectoryShared>,
    found: Vec<LogToOpen>,
    threads: usize,
    damage: &Arc<DamageNotes>,
) -> Result<Logs, OpenError> {
    let (recovering, damage) = (Arc::clone(shared), Arc::clone(damage));
    let recover_one = move |log| recover(&recovering, log, &damage);
    let recovered = share_out(&*shared.offload, threads, found, recover_one);
    let mut logs = BTreeMap::new();
    for log in recovered.map_err(StorageError::from)? {
        let log = log?;
        logs.insert(log.topic_partition().clone(), log);
    }
    Ok(logs)
}

/// The topic ids in the catalog.
fn topic_ids(stored: &StoredLogs) -> BTreeMap<TopicPartition, TopicId> {
    let known = stored.iter();
    known.filter_map(|(id, log)| Some((log.topic_partition.clone()?, id.topic_id))).collect()
}

/// Returns the topic that a log belongs to. The catalog, which has checksums, counts for more than
/// the file in the log's directory, which has none; that file is then written anew.
fn topic_of(
    shared: &DirectoryShared,
    path: &Path,
    known: Option<TopicId>,
    in_file: Option<TopicId>,
    damage: &DamageNotes,
) -> Result<TopicId, StorageError> {
    let disk = &*shared.disk;
    match known.or(in_file) {
        Some(topic_id) if in_file == Some(topic_id) => Ok(topic_id),
        Some(topic_id) => {
            let path_shown = path.display();
            match in_file {
                Some(found) => tracing::error!(
                    path = %path_shown, %topic_id, %found,
                    "partition.metadata names another topic: it is written anew from the catalog"
                ),
                // The file is not synced: a power failure may take it.
                None => tracing::warn!(
                    path = %path_shown, %topic_id,
                    "partition.metadata is missing or cannot be read: it is written anew from the catalog"
                ),
            }
            replace_partition_metadata(disk, path, topic_id)?;
            Ok(topic_id)
        }
        None => {
            tracing::error!(path = %path.display(), "nobody knows which topic this log belongs to");
            damage.lost()?;
            Ok(TopicId::ZERO)
        }
    }
}
