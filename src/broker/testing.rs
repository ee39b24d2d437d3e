//! A whole node in memory, for tests.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::time::Duration;

use crate::Server;
use crate::metrics::MetricsProbe;
use crate::start::start_error::StartError;
use ottla_config::BrokerConfig;
use ottla_controller::lifecycle::BrokerState;
use ottla_log::OpenError;
use ottla_net::HostPort;
use ottla_net::client::{ClientOptions, Connection};
use ottla_node::seams::Seams;
use ottla_node::testing::{CONFIG, seams};
use ottla_types::testing::until;

/// The longest that any step may take, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// Waits for the directory's lock: the aborted tasks of a server that has just stopped may still hold it.
pub async fn start_server(seams: &Seams, config: &str) -> Server {
    until("the directory's lock", async || {
        let config = BrokerConfig::load(config, &[], |_| None).unwrap();
        match Server::start(config, seams.clone()).await {
            Err(StartError::Directory { error: OpenError::Locked(_), .. }) => None,
            started => Some(started.unwrap()),
        }
    })
    .await
}

/// A node that is a whole cluster.
pub struct Node {
    pub seams: Seams,
    server: Server,
}

impl Node {
    /// Starts a node, and waits until it is in service.
    pub async fn start() -> Node {
        Node::start_on(seams()).await
    }

    /// Starts a node on this machine, and waits until it is in service.
    pub async fn start_on(seams: Seams) -> Node {
        Node::start_with(seams, "").await
    }

    /// Does the same with more settings.
    pub async fn start_with(seams: Seams, settings: &str) -> Node {
        Node::start_from(seams, &format!("{CONFIG}{settings}")).await
    }

    /// Starts a node with this configuration, and waits until it is in service.
    pub async fn start_from(seams: Seams, config: &str) -> Node {
        let server = start_server(&seams, config).await;
        let mut state = server.broker_state().unwrap();
        let running = state.wait_for(|state| matches!(state, BrokerState::Running(_)));
        tokio::time::timeout(PATIENCE, running).await.expect("waited for service").unwrap();
        Node { seams, server }
    }

    pub fn server(&self) -> &Server {
        &self.server
    }

    /// Connects a client to the node.
    pub async fn connect(&self) -> Connection {
        let address = HostPort::new("1", 9092);
        Connection::connect(&*self.seams.network, &address, ClientOptions::default()).await.unwrap()
    }

    pub fn metrics(&self) -> MetricsProbe {
        self.server.metrics_probe()
    }

    /// Returns why the node has to stop, once it has to.
    pub async fn failed(&self) -> String {
        tokio::time::timeout(PATIENCE, self.server.failed()).await.expect("waited for a failure")
    }

    /// Stops the node, with everything that it runs.
    pub async fn stop(self) {
        self.server.stop().await;
    }
}
