//! Bounds the memory that all HTTP clients take together.
//!
//! - `pools`: the limits. Read this first
//! - `admission`: the layer at which requests wait for memory, and responses are counted
//! - `upload`: the body of a request, which is read once there is memory for it
//! - `stall`: finds clients that keep memory while others wait for it
//! - `delivery`: tells a route whether its response was written
//!
//! Work begins only while its pool is not full, and bytes count until the socket has taken them.
//! While somebody waits (*pressure*), idle consumers drop what they have read ahead, and stalled
//! connections are closed.

pub(super) mod admission;
pub(super) mod delivery;
pub(super) mod pools;
pub(super) mod stall;
pub(super) mod upload;
