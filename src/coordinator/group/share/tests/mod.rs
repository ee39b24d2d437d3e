//! Tests of share groups, through the group machine.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod assignor;
mod dialogues;
mod offsets;
mod random;
mod refusals;
mod stored;
mod world;
