//! The file `quorum-state`: this node's vote, the last committed and the last purged entry that it
//! knows of, and the end of the synced part of its log.
//!
//! The file has two slots, each with a sequence number and a CRC. The valid slot with the greater
//! sequence number counts. The slot that was synced last is never overwritten, so it survives
//! whatever a crash does to the other one. After each sync the same state is written to the other
//! slot too, without a sync: if one of the two rots later, the other has the same vote.
//!
//! A vote and a purge are synced before they are acknowledged. The committed id and the synced end
//! are only hints. Their loss costs time or weakens a check, so they are written without a sync of
//! their own.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;

use crate::raft::stored::{QuorumStateBody, Stored, StoredLogId};
use crate::raft::types::{LogId, Vote};
use ottla_storage::{Disk, DiskFile, OpenMode};
use ottla_types::DirectoryId;

/// The file's name in the metadata directory.
pub const FILE_NAME: &str = "quorum-state";

/// A slot is as large as a large disk block, so that the two never share one.
const SLOT_BYTES: u64 = 4096;

/// Magic, sequence, version, length of the body.
const SLOT_HEADER_BYTES: usize = 4 + 8 + 2 + 2;

const SLOT_MAGIC: [u8; 4] = *b"OQS1";

/// Greatest valid sequence number. No node writes that often: a slot with a greater number is
/// damaged, and no later write could ever replace it.
const MAX_SEQUENCE: u64 = u64::MAX / 2;

/// State that a voter must never lose.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QuorumState {
    /// None if this node never voted.
    pub vote: Option<Vote>,
    /// The last entry known to be committed.
    pub committed: Option<LogId>,
    pub purged: Option<LogId>,
    /// One past the last entry known to be synced.
    pub synced_end: u64,
}

impl From<&QuorumState> for QuorumStateBody {
    fn from(state: &QuorumState) -> Self {
        let vote = state.vote.unwrap_or_default();
        Self {
            has_vote: state.vote.is_some(),
            vote_term: vote.leader_id.term as i64,
            voted_for: vote.leader_id.voted_for().unwrap_or_default().0,
            vote_committed: vote.committed,
            committed: state.committed.as_ref().map(StoredLogId::from),
            purged: state.purged.as_ref().map(StoredLogId::from),
            synced_end: state.synced_end as i64,
        }
    }
}

impl From<&QuorumStateBody> for QuorumState {
    fn from(body: &QuorumStateBody) -> Self {
        let voted_for = (!body.voted_for.is_nil()).then_some(DirectoryId(body.voted_for));
        let leader_id = openraft::LeaderId { term: body.vote_term as u64, voted_for };
        Self {
            vote: body.has_vote.then_some(Vote { leader_id, committed: body.vote_committed }),
            committed: body.committed.as_ref().map(LogId::from),
            purged: body.purged.as_ref().map(LogId::from),
            synced_end: body.synced_end as u64,
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum QuorumStateError {
    #[error("{path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        source: io::Error,
    },
    /// Neither slot is valid.
    #[error(
        "{path}: both copies of the vote are corrupt; this node must not vote again under its \
         directory id: move the metadata directory away and let the node join anew"
    )]
    Damaged {
        /// The file.
        path: PathBuf,
    },
}

#[derive(Debug)]
pub struct QuorumStateFile {
    path: PathBuf,
    file: Arc<dyn DiskFile>,
    state: QuorumState,
    sequence: u64,
    /// The slot that holds the last synced state.
    durable_slot: u64,
}

impl QuorumStateFile {
    /// Opens the file in `directory`, or creates it. Blocking.
    pub fn open(disk: &dyn Disk, directory: &Path) -> Result<QuorumStateFile, QuorumStateError> {
        let path = directory.join(FILE_NAME);
        let io_error = |source| QuorumStateError::Io { path: path.clone(), source };
        if !disk.try_exists(&path).map_err(io_error)? {
            let mut bytes = vec![0; 2 * SLOT_BYTES as usize];
            for (slot, sequence) in [(0, 0), (SLOT_BYTES as usize, 1)] {
                let encoded = encode_slot(sequence, &QuorumState::default());
                bytes[slot..slot + encoded.len()].copy_from_slice(&encoded);
            }
            disk.write_atomic(&path, &bytes).map_err(io_error)?;
        }
        let file = disk.open(&path, OpenMode::Write).map_err(io_error)?;
        let mut damaged_slots = 0;
        let mut newest: Option<(u64, u64, QuorumState)> = None;
        for slot in 0..2 {
            let mut bytes = vec![0; SLOT_BYTES as usize];
            let read = read_up_to(&*file, &mut bytes, slot * SLOT_BYTES).map_err(io_error)?;
            let decoded = decode_slot(&bytes[..read]);
            damaged_slots += u32::from(decoded.is_none());
            if let Some((sequence, state)) = decoded
                && newest.as_ref().is_none_or(|(other, ..)| *other < sequence)
            {
                newest = Some((sequence, slot, state));
            }
        }
        let Some((sequence, durable_slot, state)) = newest else {
            return Err(QuorumStateError::Damaged { path });
        };
        // The state that was read may not be on the device yet. It must be, as its slot is the one
        // that is not overwritten from here on. It is written again because a sync alone would not
        // write it if an earlier sync had failed.
        let again = encode_slot(sequence, &state);
        file.write_at(&[IoSlice::new(&again)], durable_slot * SLOT_BYTES).map_err(io_error)?;
        file.sync_data().map_err(io_error)?;
        let mut file = QuorumStateFile { path, file, state, sequence, durable_slot };
        if damaged_slots > 0 {
            tracing::warn!(
                path = %file.path.display(),
                "one copy of the vote was torn or is corrupt: it is written anew from the other"
            );
        }
        file.write(file.state.clone())?;
        Ok(file)
    }

