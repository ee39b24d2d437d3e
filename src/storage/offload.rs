//! Runs work that may block: on separate threads in production, on the caller's thread in tests.

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::sync::oneshot;

use super::unused_memory;

/// A piece of blocking work.
pub(super) type Job = Box<dyn FnOnce() + Send>;

/// Runs blocking work outside of the async workers.
pub trait Offload: Send + Sync + fmt::Debug {
    /// Runs `job` once, soon; drops it without running it during a shutdown.
    fn run(&self, job: Box<dyn FnOnce() + Send>);

    /// Runs a job for which no acknowledgement waits: a read of old records, a copy, or compaction. There may be any number of
    /// them, so they must not keep the jobs of [`Offload::run`] from their threads.
    fn run_bulk(&self, job: Box<dyn FnOnce() + Send>) {
        self.run(job);
    }
}

/// The reason why a job has no result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OffloadError {
    /// The job panicked, with this message.
    #[error("the job panicked: {0}")]
    Panicked(String),
    /// The threads were shutting down, and the job never started.
    #[error("the job was dropped: shutting down")]
    Stopped,
}

/// Runs `job` on `offload` and waits for its result. A panic of the job is an error. If the future
/// is dropped, the job still runs to its end.
pub async fn offload<T: Send + 'static>(
    offload: &dyn Offload,
    job: impl FnOnce() -> T + Send + 'static,
) -> Result<T, OffloadError> {
    let (sender, receiver) = oneshot::channel();
    offload.run(Box::new(move || send_result(job, sender)));
    receiver.await.unwrap_or(Err(OffloadError::Stopped))
}

/// Does the same as [`offload`] by [`Offload::run_bulk`]. If the future is dropped before the job has begun, the job
/// does not run: its client has gone.
pub async fn offload_bulk<T: Send + 'static>(
    offload: &dyn Offload,
    job: impl FnOnce() -> T + Send + 'static,
) -> Result<T, OffloadError> {
    let (sender, receiver) = oneshot::channel();
    offload.run_bulk(Box::new(move || {
        if !sender.is_closed() {
            send_result(job, sender);
        }
    }));
    receiver.await.unwrap_or(Err(OffloadError::Stopped))
}

fn send_result<T>(job: impl FnOnce() -> T, sender: oneshot::Sender<Result<T, OffloadError>>) {
    let result = catch_unwind(AssertUnwindSafe(job))
        .map_err(|panic| OffloadError::Panicked(panic_text(&*panic)));
    // This fails if nobody waits for the result any more. The job has had its effect.
    let _ = sender.send(result);
}

/// Returns the message of a panic.
pub(super) fn panic_text(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().copied();
    text.or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("no message")
        .to_owned()
}

/// The number of threads that this machine can run at a time; 1 if that is unknown.
pub fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Runs each job at once on the caller's thread.
#[derive(Debug, Clone, Copy, Default)]
pub struct InlineOffload;

impl Offload for InlineOffload {
    fn run(&self, job: Box<dyn FnOnce() + Send>) {
        job();
    }
}

/// A pool with a fixed number of threads. Its drop waits for all jobs handed over before.
pub struct ThreadOffload {
    /// The pool for bulk jobs, if they have one of their own.
    bulk: Option<Box<ThreadOffload>>,
    queue: Arc<Queue>,
    threads: Vec<JoinHandle<()>>,
}

#[derive(Default)]
struct Queue {
    state: Mutex<QueueState>,
}

#[derive(Default)]
struct QueueState {
    jobs: VecDeque<Job>,
    /// Wakes the threads that wait for a job, by their numbers. The lowest goes first: each thread allocates from pages of
    /// its own, so those that are not needed should stay unused.
    idle: BTreeMap<usize, Arc<Condvar>>,
    closed: bool,
}

impl ThreadOffload {
    /// Starts `count` threads (at least one), named `name-0` and so on.
    pub fn start(name: &str, count: usize) -> io::Result<ThreadOffload> {
        Self::start_with(name, count, || {})
    }

