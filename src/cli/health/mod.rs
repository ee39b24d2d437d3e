//! `ottla health`: asks a node whether it is ready, for container engines and scripts.
//!
//! - [`security`]: what stands open

mod security;

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;

use crate::broker::config::http::parse_address;
use crate::cli::connection::NodesArgs;
use crate::net::fetch;
use crate::net::secure::SecureNetwork;
use crate::net::transport::{Network, TcpNetwork};

/// The longest wait for an answer.
const PATIENCE: Duration = Duration::from_secs(3);

/// Say whether a node is ready: exit status 0 if so, else 1
#[derive(Debug, Clone, Args)]
pub struct HealthArgs {
    /// One of the node's ottla.http.listeners
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:8080")]
    url: String,
    /// List what stands open in the cluster instead; exit status 1 if anything does
    #[arg(long)]
    security: bool,
    #[command(flatten)]
    nodes: NodesArgs,
}

/// Prints the node's answer.
pub(super) async fn run(args: HealthArgs) -> anyhow::Result<ExitCode> {
    if args.security {
        return security::run(&args.nodes).await;
    }
    let node = parse_address(&args.url).map_err(|why| anyhow!("--url: {why}"))?;
    let mut network: Arc<dyn Network> = Arc::new(TcpNetwork);
    if args.url.starts_with("https:") {
        let trust = args.nodes.tls()?;
        network = SecureNetwork::of_program(network, &trust)?;
    }
    let request = fetch::get(&*network, &node, "/readyz");
    let response = tokio::time::timeout(PATIENCE, request)
        .await
        .with_context(|| format!("{node} has not answered in {PATIENCE:?}"))?
        .with_context(|| format!("no health from {node}; does ottla.http.listeners name it?"))?;
    println!("{}", response.body.trim_end());
    Ok(if response.status == 200 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
