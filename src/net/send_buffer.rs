//! How much the kernel keeps for a client that has not read it yet (`TCP_NOTSENT_LOWAT`).
//!
//! By itself the kernel keeps megabytes for each client that does not read, and they count against a container's memory. With
//! little, a fast consumer waits for the broker after each piece. So connections have little, and a few of those that write large
//! pieces get more. What is on its way is not limited, so clients far away are as fast either way.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const SMALL_BUFFER_BYTES: u32 = 128 << 10;
const LARGE_BUFFER_BYTES: u32 = 2 << 20;

/// The large buffers that all connections of a listener may have together.
const LARGE_BUFFERS: usize = 16;

/// A write of this size gets a large buffer, if one is left.
pub const LARGE_WRITE_BYTES: usize = 512 << 10;

/// A connection gives its large buffer back after so many small writes in a row: its consumer has caught up.
const SMALL_WRITES: u32 = 64;

/// The large buffers that are still to be had. Nobody waits for one.
#[derive(Debug)]
pub(super) struct SendBuffers(Arc<Semaphore>);

impl Default for SendBuffers {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(LARGE_BUFFERS)))
    }
}

impl SendBuffers {
    pub fn limit(&self, stream: TcpStream) -> LimitedStream {
        set_limit(&stream, SMALL_BUFFER_BYTES);
        LimitedStream { stream, buffers: Arc::clone(&self.0), large: None, small_writes: 0 }
    }
}

/// An accepted connection whose send buffer follows the size of its writes.
#[derive(Debug)]
pub(super) struct LimitedStream {
    stream: TcpStream,
    buffers: Arc<Semaphore>,
    large: Option<OwnedSemaphorePermit>,
    small_writes: u32,
}

impl LimitedStream {
    fn before_write(&mut self, length: usize) {
        if length >= LARGE_WRITE_BYTES {
            self.small_writes = 0;
            if self.large.is_none() {
                self.large = Arc::clone(&self.buffers).try_acquire_owned().ok();
                if self.large.is_some() {
                    set_limit(&self.stream, LARGE_BUFFER_BYTES);
                }
            }
        }
    }

    /// Counts only writes that went through: a client that does not read keeps the permit for what the kernel holds.
    fn after_write(&mut self, length: usize) {
        if length < LARGE_WRITE_BYTES && self.large.is_some() {
            self.small_writes += 1;
            if self.small_writes >= SMALL_WRITES {
                set_limit(&self.stream, SMALL_BUFFER_BYTES);
                self.large = None;
            }
        }
    }
}

/// Fails only if the peer is already gone, which the next read will show.
#[cfg(target_os = "linux")]
fn set_limit(stream: &TcpStream, limit_bytes: u32) {
    let _ = socket2::SockRef::from(stream).set_tcp_notsent_lowat(limit_bytes);
}

#[cfg(not(target_os = "linux"))]
fn set_limit(_: &TcpStream, _: u32) {}

impl AsyncRead for LimitedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for LimitedStream {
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
        let length = parts.iter().map(|part| part.len()).sum();
        self.before_write(length);
        let stream = Pin::new(&mut self.stream);
        let written = match parts {
            [only] => stream.poll_write(context, only),
            several => stream.poll_write_vectored(context, several),
        };
        if written.is_ready() {
            self.after_write(length);
        }
        written
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    fn limit_of(limited: &LimitedStream) -> u32 {
        socket2::SockRef::from(&limited.stream).tcp_notsent_lowat().unwrap()
    }

    #[tokio::test]
    async fn large_send_buffers_go_to_a_bounded_number_of_connections_and_come_back() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (buffers, large) = (SendBuffers::default(), vec![0; LARGE_WRITE_BYTES]);
        let mut streams = Vec::new();
        for _ in 0..=LARGE_BUFFERS {
            let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            tokio::spawn(async move { tokio::io::copy(&mut client, &mut tokio::io::sink()).await });
            let mut stream = buffers.limit(listener.accept().await.unwrap().0);
            stream.write_all(b"small").await.unwrap();
            assert_eq!(limit_of(&stream), SMALL_BUFFER_BYTES);
            stream.write_all(&large).await.unwrap();
            streams.push(stream);
        }
        let mut last = streams.pop().unwrap();
        assert!(streams.iter().all(|stream| limit_of(stream) == LARGE_BUFFER_BYTES));
        assert_eq!(limit_of(&last), SMALL_BUFFER_BYTES, "none is left");
        for _ in 0..SMALL_WRITES {
            streams[0].write_all(b"small").await.unwrap();
        }
        assert_eq!(limit_of(&streams[0]), SMALL_BUFFER_BYTES);
        last.write_all(&large).await.unwrap();
        assert_eq!(limit_of(&last), LARGE_BUFFER_BYTES, "one came back");
    }
}
