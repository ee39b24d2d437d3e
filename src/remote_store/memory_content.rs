//! The objects and uploads of the store in memory, without its faults.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::ops::Range;

use bytes::Bytes;

use super::paging::{Entry, join, page_of};
use super::store::{Listing, StoreError};

/// A stale listing lacks at most this many of the last changes.
pub(super) const REMEMBERED_CHANGES: usize = 16;

/// The kinds of requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreCall {
    Begin,
    Part,
    Complete,
    Abort,
    Size,
    Read,
    Delete,
    List,
}

/// A change of the objects by a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreEvent {
    Completed { key: String, bytes: Bytes },
    Deleted { key: String },
}

/// An upload that is neither completed nor aborted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemoryUpload {
    pub key: String,
    pub upload_id: String,
    pub parts: usize,
}

#[derive(Debug, Default)]
pub(super) struct Content {
    pub objects: BTreeMap<String, Bytes>,
    /// The parts, by key and upload id.
    uploads: BTreeMap<(String, String), BTreeMap<usize, Bytes>>,
    begun: u64,
    /// The last changes, newest first: the key, and its size before.
    changes: VecDeque<(String, Option<u64>)>,
    /// Those that no observer has got yet.
    pub events: Vec<StoreEvent>,
}

impl StoreCall {
    pub(super) fn writes(self) -> bool {
        !matches!(self, Self::Size | Self::Read | Self::List)
    }
}

impl Content {
    pub fn uploads(&self) -> Vec<MemoryUpload> {
        let uploads = self.uploads.iter().map(|((key, upload_id), parts)| MemoryUpload {
            key: key.clone(),
            upload_id: upload_id.clone(),
            parts: parts.len(),
        });
        uploads.collect()
    }

    pub fn begin(&mut self, key: String) -> String {
        self.begun += 1;
        let upload_id = format!("upload-{}", self.begun);
        self.uploads.insert((key, upload_id.clone()), BTreeMap::new());
        upload_id
    }

    pub fn put_part(
        &mut self,
        upload: &(String, String),
        index: usize,
        bytes: Bytes,
    ) -> Result<String, StoreError> {
        let parts = self.uploads.get_mut(upload).ok_or(StoreError::NotFound)?;
        if index > 0 && !parts.contains_key(&0) {
            return Err(StoreError::Refused("part 0 must be stored first".into()));
        }
        let tag = tag_of(&bytes);
        parts.insert(index, bytes);
        Ok(tag)
    }

    pub fn complete(
        &mut self,
        upload: &(String, String),
        tags: &[String],
    ) -> Result<(), StoreError> {
        let parts = self.uploads.get(upload).ok_or(StoreError::NotFound)?;
        let mut whole = Vec::new();
        for (index, tag) in tags.iter().enumerate() {
            let Some(part) = parts.get(&index).filter(|part| tag_of(part) == *tag) else {
                return Err(StoreError::Refused(format!("it has no part {index} with that tag")));
            };
            if index + 1 < tags.len() && whole.len() != index * part.len() {
                return Err(StoreError::Refused(format!("part {index} has another size")));
            }
            whole.extend_from_slice(part);
        }
        self.uploads.remove(upload);
        let (key, bytes) = (upload.0.clone(), Bytes::from(whole));
        let before = self.objects.insert(key.clone(), bytes.clone());
        self.remember(&key, before.as_ref());
        self.events.push(StoreEvent::Completed { key, bytes });
        Ok(())
    }

    pub fn abort(&mut self, upload: &(String, String)) -> Result<(), StoreError> {
        self.uploads.remove(upload).map(drop).ok_or(StoreError::NotFound)
    }

    pub fn object(&self, key: &str) -> Result<&Bytes, StoreError> {
        self.objects.get(key).ok_or(StoreError::NotFound)
    }

    pub fn read(&self, key: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        let object = self.object(key)?;
        match (usize::try_from(range.start), usize::try_from(range.end)) {
            (Ok(start), Ok(end)) if start <= end && end <= object.len() => {
                Ok(object.slice(start..end))
            }
            _ => Err(StoreError::Refused(format!("the object has only {} bytes", object.len()))),
        }
    }

    pub fn delete(&mut self, key: String) {
        if let Some(before) = self.objects.remove(&key) {
            self.remember(&key, Some(&before));
            self.events.push(StoreEvent::Deleted { key });
        }
    }

    /// Lists a folder as it was before the last `missed` changes.
    pub fn list(&self, folder: &str, after: Option<&str>, missed: usize) -> Listing {
        let mut sizes: BTreeMap<&str, u64> =
            self.objects.iter().map(|(key, bytes)| (key.as_str(), bytes.len() as u64)).collect();
        for (key, before) in self.changes.iter().take(missed) {
            match before {
                Some(size_bytes) => sizes.insert(key, *size_bytes),
                None => sizes.remove(key.as_str()),
            };
        }
        let prefix = join(folder, "");
        let names = sizes.keys().filter_map(|key| key.strip_prefix(&prefix)?.split('/').next());
        let Ok(listing) = page_of(folder, &names.map(str::to_owned).collect(), after, |key| {
            let object = sizes.get(key).map(|&size_bytes| Entry::Object { size_bytes });
            Ok::<_, Infallible>(object.or(Some(Entry::Folder)))
        });
        listing
    }

    fn remember(&mut self, key: &str, before: Option<&Bytes>) {
        self.changes.push_front((key.to_owned(), before.map(|bytes| bytes.len() as u64)));
        self.changes.truncate(REMEMBERED_CHANGES);
    }
}

fn tag_of(part: &[u8]) -> String {
    format!("{:08x}", crc32c::crc32c(part))
}
