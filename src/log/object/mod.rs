//! The object in which remote storage keeps a segment: its batches, byte for byte, then a footer. `docs/formats.md` has the
//! layout. Nothing here talks to a store.
//!
//! - `candidate`: the part of a log that the next object will have
//! - `writer`: makes the object from it, part by part
//! - `footer`: the footer's layout, and its checks; `snapshot`: the producers in it
//! - `chunk`: a few MiB of an object's batches, checked and kept in a file

pub(in crate::log) mod candidate;
pub(in crate::log) mod chunk;
pub(in crate::log) mod footer;
pub(in crate::log) mod snapshot;
pub(in crate::log) mod writer;

#[cfg(test)]
pub(crate) mod tests;
