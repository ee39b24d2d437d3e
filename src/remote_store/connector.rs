//! HTTP/1.1 for the S3 library, on hyper, with connections that are used again.
//!
//! Whatever is no success leaves here as a [`StoreError`] inside the library's error, which would hide the status otherwise.

use std::error::Error;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Once, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Frame, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{CONTENT_LENGTH, HOST, HeaderValue, RANGE, USER_AGENT};
use hyper::{Method, Response, Uri};
use hyper_util::rt::TokioIo;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpService,
};
use parking_lot::Mutex;

use super::progress::{PIECE_BYTES, Progress};
use super::s3_errors;
use super::store::StoreError;
use super::threads::OwnedTask;
use ottla_net::secure::ClientTls;
use ottla_net::{BoxStream, HostPort, Network, TcpNetwork};

/// Shorter than the check at a start, so that its error names the host.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(2500);
/// Shorter than the 20 s after which S3 closes an idle connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
const MOST_IDLE: usize = 32;
/// The most that a response may have beyond the range that was requested. A page of a listing is far smaller.
const MOST_OTHER_BYTES: u64 = 4 << 20;
/// Brokers delete no versions: whoever has turned them on wants deletions to be reversible.
const VERSIONING: &str = "the bucket has versioning, so deleted objects still take space: give it a lifecycle rule \
                          that expires noncurrent versions and delete markers";

/// Its clones share their connections.
#[derive(Debug, Clone)]
pub(super) struct Connector(Arc<Pool>);

#[derive(Debug)]
struct Pool {
    /// The machine's authorities are loaded when they are first needed: a machine that uses no TLS may have none.
    tls: OnceLock<ClientTls>,
    idle: Mutex<Idle>,
    versioning_warning: Once,
}

#[derive(Debug, Default)]
struct Idle {
    /// Each with the number of its return to the pool.
    connections: Vec<(u64, Connection)>,
    returns: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Server {
    address: HostPort,
    is_secure: bool,
}

#[derive(Debug)]
struct Connection {
    server: Server,
    sender: SendRequest<WatchedBody>,
    _carrying: OwnedTask<()>,
}

/// Gives a request's body to hyper in pieces. That takes the next once it has room, which shows the progress.
#[derive(Debug)]
struct WatchedBody {
    body: HttpRequestBody,
    rest: Bytes,
    progress: Progress,
}

impl Body for WatchedBody {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        if self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => self.rest = frame.into_data().unwrap_or_default(),
                end => return Poll::Ready(end),
            }
        }
        let length = self.rest.len().min(PIECE_BYTES);
        self.progress.add(length);
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(length)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }
}

impl Connector {
    /// Without `tls` the machine's authorities are trusted.
    pub fn new(tls: Option<ClientTls>) -> Self {
        let tls = tls.map_or_else(OnceLock::new, OnceLock::from);
        Self(Arc::new(Pool { tls, idle: Mutex::default(), versioning_warning: Once::new() }))
    }

    async fn exchange(&self, mut request: HttpRequest) -> Result<HttpResponse, StoreError> {
        let server = server_of(request.uri())?;
        let most_bytes = requested_bytes(&request).saturating_add(MOST_OTHER_BYTES);
        address_to_server(&mut request);
        let mut connection = match self.take_idle(&server).await {
            Some(connection) => connection,
            None => self.open(&server).await?,
        };
        let watched =
            |body| WatchedBody { body, rest: Bytes::new(), progress: Progress::current() };
        let response = connection.sender.send_request(request.map(watched)).await;
        let (head, body) = response.map_err(|error| unavailable(&server, &error))?.into_parts();
        let body = read_body(&server, body, most_bytes).await?;
        self.keep(connection);
        if head.status.is_success() {
            if head.headers.get("x-amz-delete-marker").is_some_and(|it| it == "true") {
                self.0.versioning_warning.call_once(|| tracing::warn!("{VERSIONING}"));
            }
            return Ok(Response::from_parts(head, body.into()));
        }
        let region = head.headers.get("x-amz-bucket-region").and_then(|it| it.to_str().ok());
        Err(s3_errors::of_response(head.status, &String::from_utf8_lossy(&body), region))
    }

    async fn take_idle(&self, server: &Server) -> Option<Connection> {
        loop {
            let mut connection = {
                let idle = &mut self.0.idle.lock().connections;
                idle.remove(idle.iter().rposition(|(_, it)| it.server == *server)?).1
            };
            // One that still sends the body of a request that was refused early is not worth waiting for.
            let ready = tokio::time::timeout(Duration::from_millis(50), connection.sender.ready());
            if matches!(ready.await, Ok(Ok(()))) {
                return Some(connection);
            }
        }
    }

