//! Finds out whether a copy of this broker uses the same folder in the store. Two restores of one backup, or a clone of
//! the disks, have the same ids and the same list of objects: each would delete what the other needs.
//!
//! Whatever is on a disk is copied with it. So each run of a broker draws a random id, adds it to a file on its disk, and
//! then writes a *marker* of that name into the store. A marker of this directory that the file lacks is a copy's. While
//! there is one, this broker deletes no object. The copy finds this broker's marker, and does the same.
//!
//! A broker that was added to one of the two clusters has no copy. It learns of the other cluster from the *conflicts*:
//! one object for each directory that has found a copy's marker.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::context::{TieringContext, TieringParts};
use ottla_remote_store::StoreError;
use ottla_storage::offload;
use ottla_types::ids::uuid_to_base64;

/// The file in the metadata directory. It has the ids of all runs, one in each line.
const FILE: &str = "ottla-store-markers";
const CONTENT: &[u8] = b"An Ottla broker needs the objects in this cluster's folder.\n";
/// The longest time between two looks at the own marker. A clone of a running broker takes that marker for one of an
/// earlier run and removes it, and finds out only from the next.
const LOOK_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// The markers of this broker's directory.
struct Markers {
    /// Relative to the cluster's folder.
    folder: String,
    in_store: Vec<String>,
    /// The ids that this disk has drawn, or the disk that it was copied from until then.
    own: Vec<String>,
}

impl Markers {
    async fn read(parts: &TieringParts) -> Result<Self, String> {
        let folder = parts.bucket.marker_folder(parts.directory_id).map_err(in_store)?;
        let found = names_in(parts, &folder).await?;
        // After the listing: an id is in the file before its marker is in the store.
        let (disk, path) = (Arc::clone(&parts.disk), parts.directory.join(FILE));
        let read = offload(&*parts.offload, move || disk.read(&path)).await;
        let content = match read.map_err(|error| error.to_string())? {
            Ok(content) => content,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(on_disk(parts, &error)),
        };
        let own = String::from_utf8_lossy(&content).lines().map(str::to_owned).collect();
        Ok(Self { folder, in_store: found, own })
    }

    fn check(&self) -> Result<(), String> {
        let Some(id) = self.in_store.iter().find(|id| !self.own.contains(id)) else {
            return Ok(());
        };
        Err(format!(
            "a copy of this broker's disk uses the same objects, and has left the marker {}/{id} in the cluster's \
             folder. Give one of the two clusters a folder of its own, with `ottla storage new-cluster \
             --cluster-id`. Remove the marker once no other cluster needs this folder",
            self.folder
        ))
    }

    async fn write(&mut self, parts: &TieringParts, id: &str) -> Result<(), String> {
        self.own.retain(|it| it != id);
        self.own.push(id.to_owned());
        let (disk, path) = (Arc::clone(&parts.disk), parts.directory.join(FILE));
        let content = self.own.join("\n") + "\n";
        let write = move || disk.write_atomic(&path, content.as_bytes());
        let written = offload(&*parts.offload, write).await.map_err(|error| error.to_string())?;
        written.map_err(|error| on_disk(parts, &error))?;
        let key = format!("{}/{id}", self.folder);
        parts.bucket.write_marker(&key, Bytes::from_static(CONTENT)).await.map_err(in_store)
    }
}

/// Fails, with the reason for people, unless the store has just shown that no copy of this broker needs its objects.
pub(super) async fn check(context: &TieringContext) -> Result<(), String> {
    let parts = &context.parts;
    Markers::read(parts).await?.check()?;
    let (folder, own) = (conflict_folder(parts)?, parts.directory_id.to_string());
    match names_in(parts, &folder).await?.into_iter().find(|directory| *directory != own) {
        None => Ok(()),
        Some(directory) => Err(format!(
            "the broker with the directory {directory} has found that a copy of this cluster uses the same \
             objects: see its log. If that broker is gone for good, remove {folder}/{directory} from the \
             cluster's folder"
        )),
    }
}

