//! Accepts HTTP connections. Those over the limit wait for a slot, but health checks are always
//! served: otherwise busy clients could make a healthy node look dead.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Duration;

use bytes::BytesMut;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::io::AsyncReadExt;
use tokio::sync::Semaphore;

use crate::certificate::Certificate;
use crate::connection::{Guarded, SILENCE};
use crate::encrypted::Encrypted;
use crate::health::is_about_health;
use ottla_net::rewound::Rewound;
use ottla_net::server::accept_error;
use ottla_net::transport::{BoxStream, Listener};
use ottla_node::security::http_authenticator::HttpAuthenticator;

/// The most connections at one time, on all listeners together.
const MAX_CONNECTIONS: usize = 256;
/// The most connections of a listener that wait for a slot. The one that has waited longest is
/// closed for a new one, which may ask for the node's health.
const MAX_WAITING: usize = 256;
/// A request for the node's health is no longer.
const MAX_HEALTH_BYTES: usize = 8 << 10;
/// The pause after a failed accept (e.g. no file descriptor left), to avoid a busy loop.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

type Accepted = (Guarded, SocketAddr);

/// The slots for connections, for all listeners of a node.
pub(super) fn connection_slots() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(MAX_CONNECTIONS))
}

/// The connections of one listener.
pub(super) struct Accepts {
    listener: Box<dyn Listener>,
    slots: Arc<Semaphore>,
    tls: Option<Arc<Certificate>>,
    /// Set once the node serves, if it has an authorizer.
    pub authenticator: Arc<OnceLock<Arc<HttpAuthenticator>>>,
    /// Without a slot, the oldest first. Each future ends with a connection that can be served, or
    /// with none if its client has left.
    waiting: VecDeque<BoxFuture<'static, Option<Accepted>>>,
}

impl Accepts {
    pub(super) fn new(
        listener: Box<dyn Listener>,
        slots: Arc<Semaphore>,
        tls: Option<Arc<Certificate>>,
    ) -> Accepts {
        Accepts { listener, slots, tls, authenticator: Arc::default(), waiting: VecDeque::new() }
    }

    /// Waits for a connection that can be served. May be dropped and called again.
    pub(super) async fn accept(&mut self) -> Accepted {
        loop {
            let waited = poll_fn(|context| {
                for at in 0..self.waiting.len() {
                    if let Poll::Ready(waited) = self.waiting[at].poll_unpin(context) {
                        drop(self.waiting.remove(at));
                        return Poll::Ready(waited);
                    }
                }
                Poll::Pending
            });
            let accepted = tokio::select! {
                biased;
                waited = waited => match waited {
                    Some(waited) => return waited,
                    None => continue,
                },
                accepted = self.listener.accept() => accepted,
            };
            match accepted {
                Ok((stream, peer)) => {
                    if let Some(entered) = self.enter(stream, peer) {
                        return entered;
                    }
                }
                Err(error) => {
                    tracing::warn!("an HTTP connection was not accepted: {}", accept_error(&error));
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    /// Returns the connection if there is a slot. Otherwise it waits.
    fn enter(&mut self, stream: BoxStream, peer: SocketAddr) -> Option<Accepted> {
        let (user, authenticator) = (Arc::default(), Arc::clone(&self.authenticator));
        let refused = move |why: &str| match authenticator.get() {
            Some(authenticator) => {
                authenticator.note_failed_login(None, peer.ip(), "HTTP TLS", why)
            }
            None => tracing::info!("did not let in the HTTP client at {}: {why}", peer.ip()),
        };
        let stream: BoxStream = match &self.tls {
            Some(tls) => {
                Box::new(Encrypted::begin(tls.current(), stream, Arc::clone(&user), refused))
            }
            None => stream,
        };
        if let Ok(slot) = Arc::clone(&self.slots).try_acquire_owned() {
            return Some((Guarded::new(stream, user, Some(slot)), peer));
        }
        if self.waiting.len() >= MAX_WAITING {
            self.waiting.pop_front();
        }
        let waits = wait(stream, user, Arc::clone(&self.slots));
        self.waiting.push_back(waits.map(move |waited| Some((waited?, peer))).boxed());
        None
    }
}

/// Waits for a slot, unless the client's first request needs none.
async fn wait(
    mut stream: BoxStream,
    user: Arc<OnceLock<String>>,
    slots: Arc<Semaphore>,
) -> Option<Guarded> {
    let mut head = BytesMut::new();
    let reading = async {
        while head.len() < MAX_HEALTH_BYTES && !head.windows(4).any(|end| end == b"\r\n\r\n") {
            if stream.read_buf(&mut head).await? == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof));
            }
        }
        Ok(())
    };
    tokio::time::timeout(SILENCE, reading).await.ok()?.ok()?;
    let slot = match is_health_request(&head) {
        true => None,
        false => Some(slots.acquire_owned().await.ok()?),
    };
    Some(Guarded::new(Box::new(Rewound::new(head.freeze(), stream)), user, slot))
}

/// True if the bytes are one whole request for the node's health.
fn is_health_request(head: &[u8]) -> bool {
    let line = head.split(|byte| *byte == b'\r').next().unwrap_or_default();
    let mut words = line.split(|byte| *byte == b' ');
    let (method, target) = (words.next(), words.next().unwrap_or_default());
    let path = target.split(|byte| *byte == b'?').next().unwrap_or_default();
    head.ends_with(b"\r\n\r\n")
        && matches!(method, Some(b"GET" | b"HEAD"))
        && std::str::from_utf8(path).is_ok_and(is_about_health)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use tokio::io::{AsyncWriteExt, DuplexStream, duplex};

    use super::*;

    /// Accepts nobody: the test brings the clients itself.
    #[derive(Debug)]
    struct Nobody;

    impl Listener for Nobody {
        fn accept(&self) -> BoxFuture<'_, io::Result<(BoxStream, SocketAddr)>> {
            Box::pin(std::future::pending())
        }

        fn local_addr(&self) -> io::Result<SocketAddr> {
            Ok(([127, 0, 0, 1], 1).into())
        }
    }

