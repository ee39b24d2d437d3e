//! Verifies that the disk still holds what was written, and mends it. Read `verify` first: it reads
//! one segment, step by step. Damaged records are never served, and never taken for missing ones.
//!
//! - `verify`: checks one segment against its known state; `scrubbed`: the progress of that in a
//!   directory
//! - `finding`: a damaged part of a segment; `rot`: the known damage; `rot_kept`: keeps it across restarts
//! - `mend`: puts a sound copy in the segment's place

pub(crate) mod finding;
pub(crate) mod mend;
pub(crate) mod rot;
pub(crate) mod rot_kept;
pub(crate) mod scrubbed;
pub(crate) mod verify;
