//! Moves a log to another data directory of the same broker (KIP-113). Read `future` first: a copy
//! is filled beside the log. Until it is complete the log stays where it is, whatever crashes.
//!
//! - `future`: the copies that are being filled; `copying`: fills them; `promote`: makes the copy
//!   the log

pub(crate) mod copying;
pub(crate) mod future;
pub(crate) mod promote;
