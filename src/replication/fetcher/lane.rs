//! One fetch under way, on a connection of its own: a long poll holds up every response behind it
//! on the same connection.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;

use super::Peers;
use super::request::{
    Limits, OLDEST_FETCH, PartitionFetch, Portion, bounds_requests, fetch_request, listed_offset,
};
use super::session::SessionFields;
use crate::net::client::{ClientError, ClientOptions, Connection};
use crate::protocol::messages::fetch::{FetchRequest, FetchResponse};
use crate::types::{ErrorCode, Monotonic, NodeId, Offset};

/// The reason why a fetch failed as a whole.
#[derive(Debug, thiserror::Error)]
pub(super) enum FetchError {
    #[error("broker {0} has no address on the inter-broker listener")]
    NoAddress(NodeId),
    #[error("it serves Fetch up to version {0} only")]
    TooOld(i16),
    #[error(transparent)]
    Client(#[from] ClientError),
}

impl FetchError {
    /// True if the error suggests that the leader's process is gone. Silence does not.
    pub(super) fn suggests_dead_leader(&self) -> bool {
        match self {
            FetchError::Client(error) => {
                matches!(error, ClientError::Refused { .. } | ClientError::Closed { .. })
            }
            FetchError::NoAddress(_) | FetchError::TooOld(_) => false,
        }
    }
}

/// The response to a fetch, and its connection if it can be used again.
pub(super) struct FetchReply {
    pub(super) connection: Option<Connection>,
    pub(super) response: Result<FetchResponse, FetchError>,
}

/// A fetch under way.
pub(super) struct InFlightFetch {
    pub(super) fetches: Arc<Vec<PartitionFetch>>,
    pub(super) since: Monotonic,
    is_incremental: bool,
    coming: BoxFuture<'static, FetchReply>,
}

/// The result of a fetch.
pub(super) struct CompletedFetch {
    pub(super) fetches: Arc<Vec<PartitionFetch>>,
    /// True if partitions that the response does not mention are unchanged.
    pub(super) is_incremental: bool,
    pub(super) response: Result<FetchResponse, FetchError>,
}

/// A connection and the fetch under way on it.
#[derive(Default)]
pub(super) struct Lane {
    connection: Option<Connection>,
    flight: Option<InFlightFetch>,
    pub(super) portion: Portion,
}

impl Lane {
    /// A lane for replicas that catch up.
    pub(super) fn in_small_portions() -> Lane {
        Lane { portion: Portion::Small, ..Lane::default() }
    }

    pub(super) fn is_free(&self) -> bool {
        self.flight.is_none()
    }

    /// The time when the fetch under way was sent.
    pub(super) fn busy_since(&self) -> Option<Monotonic> {
        self.flight.as_ref().map(|flight| flight.since)
    }

    /// Sends a fetch of these partitions alone.
    pub(super) fn launch(
        &mut self,
        peers: &Arc<Peers>,
        leader: NodeId,
        fetches: Vec<PartitionFetch>,
    ) {
        let session_fields = SessionFields::without_session(fetches.len());
        let max_wait = self.portion.max_wait(&peers.context.options);
        self.launch_with(peers, leader, fetches, session_fields, max_wait);
    }

    /// Sends a fetch of a session.
    pub(super) fn launch_with(
        &mut self,
        peers: &Arc<Peers>,
        leader: NodeId,
        fetches: Vec<PartitionFetch>,
        session_fields: SessionFields,
        max_wait: Duration,
    ) {
        let is_incremental = session_fields.is_incremental();
        let fetches = Arc::new(fetches);
        let connection = self.connection.take().filter(|connection| !connection.is_closed());
        let since = peers.context.clock.monotonic();
        let limits = Limits { max_bytes: self.portion.max_bytes(&peers.context.options), max_wait };
        let coming = connect_and_fetch(
            Arc::clone(peers),
            leader,
            connection,
            Arc::clone(&fetches),
            (session_fields, limits),
        );
        self.flight =
            Some(InFlightFetch { fetches, since, is_incremental, coming: Box::pin(coming) });
    }

