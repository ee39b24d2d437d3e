//! Tests of groups of the consumer protocol, through the group machine.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod assignment_interval;
mod classic;
mod dialogues;
mod random;
mod refusals;
mod world;
