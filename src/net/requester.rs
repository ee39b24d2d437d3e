//! For whom a node sends requests to brokers: for the cluster itself, or for a user of HTTP.
//!
//! The node says so in the ApiVersions request with which each connection begins. That is only a
//! claim: the broker checks with every request that it comes from a node.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use ottla_protocol::ApiKey;
use ottla_protocol::messages::api_versions::ApiVersionsRequest;
use ottla_types::{Clock, Monotonic};

/// Whose requests a node's connection carries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Requester {
    /// The cluster's own work, which no quota limits.
    Cluster,
    /// A user whom the node has authenticated. That user's ACLs and quotas apply. The broker does not
    /// mute such a connection: that would cut one HTTP request in two, and hold acknowledgements back until
    /// their locks end. The node keeps to the [`Throttles`] instead.
    User { principal: Arc<str>, address: IpAddr },
}

impl Requester {
    /// Reads the claim of a request, if it has one.
    ///
    /// # Errors
    /// It names a user without an IP address.
    pub fn claimed_by(
        request: &ApiVersionsRequest,
    ) -> Result<Option<Requester>, std::net::AddrParseError> {
        if request.forwarded_principal.is_empty() {
            return Ok(request.is_cluster_work.then_some(Requester::Cluster));
        }
        let principal = request.forwarded_principal.as_str().into();
        Ok(Some(Requester::User { principal, address: request.forwarded_address.parse()? }))
    }

    pub(crate) fn claim_in(&self, request: &mut ApiVersionsRequest) {
        match self {
            Requester::Cluster => request.is_cluster_work = true,
            Requester::User { principal, address } => {
                request.forwarded_principal = (&**principal).into();
                request.forwarded_address = address.to_string().into();
            }
        }
    }
}

/// What all connections of a network have in common.
#[derive(Debug, Clone, Default)]
pub struct Caller {
    /// None for an ordinary client.
    pub requester: Option<Requester>,
    /// None if it ignores throttle times.
    pub throttles: Option<Arc<Throttles>>,
}

/// The throttle times that brokers gave one user, by API (KIP-219). They hold for all that user's connections.
#[derive(Debug)]
pub struct Throttles {
    clock: Arc<dyn Clock>,
    ends: Mutex<BTreeMap<ApiKey, Monotonic>>,
}

impl Throttles {
    /// The longest throttle time that a request waits for. Beyond it the request is refused.
    pub const MAX_WAIT: Duration = Duration::from_secs(5);

    pub fn new(clock: Arc<dyn Clock>) -> Throttles {
        Throttles { clock, ends: Mutex::default() }
    }

    pub(crate) fn note(&self, api: ApiKey, throttle_time: Duration) {
        let end = self.clock.monotonic().plus(throttle_time);
        let mut ends = self.ends.lock();
        ends.entry(by_quota(api)).and_modify(|known| *known = end.max(*known)).or_insert(end);
    }

    /// The time until requests of `api` may be sent again.
    pub fn remaining(&self, api: ApiKey) -> Duration {
        self.ends
            .lock()
            .get(&by_quota(api))
            .map_or(Duration::ZERO, |end| end.since(self.clock.monotonic()))
    }

    /// The time until all requests may be sent again.
    pub fn longest(&self) -> Duration {
        self.ends
            .lock()
            .values()
            .max()
            .map_or(Duration::ZERO, |end| end.since(self.clock.monotonic()))
    }

    /// Waits for the throttle time of `api`, however long it is.
    pub async fn wait(&self, api: ApiKey) {
        let remaining = self.remaining(api);
        if !remaining.is_zero() {
            tokio::time::sleep(remaining).await;
        }
    }

    /// Fails if `api` is throttled for longer than [`Throttles::MAX_WAIT`].
    pub fn check(&self, api: ApiKey) -> Result<(), OverQuota> {
        match self.remaining(api) {
            remaining if remaining > Throttles::MAX_WAIT => Err(OverQuota { api, remaining }),
            _ => Ok(()),
        }
    }

    /// Waits until a request may be sent.
    pub(crate) async fn admit(&self, api: ApiKey) -> Result<(), OverQuota> {
        match api {
            // Their callers wait between pages: half a page would be charged, and never shown.
            ApiKey::Produce | ApiKey::Fetch => return Ok(()),
            // Held back, it would lose its locks.
            ApiKey::AcknowledgeReceipts => return Ok(()),
            // A search goes on at the pace of its quota.
            ApiKey::SearchRecords => {}
            _ => self.check(api)?,
        }
        self.wait(api).await;
        Ok(())
    }
}

/// All that counts towards `consumer_byte_rate` has one throttle time.
fn by_quota(api: ApiKey) -> ApiKey {
    match api {
        ApiKey::ShareFetch | ApiKey::SearchRecords => ApiKey::Fetch,
        other => other,
    }
}

/// A request was not sent, because its user is throttled.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the quota is exceeded: {api:?} requests are throttled for another {} s", remaining.as_secs() + 1)]
pub struct OverQuota {
    api: ApiKey,
    remaining: Duration,
}
