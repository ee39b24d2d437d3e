//! `cluster`: `kafka-cluster.sh` by its flags and its output. `unregister` removes a broker.

mod unregister;

use std::fmt::Write as _;
use std::io::Write;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde_json::json;

use crate::broker_api_versions;
use crate::connection::NodesArgs;
use crate::output::{self, json_text};
use ottla_client::options::Endpoints;
use ottla_protocol::messages::describe_cluster::DescribeClusterResponse;
use ottla_types::NodeId;

/// Show the cluster's id or its nodes, or unregister a node
#[derive(Debug, Clone, Args)]
pub struct ClusterArgs {
    #[command(flatten)]
    nodes: NodesArgs,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Subcommand)]
enum Action {
    /// Show the cluster's id
    ClusterId {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Show where the nodes are reached
    ListEndpoints {
        /// Also list fenced brokers
        #[arg(long)]
        include_fenced_brokers: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Permanently remove a stopped broker
    Unregister {
        /// The broker's id
        #[arg(long, short = 'i', value_name = "ID")]
        id: i32,
        /// Even if it runs and has replicas
        #[arg(long)]
        force: bool,
    },
    /// Permanently remove a stopped controller that is not a voter
    UnregisterController {
        /// The controller's id
        #[arg(long, short = 'i', value_name = "ID")]
        id: i32,
    },
    /// Show which requests each node understands, in which versions
    ApiVersions {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

pub(super) async fn run(args: ClusterArgs) -> anyhow::Result<ExitCode> {
    let (cluster, endpoints) = args.nodes.connect("ottla-cluster").await?;
    let text = match args.action {
        Action::ClusterId { json } => match cluster.cluster_id(endpoints).await? {
            id if json => json_text(&json!({"cluster_id": id})),
            id => format!("Cluster ID: {id}\n"),
        },
        Action::ListEndpoints { include_fenced_brokers, json } => {
            let response = cluster.describe_cluster(endpoints, include_fenced_brokers).await?;
            let nodes = response.brokers.iter().map(|it| {
                json!({"id": it.broker_id, "host": &*it.host, "port": it.port, "rack": it.rack.as_deref(), "fenced": it.is_fenced})
            });
            if json { json_text(&nodes.collect()) } else { table(&response, endpoints) }
        }
        Action::Unregister { id, force } => {
            unregister::run(&cluster, endpoints, NodeId(id), force).await?
        }
        Action::UnregisterController { id } => {
            cluster.unregister_controller(NodeId(id)).await?;
            format!("Controller {id} is no longer registered.\n")
        }
        Action::ApiVersions { json } => {
            broker_api_versions::of_all(&cluster, endpoints, json).await?
        }
    };
    output::stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

fn table(response: &DescribeClusterResponse, endpoints: Endpoints) -> String {
    let width = response.brokers.iter().map(|node| node.host.len()).max().unwrap_or_default();
    let mut text = String::new();
    let mut line = |[id, host, port, rack, state, kind]: [&str; 6]| {
        // Writing to a string cannot fail.
        let _ = write!(text, "{id:<10} {host:<width$} {port:<10} {rack:<10} ");
        let _ = match endpoints {
            Endpoints::Brokers => writeln!(text, "{state:<10} {kind:<15}"),
            Endpoints::Controllers => writeln!(text, "{kind:<15}"),
        };
    };
    line(["ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE"]);
    for node in &response.brokers {
        let state = if node.is_fenced { "fenced" } else { "unfenced" };
        let kind = match endpoints {
            Endpoints::Brokers => "broker",
            Endpoints::Controllers => "controller",
        };
        let (id, port) = (node.broker_id.to_string(), node.port.to_string());
        line([&id, &node.host, &port, node.rack.as_deref().unwrap_or("null"), state, kind]);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_protocol::messages::describe_cluster::DescribeClusterBroker;

    #[test]
    fn endpoints_table_matches_kafka() {
        let node = DescribeClusterBroker {
            broker_id: 1,
            host: "127.0.0.1".into(),
            port: 9092,
            rack: None,
            is_fenced: false,
        };
        let response = DescribeClusterResponse { brokers: vec![node], ..Default::default() };
        assert_eq!(
            table(&response, Endpoints::Brokers),
            "ID         HOST      PORT       RACK       STATE      ENDPOINT_TYPE  \n\
             1          127.0.0.1 9092       null       unfenced   broker         \n"
        );
        let controllers = table(&response, Endpoints::Controllers);
        assert!(controllers.ends_with("9092       null       controller     \n"), "{controllers}");
    }
}
