//! Tells a route whether its response was written. A consumer must know: if the connection is closed
//! before, it returns the same records again.

use std::convert::Infallible;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::body::Body;
use axum::http::header;
use axum::http::response::Parts;
use axum::response::Response;
use bytes::Bytes;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use ottla_client::memory::{Pressure, Reservation};

/// The probes before a response, and the pause behind each. HAProxy holds a small write back for 200 ms, and notices a
/// closed connection only with the write after that. So a client that leaves after the last probes is not noticed: they must
/// not end at a usual timeout, such as 500 ms or 1 s.
const PROBES: usize = 14;
const PROBE_PAUSE: Duration = Duration::from_millis(50);

/// Tells the route that its response was written.
type Written = oneshot::Sender<()>;

/// An extension of a response whose route has reserved its memory, and wants to know what becomes
/// of it.
#[derive(Debug, Clone)]
pub(crate) struct Delivery(Arc<Mutex<Option<(Written, Reservation)>>>);

impl Delivery {
    /// The receiver gets a value once the socket has taken the whole response, or else an error.
    pub fn new(reservation: Reservation) -> (Delivery, oneshot::Receiver<()>) {
        let (written, receiver) = oneshot::channel();
        (Delivery(Arc::new(Mutex::new(Some((written, reservation))))), receiver)
    }

    /// Ends the route's reservation. Returns a guard to drop with the bytes of the body.
    pub(super) fn begin(self, outbox: &Arc<Outbox>) -> impl Send + use<> {
        let written = self.0.lock().take().map(|(written, _)| written);
        Sending { written, outbox: Arc::clone(outbox) }
    }
}

/// An extension of a response that must not be taken for written if its client has gone. A load balancer may show
/// that only after it has failed to pass something on. So the body's first bytes are sent one by one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Probing;

/// Makes the response, with probes if its route asks for them.
pub(super) fn response(mut head: Parts, mut body: Bytes) -> Response {
    if head.extensions.get::<Probing>().is_none() {
        return Response::from_parts(head, body.into());
    }
    head.headers.insert(header::CONTENT_LENGTH, body.len().into());
    let probes = body.split_to(PROBES.min(body.len().saturating_sub(1)));
    let chunks = (0..probes.len()).map(move |at| probes.slice(at..=at)).chain([body]);
    let chunks = stream::iter(chunks).enumerate().then(|(index, chunk)| async move {
        if index > 0 {
            tokio::time::sleep(PROBE_PAUSE).await;
        }
        Ok::<_, Infallible>(chunk)
    });
    Response::from_parts(head, Body::from_stream(chunks))
}

/// hyper drops a body when it is written, and when the connection ends. Only in the first case a
/// flush follows.
struct Sending {
    written: Option<Written>,
    outbox: Arc<Outbox>,
}

impl Drop for Sending {
    fn drop(&mut self) {
        self.outbox.unflushed.lock().extend(self.written.take());
    }
}

/// What a connection knows of the responses that it writes.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// Set by the first response that takes memory of a pool.
    pub pressure: OnceLock<Arc<Pressure>>,
    unflushed: Mutex<Vec<Written>>,
}

impl Outbox {
    pub fn flushed(&self) {
        for written in self.unflushed.lock().drain(..) {
            // The route may have ended.
            let _ = written.send(());
        }
    }
}
