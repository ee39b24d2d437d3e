//! Lets the simulation start a counter just below its end, which no run could reach otherwise.

use std::cell::Cell;

use crate::ProducerEpoch;

thread_local! {
    /// A simulated cluster runs on one thread.
    static FIRST_PRODUCER_EPOCH: Cell<i16> = const { Cell::new(0) };
    static FIRST_SEQUENCE: Cell<i32> = const { Cell::new(0) };
}

/// Returns the epoch of a new transactional id. It is 0 in every build without debug assertions.
pub fn first_producer_epoch() -> ProducerEpoch {
    ProducerEpoch(if cfg!(debug_assertions) { FIRST_PRODUCER_EPOCH.get() } else { 0 })
}

/// Sets that epoch for this thread.
pub fn set_first_producer_epoch(epoch: ProducerEpoch) {
    FIRST_PRODUCER_EPOCH.set(epoch.0);
}

/// Returns the sequence number with which a producer's epoch begins. It is 0 in every build without debug assertions.
pub fn first_sequence() -> i32 {
    if cfg!(debug_assertions) { FIRST_SEQUENCE.get() } else { 0 }
}

/// Sets that sequence number for this thread.
pub fn set_first_sequence(sequence: i32) {
    FIRST_SEQUENCE.set(sequence);
}
