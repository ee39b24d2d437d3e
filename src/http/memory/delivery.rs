//! Tells a route whether its response was written. A consumer must know: if the connection is closed
//! before, it returns the same records again.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use ottla_client::memory::{Pressure, Reservation};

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
