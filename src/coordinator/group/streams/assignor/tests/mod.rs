//! Tests of the assignor.
//!
//! - `world`: a group whose members follow their targets
//! - `rules`: what must hold for every result
//! - `cases`: single situations
//! - `random`: random histories
//! - `size`: the time for large groups

#![allow(clippy::unwrap_used, clippy::panic)]

mod cases;
mod random;
mod rules;
mod size;
mod world;
