//! Tests of streams groups, through the group machine.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod describe;
mod dialogues;
mod endpoints;
mod large;
mod offsets;
mod random;
mod warmups;
mod world;
