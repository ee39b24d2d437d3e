//! Splits bytes into frames: Kafka's four-byte length, then the content. The length is not trusted:
//! memory grows with the bytes received, never with a claimed length.

use std::io;

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt};

/// The size of a frame's length field.
pub const LENGTH_BYTES: usize = 4;

/// The free buffer space of a silent connection.
const MIN_ROOM_BYTES: usize = 4 << 10;

/// The free buffer space of a connection that fills its buffer with every read.
const MAX_ROOM_BYTES: usize = 64 << 10;

/// A buffer of the previous frame's size, up to this limit, is allocated before the next frame's
/// bytes arrive.
const MAX_TRUST_BYTES: usize = 1 << 20;

/// The reason why a connection's bytes are not frames. Its text completes "closed the connection:
/// ".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The peer speaks TLS.
    #[error("this looks like TLS: are the port and the security protocol right?")]
    TlsHello,
    /// The peer speaks HTTP.
    #[error("this looks like HTTP ({0}): is the client using the right port?")]
    Http(String),
    /// A negative length.
    #[error("a frame claims a length of {0} bytes: are the port and the security protocol right?")]
    Negative(i32),
    /// A length of zero: the frame has not even a header.
    #[error("a frame of no bytes")]
    Empty,
    /// A length over the limit.
    #[error("a frame of {length} bytes is over the limit of {limit} ({limit_name})")]
    TooLarge {
        /// The length that the frame claims.
        length: usize,
        /// The maximum length.
        limit: usize,
        /// The configuration key that sets the limit.
        limit_name: &'static str,
    },
}

/// The state of the next frame.
#[derive(Debug, PartialEq, Eq)]
pub enum Progress {
    /// A whole frame, without its length.
    Frame(Bytes),
    /// The beginning of a frame of this many bytes.
    Partial(usize),
    /// Fewer bytes than a length field has.
    Nothing,
}

/// The bytes received on a connection and not yet taken.
#[derive(Debug)]
pub struct FrameBuffer {
    bytes: BytesMut,
    limit: usize,
    limit_name: &'static str,
    had_frame: bool,
    room: usize,
    previous_frame: usize,
}

impl FrameBuffer {
    /// Accepts frames of up to `limit` bytes. `limit_name` is the configuration key that sets the
    /// limit.
    pub fn new(limit: usize, limit_name: &'static str) -> Self {
        Self {
            bytes: BytesMut::new(),
            limit,
            limit_name,
            had_frame: false,
            room: MIN_ROOM_BYTES,
            previous_frame: 0,
        }
    }

    /// Takes the next frame if it is complete, or else says how much of it has arrived.
    pub fn next_frame(&mut self) -> Result<Progress, FrameError> {
        let Some(length) = self.claimed_length()? else { return Ok(Progress::Nothing) };
        if self.bytes.len() < LENGTH_BYTES + length {
            return Ok(Progress::Partial(length));
        }
        self.bytes.advance(LENGTH_BYTES);
        self.had_frame = true;
        self.previous_frame = length;
        Ok(Progress::Frame(self.bytes.split_to(length).freeze()))
    }

    /// The length of the next frame, if it is incomplete.
    pub fn partial(&self) -> Result<Option<usize>, FrameError> {
        let length = self.claimed_length()?;
        Ok(length.filter(|length| self.bytes.len() < LENGTH_BYTES + length))
    }

    /// True if a complete frame can be taken.
    pub fn has_frame(&self) -> Result<bool, FrameError> {
        let length = self.claimed_length()?;
        Ok(length.is_some_and(|length| self.bytes.len() >= LENGTH_BYTES + length))
    }

    /// Receives more bytes and returns their number, 0 once the peer has closed. Can be cancelled
    /// and called again.
    pub async fn read_from<R: AsyncRead + Unpin>(&mut self, stream: &mut R) -> io::Result<usize> {
        self.make_room();
        let received = stream.read_buf(&mut self.bytes).await?;
        if self.bytes.len() == self.bytes.capacity() {
            self.room = (self.room * 2).min(MAX_ROOM_BYTES);
        }
        Ok(received)
    }

