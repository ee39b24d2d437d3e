//! `broker-api-versions`: `kafka-broker-api-versions.sh` by its flags and its output.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write;
use std::process::ExitCode;

use clap::Args;
use serde_json::{Value, json};

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::output::{self, json_text};
use ottla_client::options::Endpoints;
use ottla_client::{ClientFailure, Cluster, ClusterOptions};
use ottla_net::transport::HostPort;
use ottla_protocol::ApiKey;
use ottla_protocol::messages::describe_cluster::DescribeClusterBroker;

/// Show which requests each broker understands, in which versions
#[derive(Debug, Clone, Args)]
pub struct BrokerApiVersionsArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: BrokerApiVersionsArgs) -> anyhow::Result<ExitCode> {
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-api-versions", &properties)?;
    let cluster = connect(options).await?;
    let text = of_all(&cluster, Endpoints::Brokers, args.json).await?;
    output::stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// Lists the versions of every node of that kind.
pub(super) async fn of_all(
    cluster: &Cluster,
    endpoints: Endpoints,
    as_json: bool,
) -> anyhow::Result<String> {
    let (mut text, mut values) = (String::new(), Vec::new());
    for node in cluster.describe_cluster(endpoints, false).await?.brokers {
        let name = name(&node);
        let address = u16::try_from(node.port).map(|port| HostPort::new(&*node.host, port))?;
        let ranges = api_versions(cluster, &address).await;
        let apis = ranges.iter().flatten().map(|&(key, min, max)| {
            json!({"key": key, "name": ApiKey::from_i16(key).map(|api| api.name()), "min_version": min, "max_version": max})
        });
        let error = ranges.as_ref().err().map(ToString::to_string);
        values.push(json!({"id": node.broker_id, "address": address.to_string(), "apis": Value::from_iter(apis), "error": error}));
        match ranges {
            Ok(ranges) => writeln!(text, "{name} -> {}", listing(&ranges))?,
            Err(failure) => writeln!(text, "{name} -> ERROR: {failure}")?,
        }
    }
    Ok(if as_json { json_text(&values.into()) } else { text })
}

/// An API key, and the lowest and highest version of it that a broker supports.
type Range = (i16, i16, i16);

async fn api_versions(cluster: &Cluster, address: &HostPort) -> Result<Vec<Range>, ClientFailure> {
    let connection = cluster.dial(address).await?;
    let served = connection.versions().into_iter();
    Ok(served.map(|(key, versions)| (key, *versions.start(), *versions.end())).collect())
}

fn name(broker: &DescribeClusterBroker) -> String {
    let DescribeClusterBroker { broker_id, host, port, rack, is_fenced } = broker;
    let rack = rack.as_deref().unwrap_or("null");
    format!("{host}:{port} (id: {broker_id} rack: {rack} isFenced: {is_fenced})")
}

/// Formats the versions as Kafka does: one API per line, indented, including APIs that this broker
/// lacks.
fn listing(ranges: &[Range]) -> String {
    let mut lines: BTreeMap<i16, String> = ApiKey::ALL
        .iter()
        .filter(|api| !api.is_ottlas_own() && !BETWEEN_CONTROLLERS.contains(api))
        .map(|api| (api.code(), format!("{}({}): UNSUPPORTED", api.name(), api.code())))
        .collect();
    for &(key, min, max) in ranges {
        let versions = if min == max { min.to_string() } else { format!("{min} to {max}") };
        let line = match ApiKey::from_i16(key) {
            Some(api) => format!("{}({key}): {versions} [usable: {max}]", api.name()),
            None => format!("UNKNOWN({key}): {versions}"),
        };
        lines.insert(key, line);
    }
    format!("(\n\t{}\n)", lines.into_values().collect::<Vec<_>>().join(",\n\t"))
}

/// APIs that brokers never serve to clients.
const BETWEEN_CONTROLLERS: [ApiKey; 12] = [
    ApiKey::Vote,
    ApiKey::BeginQuorumEpoch,
    ApiKey::EndQuorumEpoch,
    ApiKey::AlterPartition,
    ApiKey::Envelope,
    ApiKey::FetchSnapshot,
    ApiKey::BrokerRegistration,
    ApiKey::BrokerHeartbeat,
    ApiKey::AllocateProducerIds,
    ApiKey::ControllerRegistration,
    ApiKey::AssignReplicasToDirs,
    ApiKey::UpdateRaftVoter,
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn api_versions_listing_matches_kafka() {
        let text = listing(&[(0, 0, 13), (46, 0, 0), (9999, 1, 2)]);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[..2], ["(", "\tProduce(0): 0 to 13 [usable: 13],"]);
        for line in [
            "\tFetch(1): UNSUPPORTED,",
            "\tListPartitionReassignments(46): 0 [usable: 0],",
            "\tStreamsGroupTopologyDescriptionUpdate(93): UNSUPPORTED,",
        ] {
            assert!(lines.contains(&line), "{line}");
        }
        assert!(text.ends_with(",\n\tUNKNOWN(9999): 1 to 2\n)"), "{text}");
        for absent in ["Vote(", "AssignReplicasToDirs(", "SearchRecords("] {
            assert!(!text.contains(absent), "{absent}");
        }
    }
}