    /// A client with a request, and the slot that it got at once.
    async fn enter(accepts: &mut Accepts, path: &str) -> (DuplexStream, Option<Accepted>) {
        let (mut client, stream) = duplex(100);
        client.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()).await.unwrap();
        let entered = accepts.enter(Box::new(stream), ([127, 0, 0, 1], 2).into());
        (client, entered)
    }

    async fn accepted(accepts: &mut Accepts) -> Guarded {
        let accepted = tokio::time::timeout(Duration::from_secs(10), accepts.accept()).await;
        accepted.expect("nobody was accepted").0
    }

    #[tokio::test]
    async fn health_check_is_served_when_all_connection_slots_are_taken() {
        let slots = Arc::new(Semaphore::new(1));
        let mut accepts = Accepts::new(Box::new(Nobody), slots, None);
        let (_first, served) = enter(&mut accepts, "/").await;
        assert!(served.as_ref().is_some_and(|(first, _)| first.slot.is_some()));
        let mut waiting = Vec::new();
        for _ in 0..MAX_WAITING {
            let (client, entered) = enter(&mut accepts, "/").await;
            assert!(entered.is_none());
            waiting.push(client);
        }
        let (_orchestrator, entered) = enter(&mut accepts, "/healthz").await;
        assert!(entered.is_none());
        assert!(accepted(&mut accepts).await.slot.is_none());
        assert_eq!(waiting[0].read(&mut [0]).await.unwrap(), 0, "it has waited longest");
        drop(served);
        let mut next = accepted(&mut accepts).await;
        assert!(next.slot.is_some());
        next.write_all(b"!").await.unwrap();
        assert_eq!(waiting[1].read_u8().await.unwrap(), b'!');
    }

    #[test]
    fn only_a_complete_health_request_needs_no_connection_slot() {
        for (head, expected) in [
            ("GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n", true),
            ("HEAD /readyz?verbose HTTP/1.0\r\n\r\n", true),
            ("GET /healthz HTTP/1.1\r\nHost: a\r\n", false),
            ("GET /healthz HTTP/1.1\r\n\r\nGET /metrics HTTP/1.1\r\n", false),
            ("GET /healthzy HTTP/1.1\r\n\r\n", false),
            ("POST /healthz HTTP/1.1\r\n\r\n", false),
            ("", false),
        ] {
            assert_eq!(is_health_request(head.as_bytes()), expected, "{head}");
        }
    }
}
