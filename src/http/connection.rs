//! A connection with limits on its peer's silence and slowness.

use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Sleep;

use crate::memory::delivery::Outbox;
use crate::memory::stall::Stall;
use ottla_net::send_buffer::LARGE_WRITE_BYTES;
use ottla_net::transport::BoxStream;

/// The longest time without a write to the connection: from the end of one response to the next
/// request, and from the request's first byte to the response. It ends connections to peers that
/// send a byte a minute, that do not read, or that disappeared silently.
pub(super) const SILENCE: Duration = Duration::from_secs(60);

/// A client.
#[derive(Debug, Clone)]
pub(super) struct Peer {
    pub address: SocketAddr,
    /// The user of its certificate. It is known once the client has sent a request, if it shows one.
    pub user: Arc<OnceLock<String>>,
    /// False if it may send only one request, because all slots are taken.
    pub has_slot: bool,
    pub outbox: Arc<Outbox>,
}

/// A connection that times out if its peer is silent, or does not read while others wait for memory.
pub(super) struct Guarded {
    stream: BoxStream,
    silence: Pin<Box<Sleep>>,
    /// True if something was written since the last read.
    has_responded: bool,
    stall: Stall,
    outbox: Arc<Outbox>,
    /// The user of the client's certificate.
    user: Arc<OnceLock<String>>,
    /// Its slot among the connections; none if it asks only for the node's health.
    pub(super) slot: Option<OwnedSemaphorePermit>,
}

impl Guarded {
    pub(super) fn new(
        stream: BoxStream,
        user: Arc<OnceLock<String>>,
        slot: Option<OwnedSemaphorePermit>,
    ) -> Guarded {
        let silence = Box::pin(tokio::time::sleep(SILENCE));
        let (stall, outbox) = (Stall::default(), Arc::default());
        Guarded { stream, silence, has_responded: true, stall, outbox, user, slot }
    }

    pub(super) fn peer(&self, address: SocketAddr) -> Peer {
        let (user, outbox) = (Arc::clone(&self.user), Arc::clone(&self.outbox));
        Peer { address, user, has_slot: self.slot.is_some(), outbox }
    }

    fn begin_again(&mut self) {
        self.silence = Box::pin(tokio::time::sleep(SILENCE));
    }

    /// The result of a pending read or write: an error once the time is up.
    fn wait<T>(&mut self, context: &mut Context<'_>) -> Poll<io::Result<T>> {
        match self.silence.as_mut().poll(context) {
            Poll::Ready(()) => Poll::Ready(Err(io::ErrorKind::TimedOut.into())),
            Poll::Pending => Poll::Pending,
        }
    }

    /// The result of a pending write.
    fn wait_to_write<T>(&mut self, context: &mut Context<'_>) -> Poll<io::Result<T>> {
        match self.outbox.pressure.get() {
            Some(pressure) if self.stall.poll(context, pressure).is_ready() => {
                tracing::info!(
                    "an HTTP client that does not read is disconnected: others wait for memory"
                );
                Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
            }
            _ => self.wait(context),
        }
    }
}

impl AsyncRead for Guarded {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if read.is_pending() {
            return self.wait(context);
        }
        if std::mem::take(&mut self.has_responded) {
            self.begin_again();
        }
        read
    }
}

impl AsyncWrite for Guarded {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        // A large write would get a large send buffer, which hides a client that does not read.
        let is_large = parts.iter().map(|part| part.len()).sum::<usize>() >= LARGE_WRITE_BYTES;
        let first = parts.iter().find(|part| is_large && !part.is_empty());
        let first =
            first.map(|part| [IoSlice::new(&part[..part.len().min(LARGE_WRITE_BYTES / 2)])]);
        let parts = first.as_ref().map_or(parts, |first| &first[..]);
        let Poll::Ready(written) =
            Pin::new(&mut self.stream).poll_write_vectored(context, parts)?
        else {
            return self.wait_to_write(context);
        };
        self.has_responded = true;
        self.begin_again();
        self.stall.advance(written);
        Poll::Ready(Ok(written))
    }

    /// hyper flushes only when it has nothing more to write.
    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if Pin::new(&mut self.stream).poll_flush(context)?.is_pending() {
            return self.wait_to_write(context);
        }
        self.stall = Stall::default();
        self.outbox.flushed();
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::sync::Arc;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;
    use ottla_client::memory::Pressure;

    #[tokio::test(start_paused = true)]
    async fn slow_reader_is_disconnected_only_under_memory_pressure() {
        for (bytes_per_s, do_others_wait, is_written) in
            [(200_000, true, true), (20_000, false, true), (20_000, true, false)]
        {
            let (mut peer, ours) = tokio::io::duplex(1_000);
            let mut guarded = Guarded::new(Box::new(ours), Arc::default(), None);
            let pressure: Arc<Pressure> = Arc::default();
            guarded.outbox.pressure.set(Arc::clone(&pressure)).unwrap();
            let read = async {
                while peer.read_exact(&mut vec![0; bytes_per_s]).await.is_ok() {
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
            };
            let response = vec![0; 1_000_000];
            let written = tokio::select! {
                biased;
                written = guarded.write_all(&response) => written,
                () = pressure.during(std::future::pending()), if do_others_wait => return,
                () = read => panic!("the connection has ended"),
            };
            assert_eq!(written.is_ok(), is_written, "{bytes_per_s} {do_others_wait}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn peer_that_trickles_request_bytes_times_out() {
        let (mut peer, ours) = tokio::io::duplex(16);
        let mut guarded = Guarded::new(Box::new(ours), Arc::default(), None);
        let drip = async {
            while peer.write_all(b"x").await.is_ok() {
                tokio::time::sleep(Duration::from_secs(25)).await;
            }
        };
        let read = async {
            let mut bytes = 0;
            loop {
                match guarded.read_u8().await {
                    Ok(_) => bytes += 1,
                    Err(error) => break (bytes, error.kind()),
                }
            }
        };
        let (read, ()) = tokio::select! {
            biased;
            read = read => (read, ()),
            () = drip => panic!("the peer was not let go on"),
        };
        assert_eq!(read, (3, io::ErrorKind::TimedOut));
    }
}
