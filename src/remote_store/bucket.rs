//! The store as brokers use it: below the cluster's folder, with timeouts, retries and counts.

use std::fmt::Display;
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::paging::{below, join};
use super::progress::unless_stalled;
use super::settings::StoreUrl;
use super::store::{ListedObject, Listing, ObjectStore, StoreError, StoreFuture};
use ottla_types::Random;
use ottla_types::remote::ObjectKey;

/// The longest pauses before the second attempt and the later ones. They are short: callers come back with pauses of their own.
const PAUSES_MS: [u64; 3] = [100, 400, 1600];
/// An attempt may seem to stand still for this long, and a second more for each `SLOWEST_BYTES_PER_SECOND` that it carries:
/// buffers hide its progress.
const TIMEOUT: Duration = Duration::from_secs(10);
const SLOWEST_BYTES_PER_SECOND: u64 = 256 << 10;
/// Some stores copy the parts when an upload is completed.
const SLOWEST_JOINED_BYTES_PER_SECOND: u64 = 8 << 20;
/// A start waits no longer than this for the store.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);
/// A cluster's id may be any text. The usual ones stay as they are.
const ESCAPED_IN_FOLDERS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

/// The requests since the start, by the kinds that stores charge for. Every attempt counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StoreCounts {
    /// Beginnings, parts and completions of uploads.
    pub puts: u64,
    pub gets: u64,
    /// Requests for an object's size.
    pub heads: u64,
    pub lists: u64,
    /// Deletions, and aborts of uploads.
    pub deletes: u64,
    /// Those of the above that failed. The answer that something is not there is no failure.
    pub failed: u64,
    /// Of the requests that succeeded.
    pub uploaded_bytes: u64,
    pub downloaded_bytes: u64,
}

/// Picks the count to which a request belongs.
type Counter = fn(&mut StoreCounts) -> &mut u64;

/// The cluster in whose folder an object lies, if that is not this one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    pub cluster_id: String,
    /// False while that cluster may still need the object.
    pub has_handed_over: bool,
}

/// Knows the objects that a restore has found in other clusters' folders.
pub trait Owners: Send + Sync + std::fmt::Debug {
    fn owner_of(&self, key: &ObjectKey) -> Option<Owner>;
}

/// One cluster's objects in a store. A call tries a few times while the store is unavailable or reports a conflict, and then
/// returns the last error.
#[derive(Debug)]
pub struct Bucket {
    store: Arc<dyn ObjectStore>,
    url: StoreUrl,
    folder: OnceLock<String>,
    random: Arc<dyn Random>,
    counts: Arc<Mutex<StoreCounts>>,
    owners: OnceLock<Arc<dyn Owners>>,
}

impl Bucket {
    /// The size of a part. S3 takes at least 5 MiB, and charges for each.
    pub const PART_BYTES: usize = 16 << 20;
    /// The folder of the markers, in the cluster's folder.
    pub const OWNERS: &str = "owners";

    pub fn new(store: Arc<dyn ObjectStore>, url: StoreUrl, random: Arc<dyn Random>) -> Bucket {
        let (folder, counts, owners) = Default::default();
        Bucket { store, url, folder, random, counts, owners }
    }

    /// The same store, below another cluster's folder. Its requests count here.
    pub fn of_cluster(&self, cluster_id: &str) -> Bucket {
        let other =
            Bucket::new(Arc::clone(&self.store), self.url.clone(), Arc::clone(&self.random));
        other.set_cluster_id(cluster_id);
        Bucket { counts: Arc::clone(&self.counts), ..other }
    }

    pub fn set_owners(&self, owners: Arc<dyn Owners>) {
        self.owners.get_or_init(|| owners);
    }

    /// False for an object of a cluster that may still live.
    pub fn may_remove(&self, key: &ObjectKey) -> bool {
        self.owner_of(key).is_none_or(|it| it.has_handed_over)
    }

    /// The ids of the clusters that have a folder in the store.
    pub async fn clusters(&self) -> Result<Vec<String>, StoreError> {
        let folders = self.of_cluster("").list_all("").await?.1;
        Ok(folders.iter().map(|it| percent_decode_str(it).decode_utf8_lossy().into()).collect())
    }

    /// Names the cluster's folder, once. A new node learns the id late; until then the store is unavailable.
    pub fn set_cluster_id(&self, cluster_id: &str) {
        self.folder.get_or_init(|| folder_of(cluster_id));
    }

    pub fn url(&self) -> &StoreUrl {
        &self.url
    }

    pub fn counts(&self) -> StoreCounts {
        *self.counts.lock()
    }