/// Tells the other brokers whether this one has found a copy's marker.
async fn publish_conflict(parts: &TieringParts, has_copy: bool) -> Result<(), String> {
    let (folder, own) = (conflict_folder(parts)?, parts.directory_id.to_string());
    let key = format!("{folder}/{own}");
    match (names_in(parts, &folder).await?.contains(&own), has_copy) {
        (false, true) => parts.bucket.write_marker(&key, Bytes::from_static(CONTENT)).await,
        (true, false) => parts.bucket.remove_marker(&key).await,
        (false, false) | (true, true) => Ok(()),
    }
    .map_err(in_store)
}

fn conflict_folder(parts: &TieringParts) -> Result<String, String> {
    parts.bucket.marker_folder("conflicts").map_err(in_store)
}

async fn names_in(parts: &TieringParts, folder: &str) -> Result<Vec<String>, String> {
    let (mut names, mut page) = (Vec::new(), None);
    loop {
        let listing = parts.bucket.list(folder, page).await.map_err(in_store)?;
        for object in &listing.objects {
            names.extend(object.key.rsplit('/').next().map(str::to_owned));
        }
        page = listing.next_page;
        if page.is_none() {
            return Ok(names);
        }
    }
}

/// Keeps this run's marker in the store while any topic is tiered, until the node stops.
pub(super) async fn keep_marker(context: &TieringContext) {
    let parts = &context.parts;
    let mut applied = parts.replicas.applied();
    let mut marker = RunMarker { id: new_id(parts), is_written: false };
    let (mut looked, mut failures) = (parts.clock.monotonic(), 0_u32);
    loop {
        drop(applied.borrow_and_update());
        let is_needed = parts.replicas.image().tiered_topics().next().is_some();
        let interval = parts.live.current().remote.sweep_interval.min(LOOK_INTERVAL);
        let is_due = is_needed && parts.clock.monotonic().since(looked) >= interval;
        if is_needed != marker.is_written || is_due || failures > 0 {
            if let Err(reason) = marker.update(parts, is_needed).await {
                failures = failures.saturating_add(1);
                // The first failures are usual: the node does not know its cluster yet.
                if failures == 8 {
                    tracing::warn!(store = %parts.bucket.url(), "this broker cannot keep its marker in the store: {reason}");
                }
                // New metadata may bring the cluster's id.
                let pause = tokio::time::timeout(context.backoff(failures), applied.changed());
                if let Ok(Err(_)) = pause.await {
                    return;
                }
                continue;
            }
            (looked, failures) = (parts.clock.monotonic(), 0);
        }
        if let Ok(Err(_)) = tokio::time::timeout(interval, applied.changed()).await {
            return;
        }
    }
}

/// The marker of this run.
struct RunMarker {
    id: String,
    is_written: bool,
}

impl RunMarker {
    /// Writes the marker if it is needed and not there, and removes this disk's other ones.
    async fn update(&mut self, parts: &TieringParts, is_needed: bool) -> Result<(), String> {
        let mut markers = Markers::read(parts).await?;
        if let Err(reason) = markers.check() {
            tracing::error!(store = %parts.bucket.url(), "this broker deletes no objects: {reason}");
        }
        publish_conflict(parts, markers.check().is_err()).await?;
        if self.is_written && !(is_needed && markers.in_store.contains(&self.id)) {
            // A clone that has removed the marker knows its id.
            *self = Self { id: new_id(parts), is_written: false };
        }
        if is_needed && !self.is_written {
            markers.write(parts, &self.id).await?;
            self.is_written = true;
        }
        for id in &markers.in_store {
            if markers.own.contains(id) && !(is_needed && *id == self.id) {
                let key = format!("{}/{id}", markers.folder);
                parts.bucket.remove_marker(&key).await.map_err(in_store)?;
            }
        }
        Ok(())
    }
}

fn new_id(parts: &TieringParts) -> String {
    uuid_to_base64(parts.random.uuid())
}

fn in_store(error: StoreError) -> String {
    error.to_string()
}

fn on_disk(parts: &TieringParts, error: &io::Error) -> String {
    format!("{}: {error}", parts.directory.join(FILE).display())
}
