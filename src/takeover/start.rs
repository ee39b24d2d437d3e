//! What a start does to the directories before it opens them.
//!
//! 1. It completes what `ottla takeover --finish` or `--discard` has begun.
//! 2. It locks Kafka out of the directories that were taken over, and checks that Kafka has not run.
//! 3. It reads and judges whatever is still Kafka's. Up to here a refusal leaves that as it was.
//! 4. It locks Kafka out of that too, builds the nested roots, and writes the journals.

use std::path::{Path, PathBuf};

use crate::error::TakeoverError;
use crate::half_way::refuse_half_way;
use crate::journal::{Journal, Stage, check_one_history, exists, nested_root, remove_nest};
use crate::locks::{Locks, check_stopped, lock_as_kafka};
use crate::owner::{Owner, directories, owner};
use crate::plan::{Plan, Source};
use crate::{build, discard, finish};
use ottla_config::BrokerConfig;
use ottla_controller::KafkaMetadata;
use ottla_node::seams::Seams;
use ottla_storage::Disk;

/// What the rest of a start needs to know.
#[derive(Debug, Default)]
pub struct Prepared {
    /// What this node brings, until it has the metadata from Ottla's controllers.
    pub metadata: Option<KafkaMetadata>,
    /// Data directories whose disks fail: the node starts without them.
    pub failed: Vec<PathBuf>,
    /// Keep Kafka from starting beside the node.
    pub locks: Locks,
}

/// Makes all directories of a node ready to be opened at their [`super::own_root`].
///
/// # Errors
/// A directory is refused, or its disk fails.
pub fn prepare(config: &BrokerConfig, seams: &Seams) -> Result<Prepared, TakeoverError> {
    let disk = &*seams.disk;
    refuse_half_way(config, disk)?;
    discard::complete(config, seams)?;
    finish::complete(config, disk)?;
    let (mut prepared, mut owners) = (Prepared::default(), Vec::new());
    for path in directories(config) {
        match enter(disk, &path, &mut prepared.locks) {
            Ok(owner) => owners.push((path, owner)),
            Err(error @ TakeoverError::Io { .. }) if is_data_of_a_run(&owners) => {
                tracing::error!("{error}; the broker starts without {}", path.display());
                prepared.failed.push(path);
            }
            Err(error) => return Err(error),
        }
    }
    let Some(plan) = Plan::make(config, disk, &owners)? else { return Ok(prepared) };
    for directory in plan.due() {
        let path = &directory.path;
        disk.create_dir_all(path).map_err(TakeoverError::io("make", path))?;
        prepared.locks.push(lock_as_kafka(disk, path)?);
    }
    if plan.due().next().is_some() {
        build::build(&plan, config, seams)?;
    }
    if let Source::Brought(brought) = plan.source {
        prepared.metadata = Some(brought.metadata);
    }
    Ok(prepared)
}

/// True behind a metadata directory that is not Kafka's. A takeover does not begin without one of its disks.
fn is_data_of_a_run(earlier: &[(PathBuf, Owner)]) -> bool {
    earlier.first().is_some_and(|(_, owner)| *owner != Owner::Kafka)
}

fn enter(disk: &dyn Disk, directory: &Path, locks: &mut Locks) -> Result<Owner, TakeoverError> {
    let owner = owner(disk, directory)?;
    match owner {
        // An empty folder that a crash has left would pass for a log.
        Owner::Ottla => remove_empty_nest(disk, directory)?,
        Owner::Kafka => check_stopped(disk, directory)?,
        Owner::TakenOver(Stage::Taken) => {
            locks.push(lock_as_kafka(disk, directory)?);
            check_one_history(disk, directory)?;
            Journal::sync(disk, directory)?;
        }
        Owner::TakenOver(Stage::Finishing | Stage::MovingUp | Stage::Discarding) => {
            return Err(TakeoverError::Busy(directory.to_owned()));
        }
    }
    Ok(owner)
}

fn remove_empty_nest(disk: &dyn Disk, directory: &Path) -> Result<(), TakeoverError> {
    match exists(disk, &nested_root(directory))? {
        true => Ok(()),
        false => remove_nest(disk, directory),
    }
}
