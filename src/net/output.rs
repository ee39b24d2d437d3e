//! Turns responses into bytes, which wait to be written, in order, with one vectored write.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use bytes::{Buf, Bytes, BytesMut};
use futures::future::BoxFuture;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::Semaphore;

use ottla_protocol::codec::Part;
use ottla_types::{Unread, guarded};

/// Parts shorter than this are copied together: cheaper than another slice in the write.
const COPY_BELOW_BYTES: usize = 4 << 10;

/// The maximum number of slices in one write. The kernel takes up to 1,024.
const MAX_SLICES: usize = 64;

/// The piece that any connection may read at once of what lies on a disk.
const READ_BYTES: usize = 128 << 10;

/// The piece for a client that has shown that it reads. Each piece wakes both sides, so small ones cost twice the processor
/// time.
const LARGE_READ_BYTES: usize = 1 << 20;

/// The large pieces that all connections of a server may hold together.
const LARGE_READS: usize = 16;

/// The large pieces that are still to be had. Nobody waits for one.
#[derive(Debug, Clone)]
pub struct LargeReads(Arc<Semaphore>);

impl Default for LargeReads {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(LARGE_READS)))
    }
}

/// A frame whose length does not fit into the protocol's 32 bits.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("a frame of {0} bytes is longer than the protocol can say")]
pub struct FrameTooLong(usize);

/// Frames to be written.
#[derive(Default)]
pub struct Output {
    parts: VecDeque<Part>,
    /// Small parts after the last of `parts`, copied together.
    tail: BytesMut,
    length: usize,
    /// The number of `parts` that are not read.
    unread: usize,
    /// Reads the beginning of the first of them.
    reading: Option<BoxFuture<'static, io::Result<Bytes>>>,
    /// True while the stream may keep the last bytes. TLS does so if the socket is full, until it is flushed.
    is_unflushed: bool,
    large_reads: Option<LargeReads>,
    /// All that the stream has taken.
    written_bytes: u64,
}

impl Output {
    /// Makes an output that reads large pieces while `large_reads` has some.
    pub fn with_large_reads(large_reads: LargeReads) -> Self {
        Self { large_reads: Some(large_reads), ..Self::default() }
    }

    /// Adds a frame of `parts`, preceded by its length.
    pub fn push_frame(&mut self, parts: Vec<Part>) -> Result<(), FrameTooLong> {
        let length: usize = parts.iter().map(Part::len).sum();
        let prefix = i32::try_from(length).map_err(|_| FrameTooLong(length))?;
        self.tail.extend_from_slice(&prefix.to_be_bytes());
        self.length += prefix.to_be_bytes().len();
        self.push_raw(parts);
        Ok(())
    }

    /// Adds bytes that already have their length in front.
    pub fn push_raw(&mut self, parts: Vec<Part>) {
        for part in parts.into_iter().filter(|part| !part.is_empty()) {
            self.length += part.len();
            match part {
                Part::Held(bytes) if bytes.len() < COPY_BELOW_BYTES => {
                    self.tail.extend_from_slice(&bytes);
                    continue;
                }
                Part::Held(_) => {}
                Part::Unread(_) => self.unread += 1,
            }
            self.seal();
            self.parts.push_back(part);
        }
    }

    /// The number of bytes still to be written.
    pub fn len(&self) -> usize {
        self.length
    }

    /// True if everything is written and flushed.
    pub fn is_empty(&self) -> bool {
        self.length == 0 && !self.is_unflushed
    }

    /// Writes as much as one write takes, and returns the number of bytes. Can be cancelled and
    /// called again.
    pub async fn write_to<W: AsyncWrite + Unpin>(&mut self, stream: &mut W) -> io::Result<usize> {
        if self.length == 0 {
            stream.flush().await?;
            self.is_unflushed = false;
            return Ok(0);
        }
        self.seal();
        if self.unread > 0 {
            self.read_ahead().await?;
        }
        let mut slices = [IoSlice::new(&[]); MAX_SLICES];
        let held = self.parts.iter().map_while(Part::held);
        let mut used = 0;
        for (slice, part) in slices.iter_mut().zip(held) {
            *slice = IoSlice::new(part);
            used += 1;
        }
        let written = match &slices[..used] {
            // A plain write is cheaper for the system than a vectored one.
            [only] => stream.write(only).await?,
            several => stream.write_vectored(several).await?,
        };
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        self.advance(written);
        // A plain socket needs no other call. If this one fails, the next tells why.
        self.is_unflushed =
            self.length > 0 || !matches!(futures::poll!(pin!(stream.flush())), Poll::Ready(Ok(())));
        Ok(written)
    }