    /// The bytes received and not yet taken.
    pub fn received(&self) -> &[u8] {
        &self.bytes
    }

    /// Takes all received bytes, for another reader.
    pub fn take(&mut self) -> Bytes {
        self.bytes.split().freeze()
    }

    /// Frees the buffer if it is empty.
    pub fn release_memory(&mut self) {
        if self.bytes.is_empty() {
            self.bytes = BytesMut::new();
            self.room = MIN_ROOM_BYTES;
            self.previous_frame = 0;
        }
    }

    /// The size of the buffer.
    #[cfg(test)]
    pub fn capacity(&self) -> usize {
        self.bytes.capacity()
    }

    fn claimed_length(&self) -> Result<Option<usize>, FrameError> {
        let Some(first) = self.bytes.first_chunk::<LENGTH_BYTES>() else { return Ok(None) };
        if !self.had_frame {
            refuse_other_protocols(*first, &self.bytes)?;
        }
        let claimed = i32::from_be_bytes(*first);
        let length = usize::try_from(claimed).map_err(|_| FrameError::Negative(claimed))?;
        if length == 0 {
            return Err(FrameError::Empty);
        }
        if length > self.limit {
            let (limit, limit_name) = (self.limit, self.limit_name);
            return Err(FrameError::TooLarge { length, limit, limit_name });
        }
        Ok(Some(length))
    }

    /// Makes room for the rest of the frame, but for no more bytes than have arrived of it (so that
    /// the buffer at most doubles) or than the previous frame had.
    fn make_room(&mut self) {
        let have = self.bytes.len();
        let missing = match self.claimed_length() {
            Ok(Some(length)) => (LENGTH_BYTES + length).saturating_sub(have),
            Ok(None) | Err(_) => 0,
        };
        let trusted = have.max(self.previous_frame.min(MAX_TRUST_BYTES)).max(MIN_ROOM_BYTES);
        let needed = if missing > 0 { missing.min(trusted) } else { MIN_ROOM_BYTES };
        if self.bytes.capacity() - have < needed {
            self.bytes.reserve(needed.max(self.room));
        }
    }
}

