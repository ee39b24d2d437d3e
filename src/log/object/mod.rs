//! The object in which remote storage keeps a segment: its batches, byte for byte, then a footer. `docs/formats.md` has the
//! layout. Nothing here talks to a store.
//!
//! - `candidate`: the part of a log that the next object will have
//! - `writer`: makes the object from it, part by part
//! - `footer`: the footer's layout, and its checks; `snapshot`: the producers in it
//! - `chunk`: a few MiB of an object's batches, checked and kept in a file

pub(crate) mod candidate;
pub(crate) mod chunk;
pub(crate) mod footer;
pub(crate) mod snapshot;
pub(crate) mod writer;

#[cfg(test)]
pub(crate) mod tests;
