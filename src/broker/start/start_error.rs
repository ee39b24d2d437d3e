//! The errors that keep a node from starting, each in one line that says what to do.

use std::path::PathBuf;

use ottla_config::ConfigError;
use ottla_controller::StartError as ControllerStartError;
use ottla_log::OpenError;
use ottla_net::HostPort;
use ottla_net::secure::TlsError;
use ottla_takeover::error::TakeoverError;

/// The reason why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The configuration is wrong.
    #[error("{0}")]
    Config(#[from] ConfigError),
    /// A listener cannot be bound.
    #[error("listener {name} cannot listen on {address}: {error}; {advice}")]
    Bind {
        /// The listener's name.
        name: String,
        /// The address that it should bind.
        address: HostPort,
        /// The system's error.
        error: std::io::Error,
        /// Advice to the user.
        advice: &'static str,
    },
    /// A data directory cannot be used.
    #[error("log directory {path}: {error}")]
    Directory {
        /// The directory.
        path: PathBuf,
        /// The reason.
        error: OpenError,
    },
    /// The directories belong to different clusters or nodes.
    #[error("{0}")]
    Directories(String),
    /// Kafka's directories cannot be taken over, or used any more.
    #[error(transparent)]
    Takeover(#[from] TakeoverError),
    /// The node's part of the quorum does not start.
    #[error("{0}")]
    Controller(#[from] ControllerStartError),
    /// The key store of a listener cannot be used.
    #[error("{0}")]
    Listener(String),
    /// The key store for connections to other nodes cannot be used.
    #[error("connections to other nodes: {0}")]
    Tls(#[from] TlsError),
    /// The store of tiered topics cannot be opened.
    #[error("{0}")]
    Store(String),
    /// Blocking work failed.
    #[error("{0}")]
    Blocking(String),
}

impl StartError {
    /// Makes the error of a listener that cannot be bound, with advice that fits it.
    pub(crate) fn bind(name: &str, address: &HostPort, error: std::io::Error) -> StartError {
        let advice = match error.kind() {
            std::io::ErrorKind::AddrInUse => {
                "stop what listens there (another broker?) or change the port in listeners"
            }
            std::io::ErrorKind::PermissionDenied => {
                "use a port from 1024 on, or run with the right to it"
            }
            std::io::ErrorKind::AddrNotAvailable => "use an address of this machine in listeners",
            _ => "check listeners",
        };
        StartError::Bind { name: name.to_owned(), address: address.clone(), error, advice }
    }
}
