//! The threads that serve HTTP. Routes unpack, render and compress megabytes at a time. On the
//! broker's workers that would delay heartbeats and producers.

use std::io;

use tokio::runtime::{Builder, Handle, Runtime};

use ottla_storage::cores;

/// HTTP gets half of the cores, but no more than this.
const MAX_THREADS: usize = 4;

/// An async runtime that ends its tasks when it is dropped.
#[derive(Debug)]
pub(super) struct Threads {
    pub handle: Handle,
    runtime: Option<Runtime>,
}

impl Threads {
    pub fn start() -> io::Result<Threads> {
        let runtime = Builder::new_multi_thread()
            .worker_threads((cores() / 2).clamp(1, MAX_THREADS))
            .thread_name("ottla-http")
            .on_thread_park(ottla_storage::give_back_unused_memory)
            // By default sockets and timers wait for 61 polls, and a poll may take long here.
            .event_interval(7)
            .enable_all()
            .build()?;
        Ok(Threads { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        // A plain drop would block, which async code must not.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
