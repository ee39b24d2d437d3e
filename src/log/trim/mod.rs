//! Moves either end of a log. Read `truncate` first: a follower truncates what its leader does not have.
//! Retention never removes uncommitted records.
//!
//! - `truncate`: moves the end back; `anew`: empties the log; `set_aside`: keeps the committed records that these remove
//! - `outdated`: keeps a log that is copied again, until the copy is complete
//! - `rewind`: finds the producers and transactions at the new end
//! - `log_start`: moves the starts forward; `earlier_producers`: keeps the producers of the segments that go
//! - `start_file`: keeps the starts and the old epochs in case the catalog is lost
//! - `retention`: removes old segments, and forgets producers that fell silent
//!
//! # Retention and DeleteRecords
//!
//! - Retention runs on each replica by itself. It removes whole segments, up to the high watermark. In a tiered log the
//!   leader applies it to the objects (`tiering::expiry`).
//! - DeleteRecords runs on the leader (`replication::deletions`). It may move the log start to any offset up to the
//!   high watermark. It is answered once the followers start there too: those that may be elected, and all others
//!   that are up and still fetch (rule `deletion`).
//! - Each Fetch carries the follower's log start, and each response the leader's. If the follower's is lower, the fetch
//!   is answered at once.
//!
//! `log/trim/log_start.rs::Log::move_starts` moves a log's start in this order. Appends go on meanwhile.
//!
//! 1. The new start is stored durably in the catalog.
//! 2. It is published to readers.
//! 3. The files below it are renamed, and removed after `file.delete.delay.ms`.
//!
//! An unsent response keeps a removed segment for that delay, at least 30 s, and not at all on a full disk
//! (`read::leases`). Then its connection is closed. The files of a deleted or moved log are closed when its folder is
//! removed, whoever still holds the log (`storage::bounded_disk`).

pub(crate) mod anew;
pub(crate) mod earlier_producers;
pub(crate) mod log_start;
mod outdated;
pub(crate) mod retention;
pub(crate) mod rewind;
pub(crate) mod set_aside;
pub(crate) mod start_file;
pub(crate) mod truncate;
