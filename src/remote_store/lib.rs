//! The object store that holds the old segments of tiered topics. This room knows keys and bytes, and nothing of records.
//!
//! - `store`: the seam [`ObjectStore`], and its errors
//! - `bucket`: [`Bucket`], what brokers use: timeouts, retries and counts. Read this first
//! - `progress`: gives up a request that stands still
//! - `settings`: where the store is; `opening`: from the settings to a store
//! - `s3`: S3 and what speaks it; `s3_settings`: its endpoint and the source of its keys; `credentials_file`: keys in a file;
//!   `connector`: HTTP for it; `s3_errors`: what its errors mean
//! - `folder`: a local or mounted folder
//! - `threads`: the threads on which both do their work
//! - `memory`: the twin in memory, with faults; `memory_content`: its objects and uploads
//! - `paging`: the pages of a listing, and the paths in it

mod bucket;
mod connector;
mod credentials_file;
mod folder;
mod memory;
mod memory_content;
mod opening;
mod paging;
mod progress;
mod s3;
mod s3_errors;
mod s3_settings;
mod settings;
mod store;
#[cfg(test)]
mod tests;
mod threads;

pub use bucket::{Bucket, Owner, Owners, StoreCounts};
pub use memory::{MemoryStore, StoreCondition, StoreFault, StoreFaults};
pub use memory_content::{MemoryUpload, StoreCall, StoreEvent};
pub use opening::{StoreOpener, open};
pub use settings::{StoreSettings, StoreUrl};
pub use store::{ListedObject, Listing, ObjectStore, StoreError, StoreFuture};
