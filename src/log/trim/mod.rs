//! Moves either end of a log. Read `truncate` first: a follower cuts what its leader does not have.
//! Retention never removes uncommitted records.
//!
//! - `truncate`: moves the end back; `anew`: empties the log; `set_aside`: keeps the committed records that these remove
//! - `rewind`: finds the producers and transactions at the new end
//! - `log_start`: moves the starts forward; `earlier_producers`: keeps the producers of the segments that go
//! - `retention`: removes old segments, and forgets producers that fell silent

pub(crate) mod anew;
pub(crate) mod earlier_producers;
pub(crate) mod log_start;
pub(crate) mod retention;
pub(crate) mod rewind;
mod set_aside;
pub(crate) mod truncate;
