//! Serves requests of one kind together that tasks make at the same time. The first task to come
//! does it, on its own thread: appends to one log share one write. Tasks that come while a round is
//! served wait without blocking a worker, and one of them serves the next round.

use std::collections::VecDeque;
use std::fmt;

use parking_lot::Mutex;
use smallvec::{SmallVec, smallvec};
use tokio::sync::oneshot;

/// One request or more. Answers are given in the order of the requests.
pub type Round<T> = SmallVec<[T; 1]>;

/// Number of rounds, after requests have met, in which the first task yields so that others can
/// join.
const ROUNDS_OF_A_CROWD: u32 = 8;
/// Where no requests have met, one in this many yields too, to see whether there are others.
const PROBED: u32 = 64;

/// The round was not served to its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("what was asked for ended without an answer")]
pub struct Unserved;

/// Rounds of requests `Q`, each answered with an `A`.
pub struct Rounds<Q, A> {
    state: Mutex<State<Q, A>>,
}

struct State<Q, A> {
    /// In the order in which they came; never more than there are tasks that ask.
    waiting: VecDeque<(Q, oneshot::Sender<Notice<Q, A>>)>,
    /// True while a task serves, or was told to.
    is_served: bool,
    crowded: u32,
    alone: u32,
}

/// The message to a waiting task.
enum Notice<Q, A> {
    Response(A),
    /// The task must serve the next round, which begins with these requests; its own is the last of
    /// them.
    Serve(Round<Q>),
}

enum Entered<Q, A> {
    First { request: Q, lets_others: bool },
    Behind(oneshot::Receiver<Notice<Q, A>>),
}

impl<Q, A> Default for Rounds<Q, A> {
    fn default() -> Self {
        let state = State { waiting: VecDeque::new(), is_served: false, crowded: 0, alone: 0 };
        Self { state: Mutex::new(state) }
    }
}

impl<Q, A> fmt::Debug for Rounds<Q, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Rounds").finish_non_exhaustive()
    }
}

impl<Q, A> Rounds<Q, A> {
    /// Has `request` served, together with others that come at the same time, in the order in which
    /// they came. `serve` returns an answer for each. Once this future has been polled, the request
    /// is served even if the future is dropped.
    ///
    /// # Errors
    /// The task that served the round panicked.
    pub async fn submit(
        &self,
        request: Q,
        serve: impl Fn(Round<Q>) -> Round<A>,
    ) -> Result<A, Unserved> {
        let mut turn = Turn { rounds: self, serve, held: Held::Nothing };
        match self.enter(request) {
            Entered::First { request, lets_others } => {
                turn.held = Held::Round(smallvec![request]);
                if lets_others {
                    tokio::task::yield_now().await;
                }
            }
            Entered::Behind(notice) => {
                turn.held = Held::Queued(notice);
                match turn.next_notice().await? {
                    Notice::Response(response) => return Ok(response),
                    Notice::Serve(round) => turn.held = Held::Round(round),
                }
            }
        }
        turn.serve_held().ok_or(Unserved)
    }

    fn enter(&self, request: Q) -> Entered<Q, A> {
        let mut state = self.state.lock();
        if !std::mem::replace(&mut state.is_served, true) {
            state.alone = (state.alone + 1) % PROBED;
            let lets_others = state.crowded > 0 || state.alone == 0;
            state.crowded = state.crowded.saturating_sub(1);
            return Entered::First { request, lets_others };
        }
        state.crowded = ROUNDS_OF_A_CROWD;
        let (sender, notice) = oneshot::channel();
        state.waiting.push_back((request, sender));
        Entered::Behind(notice)
    }

    /// Tells the first waiting task to serve. Requests whose tasks are gone are returned if no task
    /// is left to serve them.
    fn pass_on(&self) -> Round<Q> {
        let mut round = Round::new();
        loop {
            let mut state = self.state.lock();
            let Some((request, next)) = state.waiting.pop_front() else {
                state.is_served = !round.is_empty();
                return round;
            };
            drop(state);
            round.push(request);
            match next.send(Notice::Serve(round)) {
                Ok(()) => return Round::new(),
                // The task is gone.
                Err(Notice::Serve(back)) => round = back,
                Err(Notice::Response(_)) => return Round::new(),
            }
        }
    }
}

/// The duty of a task that asks, even if its future is dropped.
enum Held<Q, A> {
    Nothing,
    /// The request waits with others; its task may be told to serve.
    Queued(oneshot::Receiver<Notice<Q, A>>),
    /// The task must serve a round that begins with these; its own request is the last of them.
    Round(Round<Q>),
    /// The task is serving.
    Serving,
}

struct Turn<'a, Q, A, F: Fn(Round<Q>) -> Round<A>> {
    rounds: &'a Rounds<Q, A>,
    serve: F,
    held: Held<Q, A>,
}

impl<Q, A, F: Fn(Round<Q>) -> Round<A>> Turn<'_, Q, A, F> {
    async fn next_notice(&mut self) -> Result<Notice<Q, A>, Unserved> {
        match &mut self.held {
            Held::Queued(notice) => notice.await.map_err(|_| Unserved),
            Held::Nothing | Held::Round(_) | Held::Serving => Err(Unserved),
        }
    }

    /// Serves the round that it holds and all requests that wait by now, then passes the turn on.
    /// Returns the answer to its own request.
    fn serve_held(&mut self) -> Option<A> {
        let Held::Round(mut round) = std::mem::replace(&mut self.held, Held::Serving) else {
            return None;
        };
        let mut own = None;
        while !round.is_empty() {
            let held = round.len();
            let waiting = std::mem::take(&mut self.rounds.state.lock().waiting);
            let mut senders = Vec::with_capacity(waiting.len());
            for (request, sender) in waiting {
                round.push(request);
                senders.push(sender);
            }
            let mut responses = (self.serve)(round).into_iter();
            let mut of_held = responses.by_ref().take(held);
            own = own.or(of_held.by_ref().last());
            for (sender, response) in senders.into_iter().zip(responses) {
                // A task that is gone needs no answer.
                let _ = sender.send(Notice::Response(response));
            }
            round = self.rounds.pass_on();
        }
        self.held = Held::Nothing;
        own
    }
}

