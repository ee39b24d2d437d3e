//! Streams groups, as their coordinators describe them. Their offsets are those of any group, and
//! they are deleted like any group.
//!
//! - [`admin`]: lists and describes them
//! - [`group`]: a group, its members and their tasks; [`topology`]: its topics
//! - [`processors`]: the description of a topology as text

pub mod admin;
pub mod group;
pub mod processors;
pub mod topology;
