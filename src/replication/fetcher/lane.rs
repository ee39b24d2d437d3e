//! One fetch under way, on a connection of its own: a long poll holds up every response behind it
//! on the same connection.

use std::sync::Arc;
use std::time::Duration;

use super::Peers;
use super::link::Link;
use super::request::{
    Limits, OLDEST_FETCH, PartitionFetch, Portion, bounds_requests, fetch_request, listed_offset,
};
use super::session::SessionFields;
use ottla_net::client::{ClientError, ClientOptions, Connection};
use ottla_net::when_woken::WhenWoken;
use ottla_protocol::messages::fetch::{FetchRequest, FetchResponse};
use ottla_types::{ErrorCode, Monotonic, NodeId, Offset};

/// Keeps the factor from overflowing. `replica.socket.timeout.ms` ends a fetch long before.
const MOST_DOUBLINGS: u32 = 20;

/// The reason why a fetch failed as a whole.
#[derive(Debug, thiserror::Error)]
pub(super) enum FetchError {
    #[error("broker {0} has no address on the inter-broker listener")]
    NoAddress(NodeId),
    #[error("it serves Fetch up to version {0} only")]
    TooOld(i16),
    #[error("nothing has come from it for {0:?}")]
    Silent(Duration),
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
            FetchError::NoAddress(_) | FetchError::TooOld(_) | FetchError::Silent(_) => false,
        }
    }
}

/// The response to a fetch, and its connection if it can be used again.
pub(super) struct FetchReply {
    link: Option<Link>,
    response: Result<FetchResponse, FetchError>,
    /// True if the response came within the shortest time that a leader may be silent.
    was_prompt: bool,
}

/// A fetch under way.
pub(super) struct InFlightFetch {
    pub(super) fetches: Arc<Vec<PartitionFetch>>,
    pub(super) since: Monotonic,
    is_incremental: bool,
    coming: WhenWoken<FetchReply>,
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
    link: Option<Link>,
    flight: Option<InFlightFetch>,
    /// The fetches that were given up for silence since the last prompt response. Each doubles the
    /// time that the next one gets, so a leader that is only slow is heard in the end.
    silences: u32,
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
        let link = self.link.take().filter(|link| !link.connection.is_closed());
        let since = peers.context.clock.monotonic();
        let limits = Limits { max_bytes: self.portion.max_bytes(&peers.context.options), max_wait };
        let coming = connect_and_fetch(
            Arc::clone(peers),
            leader,
            (link, self.silences),
            Arc::clone(&fetches),
            (session_fields, limits),
        );
        let coming = WhenWoken::new(Box::pin(coming));
        self.flight = Some(InFlightFetch { fetches, since, is_incremental, coming });
    }

    /// Waits for the fetch under way, or for ever if there is none. The future may be dropped.
    pub(super) async fn completion(&mut self) -> CompletedFetch {
        let Some(flight) = &mut self.flight else { return futures::future::pending().await };
        let done = (&mut flight.coming).await;
        let (fetches, is_incremental) = (Arc::clone(&flight.fetches), flight.is_incremental);
        self.flight = None;
        self.link = done.link;
        if done.was_prompt {
            self.silences = 0;
        } else if matches!(done.response, Err(FetchError::Silent(_))) {
            self.silences = self.silences.saturating_add(1);
        }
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

    /// Closes the connection, unless a fetch is under way on it.
    pub(super) fn close_if_idle(&mut self) {
        self.link = None;
    }

    /// Asks the leader for the start and the end of its log.
    pub(super) async fn locate(
        &mut self,
        node: NodeId,
        fetch: &PartitionFetch,
    ) -> Result<(Offset, Offset), ErrorCode> {
        let connection = &self.link.as_ref().ok_or(ErrorCode::NetworkException)?.connection;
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
    (link, silences): (Option<Link>, u32),
    fetches: Arc<Vec<PartitionFetch>>,
    (session_fields, limits): (SessionFields, Limits),
) -> FetchReply {
    let link = match link {
        Some(link) => link,
        // Boxed, or every fetch would allocate and copy the room for it.
        None => match Box::pin(connect(&peers, leader)).await {
            Ok(link) => link,
            Err(error) => {
                return FetchReply { link: None, response: Err(error), was_prompt: false };
            }
        },
    };
    let (clock, shortest) = (&peers.context.clock, peers.context.options.fetch_silence);
    let silence = limits.max_wait + shortest.saturating_mul(1 << silences.min(MOST_DOUBLINGS));
    let (sent, prompt) = (clock.monotonic(), limits.max_wait + shortest);
    let response = tokio::select! {
        biased;
        response = fetch(&peers, &link.connection, &fetches, (&session_fields, limits)) => response,
        () = link.silence(silence) => Err(FetchError::Silent(silence)),
    };
    let was_prompt = response.is_ok() && clock.monotonic().since(sent) < prompt;
    FetchReply { link: response.is_ok().then_some(link), response, was_prompt }
}

async fn connect(peers: &Peers, leader: NodeId) -> Result<Link, FetchError> {
    let options = &peers.context.options;
    let address = peers.address_of(leader).ok_or(FetchError::NoAddress(leader))?;
    let client = ClientOptions {
        client_id: format!("broker-{}-fetcher", peers.context.node),
        connect_timeout: options.socket_timeout,
        request_timeout: options.socket_timeout + options.fetch_wait_max,
        expected_broker: peers.image().cluster_id.clone().zip(Some(leader)),
        ..ClientOptions::default()
    };
    Ok(Link::connect(&peers.network, &address, client).await?)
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
    use ottla_net::HostPort;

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
