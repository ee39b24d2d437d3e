//! `ottla broker`: one node of a cluster, from a `server.properties`.

use std::ffi::{OsStr, OsString};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{Context, anyhow, bail};
use clap::Args;
use rustix::process::{getpid, kill_process};
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tracing_subscriber::util::SubscriberInitExt;

use crate::container;
use ottla_broker::Server;
use ottla_broker::health::Health;
use ottla_config::BrokerConfig;
use ottla_config::{kafka_environment, misspelt};
use ottla_http::server::BoundHttp;
use ottla_http::{HttpServer, Node};
use ottla_net::HostPort;
use ottla_node::logging::log_lines::{LogFormat, LogLines, WINDOW};
use ottla_node::logging::loggers;
use ottla_node::logging::loggers::DEFAULT_DIRECTIVES;
use ottla_node::logging::loggers::Loggers;
use ottla_node::open_files;
use ottla_node::seams::Seams;
use ottla_storage::read_text;
use ottla_types::clock::SystemClock;

/// Flag that ties a broker started by `ottla dev` to it: the broker stops when `ottla dev` ends.
pub(super) const STOP_WITH_STDIN: &str = "stop-with-stdin";

/// Run one node of a cluster
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Each key of the file can also be set by a variable: OTTLA_LOG_DIRS stands for log.dirs."
)]
pub struct BrokerArgs {
    /// The server.properties file
    #[arg(long, value_name = "FILE", required_unless_present_any = ["file", "kafka_environment"])]
    config: Option<PathBuf>,
    /// The server.properties file, as kafka-server-start.sh takes it
    #[arg(value_name = "FILE", conflicts_with = "config", hide = true)]
    file: Option<PathBuf>,
    /// Replaces one key of the file; may be given several times
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<OsString>,
    /// Take the place of Kafka's container: read the KAFKA_ variables and mounted files of the images of Apache,
    /// Confluent and Bitnami, and fill in what a node by itself lacks
    #[arg(long)]
    kafka_environment: bool,
    /// Stop as on SIGTERM when stdin, a pipe, closes
    #[arg(long = STOP_WITH_STDIN, hide = true)]
    stop_with_stdin: bool,
}

pub(super) async fn run(args: BrokerArgs) -> anyhow::Result<ExitCode> {
    let path = args.config.as_deref().or(args.file.as_deref());
    // Nothing is logged before this: errors in the configuration are printed as the command's own.
    let mut config = match args.kafka_environment {
        true => read_in_container(path, &args.overrides)?,
        false => read(path.context("--config is missing")?, &args.overrides)?,
    };
    let misread = config.use_misread_directories();
    if args.kafka_environment {
        container::check_writable(&config)?;
    }
    let format = LogFormat::named(config.values.get("ottla.log.format").unwrap_or_default());
    let lines = LogLines::new(format, Arc::new(SystemClock::new()));
    let loggers = init_logging(&lines)?;
    for line in misread {
        tracing::warn!("{line}");
    }
    for (variable, meant) in
        misspelt(std::env::vars_os().filter_map(|(name, _)| name.into_string().ok()))
    {
        tracing::warn!(
            "{variable} is no variable of Ottla's and is ignored; did you mean {meant}?"
        );
    }
    tokio::spawn(write_held_periodically(lines.clone()));
    if args.stop_with_stdin {
        let stdin = pipe_of_stdin()?;
        tokio::spawn(terminate_with(stdin));
    }
    let ended = start(config, loggers, args.kafka_environment).await;
    write_held(&lines, true);
    ended
}

/// Writes the summary lines of repeated log messages, for as long as the process lives.
async fn write_held_periodically(lines: LogLines) {
    loop {
        tokio::time::sleep(WINDOW).await;
        write_held(&lines, false);
    }
}

fn write_held(lines: &LogLines, all: bool) {
    let held = lines.take_held(all);
    if !held.is_empty() {
        // If stderr is closed, the error cannot be reported anywhere.
        let _ = std::io::stderr().write_all(held.as_bytes());
    }
}