/// Recognises other protocols by the first bytes of a connection.
fn refuse_other_protocols(first: [u8; LENGTH_BYTES], bytes: &[u8]) -> Result<(), FrameError> {
    const METHODS: [&[u8; LENGTH_BYTES]; 11] = [
        b"HTTP", b"GET ", b"POST", b"PUT ", b"HEAD", b"DELE", b"OPTI", b"PATC", b"CONN", b"TRAC",
        b"PRI ",
    ];
    // Records of TLS 1.x begin 16 03, or 15 03 if they refuse something; as a length either would be
    // some 350 MB.
    if matches!(first, [0x15 | 0x16, 0x03, ..]) {
        return Err(FrameError::TlsHello);
    }
    if METHODS.contains(&&first) {
        let line = bytes.split(|byte| matches!(byte, b'\r' | b'\n')).next().unwrap_or_default();
        let start = &line[..line.len().min(80)];
        return Err(FrameError::Http(start.escape_ascii().to_string()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use proptest::prelude::*;

    use super::*;

    const LIMIT: usize = 100 << 20;

    fn buffer() -> FrameBuffer {
        FrameBuffer::new(LIMIT, "socket.request.max.bytes")
    }

    /// Feeds `bytes` in reads of at most `step` bytes. Returns the frames and the most memory that
    /// was held.
    async fn feed(
        buffer: &mut FrameBuffer,
        bytes: &[u8],
        step: usize,
    ) -> Result<(Vec<Bytes>, usize), FrameError> {
        let (mut frames, mut most) = (Vec::new(), 0);
        for piece in bytes.chunks(step) {
            let mut rest = piece;
            while !rest.is_empty() {
                buffer.read_from(&mut rest).await.unwrap();
                most = most.max(buffer.capacity());
                while let Progress::Frame(frame) = buffer.next_frame()? {
                    frames.push(frame);
                }
            }
        }
        Ok((frames, most))
    }

    fn framed(body: &[u8]) -> Vec<u8> {
        let mut bytes = i32::try_from(body.len()).unwrap().to_be_bytes().to_vec();
        bytes.extend_from_slice(body);
        bytes
    }

    #[tokio::test]
    async fn http_and_tls_bytes_are_recognised_as_not_kafka() {
        for (bytes, part) in [
            (&[0x16, 0x03, 0x01, 0x02, 0x00, 0x01][..], "looks like TLS"),
            (&[0x15, 0x03, 0x03, 0x00, 0x02, 0x02][..], "looks like TLS"),
            (b"GET /metrics HTTP/1.1\r\nHost: x\r\n", "HTTP (GET /metrics HTTP/1.1)"),
            (b"POST / HTTP/1.1\r\n", "HTTP (POST"),
            (b"PRI * HTTP/2.0\r\n", "HTTP (PRI"),
            (&[0xff, 0xff, 0xff, 0xff], "claims a length of -1"),
            (&[0x80, 0, 0, 0], "claims a length of -2147483648"),
            (&[0, 0, 0, 0], "no bytes"),
            (&[0x7f, 0xff, 0xff, 0xff], "2147483647 bytes is over the limit of 104857600"),
            (&[0x7f, 0xff, 0xff, 0xff], "(socket.request.max.bytes)"),
            (&[0x06, 0x40, 0x00, 0x01], "104857601 bytes is over"),
        ] {
            let message = feed(&mut buffer(), bytes, 1000).await.unwrap_err().to_string();
            assert!(message.contains(part), "{bytes:?}: {message}");
        }
    }

    #[tokio::test]
    async fn only_the_first_frame_is_checked_for_other_protocols() {
        let mut buffer = FrameBuffer::new(usize::MAX, "none");
        let mut bytes = framed(b"x");
        bytes.extend_from_slice(&[0x16, 0x03, 0x01, 0x02]);
        feed(&mut buffer, &bytes, 1000).await.unwrap();
        assert_eq!(buffer.next_frame(), Ok(Progress::Partial(0x1603_0102)));
    }

    #[tokio::test]
    async fn huge_frame_length_allocates_only_for_bytes_received() {
        let mut bytes = i32::try_from(LIMIT).unwrap().to_be_bytes().to_vec();
        bytes.extend(vec![0; 5_000]);
        let mut buffer = buffer();
        let (frames, most) = feed(&mut buffer, &bytes, 10).await.unwrap();
        assert!(frames.is_empty());
        assert!(most <= 4 * bytes.len(), "{most}");
        assert_eq!(buffer.next_frame(), Ok(Progress::Partial(LIMIT)));
    }

    #[tokio::test]
    async fn idle_frame_buffer_releases_its_memory() {
        let mut buffer = buffer();
        feed(&mut buffer, &framed(&vec![7; 1 << 20]), 1 << 16).await.unwrap();
        buffer.release_memory();
        assert_eq!(buffer.capacity(), 0);
        let (_, most) = feed(&mut buffer, &framed(b"small"), 100).await.unwrap();
        assert!(most <= 2 * MIN_ROOM_BYTES, "{most}");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn frames_round_trip_through_the_frame_buffer(
            bodies in prop::collection::vec(prop::collection::vec(any::<u8>(), 1..20_000), 1..6),
            step in 1_usize..70_000,
        ) {
            let sent: Vec<u8> = bodies.iter().flat_map(|body| framed(body)).collect();
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            let (frames, most) = runtime.block_on(feed(&mut buffer(), &sent, step)).unwrap();
            prop_assert_eq!(frames, bodies);
            prop_assert!(most <= 4 * sent.len() + 2 * MAX_ROOM_BYTES);
        }

        #[test]
        fn garbage_frames_fail_or_wait_and_memory_stays_bounded(
            bytes in prop::collection::vec(any::<u8>(), 0..5_000),
            step in 1_usize..2_000,
        ) {
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            let mut buffer = buffer();
            if let Ok((_, most)) = runtime.block_on(feed(&mut buffer, &bytes, step)) {
                prop_assert!(most <= 4 * bytes.len() + 2 * MAX_ROOM_BYTES);
            }
        }
    }
}
