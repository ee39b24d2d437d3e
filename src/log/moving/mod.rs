//! Moves a log to another data directory of the same broker (KIP-113). Read `future` first: a copy
//! is filled beside the log. Until it is complete the log stays where it is, whatever crashes.
//!
//! - `future`: the copies that are being filled; `copying`: fills them; `promote`: makes the copy
//!   the log
//!
//! `replication::moves` drives a move. Meanwhile the log is not compacted, and damage that the copy meets is repaired
//! first. The copy of a compacted log begins again if the log was rewritten all the same, since tombstones may have gone.
//! The head of `promote` has the order of the last steps. Code that still holds the old log afterwards is
//! refused: a closed log stores nothing, and its missing files do not count as a failure of the directory.

pub(crate) mod copying;
pub(crate) mod future;
pub(crate) mod promote;
