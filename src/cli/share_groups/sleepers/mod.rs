//! The records of a group that wait for a time: a delay, or a back-off. Kafka has none.
//!
//! - [`args`]: the flags that choose them
//! - [`describe`]: `--describe --sleepers`
//! - [`alter`]: `--wake` and `--cancel`

pub(super) mod alter;
pub(super) mod args;
pub(super) mod describe;
