//! The body of a request. It is read once there is memory for it.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use axum::body::{Body, BodyDataStream, HttpBody};
use axum::http::StatusCode;
use bytes::Bytes;
use futures::StreamExt;

use crate::error::ApiError;
use crate::memory::pools::{Memory, in_time};
use crate::memory::stall::Stall;
use ottla_client::memory::Reservation;

/// Every connection may take this much without waiting, so that small requests are never held up.
const FREE_BODY_BYTES: usize = 16 << 10;
const FREE_PARSED_BYTES: usize = 128 << 10;
/// The reservation for a body of unknown length.
const UNKNOWN_BYTES: usize = 4 << 20;
/// The memory for each object or list in JSON, until the response is made: a record with its place
/// in a batch and its outcome.
const OBJECT_BYTES: usize = 400;
/// Requests to produce have no more records than this.
const MAX_OBJECTS: usize = 50_000;

pub(crate) struct Upload {
    body: BodyDataStream,
    memory: Arc<Memory>,
    expected_bytes: usize,
    /// What the caller keeps of the chunks.
    kept_bytes: usize,
    objects: usize,
    reservation: Option<Reservation>,
    stall: Stall,
}

impl Upload {
    /// For a body that is parsed as a whole.
    pub fn whole(body: Body, memory: Arc<Memory>) -> Upload {
        let length = body.size_hint().exact().and_then(|length| usize::try_from(length).ok());
        // The route refuses what is too long, so a larger claim must not fill the pool for nothing.
        let expected_bytes = length.unwrap_or(UNKNOWN_BYTES).min(4 * UNKNOWN_BYTES);
        Upload { expected_bytes, ..Upload::in_parts(body, memory) }
    }

    /// For a body that is parsed while it arrives.
    pub fn in_parts(body: Body, memory: Arc<Memory>) -> Upload {
        Upload {
            body: body.into_data_stream(),
            memory,
            expected_bytes: UNKNOWN_BYTES,
            kept_bytes: 0,
            objects: 0,
            reservation: None,
            stall: Stall::default(),
        }
    }

    /// Returns the next chunk; none at the end.
    pub async fn next(&mut self) -> Result<Option<Bytes>, ApiError> {
        if self.kept_bytes > FREE_BODY_BYTES && self.reservation.is_none() {
            let reserving = self.memory.requests.reserve(self.expected_bytes);
            self.reservation = Some(in_time(reserving).await?);
        }
        let chunk = poll_fn(|context| match self.body.poll_next_unpin(context) {
            Poll::Ready(chunk) => {
                Poll::Ready(chunk.transpose().map_err(|error| ApiError::invalid(error.to_string())))
            }
            Poll::Pending if self.reservation.is_none() => Poll::Pending,
            Poll::Pending => self.stall.poll(context, &self.memory.pressure).map(|()| Err(slow())),
        });
        let Some(chunk) = chunk.await? else { return Ok(None) };
        self.stall.advance(chunk.len());
        self.kept_bytes += chunk.len();
        self.objects += memchr::memchr2_iter(b'{', b'[', &chunk).count();
        if let Some(reservation) = &mut self.reservation {
            reservation.resize(self.expected_bytes.max(self.kept_bytes));
        }
        Ok(Some(chunk))
    }

    /// Waits for the memory to parse what has arrived, and to act on it.
    pub async fn reserve_to_parse(&mut self) -> Result<Reservation, ApiError> {
        let size_bytes = 3 * self.kept_bytes + OBJECT_BYTES * self.objects.min(MAX_OBJECTS);
        match size_bytes {
            ..=FREE_PARSED_BYTES => Ok(self.memory.responses.charge(size_bytes)),
            _ => in_time(self.memory.responses.reserve(size_bytes)).await,
        }
    }

    /// Notes that the caller is done with all but the last `kept_bytes`.
    pub fn release(&mut self, kept_bytes: usize) {
        (self.kept_bytes, self.objects, self.reservation) = (kept_bytes, 0, None);
        self.stall = Stall::default();
    }
}

fn slow() -> ApiError {
    let message = "the request arrived too slowly while others waited for memory: send it again";
    ApiError::new(StatusCode::REQUEST_TIMEOUT, "TOO_SLOW", message)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use futures::stream;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn stalled_upload_fails_to_free_memory_for_a_waiting_one() {
        let memory = Arc::new(Memory::default());
        let upload = async |is_complete: bool| {
            let first = stream::iter([Ok::<_, std::io::Error>(vec![0; 2 * FREE_BODY_BYTES])]);
            let chunks = first.chain(stream::pending().take(usize::from(!is_complete)));
            let mut upload = Upload::whole(Body::from_stream(chunks), Arc::clone(&memory));
            while upload.next().await?.is_some() {}
            Ok::<_, ApiError>(())
        };
        let mut stalled = Vec::new();
        while !memory.requests.is_full() {
            let mut one = Box::pin(upload(false));
            assert!(futures::poll!(&mut one).is_pending());
            stalled.push(one);
        }
        let (stalled, complete) = tokio::join!(futures::future::select_all(stalled), upload(true));
        assert_eq!((stalled.0, complete), (Err(slow()), Ok(())));
    }
}
