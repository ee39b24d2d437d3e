//! openraft's async runtime: tokio, but with our own randomness, so that a simulated cluster elects
//! the same leaders for the same seed, and with a clock that slows down with the network.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use openraft::{AsyncRuntime, OptionalSend, TokioRuntime};
use rand_core_06::{Error, RngCore, impls};

use crate::raft::instant::RaftInstant;
use crate::raft::seams::{SURROUNDINGS, real};
use ottla_types::Random;
use ottla_types::random::SystemRandom;

/// A wait is lengthened at random by up to 1/`JITTER` of it.
const JITTER: u64 = 8;

/// Upper limit for any call to another node. openraft would give up every call after a heartbeat
/// interval and send all of it again. The right timeout depends on the network and on the size of
/// the request: [`super::network`] sets it, and this is only the last resort.
const LONGEST_CALL: Duration = Duration::from_secs(120);

/// tokio, with election timeouts drawn from [`Random`].
#[derive(Debug, Default, PartialEq, Eq)]
pub struct SeededRuntime;

/// [`Random`] with the interface that openraft's generation of `rand` expects.
#[derive(Debug)]
pub struct TaskRandom(Arc<dyn Random>);

impl RngCore for TaskRandom {
    fn next_u32(&mut self) -> u32 {
        (self.0.bits() >> 32) as u32
    }

    fn next_u64(&mut self) -> u64 {
        self.0.bits()
    }

    fn fill_bytes(&mut self, dest: &mut [u8]) {
        impls::fill_bytes_via_next(self, dest);
    }

    fn try_fill_bytes(&mut self, dest: &mut [u8]) -> Result<(), Error> {
        self.fill_bytes(dest);
        Ok(())
    }
}

impl AsyncRuntime for SeededRuntime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = RaftInstant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> =
        <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = TaskRandom;
    type OneshotSender<T: OptionalSend> = <TokioRuntime as AsyncRuntime>::OneshotSender<T>;
    type OneshotReceiverError = <TokioRuntime as AsyncRuntime>::OneshotReceiverError;
    type OneshotReceiver<T: OptionalSend> = <TokioRuntime as AsyncRuntime>::OneshotReceiver<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        match SURROUNDINGS.try_with(Clone::clone) {
            Ok(here) => TokioRuntime::spawn(SURROUNDINGS.scope(here, future)),
            Err(_) => TokioRuntime::spawn(future),
        }
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(real(duration))
    }

    /// Sleeps a little longer than asked, at random. openraft's ticks use this, and only at a tick
    /// does it check whether an election is due; the election timeout itself is drawn only once.
    /// Two voters that tick in step, as after a power failure of both, would otherwise compete in
    /// every election.
    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        let wait = deadline.real_wait();
        let longest_us = u64::try_from(wait.as_micros()).unwrap_or(u64::MAX) / JITTER;
        let longer = Self::thread_rng().0.below(longest_us);
        TokioRuntime::sleep(wait + Duration::from_micros(longer))
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        let is_call = SURROUNDINGS.try_with(|_| ()).is_ok();
        TokioRuntime::timeout(if is_call { LONGEST_CALL } else { duration }, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(deadline.real_wait(), future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        let random = SURROUNDINGS.try_with(|here| Arc::clone(&here.random));
        TaskRandom(random.unwrap_or_else(|_| Arc::new(SystemRandom)))
    }

    fn oneshot<T>() -> (Self::OneshotSender<T>, Self::OneshotReceiver<T>)
    where
        T: OptionalSend,
    {
        TokioRuntime::oneshot()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use openraft::Instant;

    use super::*;
    use crate::peer::RoundTrips;
    use crate::raft::pace::Pace;
    use crate::raft::seams::{RaftSeams, within};
    use ottla_types::random::SeededRandom;
    use ottla_types::{Monotonic, NodeId};

    /// Returns seams with this seed, for nodes in the same room.
    fn seeded(seed: u64) -> RaftSeams {
        let trips = Arc::<RoundTrips>::default();
        trips.note(NodeId(2), Monotonic::default(), Monotonic::default());
        let pace = Arc::new(Pace::new(trips));
        RaftSeams { random: Arc::new(SeededRandom::new(seed)), pace }
    }

    #[tokio::test]
    async fn a_spawned_task_draws_from_its_parents_seed() {
        let draw = |seed| async move {
            within(seeded(seed), async {
                SeededRuntime::spawn(async { SeededRuntime::thread_rng().next_u64() })
                    .await
                    .unwrap()
            })
            .await
        };
        assert_eq!(draw(7).await, draw(7).await);
        assert_ne!(draw(7).await, draw(8).await);
    }

    #[tokio::test(start_paused = true)]
    async fn raft_ticks_have_jitter_that_differs_by_seed() {
        let tick = Duration::from_millis(75);
        let ticks = |seed| async move {
            within(seeded(seed), async {
                let mut waits = Vec::new();
                for _ in 0..10 {
                    let began = tokio::time::Instant::now();
                    SeededRuntime::sleep_until(RaftInstant::now() + tick).await;
                    waits.push(began.elapsed());
                }
                waits
            })
            .await
        };
        let (one, other) = (ticks(1).await, ticks(2).await);
        assert!(one.iter().all(|wait| (tick..=tick * 9 / 8 + tick / 50).contains(wait)), "{one:?}");
        assert_ne!(one.iter().sum::<Duration>(), other.iter().sum::<Duration>());
    }
}
