//! Ends a takeover: deletes Kafka's files, and later moves Ottla's into their place.
//!
//! First every directory gets the line that stops Kafka, the metadata directory first. From then on
//! there is no way but forward, and every start goes on from where the last attempt ended.

use std::path::{Path, PathBuf};

use crate::error::TakeoverError;
use crate::half_way::refuse_half_way;
use crate::identity::{is_sealed, seal};
use crate::journal::{
    Journal, Stage, check_one_history, check_root, exists, nested_root, remove_nest, sync,
};
use crate::kafka_files::{self, list};
use crate::locks::{Locks, lock_as_kafka, lock_nest, runs_ottla};
use crate::owner::{Owner, directories, owner, owners};
use crate::plan::awaits_metadata;
use ottla_config::BrokerConfig;
use ottla_log::{LOCK, META_PROPERTIES};
use ottla_node::seams::Seams;
use ottla_storage::Disk;
use ottla_types::text::size;

/// Deletes Kafka's files; the node may be running. With `force` it does so even if Kafka has run
/// since the takeover. Returns lines for the user.
///
/// # Errors
/// Kafka's files are still needed, or a disk fails.
pub fn finish(
    config: &BrokerConfig,
    seams: &Seams,
    force: bool,
) -> Result<Vec<String>, TakeoverError> {
    let disk = &*seams.disk;
    refuse_half_way(config, disk)?;
    let (nested, _locks) = begin(config, disk, force, true)?;
    if nested.is_empty() {
        return Ok(vec![
            "There is nothing to finish: no directory has files of Kafka's.".to_owned(),
        ]);
    }
    let mut lines = Vec::new();
    for path in &nested {
        let available = || disk.space(path).map_or(0, |space| space.available_bytes);
        let before = available();
        kafka_files::delete(disk, path)?;
        let freed = size(available().saturating_sub(before));
        lines.push(format!("Deleted Kafka's files in {}; that has freed {freed}.", path.display()));
        for name in kafka_files::kept_logs(disk, path)? {
            let kept = path.join(name);
            lines.push(format!("Kept {}: remove it if nobody needs its records.", kept.display()));
        }
    }
    lines.push("The node moves its own files into their place at its next start.".to_owned());
    Ok(lines)
}

/// Finishes the takeover of a stopped node, and moves its files up. Does nothing to ordinary directories.
///
/// # Errors
/// As [`finish`]; or the node runs.
pub fn make_ordinary(config: &BrokerConfig, seams: &Seams) -> Result<(), TakeoverError> {
    drop(begin(config, &*seams.disk, false, false)?);
    complete(config, &*seams.disk)
}

/// Checks everything, then stops Kafka for good. Returns the directories that may have files of Kafka's.
fn begin(
    config: &BrokerConfig,
    disk: &dyn Disk,
    force: bool,
    may_run: bool,
) -> Result<(Vec<PathBuf>, Locks), TakeoverError> {
    let mut locks = Locks::new();
    for (path, owner) in owners(config, disk)? {
        if matches!(owner, Owner::TakenOver(_)) {
            locks.push(lock_nest(disk, &path)?);
            match lock_as_kafka(disk, &path) {
                Err(TakeoverError::InUse(_)) if may_run && runs_ottla(disk, &path) => {}
                locked => locks.push(locked?),
            }
        }
    }
    // A start may have gone on before the locks were taken.
    let (mut whole, mut nested) = (Vec::new(), Vec::new());
    for (path, owner) in owners(config, disk)? {
        match owner {
            Owner::Ottla | Owner::TakenOver(Stage::MovingUp) => continue,
            Owner::Kafka => return Err(TakeoverError::StillKafkas(path)),
            Owner::TakenOver(Stage::Discarding) => return Err(TakeoverError::Interrupted(path)),
            Owner::TakenOver(Stage::Taken) => whole.push(path.clone()),
            Owner::TakenOver(Stage::Finishing) => {}
        }
        nested.push(path);
    }
    let home = &config.metadata_log_dir;
    for path in &whole {
        if force { check_root(disk, path) } else { check_one_history(disk, path) }?;
    }
    if whole.contains(home) && awaits_metadata(disk, home)? {
        return Err(TakeoverError::NotJoined);
    }
    whole.iter().try_for_each(|path| seal(disk, path))?;
    Ok((nested, locks))
}

/// Completes a finish that has begun, on a stopped node: afterwards its directories are ordinary ones.
pub(super) fn complete(config: &BrokerConfig, disk: &dyn Disk) -> Result<(), TakeoverError> {
    // A disk that fails is dealt with when the directories are opened.
    let stage = |path: PathBuf| match owner(disk, &path) {
        Ok(Owner::TakenOver(stage)) => Some((path, stage)),
        Ok(Owner::Ottla | Owner::Kafka) | Err(_) => None,
    };
    let mut stages: Vec<(PathBuf, Stage)> =
        directories(config).into_iter().filter_map(stage).collect();
    let home = (config.metadata_log_dir.clone(), Stage::Finishing);
    let is_for_all = stages.first() == Some(&home);
    stages.retain(|(_, stage)| match stage {
        Stage::Taken => is_for_all,
        Stage::Finishing | Stage::MovingUp => true,
        Stage::Discarding => false,
    });
    let mut locks = Locks::new();
    for (path, _) in &stages {
        locks.extend([lock_nest(disk, path)?, lock_as_kafka(disk, path)?]);
    }
    for (path, _) in stages.iter().filter(|(_, stage)| *stage == Stage::Taken) {
        check_root(disk, path)?;
        seal(disk, path)?;
    }
    for (path, stage) in &stages {
        if *stage != Stage::MovingUp {
            check_root(disk, path)?;
            kafka_files::delete(disk, path)?;
            Journal::begin(disk, path, Stage::MovingUp)?;
        }
        move_up(disk, path)?;
        tracing::info!("the takeover of {} is finished", path.display());
    }
    Ok(())
}

fn move_up(disk: &dyn Disk, directory: &Path) -> Result<(), TakeoverError> {
    let root = nested_root(directory);
    if exists(disk, &root)? {
        Journal::sync(disk, directory)?;
        let rename = |name: &str| {
            let to = directory.join(name);
            disk.rename(&root.join(name), &to).map_err(TakeoverError::io("move a file to", &to))
        };
        let entries = list(disk, &root)?.into_iter();
        for entry in entries.filter(|it| it.name != LOCK && it.name != META_PROPERTIES) {
            rename(&entry.name)?;
        }
        sync(disk, directory)?;
        // Until this last one is replaced, neither Kafka nor an earlier release starts on the half.
        let meta = directory.join(META_PROPERTIES);
        if exists(disk, &root.join(META_PROPERTIES))? {
            rename(META_PROPERTIES)?;
        } else if is_sealed(disk, directory)? {
            // The node has never opened this root.
            disk.remove_file(&meta).map_err(TakeoverError::io("remove", &meta))?;
        }
        sync(disk, directory)?;
    }
    remove_nest(disk, directory)
}
