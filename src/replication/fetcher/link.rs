//! A follower's connection to a leader, which does not wait long for a network that was cut.
//!
//! What is sent during a cut is sent again at ever longer intervals, and a connection whose other
//! end has gone meanwhile stays silent for ever. A new connection works as soon as the cut is over.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::net::client::{ClientError, ClientOptions, Connection};
use crate::net::transport::{BoxStream, Listener};
use crate::net::{HostPort, Network};

/// While an attempt to connect takes longer than this, others are made beside it, each for as long.
const ATTEMPT: Duration = Duration::from_secs(2);

/// A connection, and whether anything comes in on it.
pub(super) struct Link {
    pub(super) connection: Connection,
    has_received: Arc<AtomicBool>,
}

impl Link {
    /// Connects. The first attempt has all the time that `options` give it, as the leader may only
    /// be slow.
    pub(super) async fn connect(
        network: &Arc<dyn Network>,
        address: &HostPort,
        options: ClientOptions,
    ) -> Result<Link, ClientError> {
        let further = async {
            tokio::time::sleep(ATTEMPT).await;
            loop {
                let attempt = Link::attempt(network, address, options.clone());
                if let Ok(ended) = tokio::time::timeout(ATTEMPT, attempt).await {
                    return ended;
                }
            }
        };
        tokio::select! {
            biased;
            ended = Link::attempt(network, address, options.clone()) => ended,
            ended = further => ended,
        }
    }

    async fn attempt(
        network: &Arc<dyn Network>,
        address: &HostPort,
        options: ClientOptions,
    ) -> Result<Link, ClientError> {
        let watched = WatchedNetwork { inner: Arc::clone(network), has_received: Arc::default() };
        let connection = Connection::connect(&watched, address, options).await?;
        Ok(Link { connection, has_received: watched.has_received })
    }

    /// Returns once no byte has come for `limit`, at the latest after twice that time. A large
    /// response on a narrow link is no silence.
    pub(super) async fn silence(&self, limit: Duration) {
        self.has_received.store(false, Ordering::Relaxed);
        loop {
            tokio::time::sleep(limit).await;
            if !self.has_received.swap(false, Ordering::Relaxed) {
                return;
            }
        }
    }
}

/// A network whose streams note when they receive something.
#[derive(Debug)]
struct WatchedNetwork {
    inner: Arc<dyn Network>,
    has_received: Arc<AtomicBool>,
}

impl Network for WatchedNetwork {
    fn connect<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            let inner = self.inner.connect(address).await?;
            let has_received = Arc::clone(&self.has_received);
            Ok(Box::new(WatchedStream { inner, has_received }) as BoxStream)
        })
    }

    fn bind<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.inner.bind(address)
    }
}

struct WatchedStream {
    inner: BoxStream,
    has_received: Arc<AtomicBool>,
}

impl AsyncRead for WatchedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.inner).poll_read(context, buffer);
        if read.is_ready() {
            self.has_received.store(true, Ordering::Relaxed);
        }
        read
    }
}

impl AsyncWrite for WatchedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(context)
    }
}
