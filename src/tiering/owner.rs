//! Finds out whether a copy of this broker uses the same folder in the store. Two restores of one backup, or a clone of
//! the disks, have the same ids and the same list of objects: each would delete what the other needs.
//!
//! Whatever is on a disk is copied with it. So a broker draws a random id, adds it to a file on its disk, and then writes
//! a *marker* of that name into the store. It does so again and again. A marker of this directory that the file lacks is
//! a copy's. While there is one, this broker deletes no object. The copy finds this broker's marker, and does the same.
//!
//! A clone of a running broker knows that broker's latest marker, and cannot tell it from one of its own last run. So
//! each run begins with a *watch*: it deletes nothing until a living original would have written its next marker.
//!
//! A stopped original writes none. So a marker also names the *place* of its writer. A broker that finds its own marker
//! from another place was moved or copied, and cannot tell which: that marker counts as a copy's.
//!
//! A broker that was added to one of the two clusters has no copy. It learns of the other cluster from the *conflicts*:
//! one object for each directory that has found a copy's marker.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::context::{TieringContext, TieringParts, Watch};
use ottla_metadata::topic_name::REMOTE_LOG_METADATA;
use ottla_remote_store::StoreError;
use ottla_storage::{Origin, offload};
use ottla_types::Monotonic;
use ottla_types::ids::uuid_to_base64;

/// The file in the metadata directory. It has the ids of the latest markers, one in each line.
const FILE: &str = "ottla-store-markers";
const CONTENT: &[u8] = b"An Ottla broker needs the objects in this cluster's folder.\n";
/// The file keeps so many ids of markers that are gone. A store may complete a write late, or list what it has removed.
const REMEMBERED_IDS: usize = 1_000;
/// The limits of the time between two markers.
const SHORTEST_INTERVAL: Duration = Duration::from_millis(250);
const LONGEST_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// The length of the watch: one interval for the original's next marker, one for the clone's other brokers to publish
/// their conflicts, and one for retries.
const WATCHED_INTERVALS: u32 = 3;
/// Deletions that go on for longer than this look at the markers again.
const EVIDENCE_LASTS: Duration = Duration::from_secs(5);

/// False during the watch. Fails, with the reason for people, while that makes no progress.
pub(super) fn has_watched(context: &TieringContext) -> Result<bool, String> {
    match &*context.watch.lock() {
        Watch::Running => Ok(false),
        Watch::Stalled(reason) => Err(format!("this broker cannot keep its marker: {reason}")),
        Watch::Over => Ok(true),
    }
}

/// What one round of deletions has seen of the markers.
#[derive(Default)]
pub(super) struct Evidence {
    seen_at: Option<Monotonic>,
}

impl Evidence {
    /// Comes right before each deletion. Fails, with the reason for people, unless the store has just shown that no
    /// copy of this cluster needs its objects.
    pub async fn renew(&mut self, context: &TieringContext) -> Result<(), String> {
        let now = context.parts.clock.monotonic();
        if self.seen_at.is_some_and(|at| now.since(at) < EVIDENCE_LASTS) {
            return Ok(());
        }
        if !has_watched(context)? {
            return Err("this broker still watches for a copy of its disk".to_owned());
        }
        check(&context.parts).await?;
        self.seen_at = Some(now);
        Ok(())
    }
}

/// The markers of this broker's directory.
struct Markers {
    /// Relative to the cluster's folder.
    folder: String,
    in_store: Vec<String>,
    /// The ids that this disk has drawn, or the disk that it was copied from until then.
    own: Vec<String>,
    /// Where the directory is now: see [`place`].
    place: String,
}