    /// Gives bulk jobs `count` threads of their own, which let the others have the processors first.
    pub fn with_bulk_threads(mut self, name: &str, count: usize) -> io::Result<ThreadOffload> {
        self.bulk = Some(Box::new(Self::start_with(name, count, lower_priority)?));
        Ok(self)
    }

    fn start_with(name: &str, count: usize, prepare: fn()) -> io::Result<ThreadOffload> {
        let mut pool = ThreadOffload { bulk: None, queue: Arc::default(), threads: Vec::new() };
        for index in 0..count.max(1) {
            let queue = pool.queue.clone();
            let builder = thread::Builder::new().name(format!("{name}-{index}"));
            pool.threads.push(builder.spawn(move || {
                prepare();
                queue.work(index);
            })?);
        }
        Ok(pool)
    }

    /// The number of jobs that wait for a thread.
    pub fn queued(&self) -> usize {
        self.queue.state.lock().jobs.len()
    }
}

/// Lowers the priority of the calling thread. Other systems than Linux would lower that of the whole process.
pub fn lower_priority() {
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::process::nice(10) {
        tracing::debug!(%error, "a thread for bulk jobs keeps its priority");
    }
}

impl fmt::Debug for ThreadOffload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ThreadOffload")
            .field("threads", &self.threads.len())
            .field("queued", &self.queued())
            .finish()
    }
}

impl Offload for ThreadOffload {
    fn run(&self, job: Box<dyn FnOnce() + Send>) {
        let mut state = self.queue.state.lock();
        state.jobs.push_back(job);
        let idle = state.idle.pop_first();
        drop(state);
        if let Some((_, idle)) = idle {
            idle.notify_one();
        }
    }

    fn run_bulk(&self, job: Box<dyn FnOnce() + Send>) {
        self.bulk.as_deref().unwrap_or(self).run(job);
    }
}

impl Queue {
    fn work(&self, index: usize) {
        let woken = Arc::default();
        while let Some(job) = self.next(index, &woken) {
            if let Err(panic) = catch_unwind(AssertUnwindSafe(job)) {
                tracing::error!(message = panic_text(&*panic), "a background job panicked");
            }
        }
    }

    /// Waits for a job; `None` once the pool is closed and no job is left.
    fn next(&self, index: usize, woken: &Arc<Condvar>) -> Option<Job> {
        let mut give_back_at = Some(unused_memory::due());
        let mut state = self.state.lock();
        loop {
            if let Some(job) = state.jobs.pop_front() {
                return Some(job);
            }
            if state.closed {
                return None;
            }
            state.idle.insert(index, Arc::clone(woken));
            let is_due = match give_back_at {
                Some(due) => woken.wait_until(&mut state, due).timed_out(),
                None => {
                    woken.wait(&mut state);
                    false
                }
            };
            // Also if it was woken: that may have been meant for an earlier wait, which timed out.
            state.idle.remove(&index);
            if is_due {
                MutexGuard::unlocked(&mut state, unused_memory::give_back);
                give_back_at = None;
            }
        }
    }
}

impl Drop for ThreadOffload {
    fn drop(&mut self) {
        {
            let mut state = self.queue.state.lock();
            state.closed = true;
            state.idle.values().for_each(|idle| _ = idle.notify_one());
        }
        for thread in self.threads.drain(..) {
            // A job may hold the last reference to its own pool; a thread cannot wait for itself.
            if thread.thread().id() != thread::current().id() {
                let _ = thread.join();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::sync::mpsc;

    use super::*;

    #[tokio::test]
    async fn bulk_jobs_keep_no_other_job_from_its_thread_and_do_not_run_for_nobody() {
        let pool = ThreadOffload::start("test", 1).unwrap().with_bulk_threads("bulk", 1).unwrap();
        let (release, released) = mpsc::channel::<()>();
        pool.run_bulk(Box::new(move || released.recv().unwrap_or_default()));
        let (ran, has_run) = mpsc::channel();
        let given_up = futures::FutureExt::now_or_never(offload_bulk(&pool, move || ran.send(())));
        assert!(given_up.is_none());
        assert_eq!(offload(&pool, || 7).await, Ok(7));
        drop(release);
        assert!(has_run.recv().is_err());
    }
}
