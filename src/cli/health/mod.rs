//! `ottla health`: asks a node whether it is ready, for container engines and scripts.
//!
//! - [`security`]: what stands open

mod security;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::Args;

use crate::connection::NodesArgs;
use crate::dev::plan::{DEFAULT_DIRECTORY, first_console};
use ottla_config::http::parse_address;
use ottla_net::fetch;
use ottla_net::secure::SecureNetwork;
use ottla_net::transport::{Network, TcpNetwork};

/// Where a node listens by default.
const DEFAULT_URL: &str = "http://127.0.0.1:8080";
/// The longest wait for an answer.
const PATIENCE: Duration = Duration::from_secs(3);

/// Say whether a node is ready: exit status 0 if so, else 1
#[derive(Debug, Clone, Args)]
pub struct HealthArgs {
    /// One of the node's ottla.http.listeners [default: broker 1 of the 'ottla dev' in ./ottla-data, or else
    /// http://127.0.0.1:8080]
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// Ask broker 1 of the 'ottla dev' that has this --data-dir
    #[arg(long, value_name = "DIR", conflicts_with_all = ["url", "security"])]
    data_dir: Option<PathBuf>,
    /// List the cluster's security problems instead; exit status 1 if there are any
    #[arg(long)]
    security: bool,
    /// Print the problems as JSON. The answer of a node is JSON in any case
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    nodes: NodesArgs,
}

/// Prints the node's answer.
pub(super) async fn run(args: HealthArgs) -> anyhow::Result<ExitCode> {
    if args.security {
        return security::run(&args.nodes, args.json).await;
    }
    let (url, of_dev) = find_node(&args)?;
    let source = of_dev.map_or("--url".to_owned(), |it| it.display().to_string());
    let node = parse_address(&url).map_err(|why| anyhow!("{source}: {why}"))?;
    if args.nodes.names_nodes() && args.url.is_none() {
        eprintln!(
            "Asking {node}: --url names another node. A bootstrap address counts only with --security"
        );
    }
    let silent = || match of_dev {
        Some(_) => format!(
            "no health from {node}, broker 1 of the 'ottla dev' in {source}; start that, or name \
             another node with --url"
        ),
        None => format!("no health from {node}; does ottla.http.listeners name it?"),
    };
    let mut network: Arc<dyn Network> = Arc::new(TcpNetwork);
    if url.starts_with("https:") {
        let trust = args.nodes.tls()?;
        network = SecureNetwork::of_program(network, &trust)?;
    }
    let request = fetch::get(&*network, &node, "/readyz");
    let response = tokio::time::timeout(PATIENCE, request)
        .await
        .with_context(|| format!("{node} has not answered in {PATIENCE:?}"))?
        .with_context(silent)?;
    println!("{}", response.body.trim_end());
    Ok(if response.status == 200 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns the node's URL, and the directory of `ottla dev` if it was found there.
fn find_node(args: &HealthArgs) -> anyhow::Result<(String, Option<&Path>)> {
    if let Some(url) = &args.url {
        return Ok((url.clone(), None));
    }
    let directory = args.data_dir.as_deref().unwrap_or(Path::new(DEFAULT_DIRECTORY));
    match first_console(directory)? {
        Some(url) => Ok((url, Some(directory))),
        None if args.data_dir.is_none() => Ok((DEFAULT_URL.to_owned(), None)),
        None => bail!(
            "{} holds no cluster of 'ottla dev': give the --data-dir that it was started with, or a --url",
            directory.display()
        ),
    }
}
