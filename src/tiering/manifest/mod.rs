//! The *manifest*: all that a new cluster needs beside the objects. One broker writes it again and again, while any topic
//! is tiered. It lists no objects, so it stays small, and a restore also finds those that came after it.
//!
//! - `format`: its bytes; `series`: where the manifests of one cluster lie
//! - `writer`: when one is written; `content`: what goes into it
//! - `failback`: why a reversal waits for one

mod content;
mod failback;
pub(super) mod format;
pub(super) mod series;
mod writer;

pub(super) use failback::await_truncations;
pub(super) use writer::ManifestWriter;