    /// Makes a folder a store. Not for one that should have objects already: it may be a mount that is missing.
    pub async fn prepare(&self) -> Result<(), StoreError> {
        unless_stalled(TIMEOUT, self.store.prepare()).await
    }

    /// Finds out with one request whether the store is there and accepts the keys. `Unavailable` says neither.
    pub async fn check(&self) -> Result<(), StoreError> {
        let listing = self.store.list(self.folder()?, None);
        self.attempt(|counts| &mut counts.lists, CHECK_TIMEOUT, listing).await.map(drop)
    }

    /// Returns the upload's id. An attempt whose answer is lost leaves an upload without parts behind.
    pub async fn begin_upload(&self, key: &ObjectKey) -> Result<String, StoreError> {
        let key = self.whole(key)?;
        self.request(|counts| &mut counts.puts, TIMEOUT, || self.store.begin_upload(&key)).await
    }

    /// Returns the part's tag. Part 0 comes first.
    pub async fn upload_part(
        &self,
        key: &ObjectKey,
        upload_id: &str,
        index: usize,
        bytes: Bytes,
    ) -> Result<String, StoreError> {
        let (key, size_bytes) = (self.whole(key)?, bytes.len() as u64);
        let timeout = timeout_for(size_bytes, SLOWEST_BYTES_PER_SECOND);
        let send = || self.store.upload_part(&key, upload_id, index, bytes.clone());
        let tag = self.request(|counts| &mut counts.puts, timeout, send).await?;
        self.counts.lock().uploaded_bytes += size_bytes;
        Ok(tag)
    }

    /// Makes the object. It succeeds only if the store then shows an object of `size_bytes`.
    pub async fn complete_upload(
        &self,
        key: &ObjectKey,
        upload_id: &str,
        tags: Vec<String>,
        size_bytes: u64,
    ) -> Result<(), StoreError> {
        let whole = self.whole(key)?;
        let timeout = timeout_for(size_bytes, SLOWEST_JOINED_BYTES_PER_SECOND);
        let send = || self.store.complete_upload(&whole, upload_id, tags.clone());
        let failure = match self.request(|counts| &mut counts.puts, timeout, send).await {
            Ok(()) => None,
            // Our own earlier attempt may have made it. Nobody else writes this key.
            Err(error @ (StoreError::NotFound | StoreError::Conflict(_))) => Some(error),
            // A folder shows the object before it is durable, so `Unavailable` is no reason to look.
            Err(error) => return Err(error),
        };
        match (self.size(key).await, failure) {
            (Ok(found), _) if found == size_bytes => Ok(()),
            (Ok(found), _) => Err(StoreError::Refused(format!(
                "it has made an object of {found} bytes from parts of {size_bytes}"
            ))),
            (Err(StoreError::NotFound), Some(failure)) => Err(failure),
            (Err(error), _) => Err(error),
        }
    }

    /// Removes what there is of an object. The abort comes first, so that no completion can follow the deletion.
    pub async fn remove(&self, key: &ObjectKey, upload_id: Option<&str>) -> Result<(), StoreError> {
        if !self.may_remove(key) {
            let reason = "it is of the cluster that this one was restored from, until `ottla restore --hand-over`";
            return Err(StoreError::Refused(reason.to_owned()));
        }
        let key = self.whole(key)?;
        if let Some(upload_id) = upload_id {
            self.request_removal(|| self.store.abort_upload(&key, upload_id)).await?;
        }
        self.request_removal(|| self.store.delete(&key)).await
    }

    pub async fn size(&self, key: &ObjectKey) -> Result<u64, StoreError> {
        let key = self.whole(key)?;
        self.request(|counts| &mut counts.heads, TIMEOUT, || self.store.size(&key)).await
    }

    /// Reads exactly these bytes. A range beyond the object's end is refused.
    pub async fn read(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        self.read_whole(self.whole(key)?, range).await
    }

    /// Reads a small object that a listing has shown.
    pub async fn read_listed(&self, object: &ListedObject) -> Result<Bytes, StoreError> {
        self.read_whole(join(self.folder()?, &object.key), 0..object.size_bytes).await
    }

    async fn read_whole(&self, key: String, range: Range<u64>) -> Result<Bytes, StoreError> {
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        let timeout = timeout_for(range.end - range.start, SLOWEST_BYTES_PER_SECOND);
        let send = || self.store.read(&key, range.clone());
        let bytes = self.request(|counts| &mut counts.gets, timeout, send).await?;
        self.counts.lock().downloaded_bytes += bytes.len() as u64;
        Ok(bytes)
    }