/// Runs the node until a signal stops it cleanly or it fails for good. A second signal ends it at
/// once.
async fn start(
    config: BrokerConfig,
    loggers: Loggers,
    in_container: bool,
) -> anyhow::Result<ExitCode> {
    let node_id = config.node_id;
    let mut signals = Signals::new()?;
    open_files::raise_limit();
    let seams = Seams::of_this_machine().context("no thread for blocking work can be started")?;
    let seams = Seams { loggers: Arc::new(loggers), ..seams };
    let scheme = if config.http.tls.is_some() { "https" } else { "http" };
    let http = BoundHttp::bind(&*seams.network, &config.http).await?;
    let consoles: Vec<HostPort> = http.addresses().collect();
    let http = http.serve(Health::of_start(&config));
    let clock = Arc::clone(&seams.clock);
    let server = tokio::select! {
        biased;
        name = signals.next() => {
            tracing::info!("{name} before the start was over");
            return Ok(ExitCode::SUCCESS);
        }
        server = Server::start(config, seams) => server?,
    };
    for (name, address) in server.listeners() {
        tracing::info!("listener {name} at {address}");
    }
    http.hand_over(Node::of(&server, clock)?);
    for address in consoles {
        tracing::info!("console at {scheme}://{address}");
    }
    if in_container {
        let ready = server.ready();
        tokio::spawn(async move {
            ready.await;
            container::announce_readiness(node_id);
        });
    }
    let failure = tokio::select! {
        biased;
        reason = server.failed() => Some(reason),
        name = signals.next() => {
            tracing::info!("{name}: stopping");
            None
        }
    };
    tokio::select! {
        biased;
        name = signals.next() => {
            tracing::warn!("{name} again: stopping at once");
            Ok(ExitCode::FAILURE)
        }
        () = stop(server, http) => match failure {
            Some(reason) => bail!(reason),
            None => Ok(ExitCode::SUCCESS),
        },
    }
}

/// Stops HTTP last, so that the node's health can be queried until it has stopped.
async fn stop(server: Server, http: HttpServer) {
    http.end_consumers().await;
    server.stop().await;
    http.stop().await;
}

/// The signals that end a node.
struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    fn new() -> anyhow::Result<Signals> {
        let hear = |kind| signal(kind).context("signals cannot be heard");
        Ok(Signals {
            terminate: hear(SignalKind::terminate())?,
            interrupt: hear(SignalKind::interrupt())?,
        })
    }

    async fn next(&mut self) -> &'static str {
        tokio::select! {
            biased;
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}

/// All errors in a configuration, one per line.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.join("\n"))]
pub(super) struct WrongConfig(pub(super) Vec<String>);

/// Loads the configuration of a node that may have run before, from its file, the environment and
/// `--override`s.
pub(super) fn load(path: &Path, overrides: &[impl AsRef<OsStr>]) -> anyhow::Result<BrokerConfig> {
    let mut config = read(path, overrides)?;
    config.use_misread_directories();
    Ok(config)
}

/// As [`load`], with the environment of Kafka's images.
pub(super) fn load_in_container(
    path: Option<&Path>,
    overrides: &[impl AsRef<OsStr>],
) -> anyhow::Result<BrokerConfig> {
    let mut config = read_in_container(path, overrides)?;
    config.use_misread_directories();
    Ok(config)
}

fn read_in_container(
    path: Option<&Path>,
    overrides: &[impl AsRef<OsStr>],
) -> anyhow::Result<BrokerConfig> {
    let loaded = kafka_environment::load(&container::this_one(), path, &read_overrides(overrides)?);
    loaded.map_err(|faults| WrongConfig(faults).into())
}

fn read_overrides(overrides: &[impl AsRef<OsStr>]) -> anyhow::Result<Vec<(String, String)>> {
    overrides.iter().map(|pair| read_override(pair.as_ref())).collect()
}

fn read(path: &Path, overrides: &[impl AsRef<OsStr>]) -> anyhow::Result<BrokerConfig> {
    let overrides = read_overrides(overrides)?;
    let text = read_text(path).with_context(|| {
        format!("cannot read the configuration {}; cluster-configs/ has examples", path.display())
    })?;
    BrokerConfig::load(&text, &overrides, |name| std::env::var_os(name))
        .map_err(|error| WrongConfig(error.in_file(&path.display().to_string())).into())
}

