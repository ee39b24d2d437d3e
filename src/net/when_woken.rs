//! A future that is polled only after it was woken. A task that waits for many futures is woken for one of them, and
//! would otherwise poll them all.
//!
//! `FuturesUnordered` does the same, but wakes its task once more whenever it has polled all that it has. With one
//! future that is every time.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures::FutureExt;
use futures::future::BoxFuture;

/// See the module.
pub struct WhenWoken<T> {
    future: BoxFuture<'static, T>,
    /// None before the first poll.
    signal: Option<(Arc<Signal>, Waker)>,
}

struct Signal {
    is_woken: AtomicBool,
    task: Waker,
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        self.task.wake_by_ref();
    }
}

impl<T> WhenWoken<T> {
    pub fn new(future: BoxFuture<'static, T>) -> Self {
        Self { future, signal: None }
    }
}

impl<T> Future for WhenWoken<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let this = self.get_mut();
        let waker = match &this.signal {
            Some((signal, waker)) if signal.task.will_wake(context.waker()) => {
                let is_woken = &signal.is_woken;
                if !is_woken.load(Ordering::Acquire) || !is_woken.swap(false, Ordering::AcqRel) {
                    return Poll::Pending;
                }
                waker
            }
            Some(_) | None => {
                let task = context.waker().clone();
                let signal = Arc::new(Signal { is_woken: AtomicBool::new(false), task });
                &this.signal.insert((Arc::clone(&signal), signal.into())).1
            }
        };
        this.future.poll_unpin(&mut Context::from_waker(waker))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::sync::atomic::AtomicUsize;

    use tokio::sync::oneshot;

    use super::*;

    #[derive(Default)]
    struct Task(AtomicUsize);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }

    #[test]
    fn future_is_polled_again_only_after_its_wake_or_for_another_task() {
        let (sender, mut receiver) = oneshot::channel();
        let polls = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&polls);
        let mut future = WhenWoken::new(Box::pin(std::future::poll_fn(move |context| {
            counted.fetch_add(1, Ordering::SeqCst);
            receiver.poll_unpin(context)
        })));
        let tasks = [Arc::new(Task::default()), Arc::new(Task::default())];
        let wakers = tasks.clone().map(Waker::from);
        for (waker, expected) in wakers.iter().zip([1, 2]) {
            for _ in 0..3 {
                assert!(future.poll_unpin(&mut Context::from_waker(waker)).is_pending());
            }
            assert_eq!(polls.load(Ordering::SeqCst), expected);
        }
        sender.send(7).unwrap();
        assert_eq!(tasks.map(|task| task.0.load(Ordering::SeqCst)), [0, 1]);
        assert_eq!(future.poll_unpin(&mut Context::from_waker(&wakers[1])), Poll::Ready(Ok(7)));
    }
}
