//! The seam to an object store. Each call is one request, without a second attempt.

use std::fmt;
use std::ops::Range;

use bytes::Bytes;
use futures::future::BoxFuture;

/// The outcome of a request. The future may be dropped; the request may then still take effect.
pub type StoreFuture<T> = BoxFuture<'static, Result<T, StoreError>>;

/// The reason why a request failed. The text is the store's own, without secrets.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The store is there, but the object or the upload is not.
    #[error("the store does not have it")]
    NotFound,
    /// No answer, 5xx or throttling. The request may have taken effect, and may be repeated.
    #[error("the store does not answer: {0}")]
    Unavailable(String),
    /// 409: another request on this key was under way, maybe our own first attempt.
    #[error("the store reports a conflict: {0}")]
    Conflict(String),
    /// The bucket or the folder is not there.
    #[error("the store is not there: {0}")]
    NoBucket(String),
    /// Wrong keys, missing rights, a read-only or full store, a range beyond the object: repeating does not help.
    #[error("the store refuses: {0}")]
    Refused(String),
}

/// An object in a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedObject {
    /// The whole key, as the other calls take it.
    pub key: String,
    pub size_bytes: u64,
}

/// One page of what lies directly in a folder. It may be out of date.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Listing {
    pub objects: Vec<ListedObject>,
    /// Whole paths, without a slash at the end.
    pub folders: Vec<String>,
    /// What the request for the next page passes; none after the last.
    pub next_page: Option<String>,
}

/// Objects by key. Keys have `/` between folders, and none at either end.
pub trait ObjectStore: Send + Sync + fmt::Debug + 'static {
    /// Sets up a store that has not been used yet. Only a folder needs that.
    fn prepare(&self) -> StoreFuture<()> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Begins an upload in parts, and returns its id.
    fn begin_upload(&self, key: &str) -> StoreFuture<String>;

    /// Stores the part with this index, from 0 on, and returns its tag. All parts but the last have the same size.
    /// Part 0 is stored before the others.
    fn upload_part(
        &self,
        key: &str,
        upload_id: &str,
        index: usize,
        bytes: Bytes,
    ) -> StoreFuture<String>;

    /// Makes the object from the parts, durably. Afterwards the upload is not found any more.
    fn complete_upload(&self, key: &str, upload_id: &str, tags: Vec<String>) -> StoreFuture<()>;

    /// Drops an upload with its parts.
    fn abort_upload(&self, key: &str, upload_id: &str) -> StoreFuture<()>;

    /// The size of an object.
    fn size(&self, key: &str) -> StoreFuture<u64>;

    /// Reads exactly these bytes.
    fn read(&self, key: &str, range: Range<u64>) -> StoreFuture<Bytes>;

    /// Deletes an object. A store may report success for one that it does not have.
    fn delete(&self, key: &str) -> StoreFuture<()>;

    /// Lists a folder; the empty name is the top.
    fn list(&self, folder: &str, page: Option<String>) -> StoreFuture<Listing>;
}
