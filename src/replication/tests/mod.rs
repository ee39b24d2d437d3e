//! Tests of whole replicas: several nodes in one process, over loopback, on disks in memory, with
//! metadata that the test publishes by hand.
//!
//! - `cluster`: the nodes, their metadata and the controller's part
//! - `service`: the few requests that a node answers
//! - `replicating`: records, acknowledgements, ISR
//! - `cuts`: networks that are cut or slow
//! - `deleting`: DeleteRecords, retention, followers' log starts
//! - `leading`: changes of leader, divergence, deposed leaders
//! - `outages`: leaders without a controller
//! - `reading`: long polls, offsets, follower reads
//! - `slow_disk`: no commit waits for the disk work of others
//! - `without_room`: full disks
//! - `mending`: bit rot, found and mended
//! - `tombstones`: replicas that come too late for them; `lost_basis`: compacted logs after an election that loses records
//! - `mirroring`: partitions that a source writes to, until they are promoted
//! - `tiering`: logs whose older records are in remote storage
//! - `directories`: several data directories: one fails, a replica moves
//! - `damaged_files`: what becomes of them when a replica moves
//! - `hosting`: topics that are deleted and created again, directories that fail, syncs before
//!   acknowledgements
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

pub(crate) mod cluster;
mod cuts;
mod damaged_files;
mod deleting;
mod directories;
mod hosting;
mod leading;
mod lost_basis;
mod mending;
mod mirroring;
mod outages;
mod reading;
mod replicating;
mod service;
mod slow_disk;
mod tiering;
mod tombstones;
mod without_room;
