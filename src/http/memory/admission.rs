//! The layer at which requests wait for memory, and responses are counted until they are written.

use std::io;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{ConnectInfo, MatchedPath, Request, State};
use axum::http::Method;
use axum::middleware::Next;
use axum::response::Response;
use bytes::{Bytes, BytesMut};
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;

use crate::connection::Peer;
use crate::error::ApiError;
use crate::health::is_about_health;
use crate::memory::delivery::{self, Delivery};
use crate::memory::pools::{Memory, in_time};
use crate::memory::upload::Upload;
use crate::rights::UserRights;
use crate::{assets, programs, queues, rest};
use ottla_client::memory::Reservation;
use ottla_types::guarded;

/// The memory that is reserved while a response is made. A page reads several partitions at once.
const RESPONSE_BYTES: usize = 1 << 20;
const PAGE_BYTES: usize = 8 << 20;
/// Shorter chunks of a request are joined: each costs more memory than its bytes.
const CHUNK_BYTES: usize = 64 << 10;

/// How the requests of a route get their memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Admission {
    /// Only a large body waits. Responses are small, or a consumer reserves their memory.
    Free,
    /// The route reserves memory while its response goes on.
    Stream,
    /// The response is made in the route's turn, with this much memory.
    Turn(usize),
    /// A change, whose response may be large.
    Change,
}

impl Admission {
    /// `route` is the pattern that the path has matched.
    fn of(method: &Method, route: &str) -> Admission {
        match route {
            "" => Admission::Free,
            _ if is_about_health(route) || assets::has(route) => Admission::Free,
            "/api/v1/events"
            | "/api/v1/topics/{name}/tail"
            | "/api/v1/topics/{name}/search"
            | "/api/v1/topics/{name}/export"
            | "/v3/clusters/{cluster_id}/topics/{topic}/records" => Admission::Stream,
            _ if route.starts_with("/consumers/") || queues::has(route) => Admission::Free,
            _ if !method.is_safe() && rest::has(route) => Admission::Free,
            _ if !method.is_safe() => Admission::Change,
            "/api/v1/topics/{name}/messages"
            | "/api/v1/queues/{id}/letters"
            | "/api/v1/queues/{id}/letters/{letter}" => Admission::Turn(PAGE_BYTES),
            _ => Admission::Turn(RESPONSE_BYTES),
        }
    }
}

/// Runs a request once there is memory for it.
pub(crate) async fn admit(
    State(memory): State<Arc<Memory>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    request: Request,
    next: Next,
) -> Response {
    peer.outbox.pressure.get_or_init(|| Arc::clone(&memory.pressure));
    let (method, uri) = (request.method().clone(), request.uri().clone());
    let route = request.extensions().get::<MatchedPath>().cloned();
    let route = route.as_ref().map_or("", MatchedPath::as_str);
    let admitted = async {
        let admission = Admission::of(&method, route);
        let _turn = match admission {
            Admission::Stream => return Ok(counted_chunks(next.run(request).await, &memory)),
            Admission::Turn(size_bytes) => Some(memory.turn(route, size_bytes).await?),
            Admission::Change => in_time(memory.responses.reserve(0)).await.map(|_| None)?,
            Admission::Free => None,
        };
        let uploaded = Arc::default();
        let rights = request.extensions().get::<UserRights>().cloned().unwrap_or_default();
        let request = request.map(|body| upload(body, &memory, rights, Arc::clone(&uploaded)));
        let mut response = next.run(request).await;
        let _parsed = uploaded.lock().take().transpose()?;
        let delivery = response.extensions_mut().remove::<Delivery>();
        let (head, body) = response.into_parts();
        let body = collect(body).await;
        let reservation = memory.responses.charge(body.len());
        // The response to HEAD has no body, so nothing is delivered.
        let delivery = delivery.filter(|_| method != Method::HEAD);
        let sending = delivery.map(|delivery| delivery.begin(&peer.outbox));
        Ok(delivery::response(head, guarded(body, (reservation, sending))))
    };
    admitted.await.unwrap_or_else(|error| programs::refusal(&method, uri.path(), error))
}

/// The memory of a body that has arrived, or the reason why it has not.
type Uploaded = Mutex<Option<Result<(Upload, Reservation), ApiError>>>;

/// Returns a body that ends once there is memory to parse it. The route still limits its length.
/// The client decides when that is, so the body fails unless its user is still authenticated then.
fn upload(body: Body, memory: &Arc<Memory>, rights: UserRights, uploaded: Arc<Uploaded>) -> Body {
    let start = Some((Upload::whole(body, Arc::clone(memory)), rights, uploaded));
    let chunks = stream::unfold(start, |state| async {
        let (mut upload, rights, uploaded) = state?;
        let mut joined = BytesMut::new();
        let parsed = loop {
            match upload.next().await {
                Ok(Some(chunk)) => joined.extend_from_slice(&chunk),
                Ok(None) => break upload.reserve_to_parse().await,
                Err(error) => break Err(error),
            }
            if joined.len() >= CHUNK_BYTES {
                return Some((Ok(joined.freeze()), Some((upload, rights, uploaded))));
            }
        };
        let parsed = rights.current().and(parsed);
        let last = match &parsed {
            Ok(_) => Ok(joined.freeze()),
            Err(error) => Err(io::Error::other(error.message.clone())),
        };
        *uploaded.lock() = Some(parsed.map(|parsed| (upload, parsed)));
        Some((last, None))
    });
    Body::from_stream(chunks.fuse())
}

/// Returns the whole body. A compressed one is made now: a client that does not read would keep both
/// the compressor and its input in memory.
async fn collect(body: Body) -> Bytes {
    let (mut data, mut chunks) = (body.into_data_stream(), Vec::new());
    // These bodies are in memory, so reading them cannot fail.
    while let Some(Ok(chunk)) = data.next().await {
        chunks.push(chunk);
        if chunks.len() > 1 {
            tokio::task::yield_now().await;
        }
    }
    match <[Bytes; 1]>::try_from(chunks) {
        Ok([whole]) => whole,
        Err(chunks) => chunks.concat().into(),
    }
}

fn counted_chunks(response: Response, memory: &Memory) -> Response {
    if !response.status().is_success() {
        return response;
    }
    let pool = Arc::clone(&memory.responses);
    let count = move |chunk: Bytes| {
        let reservation = pool.charge(chunk.len());
        guarded(chunk, reservation)
    };
    response.map(|body| Body::from_stream(body.into_data_stream().map_ok(count)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn health_checks_and_small_rest_proxy_requests_skip_admission() {
        for (method, route, expected) in [
            (Method::GET, "/healthz", Admission::Free),
            (Method::GET, "/main.js", Admission::Free),
            (Method::POST, "/topics/{topic}", Admission::Free),
            (Method::POST, "/consumers/{group}/instances/{instance}/offsets", Admission::Free),
            (Method::GET, "/metrics", Admission::Turn(RESPONSE_BYTES)),
            (Method::GET, "/topics", Admission::Turn(RESPONSE_BYTES)),
            (Method::POST, "/api/v1/topics", Admission::Change),
        ] {
            assert_eq!(Admission::of(&method, route), expected, "{method} {route}");
        }
    }
}
