//! Gives memory that was freed back to the system. The allocator keeps pages for each thread and each size, and looks at
//! them only while that thread allocates. So without this a node would keep the sum of its threads' peaks.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// How often a thread gives its pages back. A busy one needs them again, and pays a page fault for each.
const PERIOD: Duration = Duration::from_secs(2);

thread_local! {
    static DUE: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// The time at which the calling thread, which has done some work, is to [`give_back`].
pub(crate) fn due() -> Instant {
    let due = DUE.get().unwrap_or_else(|| Instant::now() + PERIOD);
    DUE.set(Some(due));
    due
}

/// Gives back the free pages of the calling thread, and those that no thread owns.
pub(crate) fn give_back() {
    DUE.set(None);
    mimalloc::collect(true);
}

/// Gives back the free pages of the calling thread now and then. For a runtime's `on_thread_park`.
pub fn give_back_unused_memory() {
    if Instant::now() >= due() {
        give_back();
    }
}
