//! A share partition on its leader (KIP-932): which records are in flight, with whom, how often they were
//! delivered, and which wait for a time or for their key. It does no I/O, and never keeps the records' bytes.
//!
//! The window has the offsets from the first unfinished to the last delivered one:
//!
//! | state     | acquired | accepted     | released, lock over, session over | rejected  | letter written |
//! |-----------|----------|--------------|-----------------------------------|-----------|----------------|
//! | Available | Acquired | -            | -                                 | -         | -              |
//! | Acquired  | -        | Acknowledged | Available; at the limit Archiving | Archiving | -              |
//! | Archiving | -        | -            | -                                 | -         | Archived       |
//!
//! Without a dead-letter topic Archiving is left out. An offset without a record for the group is Archived
//! at once: a gap of compaction, a marker, an aborted record, or one that retention has removed. So is a
//! record that leaves the window as a sleeper, because of a delay, a back-off or the order of its key.
//!
//! A release of records that have reached no worker makes them Available, as if they were never acquired.
//!
//! A change takes effect at once, and is never undone. The shell has it stored, and confirms an
//! acknowledgement only after that. An acquisition is not stored: a new leader delivers such records again.
//!
//! - `queue`: [`ShareQueue`], the window with the sleepers beside it. Read it first
//! - `window`: [`ShareWindow`], its runs of offsets, and its durable form
//! - `acquire`: chooses the window's records for a fetch; `acknowledge`: what ends their locks
//! - `scan`: finds the records that have to leave the window
//! - `sleepers`: [`Sleepers`], when they wake, and their durable form; `sleeper_locks`: their deliveries
//! - `key_order`: which record of a key is next
//! - `pages`: the sleepers that are not in memory; `paging`: moves them there and back
//! - `alteration`: wakes or cancels sleepers; `census`: counts and lists them
//! - `describe`: numbers for metrics and tools

mod acknowledge;
mod acquire;
mod alteration;
mod census;
mod describe;
mod key_order;
mod pages;
mod paging;
mod queue;
#[cfg(test)]
mod queue_tests;
mod scan;
mod sleeper_locks;
mod sleepers;
#[cfg(test)]
mod tests;
mod window;

pub use acknowledge::{AcknowledgeType, Acknowledgement, DeadRecords};
pub use acquire::{AcquireLimits, AcquireMode, Acquired, LogBatch};
pub use alteration::{Alteration, SleeperAction};
pub use census::{Census, Listing};
pub use describe::{BusyKey, Crowding, Holder, WindowCounts};
pub use ottla_replication::Reading;
pub use paging::Paging;
pub use queue::{LogEnds, Offer, ShareQueue, Supply};
pub use scan::{DelayFaults, Found, Scan};
pub use sleeper_locks::{AcquiredSleeper, UNREADABLE_PAUSE_MS};
pub use sleepers::{MAX_HOLDING_KEYS, Sleepers};
pub use window::{DeathCause, DeliveryRules, ShareError, ShareTotals, ShareWindow};
