//! `metadata-quorum add-controller` and `remove-controller`: who votes in the quorum.

use std::io::Write;

use anyhow::{Context, ensure};

use crate::output;
use crate::quorum_table::Quorum;
use ottla_client::Cluster;
use ottla_client::properties::Properties;
use ottla_types::{DirectoryId, ErrorCode, NodeId};

/// Finds the controller that gets a vote: by its flag, or by its server.properties.
pub(super) fn newcomer(flag: Option<i32>, file: &Properties) -> anyhow::Result<NodeId> {
    if let Some(id) = flag {
        return Ok(NodeId(id));
    }
    let id = file.get("node.id").context(
        "say which controller gets a vote: by --controller-id, or by --command-config with its \
         server.properties",
    )?;
    let id: i32 = id.parse().with_context(|| format!("node.id={id} is not a number"))?;
    ensure!(
        file.get("process.roles").is_some_and(|roles| roles.contains("controller")),
        "process.roles of node {id} has no controller: only a controller can vote"
    );
    Ok(NodeId(id))
}

/// Returns the metadata directory with which the controller has joined the cluster.
pub(super) fn joined(quorum: &Quorum, node: NodeId) -> anyhow::Result<DirectoryId> {
    let members = quorum.observers.iter().chain(&quorum.voters);
    // A controller that came back with an empty disk has an earlier directory too.
    let joined = members.filter(|member| member.node == node).max_by_key(|it| it.last_fetch);
    joined.map(|member| member.directory).with_context(|| {
        format!(
            "controller {node} has not joined the cluster: start it first; 'ottla metadata-quorum \
             describe --replication' lists those that have"
        )
    })
}

/// Says who has got a vote, or would get one. Only voters have addresses in `quorum`; those of others
/// are in their server.properties.
pub(super) fn added(
    quorum: &Quorum,
    (node, directory): (NodeId, DirectoryId),
    file: &Properties,
    is_dry: bool,
) -> String {
    let voter = quorum.voters.iter().find(|voter| voter.directory == directory);
    let endpoints = voter.map_or_else(|| listeners(file), |voter| voter.endpoints.clone());
    let done = if is_dry { "DRY RUN of adding" } else { "Added" };
    let endpoints = endpoints.join(", ");
    format!("{done} controller {node} with directory id {directory} and endpoints: {endpoints}")
}

/// The controller listeners of a server.properties.
fn listeners(file: &Properties) -> Vec<String> {
    let list = |key| file.get(key).unwrap_or_default().split(',').map(str::trim);
    let names: Vec<&str> = list("controller.listener.names").collect();
    let of = |name: &str| {
        let mut all = list("advertised.listeners").chain(list("listeners"));
        all.find(|it| it.split_once("://").is_some_and(|(other, _)| other == name))
    };
    names.into_iter().filter_map(of).map(str::to_owned).collect()
}

/// Takes a controller's vote away, and with `unregisters` has the cluster forget the controller.
pub(super) async fn remove(
    cluster: &Cluster,
    quorum: &Quorum,
    (node, directory): (NodeId, Option<DirectoryId>),
    is_dry: bool,
    unregisters: bool,
) -> anyhow::Result<()> {
    let voting = || quorum.voters.iter().find(|voter| voter.node == node);
    let directory = match directory.or_else(|| voting().map(|voter| voter.directory)) {
        Some(directory) => directory,
        None => anyhow::bail!("controller {node} is not a voter"),
    };
    if !is_dry {
        cluster.remove_raft_voter(node, directory).await?;
    }
    let mut out = output::stdout();
    let done = if is_dry { "DRY RUN of removing " } else { "Removed " };
    writeln!(out, "{done}KRaft controller {node} with directory id {directory}")?;
    if unregisters {
        let unregistered = if is_dry { Ok(()) } else { cluster.unregister_controller(node).await };
        match unregistered {
            // One that had been silent for a while was forgotten with its vote.
            Err(failure) if failure.code() == Some(ErrorCode::ControllerIdNotRegistered) => {}
            other => other?,
        }
        let done = if is_dry { "DRY RUN of unregistering " } else { "Unregistered " };
        writeln!(out, "{done}KRaft controller {node}")?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn new_controller_id_and_listeners_come_from_its_config_file() {
        let mut file = Properties::default();
        let says = |flag, file: &Properties| newcomer(flag, file).map_err(|it| it.to_string());
        assert_eq!(says(Some(4), &file), Ok(NodeId(4)));
        assert!(says(None, &file).unwrap_err().contains("--controller-id"));
        file.set("node.id", "5");
        assert!(says(None, &file).unwrap_err().contains("only a controller can vote"));
        file.set("process.roles", "broker,controller");
        assert_eq!(says(None, &file), Ok(NodeId(5)));
        file.set("listeners", "PLAINTEXT://:9092,CONTROLLER://a:9093");
        file.set("controller.listener.names", "CONTROLLER");
        assert_eq!(listeners(&file), ["CONTROLLER://a:9093"]);
    }
}
