//! Bytes that are read when there is room for them, not before: from a disk, for example.

use std::fmt::Debug;
use std::io;
use std::ptr;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;

/// The place of such bytes.
pub trait Source: Debug + Send + Sync {
    /// Reads `length` bytes from `at` on; fewer are an error. The future may be dropped. Pieces are read in their order, one
    /// at a time.
    fn read(self: Arc<Self>, at: usize, length: usize) -> BoxFuture<'static, io::Result<Bytes>>;
}

/// A stretch of a source.
#[derive(Debug, Clone)]
pub struct Unread {
    source: Arc<dyn Source>,
    at: usize,
    length: usize,
}

impl Unread {
    /// The first `length` bytes of `source`.
    pub fn new(source: Arc<dyn Source>, length: usize) -> Self {
        Self { source, at: 0, length }
    }

    pub fn len(&self) -> usize {
        self.length
    }

    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// Takes off the first `max_bytes`, and returns a future that reads them.
    pub fn take(&mut self, max_bytes: usize) -> BoxFuture<'static, io::Result<Bytes>> {
        let length = max_bytes.min(self.length);
        let reading = Arc::clone(&self.source).read(self.at, length);
        self.at += length;
        self.length -= length;
        reading
    }
}

impl PartialEq for Unread {
    fn eq(&self, other: &Self) -> bool {
        ptr::addr_eq(Arc::as_ptr(&self.source), Arc::as_ptr(&other.source))
            && (self.at, self.length) == (other.at, other.length)
    }
}

impl Eq for Unread {}