    /// Reads on, unless enough is held that comes before. So a client that does not read its
    /// response makes this hold little more than one piece.
    async fn read_ahead(&mut self) -> io::Result<()> {
        let mut held_bytes = 0;
        let Some(at) = self.parts.iter().take(MAX_SLICES).position(|part| {
            held_bytes += part.held().map_or(0, Bytes::len);
            part.held().is_none()
        }) else {
            return Ok(());
        };
        let Some(Part::Unread(unread)) = self.parts.get_mut(at) else { return Ok(()) };
        if self.reading.is_none() && held_bytes >= READ_BYTES / 4 {
            return Ok(());
        }
        let client_reads = self.written_bytes >= LARGE_READ_BYTES as u64;
        let large_reads = self.large_reads.as_ref().filter(|_| client_reads);
        let bytes = self.reading.get_or_insert_with(|| read_piece(unread, large_reads)).await;
        self.reading = None;
        let bytes = Part::Held(bytes?);
        if unread.is_empty() {
            self.unread -= 1;
            self.parts[at] = bytes;
        } else {
            self.parts.insert(at, bytes);
        }
        Ok(())
    }

    fn seal(&mut self) {
        if !self.tail.is_empty() {
            self.parts.push_back(self.tail.split().freeze().into());
        }
    }

    fn advance(&mut self, mut written: usize) {
        self.length -= written;
        self.written_bytes += written as u64;
        while let Some(Part::Held(first)) = self.parts.front_mut() {
            if written < first.len() {
                first.advance(written);
                return;
            }
            written -= first.len();
            self.parts.pop_front();
        }
    }
}

