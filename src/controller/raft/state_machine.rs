//! Applies committed entries to the metadata image and publishes it. The image is only in memory;
//! after a start it is rebuilt from the newest snapshot and the committed entries after it.

use std::collections::BTreeSet;
use std::io::Cursor;
use std::sync::Arc;

use arc_swap::ArcSwap;
use bytes::Bytes;
use openraft::{
    AnyError, EntryPayload, OptionalSend, RaftLogId, RaftSnapshotBuilder, storage::RaftStateMachine,
};
use parking_lot::Mutex;

use crate::raft::snapshot::{SnapshotDirectory, SnapshotError};
use crate::raft::types::{
    Entry, EntryData, EntryOutcome, LogId, Snapshot, SnapshotMeta, StorageError, StorageIoError,
    StoredMembership, TypeConfig,
};
use ottla_metadata::{Image, MetadataRecord, MetadataSource};
use ottla_types::{DirectoryId, NodeId, Offset, Random, watch};

/// The committed image as the rest of the broker reads it.
#[derive(Debug)]
pub struct PublishedImage {
    image: ArcSwap<Image>,
    version: watch::Sender<u64>,
}

impl PublishedImage {
    fn publish(&self, image: &Image) {
        self.image.store(Arc::new(image.clone()));
        self.version.send_if_modified(|version| {
            let moved = *version != image.version();
            *version = image.version();
            moved
        });
    }
}

impl MetadataSource for PublishedImage {
    fn image(&self) -> Arc<Image> {
        self.image.load_full()
    }

    fn subscribe(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }
}

/// openraft's state machine. Clones share their state: openraft builds snapshots on a clone.
#[derive(Debug, Clone)]
pub struct StateMachine {
    folded: Arc<Mutex<Folded>>,
    published: Arc<PublishedImage>,
    snapshots: SnapshotDirectory,
    /// Held while a snapshot is read, or replaced by a newer one.
    snapshot_turn: Arc<tokio::sync::Mutex<()>>,
    covered: watch::Sender<Covered>,
    past_members: watch::Sender<PastMembers>,
    random: Arc<dyn Random>,
}

/// The members of all configurations that this process has applied.
pub type PastMembers = BTreeSet<(NodeId, DirectoryId)>;

#[derive(Debug, Default)]
struct Folded {
    image: Image,
    applied: Option<LogId>,
    membership: StoredMembership,
    snapshot: Option<SnapshotMeta>,
}

/// The snapshots on the disk. The log may purge the entries that they cover.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Covered {
    /// The last entry that the newest snapshot covers.
    pub end: Option<LogId>,
    /// True if a snapshot from the leader could not be stored.
    pub failed: bool,
}

impl StateMachine {
    /// Opens the state as of the newest snapshot.
    pub async fn open(
        snapshots: SnapshotDirectory,
        random: Arc<dyn Random>,
    ) -> Result<StateMachine, SnapshotError> {
        let folded = match snapshots.newest().await? {
            None => Folded::default(),
            Some((meta, image, _)) => Folded::from_snapshot(meta, image),
        };
        let published = Arc::new(PublishedImage {
            image: ArcSwap::from_pointee(folded.image.clone()),
            version: watch::Sender::new(folded.image.version()),
        });
        let end = folded.snapshot.as_ref().and_then(|meta| meta.last_log_id);
        let covered = watch::Sender::new(Covered { end, failed: false });
        Ok(StateMachine {
            folded: Arc::new(Mutex::new(folded)),
            published,
            snapshots,
            snapshot_turn: Arc::default(),
            covered,
            past_members: watch::Sender::new(PastMembers::new()),
            random,
        })
    }

    pub fn published(&self) -> Arc<PublishedImage> {
        Arc::clone(&self.published)
    }

    /// Returns a receiver that follows what the snapshots on the disk cover.
    pub fn covered(&self) -> watch::Receiver<Covered> {
        self.covered.subscribe()
    }

    pub fn past_members(&self) -> watch::Receiver<PastMembers> {
        self.past_members.subscribe()
    }

    fn note_members(&self, folded: &Folded) {
        let members = folded.membership.nodes().map(|(id, node)| (node.node_id, *id));
        self.past_members.send_modify(|past| past.extend(members));
    }

    fn covers(&self, end: Option<LogId>) {
        self.covered.send_modify(|covered| covered.end = covered.end.max(end));
    }
}

impl Folded {
    fn from_snapshot(meta: SnapshotMeta, image: Image) -> Folded {
        Folded {
            image,
            applied: meta.last_log_id,
            membership: meta.last_membership.clone(),
            snapshot: Some(meta),
        }
    }

