//! Verifies that the disk still holds what was written, and repairs it. Read `verify` first: it reads
//! one segment, step by step. Damaged records are never served, and never taken for missing ones.
//!
//! - `verify`: checks one segment against its known state; `scrubbed`: the progress of that in a
//!   directory
//! - `finding`: a damaged part of a segment; `rot`: the known damage; `rot_kept`: keeps it across restarts
//! - `mend`: puts a sound copy in the segment's place
//!
//! # From corruption to repair
//!
//! 1. The background scrubber, a verification on request or a reader finds the damage.
//! 2. The log remembers it. Readers get KAFKA_STORAGE_ERROR there, after which clients retry. A large response is
//!    verified while it is sent (`read::stretch`), so the first reader that meets damage there loses its connection.
//! 3. `replication::repair` gets the missing committed batches from another replica; its head says from which. It uses
//!    Kafka's Fetch, like a consumer that may read from followers.
//! 4. `mend` copies the sound batches, and adds the missing ones if their checksums, offsets and epochs fit between
//!    their neighbours. A segment of a compacted log is taken whole, because parts of two compactions do not fit
//!    together.
//! 5. The copy takes the segment's place (`log::replace`). A segment that could not be repaired is not served, and is
//!    tried again.

pub(crate) mod finding;
pub(crate) mod mend;
pub(crate) mod rot;
pub(crate) mod rot_kept;
pub(crate) mod scrubbed;
pub(crate) mod verify;
