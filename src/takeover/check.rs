//! Says what a start would do with a node's directories, and changes nothing.

use std::path::PathBuf;

use crate::build::check_room;
use crate::error::TakeoverError;
use crate::half_way::refuse_half_way;
use crate::journal::{Stage, check_one_history};
use crate::locks::{check_stopped, runs_ottla};
use crate::owner::{Owner, owners};
use crate::plan::Plan;
use ottla_config::BrokerConfig;
use ottla_node::seams::Seams;

/// Returns lines for the user.
///
/// # Errors
/// The reason why the node would not start.
pub fn check(config: &BrokerConfig, seams: &Seams) -> Result<Vec<String>, TakeoverError> {
    let disk = &*seams.disk;
    refuse_half_way(config, disk)?;
    let owners = owners(config, disk)?;
    let mut lines: Vec<String> = owners.iter().map(state).collect();
    let is_ending = |it: &Owner| matches!(it, Owner::TakenOver(stage) if *stage != Stage::Taken);
    if owners.iter().any(|(_, owner)| is_ending(owner)) {
        return Ok(lines);
    }
    for (path, owner) in owners.iter().filter(|(_, owner)| *owner != Owner::Ottla) {
        match check_stopped(disk, path) {
            Err(TakeoverError::InUse(_)) if runs_ottla(disk, path) => {}
            stopped => stopped?,
        }
        if *owner != Owner::Kafka {
            check_one_history(disk, path)?;
        }
    }
    let node = config.node_id;
    match Plan::make(config, disk, &owners)? {
        Some(plan) if plan.due().next().is_some() => {
            check_room(&plan, disk)?;
            lines.push(format!("Node {node} can take over {}.", plan.describe()));
            lines.extend(plan.notes.iter().map(|note| format!("Note: {note}")));
        }
        Some(plan) => lines.push(format!(
            "Node {node} waits for the controllers of cluster {}: start all nodes.",
            plan.cluster_id
        )),
        None if owners.iter().all(|(_, owner)| *owner == Owner::Ottla) => {
            lines.push("There is nothing to take over.".to_owned());
        }
        None => lines.push("`ottla takeover --finish` deletes Kafka's files.".to_owned()),
    }
    Ok(lines)
}

fn state((path, owner): &(PathBuf, Owner)) -> String {
    let state = match owner {
        Owner::Ottla => "has no files of Kafka's",
        Owner::Kafka => "is Kafka's",
        Owner::TakenOver(Stage::Taken) => "is taken over, and still has Kafka's files",
        Owner::TakenOver(Stage::Finishing | Stage::MovingUp) => {
            "is taken over; the next start moves Ottla's files into the place of Kafka's"
        }
        Owner::TakenOver(Stage::Discarding) => {
            "is half rolled back to Kafka; `ottla takeover --discard` completes that"
        }
    };
    format!("{} {state}.", path.display())
}