impl Markers {
    async fn read(parts: &TieringParts) -> Result<Self, String> {
        let folder = parts.bucket.marker_folder(parts.directory_id).map_err(in_store)?;
        let found = names_in(parts, &folder).await?;
        // After the listing: an id is in the file before its marker is in the store.
        let (disk, directory) = (Arc::clone(&parts.disk), parts.directory.clone());
        let read = move || (disk.read(&directory.join(FILE)), disk.origin(&directory));
        let (read, origin) =
            offload(&*parts.offload, read).await.map_err(|error| error.to_string())?;
        let place = place(parts, origin.map_err(|error| on_disk(parts, &error))?);
        let content = match read {
            Ok(content) => content,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(on_disk(parts, &error)),
        };
        let own = String::from_utf8_lossy(&content).lines().map(str::to_owned).collect();
        Ok(Self { folder, in_store: found, own, place })
    }

    fn check(&self) -> Result<(), String> {
        let Some(id) = self.in_store.iter().find(|id| !self.own.contains(id)) else {
            return self.check_place();
        };
        Err(format!(
            "a copy of this broker's disk uses the same objects, and has left the marker {}/{id} in the cluster's \
             folder. Give one of the two clusters a folder of its own, with `ottla storage new-cluster \
             --cluster-id`. Remove the marker once no other cluster needs this folder",
            self.folder
        ))
    }

    fn check_place(&self) -> Result<(), String> {
        let elsewhere = self.in_store.iter().filter(|id| !self.is_from_here(id));
        let keys: Vec<String> = elsewhere.map(|id| format!("{}/{id}", self.folder)).collect();
        if keys.is_empty() {
            return Ok(());
        }
        Err(format!(
            "this broker's disk was moved or copied, or the broker has another address. If it was copied, the \
             original may need the same objects: give this cluster a folder of its own, with `ottla storage \
             new-cluster --cluster-id`. If no other cluster needs this folder, remove from it {}",
            keys.join(" and ")
        ))
    }

    fn is_from_here(&self, id: &str) -> bool {
        id.split('.').nth(1) == Some(self.place.as_str())
    }

    /// The markers in the store that this disk knows, and that were written in this place.
    fn known(&self) -> impl Iterator<Item = &String> {
        self.in_store.iter().filter(|id| self.own.contains(id) && self.is_from_here(id))
    }

