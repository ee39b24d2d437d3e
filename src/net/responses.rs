//! The responses of one connection. They become ready in any order and are sent in the order of the
//! requests.
//!
//! The future of a response may hold a lock, or be the next that gets one. So once it has begun it
//! is polled until it is done, whatever the client does. Memory is bounded by what begins: nothing
//! does while much is unsent, and large responses begin one after the other.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;

use crate::service::{Begins, ServiceResponse};
use crate::when_woken::WhenWoken;

/// A response that is not ready.
struct Waiting {
    future: WhenWoken<ServiceResponse>,
    begins: Begins,
    has_begun: bool,
    /// The size of its request, if it begins in turn.
    request_bytes: usize,
}

/// The state of a request's response.
enum Slot {
    Ready(ServiceResponse),
    Waiting(Waiting),
}

/// The responses not sent yet.
#[derive(Default)]
pub struct ResponseQueue {
    /// In the order of the requests.
    slots: VecDeque<Slot>,
    waiting: usize,
    ready_bytes: usize,
    in_turn_request_bytes: usize,
}

impl ResponseQueue {
    /// Adds the response to the next request.
    pub fn push(&mut self, response: ServiceResponse) {
        self.ready_bytes += response.size_bytes();
        self.slots.push_back(Slot::Ready(response));
    }

    /// Adds the response to the next request, which is ready once `future` completes.
    pub fn push_later(
        &mut self,
        future: BoxFuture<'static, ServiceResponse>,
        begins: Begins,
        request_bytes: usize,
    ) {
        let request_bytes = if begins == Begins::InTurn { request_bytes } else { 0 };
        self.in_turn_request_bytes += request_bytes;
        self.waiting += 1;
        self.slots.push_back(Slot::Waiting(Waiting {
            future: WhenWoken::new(future),
            begins,
            has_begun: false,
            request_bytes,
        }));
    }

    /// Takes the next response in order, if it is ready.
    pub fn pop(&mut self) -> Option<ServiceResponse> {
        match self.slots.pop_front()? {
            Slot::Ready(response) => {
                self.ready_bytes -= response.size_bytes();
                Some(response)
            }
            waiting @ Slot::Waiting(_) => {
                self.slots.push_front(waiting);
                None
            }
        }
    }

    /// Waits until at least one more response is ready; for ever if none is outstanding. Another
    /// one begins only if less than `room_bytes` would be sent before it. Can be cancelled and
    /// called again, but must not be left out: responses that have begun depend on it.
    pub async fn wait(&mut self, room_bytes: usize) {
        poll_fn(|context| self.poll(context, room_bytes)).await;
    }

    fn poll(&mut self, context: &mut Context<'_>, room_bytes: usize) -> Poll<()> {
        let mut came = Poll::Pending;
        let mut before_bytes = 0;
        let mut is_first = true;
        for slot in &mut self.slots {
            if let Slot::Waiting(waiting) = slot {
                let has_room = match is_first {
                    true => before_bytes < room_bytes,
                    // What is ready behind a response that is not has to be kept.
                    false => waiting.begins == Begins::Soon && self.ready_bytes < room_bytes,
                };
                waiting.has_begun |= has_room;
                if waiting.has_begun
                    && let Poll::Ready(response) = waiting.future.poll_unpin(context)
                {
                    self.ready_bytes += response.size_bytes();
                    self.waiting -= 1;
                    self.in_turn_request_bytes -= waiting.request_bytes;
                    *slot = Slot::Ready(response);
                    came = Poll::Ready(());
                }
            }
            match slot {
                Slot::Ready(response) => before_bytes += response.size_bytes(),
                Slot::Waiting(_) => is_first = false,
            }
        }
        came
    }

    /// True if a response is not ready yet.
    pub fn is_waiting(&self) -> bool {
        self.waiting > 0
    }

    /// The number of responses that are not ready, or wait behind one that is not.
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// The size of the requests whose responses begin in turn and are not ready.
    pub fn in_turn_request_bytes(&self) -> usize {
        self.in_turn_request_bytes
    }

    /// The size of the ready responses.
    pub fn ready_bytes(&self) -> usize {
        self.ready_bytes
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use bytes::Bytes;
    use tokio::sync::oneshot;

    use super::*;
    use ottla_protocol::codec::Part;

    fn response(text: &'static str) -> ServiceResponse {
        ServiceResponse::Frame(vec![Bytes::from_static(text.as_bytes()).into()])
    }

    fn popped(responses: &mut ResponseQueue) -> Vec<String> {
        let mut texts = Vec::new();
        while let Some(next) = responses.pop() {
            texts.push(match next {
                ServiceResponse::Frame(parts) => {
                    String::from_utf8(Part::join(&parts).into()).unwrap()
                }
                ServiceResponse::Throttled(..) | ServiceResponse::None => "-".to_owned(),
                ServiceResponse::Close(reason) => reason,
            });
        }
        texts
    }

    #[tokio::test]
    async fn responses_leave_in_request_order() {
        let mut responses = ResponseQueue::default();
        let (first, wait_first) = oneshot::channel();
        let (third, wait_third) = oneshot::channel();
        responses.push_later(Box::pin(async { wait_first.await.unwrap() }), Begins::Soon, 1);
        responses.push(response("second"));
        responses.push_later(Box::pin(async { wait_third.await.unwrap() }), Begins::Soon, 1);
        responses.push(ServiceResponse::None);
        assert_eq!((popped(&mut responses), responses.ready_bytes()), (vec![], 6));
        third.send(response("third")).unwrap();
        responses.wait(100).await;
        assert_eq!((popped(&mut responses), responses.ready_bytes()), (vec![], 11));
        first.send(response("first")).unwrap();
        responses.wait(100).await;
        assert_eq!(popped(&mut responses), ["first", "second", "third", "-"]);
        assert_eq!((responses.len(), responses.ready_bytes()), (0, 0));
        assert!(!responses.is_waiting());
    }

    #[tokio::test]
    async fn in_turn_responses_begin_one_at_a_time_and_none_without_room() {
        let mut responses = ResponseQueue::default();
        let begun = Arc::new(AtomicUsize::new(0));
        for begins in [Begins::InTurn, Begins::InTurn, Begins::Soon, Begins::Soon] {
            let begun = Arc::clone(&begun);
            let future = async move {
                begun.fetch_add(1, Ordering::SeqCst);
                tokio::task::yield_now().await;
                response("four")
            };
            responses.push_later(Box::pin(future), begins, 1);
        }
        for (room_bytes, expected) in [(0, 0), (100, 3), (0, 3), (4, 3), (5, 4)] {
            let _ = responses.wait(room_bytes).now_or_never();
            assert_eq!(begun.load(Ordering::SeqCst), expected, "with room for {room_bytes} bytes");
            // This wakes those that have begun.
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn slow_first_response_bounds_later_responses_but_is_still_polled() {
        let mut responses = ResponseQueue::default();
        let (first, wait_first) = oneshot::channel();
        responses.push_later(Box::pin(async { wait_first.await.unwrap() }), Begins::Soon, 1);
        for _ in 0..10 {
            responses.push_later(Box::pin(std::future::ready(response("four"))), Begins::Soon, 1);
        }
        responses.wait(10).await;
        assert_eq!(responses.ready_bytes(), 12);
        assert!(responses.wait(10).now_or_never().is_none());
        first.send(response("first")).unwrap();
        responses.wait(10).await;
        assert_eq!(popped(&mut responses).len(), 4);
    }
}
