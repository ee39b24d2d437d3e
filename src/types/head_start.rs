//! Lets the simulation start a counter just below its end, which no run could reach otherwise.

use std::cell::Cell;

use crate::ProducerEpoch;

thread_local! {
    /// A simulated cluster runs on one thread.
    static FIRST_PRODUCER_EPOCH: Cell<i16> = const { Cell::new(0) };
}

/// Returns the epoch of a new transactional id. It is 0 in every build without debug assertions.
pub fn first_producer_epoch() -> ProducerEpoch {
    ProducerEpoch(if cfg!(debug_assertions) { FIRST_PRODUCER_EPOCH.get() } else { 0 })
}

/// Sets that epoch for this thread.
pub fn set_first_producer_epoch(epoch: ProducerEpoch) {
    FIRST_PRODUCER_EPOCH.set(epoch.0);
}