    /// Lists a folder. Its name, and the keys and folders in the listing, are relative to the cluster's folder.
    pub async fn list(&self, folder: &str, page: Option<String>) -> Result<Listing, StoreError> {
        let top = self.folder()?;
        let whole = if folder.is_empty() { top.to_owned() } else { join(top, folder) };
        let send = || self.store.list(&whole, page.clone());
        let listing = self.request(|counts| &mut counts.lists, TIMEOUT, send).await?;
        Ok(below(top, listing))
    }

    /// Lists all pages of a folder: its objects and its folders.
    pub async fn list_all(
        &self,
        folder: &str,
    ) -> Result<(Vec<ListedObject>, Vec<String>), StoreError> {
        let (mut objects, mut folders, mut page) = (Vec::new(), Vec::new(), None);
        loop {
            let listing = self.list(folder, page).await?;
            objects.extend(listing.objects);
            folders.extend(listing.folders);
            page = listing.next_page;
            if page.is_none() {
                return Ok((objects, folders));
            }
        }
    }

    /// The folder in which a data directory and its copies leave their markers. It has the cluster's id in its name,
    /// so markers do not count in a folder that was copied for another cluster.
    pub fn marker_folder(&self, directory: impl Display) -> Result<String, StoreError> {
        Ok(format!("{}/{}.{directory}", Self::OWNERS, self.folder()?))
    }

    /// Writes a small object. Its key is relative to the cluster's folder.
    pub async fn write_marker(&self, key: &str, content: Bytes) -> Result<(), StoreError> {
        let key = join(self.folder()?, key);
        let puts: Counter = |counts| &mut counts.puts;
        let upload_id = self.request(puts, TIMEOUT, || self.store.begin_upload(&key)).await?;
        let writing = async {
            let send = || self.store.upload_part(&key, &upload_id, 0, content.clone());
            let timeout = timeout_for(content.len() as u64, SLOWEST_BYTES_PER_SECOND);
            let tag = self.request(puts, timeout, send).await?;
            let send = || self.store.complete_upload(&key, &upload_id, vec![tag.clone()]);
            self.request(puts, TIMEOUT, send).await
        };
        let written = writing.await;
        if written.is_err() {
            self.request_removal(|| self.store.abort_upload(&key, &upload_id)).await?;
        }
        written
    }

    pub async fn remove_marker(&self, key: &str) -> Result<(), StoreError> {
        let key = join(self.folder()?, key);
        self.request_removal(|| self.store.delete(&key)).await
    }

    fn folder(&self) -> Result<&str, StoreError> {
        let unknown = || StoreError::Unavailable("this node does not know its cluster yet".into());
        self.folder.get().map(String::as_str).ok_or_else(unknown)
    }

    fn whole(&self, key: &ObjectKey) -> Result<String, StoreError> {
        Ok(match self.owner_of(key) {
            Some(owner) => format!("{}/{key}", folder_of(&owner.cluster_id)),
            None => format!("{}/{key}", self.folder()?),
        })
    }

    fn owner_of(&self, key: &ObjectKey) -> Option<Owner> {
        self.owners.get()?.owner_of(key)
    }

    async fn request_removal(&self, send: impl Fn() -> StoreFuture<()>) -> Result<(), StoreError> {
        match self.request(|counts| &mut counts.deletes, TIMEOUT, send).await {
            Err(StoreError::NotFound) => Ok(()),
            outcome => outcome,
        }
    }

    async fn request<T>(
        &self,
        counter: Counter,
        timeout: Duration,
        send: impl Fn() -> StoreFuture<T>,
    ) -> Result<T, StoreError> {
        for longest_ms in PAUSES_MS {
            match self.attempt(counter, timeout, send()).await {
                Err(error @ (StoreError::Unavailable(_) | StoreError::Conflict(_))) => {
                    tracing::debug!(store = %self.url, %error, "a request is sent again");
                }
                outcome => return outcome,
            }
            // At random, so that requests that were throttled together do not return together.
            let pause_ms = longest_ms - self.random.below(longest_ms / 2);
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        }
        self.attempt(counter, timeout, send()).await
    }

    async fn attempt<T>(
        &self,
        counter: Counter,
        timeout: Duration,
        request: StoreFuture<T>,
    ) -> Result<T, StoreError> {
        *counter(&mut self.counts.lock()) += 1;
        let outcome = unless_stalled(timeout, request).await;
        if !matches!(outcome, Ok(_) | Err(StoreError::NotFound)) {
            self.counts.lock().failed += 1;
        }
        outcome
    }
}

fn folder_of(cluster_id: &str) -> String {
    utf8_percent_encode(cluster_id, ESCAPED_IN_FOLDERS).to_string()
}

fn timeout_for(size_bytes: u64, bytes_per_second: u64) -> Duration {
    TIMEOUT + Duration::from_secs(size_bytes / bytes_per_second)
}