    fn apply(&mut self, entry: Entry) -> Result<EntryOutcome, AnyError> {
        let log_id = *entry.get_log_id();
        let offset = Offset(i64::try_from(log_id.index).map_err(|error| AnyError::new(&error))?);
        let outcome = match entry.payload {
            EntryPayload::Blank => EntryOutcome::NoRecords,
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(log_id), membership);
                EntryOutcome::NoRecords
            }
            EntryPayload::Normal(data) => self.fold(&log_id, offset, data)?,
        };
        if !matches!(outcome, EntryOutcome::Applied { .. }) {
            self.image.apply_entry([], offset).map_err(|error| AnyError::new(&error))?;
        }
        self.applied = Some(log_id);
        Ok(outcome)
    }

    /// Applies the records, unless they were decided in another term or on another version of the
    /// image.
    fn fold(
        &mut self,
        log_id: &LogId,
        offset: Offset,
        data: EntryData,
    ) -> Result<EntryOutcome, AnyError> {
        let version = self.image.version();
        if data.decided_in_term != log_id.leader_id.term || data.decided_on_version != version {
            ottla_types::reached!("controller: an entry was decided on outdated metadata");
            return Ok(EntryOutcome::Outdated { version });
        }
        let records = data
            .records
            .into_iter()
            .map(MetadataRecord::decode)
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| AnyError::new(&error))?;
        // Applied to a copy, so that a record that does not fit leaves no half-applied entry
        // behind.
        let mut image = self.image.clone();
        let applied = match &data.occasion {
            Some(occasion) => image.apply_decided(&records, offset, occasion, data.decided_in_term),
            None => image.apply_entry(&records, offset),
        };
        applied.map_err(|error| AnyError::new(&error))?;
        self.image = image;
        Ok(EntryOutcome::Applied { version: self.image.version() })
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotBuilder = StateMachine;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), StorageError> {
        let folded = self.folded.lock();
        Ok((folded.applied, folded.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<EntryOutcome>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut folded = self.folded.lock();
        let mut outcomes = Vec::new();
        for entry in entries {
            let log_id = *entry.get_log_id();
            let is_membership = matches!(entry.payload, EntryPayload::Membership(_));
            let outcome = folded.apply(entry).map_err(|error| {
                tracing::error!("metadata entry {} cannot be applied: {error}", log_id.index);
                StorageError::from(StorageIoError::apply(log_id, error))
            })?;
            if is_membership {
                self.note_members(&folded);
            }
            outcomes.push(outcome);
        }
        self.published.publish(&folded.image);
        Ok(outcomes)
    }

    async fn get_snapshot_builder(&mut self) -> StateMachine {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        ottla_types::reached!("controller: a metadata snapshot is installed");
        let failed = |error: SnapshotError| write_error(meta, &error);
        let _turn = self.snapshot_turn.lock().await;
        let bytes = Bytes::from(snapshot.into_inner());
        let installed = self.snapshots.install(meta, bytes).await;
        if installed.is_err() {
            self.covered.send_modify(|covered| covered.failed = true);
        }
        let image = installed.map_err(failed)?;
        self.covers(meta.last_log_id);
        let mut folded = self.folded.lock();
        *folded = Folded::from_snapshot(meta.clone(), image);
        self.note_members(&folded);
        self.published.publish(&folded.image);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, StorageError> {
        // A newer snapshot removes the old one's file.
        let _turn = self.snapshot_turn.lock().await;
        let current = self.folded.lock().snapshot.clone();
        let Some(meta) = current else { return Ok(None) };
        let bytes = self.snapshots.read(&meta).await.map_err(|error| {
            let signature = Some(meta.signature());
            StorageError::from(StorageIoError::read_snapshot(signature, AnyError::new(&error)))
        })?;
        Ok(Some(Snapshot { meta, snapshot: Box::new(Cursor::new(bytes.to_vec())) }))
    }
}

impl RaftSnapshotBuilder<TypeConfig> for StateMachine {
    async fn build_snapshot(&mut self) -> Result<Snapshot, StorageError> {
        let (image, meta) = {
            let folded = self.folded.lock();
            let index = folded.applied.map_or(0, |id| id.index);
            let unique = DirectoryId(self.random.uuid());
            let meta = SnapshotMeta {
                last_log_id: folded.applied,
                last_membership: folded.membership.clone(),
                snapshot_id: format!("{index}-{unique}"),
            };
            (folded.image.clone(), meta)
        };
        let _turn = self.snapshot_turn.lock().await;
        let building = self.snapshots.build(&meta, image).await;
        let bytes = building.map_err(|error| write_error(&meta, &error))?;
        self.covers(meta.last_log_id);
        let mut folded = self.folded.lock();
        // The leader may have sent a newer snapshot in the meantime.
        if folded.snapshot.as_ref().is_none_or(|newest| newest.last_log_id <= meta.last_log_id) {
            folded.snapshot = Some(meta.clone());
        }
        drop(folded);
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(bytes.to_vec())) })
    }
}

fn write_error(meta: &SnapshotMeta, error: &SnapshotError) -> StorageError {
    StorageIoError::write_snapshot(Some(meta.signature()), AnyError::new(error)).into()
}