impl<Q, A, F: Fn(Round<Q>) -> Round<A>> Drop for Turn<'_, Q, A, F> {
    fn drop(&mut self) {
        match std::mem::replace(&mut self.held, Held::Nothing) {
            Held::Nothing => {}
            Held::Queued(mut notice) => {
                notice.close();
                if let Ok(Notice::Serve(round)) = notice.try_recv() {
                    self.held = Held::Round(round);
                    self.serve_held();
                }
            }
            Held::Round(round) => {
                self.held = Held::Round(round);
                self.serve_held();
            }
            // The task panicked. The others get an error, as their senders are dropped.
            Held::Serving => {
                let mut state = self.rounds.state.lock();
                state.waiting.clear();
                state.is_served = false;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::cell::RefCell;
    use std::panic::AssertUnwindSafe;
    use std::pin::Pin;
    use std::task::Poll;

    use futures::{FutureExt, poll};

    use super::*;

    type Numbers = Rounds<u32, (u32, usize)>;

    /// Doubles each request, and tells how many were served together.
    fn doubled(round: Round<u32>) -> Round<(u32, usize)> {
        let together = round.len();
        round.into_iter().map(|request| (request * 2, together)).collect()
    }

    fn crowded() -> Numbers {
        let rounds = Numbers::default();
        rounds.state.lock().crowded = 1;
        rounds
    }

    #[tokio::test]
    async fn lone_request_is_served_at_once() {
        let rounds = Numbers::default();
        for request in 1..PROBED {
            let response = poll!(Box::pin(rounds.submit(request, doubled)));
            assert_eq!(response, Poll::Ready(Ok((request * 2, 1))));
        }
        assert_eq!(
            poll!(Box::pin(rounds.submit(0, doubled))),
            Poll::Pending,
            "it looks for others"
        );
        assert_eq!(rounds.submit(7, doubled).await, Ok((14, 1)));
    }

    #[tokio::test]
    async fn concurrent_requests_share_a_round_in_order() {
        let rounds = crowded();
        let pending = (1..=5).map(|request| rounds.submit(request, doubled));
        let responses = futures::future::join_all(pending).await;
        let responses: Vec<_> = responses.into_iter().map(Result::unwrap).collect();
        assert_eq!(responses, [2, 4, 6, 8, 10].map(|response| (response, 5)));
        assert_eq!(rounds.state.lock().crowded, ROUNDS_OF_A_CROWD, "it goes on so");
    }

    #[tokio::test]
    async fn dropped_request_is_still_served_and_blocks_no_other() {
        for dropped in [0, 1, 2] {
            let rounds = crowded();
            let served = RefCell::new(Vec::new());
            let serve = |round: Round<u32>| {
                served.borrow_mut().extend(round.iter().copied());
                doubled(round)
            };
            let mut pending: Vec<_> =
                (0..3).map(|request| Box::pin(rounds.submit(request, serve))).collect();
            for one in &mut pending {
                assert!(poll!(one).is_pending());
            }
            drop(pending.remove(dropped));
            futures::future::join_all(pending).await.into_iter().for_each(|it| _ = it.unwrap());
            assert_eq!(*served.borrow(), [0, 1, 2], "{dropped} was dropped");
            assert!(!rounds.state.lock().is_served);
        }
    }

    type PendingRequest<'a> = Pin<Box<dyn Future<Output = Result<(u32, usize), Unserved>> + 'a>>;

    /// While the first is served, two more come; the first of them is told to serve the next round,
    /// before or after it is dropped.
    #[tokio::test]
    async fn next_round_is_served_even_if_its_waiting_task_was_dropped() {
        for (when, expected) in [("never", (6, 2)), ("before", (6, 2)), ("after", (6, 2))] {
            let rounds = Numbers::default();
            let later: RefCell<Vec<PendingRequest<'_>>> = RefCell::default();
            let first = rounds.submit(1, |round| {
                for request in [2, 3] {
                    let mut next: PendingRequest<'_> = Box::pin(rounds.submit(request, doubled));
                    assert!(next.as_mut().now_or_never().is_none(), "it waits");
                    later.borrow_mut().push(next);
                }
                if when == "before" {
                    drop(later.borrow_mut().remove(0));
                }
                doubled(round)
            });
            assert_eq!(first.await, Ok((2, 1)));
            if when == "after" {
                drop(later.borrow_mut().remove(0));
            }
            let rest = futures::future::join_all(later.take()).await;
            assert_eq!(rest.last(), Some(&Ok(expected)), "dropped {when}");
            assert!(!rounds.state.lock().is_served);
        }
    }

    #[tokio::test]
    async fn panicking_round_leaves_no_request_waiting() {
        let rounds = crowded();
        let serve = |round: Round<u32>| {
            assert_ne!(round[0], 1, "on demand");
            doubled(round)
        };
        let mut first = Box::pin(AssertUnwindSafe(rounds.submit(1, serve)).catch_unwind());
        let mut second = Box::pin(rounds.submit(2, serve));
        assert!(poll!(&mut first).is_pending() && poll!(&mut second).is_pending());
        first.await.unwrap_err();
        assert_eq!(second.await, Err(Unserved));
        assert_eq!(rounds.submit(3, serve).await, Ok((6, 1)));
    }
}