    /// Waits for the fetch under way, or for ever if there is none. The future may be dropped.
    pub(super) async fn completion(&mut self) -> CompletedFetch {
        let Some(flight) = &mut self.flight else { return futures::future::pending().await };
        let done = (&mut flight.coming).await;
        let (fetches, is_incremental) = (Arc::clone(&flight.fetches), flight.is_incremental);
        self.flight = None;
        self.connection = done.connection;
        CompletedFetch { fetches, is_incremental, response: done.response }
    }

    /// Gives up the fetch under way, and closes its connection so that the leader stops waiting
    /// too.
    pub(super) fn abandon(&mut self) {
        if let Some(flight) = self.flight.take() {
            for fetch in flight.fetches.iter() {
                fetch.partition.fetch_lost(&fetch.params, false);
            }
        }
    }

    /// Asks the leader for the start and the end of its log.
    pub(super) async fn locate(
        &mut self,
        node: NodeId,
        fetch: &PartitionFetch,
    ) -> Result<(Offset, Offset), ErrorCode> {
        let connection = self.connection.as_ref().ok_or(ErrorCode::NetworkException)?;
        let mut bounds = [Offset::UNKNOWN; 2];
        for (request, bound) in bounds_requests(node, fetch).iter().zip(&mut bounds) {
            let response = connection.call(request).await.map_err(|error| {
                tracing::warn!(%error, "cannot ask the leader for its log's bounds");
                ErrorCode::NetworkException
            })?;
            *bound = listed_offset(&response)?;
        }
        Ok((bounds[0], bounds[1]))
    }
}

async fn connect_and_fetch(
    peers: Arc<Peers>,
    leader: NodeId,
    connection: Option<Connection>,
    fetches: Arc<Vec<PartitionFetch>>,
    (session_fields, limits): (SessionFields, Limits),
) -> FetchReply {
    let connection = match connection {
        Some(connection) => connection,
        None => match connect(&peers, leader).await {
            Ok(connection) => connection,
            Err(error) => return FetchReply { connection: None, response: Err(error) },
        },
    };
    let response = fetch(&peers, &connection, &fetches, (&session_fields, limits)).await;
    let connection = response.is_ok().then_some(connection);
    FetchReply { connection, response }
}

async fn connect(peers: &Peers, leader: NodeId) -> Result<Connection, FetchError> {
    let options = &peers.context.options;
    let address = peers.address_of(leader).ok_or(FetchError::NoAddress(leader))?;
    let client = ClientOptions {
        client_id: format!("broker-{}-fetcher", peers.context.node),
        connect_timeout: options.socket_timeout,
        request_timeout: options.socket_timeout + options.fetch_wait_max,
        ..ClientOptions::default()
    };
    Ok(Connection::connect(&*peers.network, &address, client).await?)
}

async fn fetch(
    peers: &Peers,
    connection: &Connection,
    fetches: &[PartitionFetch],
    (session_fields, limits): (&SessionFields, Limits),
) -> Result<FetchResponse, FetchError> {
    let version = connection.version_of::<FetchRequest>()?;
    if version < OLDEST_FETCH {
        return Err(FetchError::TooOld(version));
    }
    let request = fetch_request(&peers.context, fetches, session_fields, limits, version);
    Ok(connection.call_at(version, &request).await?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::HostPort;

    #[test]
    fn fetch_lost_by_sign_out_does_not_make_leader_suspect() {
        let suggests_dead_leader = |error| FetchError::Client(error).suggests_dead_leader();
        let address = || HostPort::new("leader", 9092);
        assert!(!suggests_dead_leader(ClientError::SignedOut {
            address: address(),
            reason: String::new()
        }));
        assert!(suggests_dead_leader(ClientError::Closed {
            address: address(),
            reason: String::new()
        }));
    }
}
