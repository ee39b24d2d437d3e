//! The threads of a real store. TLS, hashing and a mount that hangs stay away from the broker's own threads.

use std::io;
use std::sync::Arc;

use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;

use super::progress::Progress;
use super::store::{StoreError, StoreFuture};
use ottla_storage::{cores, lower_priority};

const BLOCKING_CALLS_AT_ONCE: usize = 16;

/// A runtime whose threads let the broker's have the processors first.
#[derive(Debug)]
pub(super) struct StoreThreads {
    /// None only during the drop.
    runtime: Option<Runtime>,
    handle: Handle,
    blocking_turns: Arc<Semaphore>,
}

/// A task that ends when this is dropped.
#[derive(Debug)]
pub(super) struct OwnedTask<T>(pub JoinHandle<T>);

impl StoreThreads {
    pub fn start() -> io::Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads((cores() / 4).clamp(2, 8))
            .thread_name("remote-store")
            .on_thread_start(lower_priority)
            .on_thread_park(ottla_storage::give_back_unused_memory)
            .enable_all()
            .build()?;
        let blocking_turns = Arc::new(Semaphore::new(BLOCKING_CALLS_AT_ONCE));
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime), blocking_turns })
    }

    /// Runs `work` there, for as long as the caller waits.
    pub fn run<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, StoreError>> + Send + 'static,
    ) -> StoreFuture<T> {
        let handle = self.handle.clone();
        Box::pin(async move {
            let mut task = OwnedTask(handle.spawn(Progress::current().during(work)));
            (&mut task.0).await.map_err(broken_off)?
        })
    }

    /// Runs a job that blocks. It waits for its turn where a caller that gives up takes it along, with its bytes:
    /// otherwise jobs would pile up behind a mount that hangs.
    pub fn run_blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
    ) -> StoreFuture<T> {
        let (handle, turns) = (self.handle.clone(), Arc::clone(&self.blocking_turns));
        Box::pin(async move {
            let turn = turns.acquire_owned().await.map_err(broken_off)?;
            let progress = Progress::current();
            let running = handle.spawn_blocking(move || {
                let _turn = turn;
                progress.during_job(job)
            });
            running.await.map_err(broken_off)?
        })
    }
}

fn broken_off(error: impl std::fmt::Display) -> StoreError {
    StoreError::Unavailable(format!("the request was broken off: {error}"))
}

impl Drop for StoreThreads {
    fn drop(&mut self) {
        // A stop must not wait for a call that hangs.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl<T> Drop for OwnedTask<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
