//! Share groups (KIP-932): many members read one partition, and acknowledge each record by itself.
//!
//! - [`admin`]: lists and describes share groups; reads, sets and deletes their start offsets
//! - [`consumer`]: a member; [`receipts`]: acknowledges records without being one
//! - [`overview`]: a share group as a queue
//! - [`sleepers`]: its records that wait for a time; wakes or cancels them

pub mod admin;
pub mod consumer;
pub mod overview;
pub mod receipts;
pub mod sleepers;
