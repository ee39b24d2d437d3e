//! Tests of logs and directories on disks and catalogs in memory.
//!
//! - `world`: one machine that can crash and be started again
//! - `appending`, `validating`, `reading`: records that are appended, refused and read
//! - `delaying`: records with a delay
//! - `creating`: many logs at once
//! - `concurrent`: many threads at once
//! - `truncating`: moving either end
//! - `rolling`, `reserving`: when segments are sealed and removed; room that is reserved ahead
//! - `flushing`: the number and the time of syncs
//! - `deleting`: logs that are deleted and made again, crashing at every step
//! - `brought_along`: logs of other clusters and programs
//! - `forgetting`: retention and deleted records against a model
//! - `compacting`, `compaction_model`: compaction, step by step and against a model
//! - `tombstones`: what a log remembers of removed ones; `half_mirror`: half a copy of a compacted mirror leads
//! - `failing`: failing and full disks
//! - `damage`: a table of the outcome of each kind of damage
//! - `moving`: a log moves to another data directory
//! - `few_files`: the process may open few files
//! - `model`: random calls, failures and crashes against a model
//! - `replacing`: one file in the place of sealed segments, with a crash at every step
//! - `verifying`: each kind of damage at each place is found, and nothing else
//! - `headers`: a flipped bit in the fields that no checksum covers
//! - `mending`: a copy with what is missing, while everything around fails
//! - `restarting`: crashes, recovery, markers
//! - `marks_file`: the index of a large active segment, over crashes
//! - `lost_start`: where a log starts without its catalog
//! - `salvaging`: the records behind missing segments and corrupt batches
//! - `stand_ins`: logs whose folders are gone
//! - `slow_disk`: appends and cached reads wait for no sync and no read of the disk
//! - `races`: what other threads see and do while a change waits for the disk
//! - `aborted`: aborted transactions, in memory and in the catalog
//! - `mirroring`: another cluster's batches, and its producers
//! - `tiering`: the oldest records lie only in remote storage, with a crash at every step
//! - `together`: appends that come at the same time
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

pub(super) mod aborted;
mod appending;
mod brought_along;
pub(super) mod compacting;
mod compaction_model;
mod concurrent;
mod creating;
mod damage;
mod delaying;
mod deleting;
mod failing;
mod few_files;
mod flushing;
mod forgetting;
mod half_mirror;
mod headers;
mod lost_start;
mod marks_file;
mod mending;
mod mirroring;
mod model;
mod moving;
mod races;
mod reading;
mod replacing;
mod reserving;
mod restarting;
mod rolling;
mod salvaging;
mod slow_disk;
mod stand_ins;
mod tiering;
mod together;
mod tombstones;
mod truncating;
mod validating;
mod verifying;

use crate::testing::world;
