//! A follower's connection to a leader, which does not wait long for a network that was cut.
//!
//! What is sent during a cut is sent again at ever longer intervals, and a connection whose other
//! end has gone meanwhile stays silent for ever. A new connection works as soon as the cut is over.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ottla_net::client::{ClientError, ClientOptions, Connection};
use ottla_net::watched::WatchedNetwork;
use ottla_net::{HostPort, Network};

/// While an attempt to connect takes longer than this, others are made beside it, each for as long.
const ATTEMPT: Duration = Duration::from_secs(2);

/// A connection, and whether anything comes in on it.
pub(super) struct Link {
    pub(super) connection: Connection,
    has_received: Arc<AtomicBool>,
}

impl Link {
    /// Connects. The first attempt has all the time that `options` give it, as the leader may only
    /// be slow.
    pub(super) async fn connect(
        network: &Arc<dyn Network>,
        address: &HostPort,
        options: ClientOptions,
    ) -> Result<Link, ClientError> {
        let further = async {
            tokio::time::sleep(ATTEMPT).await;
            loop {
                let attempt = Link::attempt(network, address, options.clone());
                if let Ok(ended) = tokio::time::timeout(ATTEMPT, attempt).await {
                    return ended;
                }
            }
        };
        tokio::select! {
            biased;
            ended = Link::attempt(network, address, options.clone()) => ended,
            ended = further => ended,
        }
    }

    async fn attempt(
        network: &Arc<dyn Network>,
        address: &HostPort,
        options: ClientOptions,
    ) -> Result<Link, ClientError> {
        let watched = WatchedNetwork { inner: Arc::clone(network), has_received: Arc::default() };
        let connection = Connection::connect(&watched, address, options).await?;
        Ok(Link { connection, has_received: watched.has_received })
    }

    /// Returns once no byte has come for `limit`, at the latest after twice that time. A large
    /// response on a narrow link is no silence.
    pub(super) async fn silence(&self, limit: Duration) {
        self.has_received.store(false, Ordering::Relaxed);
        loop {
            tokio::time::sleep(limit).await;
            if !self.has_received.swap(false, Ordering::Relaxed) {
                return;
            }
        }
    }
}
