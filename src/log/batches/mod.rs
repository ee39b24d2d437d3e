//! Checks and prepares a producer's batch before it is appended. Read `validate` first: it decides
//! what is refused. Nothing here writes to a log.
//!
//! - `validate`: checks checksums, offsets, timestamps and sizes; `frames`: walks over the records
//!   of a batch without decoding them
//! - `unpacking`: limits the memory that decompressed batches take meanwhile
//! - `recompress`: changes the codec if the topic asks for another
//! - `stamp`: writes base offset and leader epoch into the batch's header

pub(crate) mod frames;
pub(crate) mod recompress;
pub(crate) mod stamp;
pub(crate) mod unpacking;
pub(crate) mod validate;