/// Takes the next piece off `unread`, and returns the future that reads it.
fn read_piece(
    unread: &mut Unread,
    large_reads: Option<&LargeReads>,
) -> BoxFuture<'static, io::Result<Bytes>> {
    let large_reads = large_reads.filter(|_| unread.len() > READ_BYTES);
    let Some(permit) = large_reads.and_then(|it| Arc::clone(&it.0).try_acquire_owned().ok()) else {
        return unread.take(READ_BYTES);
    };
    let reading = unread.take(LARGE_READ_BYTES);
    Box::pin(async move { Ok(guarded(reading.await?, permit)) })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::pin::Pin;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::task::Context;

    use futures::FutureExt;
    use proptest::prelude::*;

    use super::*;
    use ottla_types::Source;

    /// Takes at most `step` bytes with each write and counts the writes.
    struct Narrow {
        step: usize,
        taken: Vec<u8>,
        writes: usize,
    }

    impl AsyncWrite for Narrow {
        fn poll_write(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            bytes: &[u8],
        ) -> Poll<io::Result<usize>> {
            let step = self.step.min(bytes.len());
            self.taken.extend_from_slice(&bytes[..step]);
            self.writes += 1;
            Poll::Ready(Ok(step))
        }

        fn poll_write_vectored(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            slices: &[IoSlice<'_>],
        ) -> Poll<io::Result<usize>> {
            let mut left = self.step;
            for slice in slices {
                let step = left.min(slice.len());
                self.taken.extend_from_slice(&slice[..step]);
                left -= step;
            }
            self.writes += 1;
            Poll::Ready(Ok(self.step - left))
        }

        fn is_write_vectored(&self) -> bool {
            true
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    /// Bytes that are counted as they are read.
    #[derive(Debug)]
    struct Counted {
        bytes: Bytes,
        read_bytes: AtomicUsize,
    }

    impl Source for Counted {
        fn read(
            self: Arc<Self>,
            at: usize,
            length: usize,
        ) -> BoxFuture<'static, io::Result<Bytes>> {
            let reading = async move {
                tokio::task::yield_now().await;
                self.read_bytes.fetch_add(length, Ordering::Relaxed);
                let end = (at + length).min(self.bytes.len());
                match end - at == length {
                    true => Ok(self.bytes.slice(at..end)),
                    false => Err(io::ErrorKind::UnexpectedEof.into()),
                }
            };
            reading.boxed()
        }
    }

    fn unread(bytes: Vec<u8>) -> (Part, Arc<Counted>) {
        let (length, bytes) = (bytes.len(), bytes.into());
        let source = Arc::new(Counted { bytes, read_bytes: AtomicUsize::new(0) });
        (Part::Unread(Unread::new(Arc::clone(&source) as _, length)), source)
    }

    fn drain(output: &mut Output, step: usize) -> Narrow {
        let mut narrow = Narrow { step, taken: Vec::new(), writes: 0 };
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(async {
            while !output.is_empty() {
                output.write_to(&mut narrow).await.unwrap();
            }
        });
        narrow
    }

    #[test]
    fn many_small_responses_leave_in_one_write() {
        let mut output = Output::default();
        for _ in 0..1_000 {
            output
                .push_frame(
                    [&b"header"[..], b"body"].map(|it| Bytes::from_static(it).into()).into(),
                )
                .unwrap();
        }
        assert_eq!(output.len(), 14_000);
        assert_eq!(drain(&mut output, usize::MAX).writes, 1);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn output_keeps_byte_order_across_partial_writes(
            frames in prop::collection::vec(prop::collection::vec((0_usize..5_000, 0..4), 0..4), 1..40),
            step in 1_usize..20_000,
        ) {
            let mut output = Output::default();
            let mut expected = Vec::new();
            for (at, frame) in frames.iter().enumerate() {
                let fill = u8::try_from(at).unwrap();
                let parts: Vec<Part> = frame.iter().map(|(size, kind)| match kind {
                    0 => unread(vec![fill; size * 60]).0,
                    1 => unread(vec![fill; *size]).0,
                    _ => Bytes::from(vec![fill; *size]).into(),
                }).collect();
                let length = parts.iter().map(Part::len).sum::<usize>();
                expected.extend_from_slice(&i32::try_from(length).unwrap().to_be_bytes());
                expected.resize(expected.len() + length, fill);
                output.push_frame(parts).unwrap();
            }
            prop_assert_eq!(output.len(), expected.len());
            prop_assert!(drain(&mut output, step.max(expected.len() / 500)).taken == expected);
        }
    }

    #[test]
    fn read_ahead_is_bounded_for_a_client_that_does_not_read() {
        let mut output = Output::default();
        let (first, source) = unread(vec![1; 10 * READ_BYTES]);
        let (second, _) = unread(vec![2; READ_BYTES]);
        output.push_frame(vec![Bytes::from(vec![0; 5_000]).into(), first, second]).unwrap();
        let (mut stream, _client) = tokio::io::duplex(1);
        for _ in 0..100 {
            let _ = output.write_to(&mut stream).now_or_never();
        }
        assert_eq!(source.read_bytes.load(Ordering::Relaxed), READ_BYTES);
    }

    #[tokio::test]
    async fn large_pieces_go_to_a_bounded_number_of_clients_that_have_read() {
        let large_reads = LargeReads::default();
        // Returns an output whose client has taken so much and then stopped, and what was read for it beyond that.
        let stalled = |taken_bytes: usize| {
            let mut output = Output::with_large_reads(large_reads.clone());
            output.push_raw(vec![Bytes::from(vec![0; taken_bytes]).into()]);
            drain_into(&mut output, &mut tokio::io::sink());
            let (part, source) = unread(vec![1; 2 * LARGE_READ_BYTES]);
            output.push_raw(vec![part]);
            let (mut stream, _client) = tokio::io::duplex(1);
            drain_into(&mut output, &mut stream);
            (output, source.read_bytes.load(Ordering::Relaxed))
        };
        assert_eq!(stalled(LARGE_READ_BYTES - 2).1, READ_BYTES, "it has not read enough");
        let mut first: Vec<_> = (0..LARGE_READS).map(|_| stalled(LARGE_READ_BYTES)).collect();
        assert!(first.iter().all(|(_, read_bytes)| *read_bytes == LARGE_READ_BYTES));
        assert_eq!(stalled(LARGE_READ_BYTES).1, READ_BYTES, "none is left");
        drain_into(&mut first[0].0, &mut tokio::io::sink());
        assert_eq!(stalled(LARGE_READ_BYTES).1, LARGE_READ_BYTES, "one was written");
    }

    /// Writes as much as `stream` takes without a reader.
    fn drain_into(output: &mut Output, stream: &mut (impl AsyncWrite + Unpin)) {
        for _ in 0..20 {
            // A sink, too, is pending once the task has used up its budget.
            let _ = tokio::task::unconstrained(output.write_to(stream)).now_or_never();
        }
    }

    /// A stream with a buffer behaves like TLS over a full socket.
    #[tokio::test(start_paused = true)]
    async fn output_flushes_a_buffered_stream_after_a_response() {
        let (stream, mut client) = tokio::io::duplex(16);
        let mut stream = tokio::io::BufWriter::new(stream);
        let mut output = Output::default();
        output.push_raw(vec![Bytes::from(vec![7; 100]).into()]);
        let writing = async {
            while !output.is_empty() {
                output.write_to(&mut stream).await.unwrap();
            }
        };
        let mut received = [0; 100];
        let reading = tokio::io::AsyncReadExt::read_exact(&mut client, &mut received);
        let reading = tokio::time::timeout(std::time::Duration::from_secs(60), reading);
        assert!(tokio::join!(writing, reading).1.is_ok(), "the client waits for the rest");
    }

    #[tokio::test]
    async fn unreadable_response_part_ends_the_connection() {
        let mut output = Output::default();
        let source = Arc::new(Counted { bytes: Bytes::new(), read_bytes: AtomicUsize::new(0) });
        output.push_frame(vec![Part::Unread(Unread::new(source, 5))]).unwrap();
        let error = output.write_to(&mut tokio::io::sink()).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
    }
}