    fn keep(&self, connection: Connection) {
        let mut idle = self.0.idle.lock();
        if idle.connections.len() == MOST_IDLE {
            idle.connections.remove(0);
        }
        idle.returns += 1;
        let (number, pool) = (idle.returns, Arc::downgrade(&self.0));
        idle.connections.push((number, connection));
        tokio::spawn(async move {
            tokio::time::sleep(IDLE_TIMEOUT).await;
            if let Some(pool) = pool.upgrade() {
                pool.idle.lock().connections.retain(|(other, _)| *other != number);
            }
        });
    }

    async fn open(&self, server: &Server) -> Result<Connection, StoreError> {
        let connecting = tokio::time::timeout(CONNECT_TIMEOUT, TcpNetwork.connect(&server.address));
        let connected = connecting.await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        let mut stream = connected.map_err(|error| unavailable(server, &error))?;
        if server.is_secure {
            stream = self.secure(stream, server).await?;
        }
        let shaken = handshake(TokioIo::new(stream)).await;
        let (sender, carrying) = shaken.map_err(|error| unavailable(server, &error))?;
        // Its error reaches the request or the body.
        let carrying = OwnedTask(tokio::spawn(async move { drop(carrying.await) }));
        Ok(Connection { server: server.clone(), sender, _carrying: carrying })
    }

    async fn secure(&self, stream: BoxStream, server: &Server) -> Result<BoxStream, StoreError> {
        let refused = |error: &dyn Error| {
            StoreError::Refused(format!(
                "TLS with {} fails: {error} (see ottla.remote.storage.s3.endpoint and \
                 ottla.remote.storage.s3.ca.file)",
                server.address
            ))
        };
        let tls = match self.0.tls.get() {
            Some(tls) => tls,
            None => {
                let of_machine = ClientTls::of_machine().map_err(|error| refused(&error))?;
                self.0.tls.get_or_init(|| of_machine)
            }
        };
        tls.connect(stream, &server.address).await.map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => refused(&error),
            _ => unavailable(server, &error),
        })
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Connector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        self.exchange(request).await.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))
    }
}

fn server_of(uri: &Uri) -> Result<Server, StoreError> {
    let is_secure = uri.scheme_str() != Some("http");
    let host = uri.host().ok_or_else(|| StoreError::Refused("an address has no host".into()))?;
    let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
    let port = uri.port_u16().unwrap_or(if is_secure { 443 } else { 80 });
    Ok(Server { address: HostPort { host, port }, is_secure })
}

/// Moves the host from the URI into its header, and adds what hyper leaves to its caller.
fn address_to_server(request: &mut HttpRequest) {
    let uri = request.uri().clone();
    *request.uri_mut() = uri.path_and_query().cloned().map(Uri::from).unwrap_or_default();
    let length = matches!(*request.method(), Method::PUT | Method::POST)
        .then(|| request.body().content_length());
    let headers = request.headers_mut();
    // The signature covers this header, so one that is there stays.
    if let Some(host) = uri.authority().and_then(|it| HeaderValue::from_str(it.as_str()).ok()) {
        headers.entry(HOST).or_insert(host);
    }
    if let Some(length) = length {
        headers.entry(CONTENT_LENGTH).or_insert(length.into());
    }
    let program = HeaderValue::from_static(concat!("ottla/", env!("CARGO_PKG_VERSION")));
    headers.entry(USER_AGENT).or_insert(program);
}

/// The length of the range that a request names; 0 without one.
fn requested_bytes(request: &HttpRequest) -> u64 {
    let length = || {
        let range = request.headers().get(RANGE)?.to_str().ok()?.strip_prefix("bytes=")?;
        let (first, last) = range.split_once('-')?;
        last.parse::<u64>().ok()?.checked_sub(first.parse().ok()?)?.checked_add(1)
    };
    length().unwrap_or(0)
}

async fn read_body(server: &Server, mut body: Incoming, most: u64) -> Result<Bytes, StoreError> {
    let too_long =
        || StoreError::Refused(format!("{} sends far more than was requested", server.address));
    let announced = Some(body.size_hint().lower()).filter(|announced| *announced <= most);
    let announced = announced.and_then(|it| usize::try_from(it).ok()).ok_or_else(too_long)?;
    let (mut bytes, progress) = (Vec::with_capacity(announced), Progress::current());
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| unavailable(server, &error))?;
        let data = frame.into_data().unwrap_or_default();
        if (bytes.len() + data.len()) as u64 > most {
            return Err(too_long());
        }
        bytes.extend_from_slice(&data);
        progress.add(data.len());
    }
    Ok(bytes.into())
}

fn unavailable(server: &Server, error: &dyn Error) -> StoreError {
    StoreError::Unavailable(format!("{}: {}", server.address, error.source().unwrap_or(error)))
}