    /// Returns the state as last written.
    pub fn state(&self) -> &QuorumState {
        &self.state
    }

    /// Changes the state and syncs it. Blocking.
    pub fn write_synced(&mut self, state: QuorumState) -> Result<(), QuorumStateError> {
        let slot = self.write(state)?;
        self.file.sync_data().map_err(|source| self.io_error(source))?;
        self.durable_slot = slot;
        self.write(self.state.clone()).map(|_| ())
    }

    /// Changes the state without a sync: the change survives a crash of the process, but perhaps
    /// not of the machine.
    pub fn write_unsynced(&mut self, state: QuorumState) -> Result<(), QuorumStateError> {
        self.write(state).map(|_| ())
    }

    fn write(&mut self, state: QuorumState) -> Result<u64, QuorumStateError> {
        let slot = 1 - self.durable_slot;
        let bytes = encode_slot(self.sequence + 1, &state);
        self.file
            .write_at(&[IoSlice::new(&bytes)], slot * SLOT_BYTES)
            .map_err(|source| self.io_error(source))?;
        self.sequence += 1;
        self.state = state;
        Ok(slot)
    }

    fn io_error(&self, source: io::Error) -> QuorumStateError {
        QuorumStateError::Io { path: self.path.clone(), source }
    }
}

fn encode_slot(sequence: u64, state: &QuorumState) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(256);
    bytes.extend_from_slice(&SLOT_MAGIC);
    bytes.extend_from_slice(&sequence.to_be_bytes());
    let body = QuorumStateBody::from(state).to_bytes();
    bytes.extend_from_slice(&QuorumStateBody::VERSION.to_be_bytes());
    bytes.extend_from_slice(&(body.len() as u16).to_be_bytes());
    bytes.extend_from_slice(&body);
    let crc = crc32c::crc32c(&bytes);
    bytes.extend_from_slice(&crc.to_be_bytes());
    bytes
}

/// Returns the slot's sequence number and state, if it is valid.
fn decode_slot(bytes: &[u8]) -> Option<(u64, QuorumState)> {
    let header = bytes.get(..SLOT_HEADER_BYTES)?;
    if header[..4] != SLOT_MAGIC {
        return None;
    }
    let sequence = u64::from_be_bytes(header[4..12].try_into().ok()?);
    let version = i16::from_be_bytes(header[12..14].try_into().ok()?);
    let length = usize::from(u16::from_be_bytes(header[14..16].try_into().ok()?));
    let end = SLOT_HEADER_BYTES + length;
    let crc = u32::from_be_bytes(bytes.get(end..end + 4)?.try_into().ok()?);
    if crc32c::crc32c(&bytes[..end]) != crc || sequence > MAX_SEQUENCE {
        return None;
    }
    let body = &bytes[SLOT_HEADER_BYTES..end];
    let body = QuorumStateBody::from_bytes(Bytes::copy_from_slice(body), version).ok()?;
    if !body.is_sound() {
        return None;
    }
    Some((sequence, QuorumState::from(&body)))
}

fn read_up_to(file: &dyn DiskFile, bytes: &mut [u8], position: u64) -> io::Result<usize> {
    let mut read = 0;
    while read < bytes.len() {
        match file.read_at(&mut bytes[read..], position + read as u64)? {
            0 => break,
            more => read += more,
        }
    }
    Ok(read)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

    use super::*;
    use ottla_storage::MemoryDisk;

    /// Returns a disk whose slots have these sequence numbers and synced ends.
    fn with_slots(slots: [(u64, u64); 2]) -> MemoryDisk {
        let mut bytes = vec![0; 2 * SLOT_BYTES as usize];
        for (at, (sequence, synced_end)) in [0, SLOT_BYTES as usize].into_iter().zip(slots) {
            let state = QuorumState { synced_end, ..QuorumState::default() };
            let slot = encode_slot(sequence, &state);
            bytes[at..at + slot.len()].copy_from_slice(&slot);
        }
        let disk = MemoryDisk::new();
        disk.create_dir_all(Path::new("/m")).unwrap();
        disk.write_atomic(&Path::new("/m").join(FILE_NAME), &bytes).unwrap();
        disk
    }

    /// Otherwise the next write would begin at sequence number 0 again and be older than the state
    /// that it replaces.
    #[test]
    fn quorum_state_slot_with_an_exhausted_sequence_counts_as_damaged() {
        let open = |disk: &MemoryDisk| QuorumStateFile::open(disk, Path::new("/m"));
        for last in [u64::MAX, u64::MAX - 1, MAX_SEQUENCE + 1] {
            let disk = with_slots([(last, 7), (5, 4)]);
            let mut file = open(&disk).unwrap();
            assert_eq!(file.state().synced_end, 4, "{last}");
            let state = QuorumState { synced_end: 9, ..QuorumState::default() };
            file.write_synced(state.clone()).unwrap();
            assert_eq!(*open(&disk).unwrap().state(), state, "{last}");
            let both = open(&with_slots([(last, 7), (last, 7)]));
            assert!(matches!(both, Err(QuorumStateError::Damaged { .. })), "{last}: {both:?}");
        }
    }
}