    async fn write(&mut self, parts: &TieringParts, id: &str) -> Result<(), String> {
        let old = ..self.own.len().saturating_sub(REMEMBERED_IDS);
        self.own.extract_if(old, |it| !self.in_store.contains(it)).for_each(drop);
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

/// A checksum of what a restart keeps and a copy changes. A copy of the files gives the directory another time of
/// creation. A clone of the device keeps that, but needs another path or address to run beside the original.
///
/// Mounts and device numbers change with a boot, and a pod's addresses for clients with its machine: they are left out.
fn place(parts: &TieringParts, directory: Origin) -> String {
    let listeners = &parts.live.started_with().listeners;
    let listener = listeners.all.iter().find(|it| it.name == listeners.inter_broker);
    let address = listener.map(|it| it.advertised.to_string()).unwrap_or_default();
    let place = format!("{} {address} {}", directory.born.unwrap_or(0), parts.directory.display());
    format!("{:08x}", crc32c::crc32c(place.as_bytes()))
}

async fn check(parts: &TieringParts) -> Result<(), String> {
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
    let objects = parts.bucket.list_all(folder).await.map_err(in_store)?.0;
    Ok(objects.iter().filter_map(|it| it.key.rsplit('/').next().map(str::to_owned)).collect())
}

/// Writes a new marker in each interval while any topic is tiered, until the node stops.
pub(super) async fn keep_marker(context: &TieringContext) {
    let parts = &context.parts;
    let mut applied = parts.replicas.applied();
    let (mut run, mut failures) = (Run::default(), 0_u32);
    let is_needed = || parts.replicas.image().tiered_topics().next().is_some();
    loop {
        drop(applied.borrow_and_update());
        // The objects of topics that are not tiered any more wait for the watch too.
        let image = parts.replicas.image();
        let was_used = image.topic(REMOTE_LOG_METADATA).is_some_and(|it| it.is_remote_metadata());
        drop(image);
        let needs_marker = is_needed();
        let has_work = needs_marker || run.has_markers || (was_used && !run.has_watched);
        if !has_work {
            if applied.changed().await.is_err() {
                return;
            }
            continue;
        }
        let interval = parts.live.current().remote.task_interval.saturating_mul(4);
        let interval = interval.clamp(SHORTEST_INTERVAL, LONGEST_INTERVAL);
        let updated = run.update(parts, needs_marker, interval).await;
        *context.watch.lock() = match &updated {
            _ if run.has_watched => Watch::Over,
            Ok(()) => Watch::Running,
            Err(reason) => Watch::Stalled(reason.clone()),
        };
        if let Err(reason) = updated {
            failures = failures.saturating_add(1);
            // The first failures are usual: the node does not know its cluster yet.
            if failures == 8 {
                tracing::warn!(store = %parts.bucket.url(), "this broker cannot keep its marker in the store: {reason}");
            }
            tokio::time::sleep(context.backoff(failures).min(interval)).await;
            continue;
        }
        failures = 0;
        let need_changes = async {
            while is_needed() == needs_marker {
                applied.changed().await.ok()?;
            }
            Some(())
        };
        // Only whole intervals count, in which the store has worked for this broker, and so for an original too.
        match tokio::time::timeout(interval, need_changes).await {
            Ok(Some(())) => {}
            Ok(None) => return,
            Err(_) => run.watched += interval,
        }
    }
}

/// What this run of the broker has done with markers.
#[derive(Default)]
struct Run {
    /// The marker that it wrote last.
    latest: Option<String>,
    /// True if the store may have markers of this disk, or its conflict, which stops all brokers' deletions.
    has_markers: bool,
    watched: Duration,
    has_watched: bool,
}

impl Run {
    /// Writes a new marker if one is needed, and removes this disk's old ones.
    async fn update(
        &mut self,
        parts: &TieringParts,
        is_needed: bool,
        interval: Duration,
    ) -> Result<(), String> {
        let mut markers = Markers::read(parts).await?;
        if let Err(reason) = markers.check() {
            tracing::error!(store = %parts.bucket.url(), "this broker deletes no objects: {reason}");
        }
        let has_copy = markers.check().is_err();
        // Before the conflict is written: a store may carry out a write that it reports as failed.
        self.has_markers = true;
        publish_conflict(parts, has_copy).await?;
        // The original may have other settings than its clone.
        let longest = markers.known().map(|id| interval_of(id)).fold(interval, Duration::max);
        self.has_watched |= self.watched >= longest * WATCHED_INTERVALS;
        // It stays for one more interval: a listing may miss both a marker that comes and one that goes.
        let previous = self.latest.clone().filter(|_| is_needed);
        if is_needed {
            let random = uuid_to_base64(parts.random.unique_uuid());
            let id = format!("{random}.{}.{}", markers.place, interval.as_millis());
            markers.write(parts, &id).await?;
            self.latest = Some(id);
        }
        // Until then they may be an original's, and the next run has to see their intervals too.
        if self.has_watched {
            let old: Vec<_> = markers.known().filter(|id| Some(*id) != previous.as_ref()).collect();
            for id in old {
                let key = format!("{}/{id}", markers.folder);
                parts.bucket.remove_marker(&key).await.map_err(in_store)?;
            }
            self.has_markers = is_needed || has_copy;
        }
        Ok(())
    }
}

/// The time after which the writer of a marker writes its next one.
fn interval_of(id: &str) -> Duration {
    let millis = id.rsplit_once('.').and_then(|(_, millis)| millis.parse().ok());
    millis.map_or(LONGEST_INTERVAL, Duration::from_millis).min(LONGEST_INTERVAL)
}

fn in_store(error: StoreError) -> String {
    error.to_string()
}

fn on_disk(parts: &TieringParts, error: &io::Error) -> String {
    format!("{}: {error}", parts.directory.join(FILE).display())
}
