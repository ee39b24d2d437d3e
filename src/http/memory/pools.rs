//! The memory of a node's HTTP clients, by what it is for. The pools are apart because a request
//! keeps a part of one while it waits for `responses`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::error::ApiError;
use crate::rights::UserRights;
use ottla_client::memory::{ConsumerMemory, Pool, Pressure, Reservation};

const REQUEST_BYTES: usize = 16 << 20;
const RESPONSE_BYTES: usize = 40 << 20;
const FETCH_BYTES: usize = 24 << 20;
/// Each reserves a MiB of `FETCH_BYTES`.
const LONG_POLLS: usize = 12;
/// The searches and exports that run at a time. Each reads a few MiB ahead of its client.
const SCANS: usize = 8;
/// Those of a throttled user last long.
const SCANS_OF_ONE_USER: usize = SCANS / 2;
const SCAN_BYTES: usize = 4 << 20;
/// The responses of one route that are made at a time. Their size is known only afterwards.
const TURNS: usize = 3;
/// The longest wait for memory. It ends before the connection counts as silent.
const MAX_WAIT: Duration = Duration::from_secs(40);

#[derive(Debug)]
pub(crate) struct Memory {
    pub pressure: Arc<Pressure>,
    /// The bodies of requests.
    pub requests: Arc<Pool>,
    /// Responses until they are written, and what they are made of.
    pub responses: Arc<Pool>,
    pub consumers: Arc<ConsumerMemory>,
    scans: Arc<Pool>,
    /// By principal.
    scan_turns: Mutex<BTreeMap<String, Arc<Pool>>>,
    /// By route, so that one whose brokers do not answer holds up no other.
    turns: Mutex<BTreeMap<String, Arc<Pool>>>,
}

impl Default for Memory {
    fn default() -> Memory {
        let pressure = Arc::default();
        let responses = Pool::of_bytes(RESPONSE_BYTES, &pressure);
        Memory {
            requests: Pool::of_bytes(REQUEST_BYTES, &pressure),
            consumers: Arc::new(ConsumerMemory {
                fetched: Pool::of_bytes(FETCH_BYTES, &pressure),
                long_polls: Semaphore::new(LONG_POLLS),
                unpacking: Pool::of_turns(1),
                unpacked: Arc::clone(&responses),
                pressure: Arc::clone(&pressure),
            }),
            scans: Pool::of_bytes(SCANS * SCAN_BYTES, &pressure),
            scan_turns: Mutex::default(),
            turns: Mutex::default(),
            responses,
            pressure,
        }
    }
}

impl Memory {
    /// Waits for a turn of `route`, and then for `size_bytes` to make a response with.
    pub async fn turn(&self, route: &str, size_bytes: usize) -> Result<[Reservation; 2], ApiError> {
        let new = || Pool::of_turns(TURNS);
        let turns = Arc::clone(self.turns.lock().entry(route.to_owned()).or_insert_with(new));
        in_time(async { [turns.reserve(1).await, self.responses.reserve(size_bytes).await] }).await
    }

    /// Waits for the memory of a search or an export.
    pub async fn scan(&self, user: &UserRights) -> Result<[Reservation; 2], ApiError> {
        let turns = {
            let most = if user.rights().is_some() { SCANS_OF_ONE_USER } else { usize::MAX };
            let mut all = self.scan_turns.lock();
            all.retain(|_, turns| Arc::strong_count(turns) > 1);
            Arc::clone(
                all.entry(user.principal().to_owned()).or_insert_with(|| Pool::of_turns(most)),
            )
        };
        in_time(async { [turns.reserve(1).await, self.scans.reserve(SCAN_BYTES).await] }).await
    }
}

/// Limits a wait for memory.
pub(crate) async fn in_time<T>(waiting: impl Future<Output = T>) -> Result<T, ApiError> {
    tokio::time::timeout(MAX_WAIT, waiting).await.map_err(|_| {
        let message = "other requests take all the memory that this node has for HTTP: try again, \
                       or ask another node";
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "TOO_BUSY", message)
    })
}
