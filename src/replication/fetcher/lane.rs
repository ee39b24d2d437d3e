//! One fetch under way, on a connection of its own: a long poll holds up every response behind it
//! on the same connection.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;

use super::Way;
use super::request::{
    Limits, OLDEST_FETCH, PartitionFetch, Portion, bounds_requests, fetch_request, listed_offset,
};
use super::session::Terms;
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
    pub(super) fn says_dead(&self) -> bool {
        match self {
            FetchError::Client(error) => {
                matches!(error, ClientError::Refused { .. } | ClientError::Closed { .. })
            }
            FetchError::NoAddress(_) | FetchError::TooOld(_) => false,
        }
    }
}

/// The response to a fetch, and its connection if it can be used again.
pub(super) struct Landed {
    pub(super) connection: Option<Connection>,
    pub(super) response: Result<FetchResponse, FetchError>,
}

/// A fetch under way.
pub(super) struct Flight {
    pub(super) asked: Arc<Vec<PartitionFetch>>,
    pub(super) since: Monotonic,
    is_incremental: bool,
    coming: BoxFuture<'static, Landed>,
}

/// The result of a fetch.
pub(super) struct Returned {
    pub(super) asked: Arc<Vec<PartitionFetch>>,
    /// True if partitions that the response does not mention are unchanged.
    pub(super) is_incremental: bool,
    pub(super) response: Result<FetchResponse, FetchError>,
}

/// A connection and the fetch under way on it.
#[derive(Default)]
pub(super) struct Lane {
    connection: Option<Connection>,
    flight: Option<Flight>,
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
    pub(super) fn launch(&mut self, way: &Arc<Way>, leader: NodeId, asked: Vec<PartitionFetch>) {
        let terms = Terms::without_session(asked.len());
        let max_wait = self.portion.max_wait(&way.context.options);
        self.launch_with(way, leader, asked, terms, max_wait);
    }

    /// Sends a fetch of a session.
    pub(super) fn launch_with(
        &mut self,
        way: &Arc<Way>,
        leader: NodeId,
        asked: Vec<PartitionFetch>,
        terms: Terms,
        max_wait: Duration,
    ) {
        let is_incremental = terms.is_incremental();
        let asked = Arc::new(asked);
        let connection = self.connection.take().filter(|connection| !connection.is_closed());
        let since = way.context.clock.monotonic();
        let limits = Limits { max_bytes: self.portion.max_bytes(&way.context.options), max_wait };
        let coming = fly(Arc::clone(way), leader, connection, Arc::clone(&asked), (terms, limits));
        self.flight = Some(Flight { asked, since, is_incremental, coming: Box::pin(coming) });
    }

    /// Waits for the fetch under way, or for ever if there is none. The future may be dropped.
    pub(super) async fn landing(&mut self) -> Returned {
        let Some(flight) = &mut self.flight else { return futures::future::pending().await };
        let landed = (&mut flight.coming).await;
        let (asked, is_incremental) = (Arc::clone(&flight.asked), flight.is_incremental);
        self.flight = None;
        self.connection = landed.connection;
        Returned { asked, is_incremental, response: landed.response }
    }

    /// Gives up the fetch under way, and closes its connection so that the leader stops waiting
    /// too.
    pub(super) fn abandon(&mut self) {
        if let Some(flight) = self.flight.take() {
            for asked in flight.asked.iter() {
                asked.partition.fetch_lost(&asked.ask, false);
            }
        }
    }

    /// Asks the leader for the start and the end of its log.
    pub(super) async fn locate(
        &mut self,
        node: NodeId,
        asked: &PartitionFetch,
    ) -> Result<(Offset, Offset), ErrorCode> {
        let connection = self.connection.as_ref().ok_or(ErrorCode::NetworkException)?;
        let mut bounds = [Offset::UNKNOWN; 2];
        for (request, bound) in bounds_requests(node, asked).iter().zip(&mut bounds) {
            let response = connection.call(request).await.map_err(|error| {
                tracing::warn!(%error, "cannot ask the leader for its log's bounds");
                ErrorCode::NetworkException
            })?;
            *bound = listed_offset(&response)?;
        }
        Ok((bounds[0], bounds[1]))
    }
}

async fn fly(
    way: Arc<Way>,
    leader: NodeId,
    connection: Option<Connection>,
    asked: Arc<Vec<PartitionFetch>>,
    (terms, limits): (Terms, Limits),
) -> Landed {
    let connection = match connection {
        Some(connection) => connection,
        None => match connect(&way, leader).await {
            Ok(connection) => connection,
            Err(error) => return Landed { connection: None, response: Err(error) },
        },
    };
    let response = fetch(&way, &connection, &asked, (&terms, limits)).await;
    let connection = response.is_ok().then_some(connection);
    Landed { connection, response }
}

async fn connect(way: &Way, leader: NodeId) -> Result<Connection, FetchError> {
    let options = &way.context.options;
    let address = way.address_of(leader).ok_or(FetchError::NoAddress(leader))?;
    let client = ClientOptions {
        client_id: format!("broker-{}-fetcher", way.context.node),
        connect_timeout: options.socket_timeout,
        request_timeout: options.socket_timeout + options.fetch_wait_max,
        ..ClientOptions::default()
    };
    Ok(Connection::connect(&*way.network, &address, client).await?)
}

async fn fetch(
    way: &Way,
    connection: &Connection,
    asked: &[PartitionFetch],
    (terms, limits): (&Terms, Limits),
) -> Result<FetchResponse, FetchError> {
    let version = connection.version_of::<FetchRequest>()?;
    if version < OLDEST_FETCH {
        return Err(FetchError::TooOld(version));
    }
    let request = fetch_request(&way.context, asked, terms, limits, version);
    Ok(connection.call_at(version, &request).await?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::HostPort;

    #[test]
    fn a_fetch_that_is_lost_with_its_session_makes_no_leader_suspect() {
        let says_dead = |error| FetchError::Client(error).says_dead();
        let address = || HostPort::new("leader", 9092);
        assert!(!says_dead(ClientError::SignedOut { address: address(), reason: String::new() }));
        assert!(says_dead(ClientError::Closed { address: address(), reason: String::new() }));
    }
}
