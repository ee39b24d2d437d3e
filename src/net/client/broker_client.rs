//! Sends requests to one broker, over as many connections as it takes for none to wait behind another
//! API's.
//!
//! Responses leave a connection in the order of its requests. So a request never ends if its response
//! depends on a later one: a change of a schema is decided once the broker has fetched those before it,
//! for which it may use this very client. Therefore a connection carries the requests of one API at a
//! time. Requests of the same API do not need each other, and share a connection, but for long polls.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::client::{ClientError, ClientOptions, Connection};
use crate::transport::{HostPort, Network};
use ottla_protocol::ApiKey;
use ottla_protocol::codec::Request;

/// A connection, and the API whose requests it carries; none while it is one long poll's.
#[derive(Debug)]
struct Carrier {
    api: Option<ApiKey>,
    /// Others hold it while they send.
    connection: Arc<Connection>,
}

impl Carrier {
    /// True if a request is sent on it, or has no response yet.
    fn is_in_use(&self) -> bool {
        let is_free = Arc::strong_count(&self.connection) == 1 && self.connection.is_idle();
        !is_free && !self.connection.is_closed()
    }
}

/// The connections to one broker.
#[derive(Debug)]
struct Carriers {
    /// Never empty. There is at most one for each API and each long poll in use at the same time.
    all: Vec<Carrier>,
    has_lost_one: bool,
}

impl Carriers {
    /// Forgets connections that have ended, and with them those not in use: the broker may be gone, and then
    /// only a request notices it, after its timeout.
    fn tidy(&mut self) {
        if self.all.iter().any(|it| it.connection.is_closed()) {
            self.has_lost_one = true;
            if self.all.iter().any(Carrier::is_in_use) {
                self.all.retain(Carrier::is_in_use);
            }
        }
    }
}

/// A client of one broker.
#[derive(Debug)]
pub struct BrokerClient {
    network: Arc<dyn Network>,
    address: HostPort,
    carriers: Mutex<Carriers>,
}

impl BrokerClient {
    /// Connects to `address` and finds out the versions that the broker supports.
    pub async fn connect(
        network: Arc<dyn Network>,
        address: &HostPort,
        options: ClientOptions,
    ) -> Result<BrokerClient, ClientError> {
        let connection = Arc::new(Connection::connect(&*network, address, options).await?);
        let all = vec![Carrier { api: None, connection }];
        let carriers = Mutex::new(Carriers { all, has_lost_one: false });
        Ok(BrokerClient { network, address: address.clone(), carriers })
    }

    /// See [`Connection::call`].
    pub async fn call<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.connection(R::API).call(request).await
    }

    /// The same for a request that waits for something to happen: no other waits behind it.
    pub async fn poll<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.take(None).call(request).await
    }

    /// See [`Connection::call_at`].
    pub async fn call_at<R: Request>(
        &self,
        version: i16,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        self.connection(R::API).call_at(version, request).await
    }

    /// See [`Connection::send`]. Requests of one API arrive in the order of the calls.
    pub fn send<R: Request>(
        &self,
        request: &R,
    ) -> Result<
        impl Future<Output = Result<R::Response, ClientError>> + Send + 'static + use<R>,
        ClientError,
    > {
        self.connection(R::API).send(request)
    }

    /// See [`Connection::send_without_response`].
    pub async fn send_without_response<R: Request>(&self, request: &R) -> Result<(), ClientError> {
        self.connection(R::API).send_without_response(request).await
    }

    /// Returns the highest version that both sides support.
    pub fn version_of<R: Request>(&self) -> Result<i16, ClientError> {
        self.carriers.lock().all[0].connection.version_of::<R>()
    }

    /// The versions that the broker supports, by API key.
    pub fn versions(&self) -> BTreeMap<i16, RangeInclusive<i16>> {
        self.carriers.lock().all[0].connection.versions().clone()
    }

    /// The broker's address.
    pub fn address(&self) -> &HostPort {
        &self.address
    }

    /// True once a connection has ended and no request is under way on the others. Then the broker may be gone
    /// or of another release: connect anew.
    pub fn is_closed(&self) -> bool {
        let mut carriers = self.carriers.lock();
        carriers.tidy();
        carriers.has_lost_one && !carriers.all.iter().any(Carrier::is_in_use)
    }

    /// Returns a connection on which a request of `api` waits for no other API. It is reserved for
    /// `api` while it is held, or has a request without a response.
    pub(super) fn connection(&self, api: ApiKey) -> Arc<Connection> {
        self.take(Some(api))
    }

    pub(super) fn take(&self, api: Option<ApiKey>) -> Arc<Connection> {
        let mut carriers = self.carriers.lock();
        carriers.tidy();
        let all = &mut carriers.all;
        let same = all.iter().position(|it| it.api == api && api.is_some());
        let at = same.or_else(|| all.iter().position(|it| !it.is_in_use())).unwrap_or_else(|| {
            let connection = all[0].connection.another(Arc::clone(&self.network));
            all.push(Carrier { api, connection: Arc::new(connection) });
            all.len() - 1
        });
        all[at].api = api;
        Arc::clone(&all[at].connection)
    }
}
