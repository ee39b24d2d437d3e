//! The world that nodes run in: machines with disks, a network between them, clocks.
//!
//! - [`machine`]: one machine, with the data that outlives its process or its power
//! - `lost_files`: files that are taken from a disk
//! - [`network`]: connections over turmoil that can be cut, silenced and reset
//! - [`stall`]: connections that stand still
//! - [`copies`]: copies of all machines beside them
//! - [`clock`]: each process's own clocks
//! - [`offload`]: blocking work with delays
//! - [`pause`]: processes that stand still
//! - [`node`]: a whole Ottla node as the software of a machine

pub mod clock;
pub mod copies;
mod lost_files;
pub mod machine;
pub mod network;
pub mod node;
pub mod offload;
pub mod pause;
pub mod stall;
