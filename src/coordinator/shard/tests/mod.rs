//! Tests of shards on real replicas, with a machine that counts.
//!
//! - `world`: the broker and the machine
//! - `batches`: what is compressed
//! - `responses`: responses that are held, released, refused or given up
//! - `leadership`: loading, lost leadership, ticks, metadata
//! - `takeovers`: requests that wait for a shard
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod batches;
mod leadership;
mod responses;
mod takeovers;
mod world;
