//! What the tests of this crate share with those of its users.
//!
//! - [`world`]: a machine with a log, and batches; [`objects`]: the objects of a tiered log
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
#![allow(clippy::new_without_default)]

pub mod objects;
pub mod world;
