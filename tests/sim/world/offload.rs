//! Blocking work with random delays: long ones on a slow disk.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ottla_storage::Offload;
use ottla_types::Random;
use parking_lot::Mutex;

use super::pause::Pause;

thread_local! {
    static IS_IN_JOB: Cell<bool> = const { Cell::new(false) };
}

/// True if the caller is a node's async worker: neither a job, nor the simulation between two steps.
pub fn is_on_worker() -> bool {
    !IS_IN_JOB.get() && tokio::runtime::Handle::try_current().is_ok()
}

/// The times that jobs take on a disk that is always slow.
#[derive(Debug, Clone, Copy)]
pub struct Latencies {
    /// For bulk jobs, which read.
    pub read: Duration,
    /// For all others.
    pub sync: Duration,
}

/// The delays of jobs on one machine at the moment.
#[derive(Debug, Default)]
pub struct Slowness {
    longest_us: AtomicU64,
    fixed: Mutex<Option<Latencies>>,
}

impl Slowness {
    /// Jobs wait for at most `longest` from now on.
    pub fn set(&self, longest: Duration) {
        let micros = u64::try_from(longest.as_micros()).unwrap_or(u64::MAX);
        self.longest_us.store(micros, Ordering::Relaxed);
    }

    /// Every job takes just so long from now on.
    pub fn fix(&self, latencies: Latencies) {
        *self.fixed.lock() = Some(latencies);
    }
}

/// Runs each job as a task, after a delay that the seed draws.
#[derive(Debug)]
pub struct SimOffload {
    pub random: Arc<dyn Random>,
    pub slowness: Arc<Slowness>,
    pub pause: Arc<Pause>,
}

/// The pause before a job of a paused process looks again whether it may go on.
const LOOK_AGAIN: Duration = Duration::from_millis(5);

impl Offload for SimOffload {
    fn run(&self, job: Box<dyn FnOnce() + Send>) {
        self.run_after(|fixed| fixed.sync, job);
    }

    fn run_bulk(&self, job: Box<dyn FnOnce() + Send>) {
        self.run_after(|fixed| fixed.read, job);
    }
}

impl SimOffload {
    fn run_after(&self, latency: fn(Latencies) -> Duration, job: Box<dyn FnOnce() + Send>) {
        let longest = self.slowness.longest_us.load(Ordering::Relaxed);
        let drawn = Duration::from_micros(self.random.below(longest));
        let delay = self.slowness.fixed.lock().map_or(drawn, latency);
        // A process that is being torn down has no runtime any more: its jobs are dropped.
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        let pause = Arc::clone(&self.pause);
        runtime.spawn(async move {
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            while pause.is_on() {
                tokio::time::sleep(LOOK_AGAIN).await;
            }
            IS_IN_JOB.set(true);
            job();
            IS_IN_JOB.set(false);
        });
    }
}