fn read_override(pair: &OsStr) -> anyhow::Result<(String, String)> {
    let Some(text) = pair.to_str() else {
        bail!("--override {}: it is no valid UTF-8", pair.display());
    };
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => {
            Ok((key.trim().to_owned(), value.trim().to_owned()))
        }
        _ => bail!("--override takes KEY=VALUE, not '{text}'"),
    }
}

fn pipe_of_stdin() -> anyhow::Result<pipe::Receiver> {
    use std::os::fd::AsFd;
    let stdin = std::io::stdin().as_fd().try_clone_to_owned().context("cannot share stdin")?;
    pipe::Receiver::from_owned_fd(stdin).context("stdin is not a pipe")
}

/// Sends this process a SIGTERM when the pipe closes, so that there is only one way to stop.
async fn terminate_with(mut stdin: pipe::Receiver) {
    let mut ignored = [0; 64];
    // Only the end of the pipe matters, and an error counts as the end.
    while stdin.read(&mut ignored).await.is_ok_and(|count| count > 0) {}
    if let Err(error) = kill_process(getpid(), rustix::process::Signal::TERM) {
        tracing::error!("cannot stop after the end of stdin: {error}");
    }
}

/// Sets up logging of `lines` to stderr. `OTTLA_LOG` or `RUST_LOG` select what is logged, by
/// default everything from INFO up. The selection can be changed while the node runs. An invalid
/// `RUST_LOG` is ignored, because it may be meant for other programs.
fn init_logging(lines: &LogLines) -> anyhow::Result<Loggers> {
    let is_terminal = std::io::IsTerminal::is_terminal(&std::io::stderr());
    let with = |directives: &str| {
        Loggers::subscriber(directives, lines.clone(), std::io::stderr, is_terminal)
    };
    if let Some(directives) = std::env::var_os("OTTLA_LOG") {
        let directives = directives
            .into_string()
            .map_err(|bytes| anyhow!("OTTLA_LOG={}: it is no valid UTF-8", bytes.display()))?;
        loggers::judge(&directives).map_err(|why| anyhow!("OTTLA_LOG={directives}: {why}"))?;
    }
    let (subscriber, loggers) = ["OTTLA_LOG", "RUST_LOG"]
        .iter()
        .filter_map(|variable| std::env::var(variable).ok())
        .find_map(|directives| with(&directives).ok())
        .map_or_else(|| with(DEFAULT_DIRECTIVES), Ok)
        .map_err(anyhow::Error::msg)?;
    subscriber.try_init().context("the log cannot be set up")?;
    Ok(loggers)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::dev::plan::{FirstPorts, Plan};

    #[test]
    fn override_flag_takes_key_value_pairs_in_utf8() {
        let pair = |key: &str, value: &str| Some((key.to_owned(), value.to_owned()));
        for (text, expected) in [
            ("node.id=1", pair("node.id", "1")),
            ("listeners=A://h:1,B://h:2", pair("listeners", "A://h:1,B://h:2")),
            ("a=b=c", pair("a", "b=c")),
            ("node.id", None),
            ("=1", None),
        ] {
            assert_eq!(read_override(OsStr::new(text)).ok(), expected, "{text}");
        }
        let latin = std::os::unix::ffi::OsStrExt::from_bytes(b"log.dirs=/J\xfcrgen");
        let error = read_override(latin).unwrap_err().to_string();
        assert_eq!(error, "--override log.dirs=/J\u{fffd}rgen: it is no valid UTF-8");
    }

    #[test]
    fn properties_written_by_dev_load_as_broker_config() {
        let directory = tempfile::tempdir().unwrap();
        for count in [1, 3, 4] {
            let plan = Plan::new(count, directory.path(), FirstPorts::at(9092)).unwrap();
            for broker in &plan.brokers {
                let text = plan.properties(broker);
                BrokerConfig::load(&text, &[], |_| None)
                    .unwrap_or_else(|error| panic!("{error}\n{text}"));
            }
        }
    }
}
