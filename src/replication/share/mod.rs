//! The window of a share partition on its leader (KIP-932): which records are in flight, with whom, and
//! how often they were delivered. It does no I/O, and never keeps the records' bytes.
//!
//! | state     | acquired | accepted     | released, lock over, session over | rejected  | letter written |
//! |-----------|----------|--------------|-----------------------------------|-----------|----------------|
//! | Available | Acquired | -            | -                                 | -         | -              |
//! | Acquired  | -        | Acknowledged | Available; at the limit Archiving | Archiving | -              |
//! | Archiving | -        | -            | -                                 | -         | Archived       |
//!
//! Without a dead-letter topic Archiving is left out. An offset without a record for the group is Archived
//! at once: a gap of compaction, a marker, an aborted record, or one that retention has removed.
//!
//! A change takes effect at once, and is never undone. The shell has it stored, and confirms an
//! acknowledgement only after that. An acquisition is not stored: a new leader delivers such records again.
//!
//! - `window`: [`ShareWindow`], its runs of offsets, and its durable form
//! - `acquire`: chooses the records for a fetch
//! - `acknowledge`: what ends a lock
//! - `describe`: numbers for metrics and tools

mod acknowledge;
mod acquire;
mod describe;
#[cfg(test)]
mod tests;
mod window;

pub use acknowledge::{AcknowledgeType, Acknowledgement, DeadRecords};
pub use acquire::{AcquireLimits, AcquireMode, Acquired, LogBatch};
pub use describe::{Holder, WindowCounts};
pub use window::{DeathCause, DeliveryRules, ShareError, ShareTotals, ShareWindow};
