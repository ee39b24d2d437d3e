//! The node's storage: files through [`Disk`], small key-value data through [`Catalog`], and
//! threads for blocking calls to both through [`Offload`]. Each is a narrow trait with a real
//! implementation. `Disk` and `Catalog` also have one in memory that fails and crashes as real ones
//! do.
//!
//! - `disk`: the traits [`Disk`], [`DiskFile`], [`DirLock`]
//! - `file_disk`: the file system
//! - `linked_file`: a file with other names, which is copied before it is changed
//! - `mountings`: tells one mount of a file system from the next
//! - `memory_disk`: a disk in memory that loses unsynced data in a crash
//! - `bounded_disk`: a disk with a limit on open files
//! - `serial_syncs`: no sync of a file succeeds after one has failed
//! - `mounted_disks`: several disks in one tree
//! - `catalog`: the trait [`Catalog`] and its batches
//! - `large_batch`: batches too large for sled to apply between two syncs
//! - `sled_catalog`: a catalog in sled, with workarounds for its faults
//! - `memory_catalog`: a catalog in memory that loses unflushed changes in a crash
//! - `countdown`: counts operations up to an injected failure, for the disk and the catalog in memory
//! - `offload`: threads for blocking work; `unused_memory`: idle threads give freed memory back
//! - `held_offload`: holds such work up, for tests
//! - `share`: blocking work on many items, by several threads
//! - `text_file`: files that users write; `config_providers`: values that stand in others

mod bounded_disk;
mod catalog;
mod config_providers;
#[cfg(test)]
mod contract_tests;
mod countdown;
mod disk;
mod file_disk;
#[cfg(any(test, feature = "testing"))]
mod held_offload;
mod large_batch;
mod linked_file;
mod memory_catalog;
mod memory_disk;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod memory_tests;
mod mounted_disks;
#[cfg(target_os = "linux")]
mod mountings;
mod offload;
mod serial_syncs;
mod share;
mod sled_catalog;
#[cfg(test)]
mod sled_crash_tests;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod text_file;
mod unused_memory;

pub use bounded_disk::BoundedDisk;
pub use catalog::{
    Catalog, CatalogBatch, CatalogChange, CatalogError, MAX_KEY_BYTES, MAX_VALUE_BYTES,
};
pub use config_providers::{ConfigProviders, is_about_providers};
pub use disk::{DirEntry, DirLock, Disk, DiskFile, OpenMode, Origin, Space, is_short_of_files};
pub use file_disk::FileDisk;
pub use linked_file::open_unshared;
pub use memory_catalog::MemoryCatalog;
pub use memory_disk::{DeviceWait, MemoryDisk, Operation};
pub use mounted_disks::MountedDisks;
pub use offload::{
    InlineOffload, Offload, OffloadError, ThreadOffload, cores, lower_priority, offload,
    offload_bulk,
};
pub use share::share_out;
pub use sled_catalog::SledCatalog;
pub use text_file::read_text;
pub use unused_memory::give_back_unused_memory;
