//! Undoes a takeover: deletes Ottla's side, with all that was written since.
//!
//! The metadata directory's journal is the first to say so, and the last to go. So no start finds
//! one directory as Kafka left it and another as Ottla did.

use std::path::PathBuf;

use crate::error::TakeoverError;
use crate::half_way::refuse_half_way;
use crate::identity::is_sealed;
use crate::journal::{Journal, Stage, exists, nest, remove_nest};
use crate::locks::{Locks, lock_out_kafka};
use crate::losses;
use crate::owner::{Owner, directories, owner};
use ottla_config::BrokerConfig;
use ottla_log::CATALOG;
use ottla_node::seams::Seams;
use ottla_storage::Disk;

/// Gives a stopped node's directories back to Kafka, as Kafka left them. Returns lines for the user.
///
/// # Errors
/// The node or Kafka runs, or the takeover is finished.
pub fn discard(config: &BrokerConfig, seams: &Seams) -> Result<Vec<String>, TakeoverError> {
    let disk = &*seams.disk;
    let Claimed { nested, ordinary, _locks } = claim(config, disk)?;
    if nested.is_empty() {
        return Ok(vec!["There is nothing to discard: no directory was taken over.".to_owned()]);
    }
    nested.iter().try_for_each(|path| Journal::begin(disk, path, Stage::Discarding))?;
    nested.iter().rev().try_for_each(|path| remove_nest(disk, path))?;
    let given_back = nested.iter().map(|path| {
        format!("Deleted Ottla's files in {}; it is as Kafka left it.", path.display())
    });
    let kept = ordinary.iter().map(|path| {
        format!("{} was never Kafka's, and is unchanged: take it out of log.dirs.", path.display())
    });
    let advice = "Do the same on every other node: a cluster goes back as a whole.".to_owned();
    Ok(given_back.chain(kept).chain((!config.is_alone()).then_some(advice)).collect())
}

/// Returns lines on what [`discard`] would delete, or its refusal. Changes nothing.
pub fn preview_discard(config: &BrokerConfig, seams: &Seams) -> Result<Vec<String>, TakeoverError> {
    let disk = &*seams.disk;
    let Claimed { nested, _locks, .. } = claim(config, disk)?;
    let mut lines: Vec<String> = nested.iter().map(|path| losses::describe(disk, path)).collect();
    if !lines.is_empty() {
        lines.push(
            "All changes of topics, configurations, ACLs, users and committed offsets since the takeover \
             are lost by a discard. `ottla storage to-kafka` keeps them, and the records."
                .to_owned(),
        );
    }
    Ok(lines)
}

/// A node's directories, if they can be given back.
struct Claimed {
    nested: Vec<PathBuf>,
    /// Those that were never Kafka's.
    ordinary: Vec<PathBuf>,
    _locks: Locks,
}

fn claim(config: &BrokerConfig, disk: &dyn Disk) -> Result<Claimed, TakeoverError> {
    refuse_half_way(config, disk)?;
    let (nested, mut ordinary): (Vec<PathBuf>, Vec<PathBuf>) =
        directories(config).into_iter().partition(|path| disk.exists(&nest(path)));
    ordinary.retain(|path| disk.exists(&path.join(CATALOG)));
    if ordinary.contains(&config.metadata_log_dir) {
        return Err(TakeoverError::Finished(config.metadata_log_dir.clone()));
    }
    let locks = lock_out_kafka(disk, &nested)?;
    // The journal is not asked: this is also the way on when it is damaged.
    for path in &nested {
        if is_sealed(disk, path)? || exists(disk, &path.join(CATALOG))? {
            return Err(TakeoverError::Finished(path.clone()));
        }
    }
    Ok(Claimed { nested, ordinary, _locks: locks })
}

/// Completes a discard that has begun.
pub(super) fn complete(config: &BrokerConfig, seams: &Seams) -> Result<(), TakeoverError> {
    let has_begun = |path: &PathBuf| {
        matches!(owner(&*seams.disk, path), Ok(Owner::TakenOver(Stage::Discarding)))
    };
    if directories(config).iter().any(has_begun) {
        discard(config, seams)?.iter().for_each(|line| tracing::info!("{line}"));
    }
    Ok(())
}
