//! Tests the protocol room against an independent implementation, against bytes written out by
//! hand, and against hostile input.
//!
//! - `oracle`: every message and version, both ways, against `kafka-protocol`
//! - `by_hand`: the newest versions; `by_hand_shares`: those of share groups
//! - `streams`: the APIs of streams groups, against Kafka's bytes
//! - `captured`: requests of real clients
//! - `fuzzed`: the targets of the fuzzer, on its corpus
//! - `hostile`: truncated, exaggerated and random bytes
//! - `no_copies`: records are not copied
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

#[macro_use]
mod every_api;

mod by_hand;
mod by_hand_shares;
mod captured;
mod fuzzed;
mod hostile;
mod no_copies;
mod oracle;
mod streams;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// Random numbers below a bound, the same for the same seed.
pub fn draw(seed: u64) -> impl FnMut(u32) -> u32 {
    let mut random = StdRng::seed_from_u64(seed);
    move |bound| random.random_range(0..bound.max(1))
}
